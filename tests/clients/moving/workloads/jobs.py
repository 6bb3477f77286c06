"""A queue with producers and workers. Every job is done, and only once, apart from what the move explains.

The source never learns which jobs workers have taken from Headcount. So a job may be done in the source and in
Headcount, unless Headcount already had the news that it was taken from the source.
"""

import itertools
import time

from resp import Lost

KEY, WAITING_MAX = "jobs", 1000


class Jobs:
    def __init__(self, move):
        self.move, self.pushed, self.unknown, self.done, self.lost_pops = move, {}, set(), {}, 0

    def produce(self, client):
        for number in itertools.count():
            if len(self.pushed) > len(self.done) + WAITING_MAX:
                time.sleep(0.001)
                yield
                continue
            job = f"job {number} of {client.name}"
            try:
                client.call("LPUSH", KEY, job)
                self.pushed[job] = f"pushed by {client}"
            except Lost:
                self.unknown.add(job)
            yield

    def work(self, client):
        take = ("BRPOP", KEY, 0.1) if client.name.endswith("1") else ("RPOP", KEY)
        while True:
            arrived = self.move.arrival.time
            try:
                job = client.call(*take)
            except Lost:
                self.lost_pops += 1
                continue
            if job is not None:
                self.note(job[1] if isinstance(job, list) else job, client.name, client.has_moved, arrived)
            yield

    def note(self, job, worker, in_headcount, arrived):
        """`arrived` is until when Headcount had the news from the source when the worker asked for a job."""
        self.done.setdefault(job, []).append((in_headcount, arrived, self.move.now(), worker))

    def check(self):
        while jobs := self.move.reader.call("RPOP", KEY, 500):
            for job in jobs:
                self.note(job, "the last worker", True, self.move.arrival.time)
        missing = [job for job in self.pushed if job not in self.done]
        if len(missing) > self.lost_pops:
            for job in missing:
                self.report(f"{job} was never done, {self.pushed[job]}")
        for job, turns in self.done.items():
            if job not in self.pushed and job not in self.unknown:
                self.report(f"{job} was done, but never pushed")
            if len(turns) > 1 and not self.may_be_done_twice(*turns):
                times = " and ".join(self.shown(*turn) for turn in turns)
                self.report(f"{job} was done {len(turns)} times: {times}, {self.pushed.get(job)}")

    @staticmethod
    def may_be_done_twice(*turns):
        if len(turns) != 2:
            return False
        (first, _, replied, _), (second, arrived, _, _) = sorted(turns)
        return (first, second) == (False, True) and arrived <= replied

    def shown(self, in_headcount, _, replied, worker):
        where = "Headcount" if in_headcount else "the source"
        return f"in {where} by {worker} at {self.move.findings.time(replied)}"

    def report(self, text):
        self.move.findings.add("jobs", text)
