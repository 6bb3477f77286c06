"""Measures the CPU time of jobs.

The sides take turns with the same requests. A turn has as many jobs as the slowest side runs in the chosen time, and ends when all servers
have its writes. What a turn without jobs takes is subtracted. After the last turn, all servers write their logs to disk, and each job gets
a share of that time.

Short turns have biases. A node merges fewer writes of one key than under a steady load. Work that comes seconds later, such as collecting
tombstones, is missed or falls into a later job. And a side that is a hundred times as fast gets so few jobs that its time comes out too
high. So confirm a row by itself, with longer turns.
"""

import contextlib
import math
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from job import SIZES, Family, Job, Setup
from load import Load, fill_all, open_loads
from products import Layout, Programs
from report import Report, Row, Timing
from side import Side
from templates import Batch, Data, Size

# The most jobs for each millisecond of a turn, with a pipeline and without. More would only keep this process busy.
PIPELINED_PER_MS, SINGLE_PER_MS = 500, 30
# The first writes of a turn wake many threads, which alone can fill it. So a turn with few writes lasts this many times as long.
FEW_WRITES, FEW_WRITES_FACTOR = 100, 2
# A turn at a fixed rate lasts this many times as long as the CPU time of other turns.
PACED_FACTOR = 5


@dataclass(frozen=True)
class Effort:
    turns: int
    turn_ms: float


def flush_s(side: Side) -> float:
    before_s = side.cpu_s()
    side.flush()
    return side.cpu_s() - before_s


class Turns:
    """The turns of one job."""

    def __init__(self, loads: list[Load], data: Data, effort: Effort) -> None:
        self.loads, self.data, self.effort = loads, data, effort
        self.sides, self.jobs_sent, self.writes = [load.side for load in loads], 0, False
        self.bytes_before = {side: side.replicated_bytes() for side in self.sides[:2] if len(side.servers) > 1}
        # Redis's offset tells whether the job writes. The first job also builds what servers create lazily.
        peer = self.sides[1].servers[0]
        offset = peer.info("replication")["master_repl_offset"]
        self.take(1)
        self.writes = peer.info("replication")["master_repl_offset"] != offset
        self.overheads_s = [min(times) for times in zip(self.take(0), self.take(0), strict=True)]

    def take(self, count: int, first: int = 0) -> list[float]:
        """Returns the time of each side for so many jobs. The side with the number `first` begins."""
        batch, first = Batch(self.data, count), first % len(self.loads)
        self.jobs_sent += count
        times_s = {load: load.cpu_s(batch, self.writes) for load in self.loads[first:] + self.loads[:first]}
        return [times_s[load] for load in self.loads]

    def take_all(self) -> list[list[float]]:
        """Returns the time of one job for each turn and side. After a turn that is too short, the turns begin again with more jobs."""
        job, turn_ms = self.loads[0].job, self.effort.turn_ms
        if job.rate:
            count = most = math.ceil(job.rate * PACED_FACTOR * turn_ms / 1_000)
        else:
            # Each server begins a turn with cold caches, which would weigh more if three shared the time of one.
            turn_ms *= len(self.sides[0].servers)
            count, most = 1, math.ceil(turn_ms * (SINGLE_PER_MS if job.pipeline == 1 else PIPELINED_PER_MS))
        turns_s: list[list[float]] = []
        while len(turns_s) < self.effort.turns:
            # An overhead that was measured too high must not make a time vanish.
            pairs = zip(self.take(count, first=len(turns_s)), self.overheads_s, strict=True)
            times_s = [max(total - overhead, total / 10) for total, overhead in pairs]
            share = max(times_s) * 1_000 / turn_ms
            is_few_writes = self.writes and count < FEW_WRITES and share < FEW_WRITES_FACTOR
            if (share < 1 / 2 or is_few_writes) and count < most:
                growth = (FEW_WRITES_FACTOR + 1 if is_few_writes and share > 1 / 2 else 1) / max(share, 1 / 32)
                count, turns_s = min(most, math.ceil(count * growth)), []
            else:
                turns_s.append([time_s / count for time_s in times_s])
        return turns_s

    def measure(self, empty_flushes_s: dict[Side, float]) -> Timing:
        turns_s = self.take_all()
        flushes_s = [max(0, flush_s(side) - empty_flushes_s[side]) / self.jobs_sent if self.writes else 0 for side in self.sides]
        micros = [[(turn_s[at] + flush) * 1e6 for turn_s in turns_s] for at, flush in enumerate(flushes_s)]
        sent = [(side.replicated_bytes() - before) / self.jobs_sent for side, before in self.bytes_before.items() if self.writes]
        return Timing(micros, sent)


def time_size(sides: list[Side], family: Family, size: Size, rows: Sequence[tuple[Row, Job]], effort: Effort, report: Report) -> None:
    data = Data(size)
    fill_all(sides, family.fills, data)
    for side in sides:
        side.calm()
    empty_flushes_s = {side: statistics.median(flush_s(side) for _ in range(3)) for side in sides}
    for row, job in rows:
        with report.attempt(row), contextlib.ExitStack() as stack:
            report.add(row, Turns(open_loads(stack, sides, job, data), data, effort).measure(empty_flushes_s))


def rows_of(family: Family, setup: Setup, size: Size, is_wanted: Callable[[object], bool]) -> list[tuple[Row, Job]]:
    rows = [(Row(setup, family.name, job.title, size), job) for job in family.jobs if job.runs(setup, size)]
    return [(row, job) for row, job in rows if is_wanted(row)]


def time_family(programs: Programs, family: Family, setup: Setup, effort: Effort, report: Report) -> None:
    """Each family gets new servers, so that it leaves no work to the next one."""
    by_size = {size: rows for size in SIZES if (rows := rows_of(family, setup, size, report.wants))}
    if by_size:
        with report.attempt(f"{setup}/{family.name}"), programs.running(Layout(setup, family.mode, family.is_durable)) as sides:
            for size, rows in by_size.items():
                time_size(sides, family, size, rows, Effort(effort.turns, effort.turn_ms * family.turn_factor), report)
