"""Applications that work while the primary suffers one kind of fault several times, and the verdict on their journals."""

import signal
import statistics
import time

from journal import Journal
from testkit import PATIENCE_S, Process

FAULTS = {"restart": signal.SIGTERM, "kill": signal.SIGKILL, "freeze": signal.SIGSTOP}
QUEUES = ["bullmq", "celery", "rq"]
# Number of steps by which an application shows that it works.
STEPS = 15
# Time within which the libraries requeue a job whose worker has not finished it. Celery looks every 100 s.
REQUEUE_S = 130


class Scenario:
    def __init__(self, system, fault, folder):
        self.system, self.fault, self.folder = system, fault, folder
        self.journals, self.workers, self.periods = {}, [], []

    def start(self, name, command):
        journal = self.journals[name] = Journal(self.folder, name)
        for number, role in enumerate(["main", "worker", "worker"] if name in ("celery", "rq") else ["main"]):
            words = [*command, name, role, self.system.balancer.port, *self.system.sentinels]
            process = self.system.own(Process(f"{name}-{number}", words, self.folder))
            process.spawn()
            if role == "worker":
                self.workers.append((journal, process))

    def laggards(self, is_done, patience_s):
        """Waits until all applications meet a condition, and returns those that do not. Like a supervisor, it restarts workers."""
        end, names = time.monotonic() + patience_s, list(self.journals)
        while (names := [name for name in names if not is_done(name, self.journals[name])]) and time.monotonic() < end:
            for journal, worker in self.workers:
                if not worker.is_running():
                    journal.note("error", "a worker has exited")
                    worker.spawn()
            time.sleep(0.2)
        return names

    def expect(self, what, is_done):
        if names := self.laggards(is_done, 2 * PATIENCE_S):
            raise AssertionError(f"{', '.join(names)} did not {what}")

    def expect_progress(self, when):
        now = time.time()
        self.expect(f"work {when}", lambda _, journal: len(journal.values("ran", now)) >= STEPS)

    def run(self, rounds):
        self.expect_progress("at the start")
        self.expect("have a job confirmed", lambda name, journal: name not in QUEUES or journal.values("confirmed"))
        for _ in range(rounds):
            self.disturb(self.system.await_primary())
        (self.folder / "stop").touch()
        self.expect("stop", lambda _, journal: journal.values("stopped"))
        self.laggards(lambda name, journal: name not in QUEUES or not journal.not_run("accepted"), REQUEUE_S)

    def disturb(self, primary):
        def has_followed(name, journal):
            if not name.startswith("sentinel"):
                return True
            used = {int(port) for port in journal.values("at")[-1:]} - {primary.port}
            return used == self.system.named_ports(without=primary.port)

        begin = time.time()
        (primary.send if self.fault == "freeze" else primary.end)(FAULTS[self.fault])
        self.expect("follow the failover", has_followed)
        self.expect_progress("without the old primary")
        self.periods.append((begin, time.time()))
        if self.fault == "freeze":
            primary.send(signal.SIGCONT)
        else:
            self.system.revive(primary)
        self.system.await_primary()
        self.expect_progress("after the old primary had returned")

    def pause_s(self, name, combine=statistics.median):
        return combine(self.journals[name].longest_pause_s(*period) for period in self.periods)

    def table(self):
        yield "| application | steps | confirmed | lost | lost though confirmed | repeated | errors | median pause | longest pause |"
        yield "|---" * 9 + "|"
        for name, journal in self.journals.items():
            lists = [set(journal.values("ran")), journal.values("confirmed"), journal.not_run("accepted"), journal.not_run("confirmed")]
            counts = " | ".join(map(str, [*map(len, lists), journal.repeated(), len(journal.values("error"))]))
            yield f"| {name} | {counts} | {self.pause_s(name):.2f} s | {self.pause_s(name, max):.2f} s |"

    def defects(self):
        for name, journal in self.journals.items():
            # Broadcasts are not among these, because Pub/Sub keeps nothing for a subscriber that is reconnecting.
            promise = "accepted" if self.fault == "restart" or self.system.has_quorum else "confirmed"
            if name in QUEUES and (lost := journal.not_run(promise)):
                yield f"{name}: these {promise} jobs never ran: {lost}"
            if self.fault == "restart" and journal.repeated():
                yield f"{name}: {journal.repeated()} steps were repeated"
            # The probe and the Sentinel clients have short timeouts, which a slow machine may exceed.
            has_timeouts = name.startswith(("probe", "sentinel"))
            if not has_timeouts and (early := [text for at, text in journal.entries("error") if at < self.periods[0][0]]):
                yield f"{name}: {len(early)} errors before any fault, such as {early[0]}"
