"""What comes of a suite that both servers ran: a table, and what differs without a reason."""

import collections
import pathlib
import re

from servers import has_classes, has_groups, has_one_address

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / "target" / "compat"
DIFFERENCES = ROOT / "tests" / "compat" / "differences.md"
# What cannot hold on a node with peers, besides the differences of one node.
PEERS = ROOT / "tests" / "compat" / "peers.md"
# What cannot hold either when the keys are in another group.
GROUPS = ROOT / "tests" / "compat" / "groups.md"
# What cannot hold behind one address, and what else cannot there with two groups.
ONE_ADDRESS = ROOT / "tests" / "compat" / "one-address.md"
ONE_ADDRESS_GROUPS = ROOT / "tests" / "compat" / "one-address-groups.md"
# What holds behind one address only with `primary-prefix *`.
CLASSES = ROOT / "tests" / "compat" / "classes.md"
# The error for keys of several slots. Redis's runner and redis-py both drop its code.
CROSS_SLOT = re.compile("Keys in request don't hash to the same slot")
# Of what redis-server passes.
GOAL = 0.97
# Many of these tests look at the clock, and a busy machine fails them.
RUNS_AGAIN = 2

# Of one file: names of tests, as often as they ran, what ended it early, and the tests that failed with CROSSSLOT.
Outcome = collections.namedtuple("Outcome", ["passed", "notes", "cross_slot"], defaults=[()])


def missing(here, there):
    """What passes there and not here."""
    left = collections.Counter(here.passed)
    for name in there.passed:
        if left[name]:
            left[name] -= 1
        else:
            yield name


def pages(topology: str) -> list[pathlib.Path]:
    """The pages that list what cannot hold on a topology, the most specific one last."""
    if topology == "one-node":
        return [DIFFERENCES]
    if has_one_address(topology):
        classes = [CLASSES] if has_classes(topology) else []
        return [DIFFERENCES, PEERS, *classes, ONE_ADDRESS, *([ONE_ADDRESS_GROUPS] if has_groups(topology) else [])]
    return [DIFFERENCES, PEERS, GROUPS] if has_groups(topology) else [DIFFERENCES, PEERS]


def unlisted(here: Outcome, there: Outcome, topology: str) -> list[str]:
    """What passes there and not here, and is on none of the topology's pages."""
    listed = "".join(page.read_text() for page in pages(topology))
    return [name for name in missing(here, there) if f"`{name}`" not in listed]


def unexplained(here: Outcome, there: Outcome, topology: str) -> list[str]:
    """What is not listed and, with groups, has not failed with CROSSSLOT either."""
    excused = here.cross_slot if has_groups(topology) else ()
    return [name for name in unlisted(here, there, topology) if name not in excused]


def together(one, other):
    """What passed in one of two runs."""
    passed = collections.Counter(one.passed) | collections.Counter(other.passed)
    return Outcome(list(passed.elements()), ["ran again", *other.notes], [*one.cross_slot, *other.cross_slot])


def share(results):
    """The part of what passes there that passes here, too."""
    wanted = sum(len(there.passed) for _, there in results.values())
    lacking = sum(len(list(missing(here, there))) for here, there in results.values())
    return (wanted - lacking) / max(wanted, 1)


def goal(topology):
    """With groups there is no goal, because the suites use keys of any slots together. Each failure needs its reason."""
    return 0 if has_groups(topology) else GOAL


def repeat(results, run_again, topology):
    """Runs files on Headcount again, one at a time: those with a failure that has no reason, and below the goal all
    that lack something."""
    for _ in range(RUNS_AGAIN):
        is_below_goal = share(results) < goal(topology)
        for file, (here, there) in results.items():
            if list(missing(here, there)) if is_below_goal else unexplained(here, there, topology):
                for name in unexplained(here, there, topology):
                    print(f"failed, so its file runs again: {file}: {name}", flush=True)
                results[file] = together(here, run_again(file)), there


def conclude(results, run_again, topology):
    """Prints the table of {file: (here, there)}; ends the program if the goal is missed, or if a test that
    does not pass is not listed. `run_again(file)` runs a file on Headcount once more, alone."""
    repeat(results, run_again, topology)
    print(f"\n{'file':32} {'Headcount':>9} {'Redis':>6}  of Redis's")
    passed = wanted = 0
    without_reason = []
    for file, (here, there) in results.items():
        lacking = list(missing(here, there))
        without_reason += [f"{file}: {name}" for name in unexplained(here, there, topology)]
        common, all_of_it = len(there.passed) - len(lacking), len(there.passed)
        passed, wanted = passed + common, wanted + all_of_it
        part = f"{common / all_of_it:8.1%}" if all_of_it else "       -"
        print(f"{file:32} {common:9} {all_of_it:6}  {part} {'; '.join(here.notes)[:80]}")
    part = passed / max(wanted, 1)
    print(f"{'all':32} {passed:9} {wanted:6}  {part:8.1%}")
    not_listed = sum(len(unlisted(here, there, topology)) for here, there in results.values())
    listed, cross_slot = wanted - passed - not_listed, not_listed - len(without_reason)
    print(f"{passed} passed, {listed} listed, {cross_slot} failed with CROSSSLOT, {len(without_reason)} unexplained")
    for line in without_reason:
        print(f"not in {pages(topology)[-1].relative_to(ROOT)}: {line}")
    if part < goal(topology) or without_reason:
        raise SystemExit(f"{part:.1%} pass, the goal is {goal(topology):.0%}; {len(without_reason)} unexplained")
