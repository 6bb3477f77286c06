"""BullMQ and Sidekiq, each with a producer and six workers on every node.

All workers serve the queue `shared`. Each node also has a queue that only its workers serve: in a shared queue, other workers soon run a
job that a deposed primary has popped, which would hide its loss. All producers fill all queues.

bullmq.mjs and sidekiq.rb read these variables, and write the events of journal.py. A job's id is `PRODUCER/QUEUE/NUMBER`.

| variable | |
|---|---|
| NODE, PORT | the name of the node, which is also that of its queue, and its port |
| QUEUES | the queues that the producer fills in turn |
| BURST, PAUSE_MS | how many jobs it adds at once, and its mean pause after each further one |
| JOB_MS | the mean time of a job, until the file `stop` exists |
"""

import contextlib
import time

from group import expect
from journal import Journal
from libraries import HERE, WORK
from testkit import Process

LOADS = {"idle": ["BURST=0", "PAUSE_MS=150", "JOB_MS=10"], "backlog": ["BURST=240", "PAUSE_MS=70", "JOB_MS=500"]}
# The least number of waiting jobs that counts as a backlog.
BACKLOG = 20
WORKERS = 6


class Library:
    """A subclass has a `name`, a `command`, and the patterns of the `lists` that hold its jobs, that of waiting jobs first."""

    def __init__(self, stack, nodes, load, folder):
        self.nodes, self.load, self.journal = nodes, load, Journal(folder, self.name)
        self.queues = [queue for node in nodes for queue in ["shared", node.name]]
        for node in nodes:
            variables = [f"NODE={node.name}", f"PORT={node.port}", f"QUEUES={' '.join(self.queues)}", *LOADS[load]]
            process = Process(f"{self.name}-{node.name}", ["env", *variables, *self.command(node)], folder)
            stack.callback(process.close)
            process.spawn()

    def lengths(self, pattern):
        return [self.nodes[0].call("LLEN", pattern.format(queue)) for queue in set(self.queues)]

    def await_progress(self):
        now = time.time()

        def works_everywhere():
            producers = {job.partition("/")[0] for job in self.journal.values("accepted", now)}
            return len(producers) == len(set(self.journal.values("at", now))) == len(self.nodes)

        expect(f"{self.name} adds and runs jobs on all nodes", works_everywhere)

    def await_load(self):
        if self.load == "idle":
            expect(f"{self.name} is idle", lambda: not any(self.lengths(self.lists[0])))
        else:
            expect(f"{self.name} has a backlog in each queue", lambda: min(self.lengths(self.lists[0])) >= BACKLOG)

    def await_end(self):
        expect(f"the producers of {self.name} stop", lambda: len(self.journal.values("stopped")) == len(self.nodes))
        expect(f"the queues of {self.name} are empty", lambda: not any(any(self.lengths(pattern)) for pattern in self.lists))
        # The caller reports the jobs that are still missing.
        with contextlib.suppress(AssertionError):
            expect("all jobs have run", lambda: not self.lost())

    def lost(self):
        return self.journal.not_run("accepted")

    def may_lose(self, _jobs, _killed):
        """Whether these jobs can have been on their way to the workers of a node when that was killed."""
        return False


class BullMq(Library):
    name, lists = "bullmq", ("bull:{}:wait", "bull:{}:active")

    def command(self, _node):
        return ["node", WORK / "bullmq.mjs"]


class Sidekiq(Library):
    name, lists = "sidekiq", ("queue:{}",)

    def command(self, node):
        # With weights, each BRPOP names the queues in a random order.
        queues = ["--queue", "shared,2", "--queue", f"{node.name},2"]
        return ["sidekiq", "--require", HERE / "sidekiq.rb", "--concurrency", WORKERS, *queues]

    def may_lose(self, jobs, killed):
        # Only the reply to BRPOP has a job, so one Redis that is killed loses it too.
        return len(jobs) <= WORKERS and all(job.split("/")[1] in ["shared", killed.name] for job in jobs)
