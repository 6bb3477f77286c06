"""Measures the memory of an item, on new servers for each shape of data.

Resident memory includes some megabytes of buffers, which weigh much beside 100,000 items. `--items 1000000` gives figures to quote.
"""

import contextlib
import time
from dataclasses import astuple

from job import Setup, Shape
from load import fill_all
from process import Memory
from products import Layout, Programs
from report import Report
from templates import Data, Size

# Allocators return unused memory to the system with a delay.
REST_S = 15
# The default settings store keys as `local` does.
SETUPS = (Setup.ONE, Setup.LOCAL)


class Filled:
    """Servers that have got their data, and rest."""

    def __init__(self, stack: contextlib.ExitStack, programs: Programs, setup: Setup, shape: Shape, items: int) -> None:
        self.stack, self.items = stack.enter_context(contextlib.ExitStack()), items
        self.sides = self.stack.enter_context(programs.running(Layout(setup)))
        self.before = {side: side.memory() for side in self.sides}
        per_key = shape.items or items
        fill_all(self.sides, shape.fills, Data(Size(shape.name, range(items // per_key), per_key)))
        self.rested_at_s = time.monotonic() + REST_S

    def measure(self) -> list[Memory]:
        """Returns by how much each side has grown for an item, and ends the servers."""
        with self.stack:
            time.sleep(max(0, self.rested_at_s - time.monotonic()))
            pairs = (zip(astuple(self.before[side]), astuple(side.memory()), strict=True) for side in self.sides)
            return [Memory(*((after - before) / self.items for before, after in pair)) for pair in pairs]


def measure_memory(programs: Programs, shapes: list[Shape], items: int, report: Report) -> None:
    """The servers of a shape rest while the next ones are filled."""
    named = {f"{setup}/memory/{shape.name}": (setup, shape) for setup in SETUPS for shape in shapes}
    resting: dict[str, Filled] = {}

    def measure_rested(now_s: float) -> None:
        for name in [name for name, filled in resting.items() if filled.rested_at_s <= now_s]:
            with report.attempt(name):
                report.add_memory(name, resting.pop(name).measure())

    with contextlib.ExitStack() as stack:
        for name in filter(report.wants, named):
            with report.attempt(name):
                resting[name] = Filled(stack, programs, *named[name], items)
            measure_rested(time.monotonic())
        measure_rested(float("inf"))
