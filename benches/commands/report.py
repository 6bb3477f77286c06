"""Prints rows as they are measured, and a summary."""

import contextlib
import re
import statistics
from collections.abc import Iterator, Sequence
from dataclasses import astuple, dataclass, replace

from connection import Failure
from job import LARGE, LARGEST, Setup
from process import Memory
from templates import Size

# A row is slow if it takes more than this many times the peer's time, and more than this many microseconds.
SLOW_RATIO, SLOW_US = 3, 2
# A job grows too fast if ten times the data multiply its time by this many times the peer's factor.
GROWTH_RATIO = 2
NAME_WIDTH = 64


@dataclass(frozen=True)
class Row:
    setup: Setup
    family: str
    job: str
    size: Size

    def __str__(self) -> str:
        return f"{self.setup}/{self.family}/{self.job}/{self.size.name}"


@dataclass(frozen=True)
class Timing:
    # For each side and turn, the microseconds of a job. Headcount is the first side.
    micros: list[list[float]]
    # The bytes that the servers have sent to each other for a write: those of Headcount, and those of the first peer.
    sent: list[float]

    @property
    def own_us(self) -> float:
        return statistics.median(self.micros[0])

    @property
    def best_peer(self) -> list[float]:
        return min(self.micros[1:], key=statistics.median)

    @property
    def ratios(self) -> list[float]:
        return [own / peer for own, peer in zip(self.micros[0], self.best_peer, strict=True)]

    @property
    def ratio(self) -> float:
        return statistics.median(self.ratios)

    @property
    def is_slow(self) -> bool:
        return self.ratio > SLOW_RATIO and self.own_us > SLOW_US


class Report:
    def __init__(self, filters: Sequence[str]) -> None:
        self.filters = filters
        self.timings: dict[Row, Timing] = {}
        self.memory_rows = 0
        self.failures: list[str] = []

    def wants(self, name: object) -> bool:
        return not self.filters or any(re.search(pattern, str(name)) for pattern in self.filters)

    @contextlib.contextmanager
    def attempt(self, name: object) -> Iterator[None]:
        """Records a failure, so that the other rows still run. The testkit raises AssertionError when it has waited in vain."""
        try:
            yield
        except (Failure, OSError, AssertionError) as error:
            self.failures.append(f"{name}: {error}")

    def add(self, row: Row, timing: Timing) -> None:
        if not self.timings:
            columns = f"{'ratio':>8} {'least-most':>15} {'µs, Headcount/peers':>28} {'growth':>11} {'bytes sent':>15}"
            print(f"\n{'CPU time of a job':{NAME_WIDTH}}{columns}")
        self.timings[row] = timing
        print(self.line(row), flush=True)

    def growth(self, row: Row) -> list[float]:
        """Returns the factors by which ten times the data have multiplied the times of Headcount and of the best peer."""
        if row.size != LARGEST or not (smaller := self.timings.get(replace(row, size=LARGE))):
            return []
        larger = self.timings[row]
        return [larger.own_us / smaller.own_us, statistics.median(larger.best_peer) / statistics.median(smaller.best_peer)]

    def line(self, row: Row) -> str:
        timing = self.timings[row]
        spread = f"{min(timing.ratios):.2f}-{max(timing.ratios):.2f}"
        micros = "/".join(f"{statistics.median(side):.2f}" for side in timing.micros)
        growth, sent = "/".join(f"{factor:.1f}" for factor in self.growth(row)), "/".join(f"{count:.0f}" for count in timing.sent)
        return f"{row!s:{NAME_WIDTH}}{timing.ratio:8.2f} {spread:>15} {micros:>28} {growth:>11} {sent:>15}".rstrip()

    def add_memory(self, name: str, sides: list[Memory]) -> None:
        if not self.memory_rows:
            columns = "".join(f"{column:>20} {'ratio':>6}" for column in ("allocated", "resident", "peak"))
            print(f"\n{'bytes of an item, Headcount/peers':{NAME_WIDTH}}{columns}")
        self.memory_rows += 1
        cells = ""
        for counts in zip(*map(astuple, sides), strict=True):
            cells += f"{'/'.join(f'{count:.0f}' for count in counts):>20} {counts[0] / max(min(counts[1:]), 0.1):6.2f}"
        print(f"{name:{NAME_WIDTH}}{cells}", flush=True)

    def slow_rows(self) -> list[Row]:
        return [row for row, timing in self.timings.items() if timing.is_slow]

    def grows_too_fast(self, row: Row) -> bool:
        factors = self.growth(row)
        return bool(factors) and factors[0] > GROWTH_RATIO * max(1, factors[1])

    def summarize(self) -> None:
        lists = {
            f"take over {SLOW_US} µs, and over {SLOW_RATIO} times the peer's time": self.slow_rows(),
            f"grow over {GROWTH_RATIO} times as fast as in the peer": list(filter(self.grows_too_fast, self.timings)),
        }
        for title, rows in lists.items() if self.timings else []:
            print(f"\n{len(rows)} rows {title}")
            for row in sorted(rows, key=lambda row: -self.timings[row].ratio):
                print(self.line(row))
        print()
        for setup in Setup:
            if ratios := [timing.ratio for row, timing in self.timings.items() if row.setup is setup]:
                print(f"{setup}: the median of {len(ratios)} rows is {statistics.median(ratios):.2f}")
