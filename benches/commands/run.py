#!/usr/bin/env python3
"""Measures the CPU time of every command and HTTP route, and the memory of every type, beside Redis and Valkey in the same run.

    benches/commands/run.py PROGRAM REDIS_SERVER [VALKEY_SERVER] [--only PATTERN]...
    benches/commands/run.py PROGRAM --check

A row is named SETUP/FAMILY/JOB/SIZE, or SETUP/memory/SHAPE.

    setup     Headcount                           each peer
    one       one node                            one server
    local     three nodes, and every key local    a primary with two replicas
    default   three nodes with default settings   the same

The size `small` is 2,000 keys of 10 items, and `10k` and `100k` are one key with so many items. Jobs are sent 16 at a time on 6
connections. Those that end in `-p1` are sent singly, and those that end in `-paced` singly at 2,000 a second. All servers write a log.

The exit code is 1 if a command has no row, or if a server refuses a request. The first peer has to be Redis 8.8 or later. Linux only.
"""

import argparse
import signal
import sys

sys.dont_write_bytecode = True

from checks import check_rows, check_tables
from job import Setup
from memory import measure_memory
from products import Programs
from report import SLOW_RATIO, SLOW_US, Report
from rows import FAMILIES, SHAPES, UNTIMED
from timing import Effort, time_family


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("peers", nargs="*")
    parser.add_argument("--only", action="append", default=[], metavar="PATTERN", help="rows whose names match this regular expression")
    parser.add_argument("--turns", type=int, default=3, help="turns of each side (3)")
    parser.add_argument("--turn-ms", type=float, default=3, help="CPU time of the slowest side in a turn, for each server (3)")
    parser.add_argument("--items", type=int, default=100_000, help="items whose memory is measured (100000)")
    parser.add_argument("--strict", action="store_true", help=f"also fail if a row of over {SLOW_US} µs has a ratio above {SLOW_RATIO}")
    parser.add_argument("--check", action="store_true", help="run each job a few times on tiny keys, and measure nothing")
    options = parser.parse_args()
    if not options.peers and not options.check:
        parser.error("name a redis-server to compare with")
    return options


def measure(programs: Programs, options: argparse.Namespace, report: Report) -> None:
    for setup in Setup:
        for family in FAMILIES:
            time_family(programs, family, setup, Effort(options.turns, options.turn_ms), report)
    measure_memory(programs, SHAPES, options.items, report)
    report.summarize()
    for name in filter(report.wants, UNTIMED):
        print(f"not timed: {name} {UNTIMED[name]}")
    if not report.timings and not report.memory_rows:
        report.failures.append("no row was measured")
    if options.strict and (slow := report.slow_rows()):
        report.failures.append(f"{len(slow)} rows are too slow")


def main() -> None:
    # An exception ends the servers, which the signal's default action would leave running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    options = parse_options()
    programs, report = Programs(options.program, options.peers), Report(options.only)
    check_tables(programs, report)
    if options.check:
        check_rows(programs, report)
    else:
        measure(programs, options, report)
    for failure in report.failures:
        print(f"failed: {failure}")
    sys.exit(bool(report.failures))


main()
