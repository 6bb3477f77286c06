"""Checks the tables without timing anything: that they are complete, and that the servers accept their requests."""

import collections
import contextlib
import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from connection import encode, strings_in
from job import LARGE, SMALL, Family, Setup
from load import fill_all, open_loads
from products import Layout, Programs
from report import Report
from rows import FAMILIES, SHAPES, UNTIMED
from side import Side
from templates import Batch, Data, Size, is_http, names_in

TINY = Size("tiny", keys=range(1), items=10)
# Each job runs twice on each of two connections, so that it is repeated, and reaches a node that is not the primary.
CONNECTIONS, REPEATS = 2, 2


def commands_of(side: Side) -> dict[str, bool]:
    """Returns the commands, and whether each takes keys. A command that needs a subcommand is left out."""
    names = sorted(side.commands)
    entries = side.servers[0].admin.ask(encode("COMMAND", "INFO", *names))
    assert isinstance(entries, list)
    found = {}
    for name, entry in zip(names, entries, strict=True):
        assert isinstance(entry, list)
        arity, key_specs, subcommands = entry[1], entry[8], entry[9]
        if not subcommands or arity == b"-1":
            found[name] = bool(key_specs) and b"not_key" not in strings_in(key_specs)
    return found


def routes_of(side: Side) -> dict[str, bool]:
    """Returns the routes of the HTTP API, such as `GET /counters/{key}`, and whether each has a key in its path."""
    with contextlib.closing(side.connect_http(0)) as connection:
        [body] = strings_in(connection.ask(side.compiler(Data(TINY)).request("GET /openapi.json")))
    paths = json.loads(body)["paths"]
    return {f"{method.upper()} {path}": "{key}" in path for path in paths for method in paths[path] if method != "parameters"}


def gaps(side: Side) -> Iterator[str]:
    """Yields what the tables lack, or have too often."""
    routes, sizes = routes_of(side), collections.defaultdict[str, set[Size]](set)
    for family in FAMILIES:
        for job in family.jobs:
            route = job.commands.partition("?")[0].split()[:2]
            matching = (name for name in routes if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", name), " ".join(route)))
            for name in matching if is_http(job.commands) else names_in(f"{job.commands}; {job.next_page}"):
                sizes[name].update(job.sizes)
        titles = collections.Counter(job.title for job in family.jobs)
        yield from (f"{family.name} has {count} jobs named {title}" for title, count in titles.items() if count > 1)
    known = commands_of(side) | routes
    for name, takes_keys in known.items():
        if name not in sizes and name not in UNTIMED:
            yield f"{name} has no row. Add a job for it in benches/commands/rows"
        elif name in sizes and takes_keys and not sizes[name] >= {SMALL, LARGE}:
            yield f"{name} takes keys, so it needs rows for small and for large keys"
    yield from (f"{name} is listed as untimed, but has a job or does not exist" for name in UNTIMED if name in sizes or name not in known)


def check_tables(programs: Programs, report: Report) -> None:
    with programs.running(Layout(Setup.ONE)) as sides:
        print(", ".join(side.version() for side in sides))
        report.failures.extend(gaps(sides[0]))


def run_family(sides: list[Side], setup: Setup, family: Family, data: Data, report: Report) -> None:
    for side in sides:
        # FLUSHALL spares the writes that its node has not received yet.
        side.replicate()
        side.servers[0].admin.call("FLUSHALL")
        side.replicate()
    fill_all(sides, family.fills, data)
    for job in family.jobs:
        if setup in job.setups and report.wants(name := f"{setup}/{family.name}/{job.title}"):
            with report.attempt(name), contextlib.ExitStack() as stack:
                job = replace(job, connections=min(job.connections, CONNECTIONS))
                batch = Batch(data, REPEATS * job.connections)
                for load in open_loads(stack, sides, job, data):
                    with report.attempt(f"{name} on {load.side.program}"):
                        load.cpu_s(batch, writes=False)


def check_rows(programs: Programs, report: Report) -> None:
    """Families share servers where they can. The servers mostly wait, so all layouts run at once."""
    by_layout = collections.defaultdict(list)
    for family in FAMILIES:
        for setup in Setup:
            by_layout[Layout(setup, family.mode, family.is_durable)].append(family)
    by_layout[Layout(Setup.ONE)] += [Family(f"memory/{shape.name}", shape.fills, []) for shape in SHAPES]

    def run_layout(layout: Layout) -> None:
        # The tokens of ONCE outlive FLUSHALL, so the families must not use the same numbers.
        data = Data(TINY)
        with report.attempt(layout), programs.running(layout) as sides:
            for family in by_layout[layout]:
                with report.attempt(f"{layout.setup}/{family.name}"):
                    run_family(sides, layout.setup, family, data, report)

    with ThreadPoolExecutor(len(by_layout)) as pool:
        list(pool.map(run_layout, by_layout))
