"""One client of the service, which moves from the source to Headcount while it works."""

import threading
import time

from resp import Closed, Link

# How far Headcount may be behind the source before clients work more slowly.
DELAY_MAX_S = 0.3


class Client(threading.Thread):
    """Works without pause, as long as Headcount keeps up. It does the rounds of its workloads in turn, and moves
    between two rounds."""

    def __init__(self, name, workloads, move):
        super().__init__(name=name, daemon=True)
        self.move, self.workloads = move, workloads
        self.link = Link(move.source.port, move.closed)
        self.is_asked_to_move = self.has_moved = self.is_asked_to_stop = False
        self.moved_at, self.rounds = None, 0

    def run(self):
        try:
            rounds = [workload(self) for workload in self.workloads]
            while not self.is_asked_to_stop:
                if self.is_asked_to_move and not self.has_moved:
                    self.link.close()
                    self.link = Link(self.move.headcount.port, self.move.closed)
                    self.moved_at, self.has_moved = time.monotonic(), True
                for each in rounds:
                    next(each)
                    self.rounds += 1
                self.wait_for_others()
        except Closed:
            pass
        except Exception as error:
            self.move.findings.failed(error, self)

    def wait_for_others(self):
        """An unoptimised build, or a busy machine, could not keep up with twenty clients of Redis."""
        excess = self.move.arrival.delay() - DELAY_MAX_S
        if excess > 0:
            time.sleep(min(excess / 5, 0.01 if self.has_moved else 0.1))

    def call(self, *words):
        return self.link.call(*words)

    def repeat(self, *words):
        return self.link.repeat(*words)

    def is_settled(self):
        """Whether nothing that this client has written to the source is still on its way to Headcount. Until then,
        an older value may replace what it writes to Headcount, because it comes there later."""
        return not self.has_moved or self.move.arrival.time > self.moved_at

    def sees(self, replied, in_headcount):
        """Whether the server that this client uses has what the client wrote earlier, to the one or the other."""
        return in_headcount == self.has_moved or self.move.arrival.time > replied

    def report(self, topic, text):
        self.move.findings.add(topic, text, self)

    def __str__(self):
        if not self.has_moved:
            return f"{self.name}, in the source"
        return f"{self.name}, moved at {self.move.findings.time(self.moved_at)}"
