"""A source, Headcount and `headcount follow` between them, while clients move from the one to the other."""

import functools
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import time

from arrival import Arrival
from client import Client
from findings import Findings
from resp import Link
from servers import Follow, Server
from testkit import Proxy, eventually

# How long each client works before the next one moves.
BETWEEN_MOVES_S = 0.12
# How long clients work after the last move. The last deadlines that were set in the source pass meanwhile.
AFTERWARDS_S = 2.5
TAIL_LINES = 8

SOURCE = ["--save", "", "--repl-diskless-sync-delay", 0]
DURABLE = ["--appendonly", "yes", "--appendfsync", "always"]


class Move:
    """Everything that one scenario starts. It ends with the `with` block."""

    def __init__(self, program, redis, source=(), headcount=(), has_proxy=False):
        self.program, self.findings = program, Findings()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="headcount-moving-"))
        self.source = Server("source", redis, self.folder / "source", [*SOURCE, *source])
        self.headcount = Server("headcount", program, self.folder / "headcount", headcount)
        self.proxy = Proxy([self.source.port]) if has_proxy else None
        self.follow = self.following("follow")
        self.closed, self.moves = threading.Event(), 0
        # A disturbance may keep the others in the source for a while.
        self.may_move, self.is_follow_kept = threading.Event(), False
        self.may_move.set()
        self.reader = Link(self.headcount.port, self.closed)
        self.clients, self.workloads = [], []

    def following(self, name, is_back=False):
        """`headcount follow` from the source to Headcount, or back."""
        port = self.proxy.port if self.proxy else self.source.port
        flags = [f"redis://127.0.0.1:{port}", "--port", self.headcount.port]
        if is_back:
            flags.append("--back")
        elif mentions(self.program, "--dir"):
            flags += ["--dir", self.folder / name / "data"]
        return Follow(name, self.program, self.folder / name, flags)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.closed.set()
        for process in self.processes():
            process.close()
        if self.proxy:
            self.proxy.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def processes(self):
        return [self.follow, self.headcount, self.source]

    def start(self):
        self.source.start()
        self.headcount.start()

    def now(self):
        return time.monotonic()

    def begin(self, workloads, clients):
        """Starts the clients, and then lets Headcount follow. `clients` are pairs of a name and its workloads."""
        self.workloads = workloads
        self.arrival = Arrival(self.source, self.headcount, self.closed)
        self.clients = [Client(name, rounds, self) for name, rounds in clients]
        for client in self.clients:
            client.start()
        time.sleep(0.3)
        self.follow.start_in_step()
        self.findings.event("Headcount is in step")

    def move_clients(self, order, disturb=None):
        """Moves one client after the other, while `disturb` runs."""
        disturbing = threading.Thread(target=self.guard, args=(disturb,), daemon=True)
        disturbing.start()
        for client in order:
            time.sleep(BETWEEN_MOVES_S)
            self.may_move.wait()
            client.is_asked_to_move = True
            eventually(f"{client.name} moves", lambda: client.has_moved or not client.is_alive())
            self.moves += 1
        self.findings.event("all clients have moved")
        disturbing.join()
        self.wait_for_arrival()
        time.sleep(AFTERWARDS_S)

    def guard(self, disturb):
        try:
            if disturb:
                disturb(self)
        except Exception as error:
            self.findings.failed(error)
        finally:
            self.may_move.set()

    def keep_following(self):
        """Starts `follow` again whenever it has ended, as a service manager does."""
        self.is_follow_kept = True

        def keep():
            while not self.closed.wait(0.1):
                if not self.follow.is_running():
                    self.findings.event("follow has ended, and is started again")
                    self.follow.start()

        threading.Thread(target=keep, daemon=True).start()

    def wait_for_moves(self, count):
        eventually(f"{count} clients have moved", lambda: self.moves >= count)

    def wait_for_arrival(self):
        """Waits until Headcount has everything that was written to the source until now."""
        now = self.now()
        eventually("everything arrives", lambda: self.arrival.time > now or self.has_failed())

    def has_failed(self):
        """Raises an error if a process has ended by itself, because waiting would be in vain."""
        processes = [each for each in self.processes() if each is not self.follow or not self.is_follow_kept]
        ended = [process.name for process in processes if not process.is_running()]
        if ended:
            raise AssertionError(f"{' and '.join(ended)} ended by itself")
        if not self.arrival.is_alive() and not self.arrival.is_stopped:
            raise AssertionError("a server refuses what shows how much has arrived")
        return False

    def turn_back(self):
        """From now on, the source gets what changes in Headcount."""
        self.wait_for_arrival()
        self.arrival.stop()
        self.follow.end(signal.SIGINT)
        self.follow = self.following("follow-back", is_back=True)
        self.follow.start()
        self.findings.event("follow --back has started")

    def wait_for_return(self):
        """Waits until the source has what was written to Headcount until now."""
        written = str(self.now())
        self.reader.repeat("SET", "returned", written)
        eventually("changes come back", lambda: self.source.call("GET", "returned") == written or self.has_failed())

    def end_clients(self):
        for client in self.clients:
            client.is_asked_to_stop = True
        for client in self.clients:
            client.join()
        self.findings.event("all clients have stopped")

    def check(self):
        self.wait_for_arrival()
        for workload in self.workloads:
            workload.check()

    def expect_gone(self, topic, pattern):
        """Deadlines that nobody renews any more have to pass."""
        left = lambda: self.reader.repeat("KEYS", pattern)
        end = self.now() + 10
        while self.now() < end and left():
            time.sleep(0.05)
        for key in left():
            self.findings.add(topic, f"{key} is still there, with a TTL of {self.reader.repeat('TTL', key)} s")

    def expect_same(self, topic, *options):
        command = [self.program, "compare", f"redis://127.0.0.1:{self.source.port}", "--port", str(self.headcount.port)]
        compared = subprocess.run([*command, *options], capture_output=True, text=True, timeout=120)
        if compared.returncode:
            for line in (compared.stdout + compared.stderr).splitlines():
                if " 0 different" not in line:
                    self.findings.add(topic, line)

    def tails(self):
        """The last messages of each process."""
        for process in self.processes():
            yield f"  last messages of {process.name}:"
            yield from (f"    {line}" for line in process.messages().splitlines()[-TAIL_LINES:])


@functools.cache
def mentions(program, option):
    """Whether the help of `headcount follow` names an option."""
    shown = subprocess.run([program, "follow", "--help"], capture_output=True, text=True)
    return option in shown.stdout + shown.stderr
