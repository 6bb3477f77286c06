"""A server of either kind, in a folder of its own, and clusters of Headcount nodes.

    python3 tests/compat/servers.py TOPOLOGY PROGRAM COMMAND...

runs a command while a topology is up. `{port}` in its arguments stands for the port that clients use, and
`{groups}` for the word `groups` if there are several, or else for nothing.
"""

import contextlib
import itertools
import os
import pathlib
import subprocess
import sys
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "testkit"))
import testkit  # noqa: E402
from testkit import Proxy, eventually, free_port  # noqa: E402

# The group of each node. Clients use the last node or a proxy, and `main` has all slots at first.
TOPOLOGIES = {
    "one-node": ["main"],
    "three-nodes": ["main", "main", "main"],
    "other-group": ["main", "b"],
    "moving-slots": ["main", "b"],
    "one-address": ["main", "main", "main"],
    "one-address-primary": ["main", "main", "main"],
    "one-address-groups": ["main", "b", "main", "b"],
}
# The suites' own directives in the topologies without a proxy. These cover what is not the default: a node that executes every command
# itself, and groups that each show only their own keys. Other programs get the default there.
WITHOUT_VIEW = ["--single-server-view", "no"]
SUITE_SETTINGS = {"three-nodes": ["--local-prefix", "*", *WITHOUT_VIEW], "other-group": WITHOUT_VIEW, "moving-slots": WITHOUT_VIEW}
# The slots of the group `b` in `one-address-groups`. The suite blocks on none of them, so INFO of `main` shows all who wait.
SHARED_SLOTS = "0 499"
# Time for which the slots stay in one group while they move back and forth.
STAY_S = 0.3


class Server(testkit.Server):
    """A server of its own for one run of a file."""

    def __init__(self, kind, program, settings=()):
        flags = ["--save", "", "--enable-debug-command", "yes", *settings]
        if kind == "headcount":
            # Small sets are listpacks since Redis 7.2; the suite is that of 7.0.
            flags += ["--set-max-listpack-entries", "0"]
        super().__init__(kind, program, flags)
        self.start()

    def notes(self) -> list[str]:
        """What a report should say about the run."""
        return []


class Cluster:
    """The nodes of a topology. Like a Server it has a `port` for clients, and has to be closed."""

    def __init__(self, topology, program, settings=()):
        self.nodes, self.mover, self.moves = [], None, 0
        self.is_over, self.balancer = threading.Event(), None
        if topology == "one-address-primary":
            settings = [*settings, "--primary-prefix", "*"]
        try:
            self.start(TOPOLOGIES[topology], program, settings)
            if topology == "one-address-groups":
                self.share_slots()
            if has_one_address(topology):
                self.wait_for_view()
        except BaseException:
            self.close()
            raise
        self.port = self.nodes[-1].port
        if has_one_address(topology):
            self.balancer = Proxy([node.port for node in self.nodes])
            self.port = self.balancer.port
        if topology == "moving-slots":
            ids = [node.ask("CLUSTER MYID") for node in reversed(self.nodes)]
            self.mover = threading.Thread(target=self.move_slots, args=[ids])
            self.mover.start()

    def start(self, groups, program, settings):
        seed = []
        for group in groups:
            port = free_port()
            flags = ["--cluster-port", str(port), "--cluster-group", group, "--cluster-secret", "only the nodes have it", *seed]
            self.nodes.append(Server("headcount", program, [*settings, *flags]))
            seed = seed or ["--cluster-peer", f"127.0.0.1:{port}"]
        self.wait_for_all("INFO", lambda info: has_joined(info, len(groups) - 1), "the nodes connect to each other")

    def wait_for_all(self, command, is_expected, what):
        for node in self.nodes:
            eventually(what, lambda: is_expected(node.ask(command)), 0.05)

    def share_slots(self):
        reply = self.nodes[0].ask(f"CLUSTER MIGRATESLOTS SLOTSRANGE {SHARED_SLOTS} NODE {self.nodes[1].ask('CLUSTER MYID')}")
        if reply != "+OK":
            raise SystemExit(f"the slots do not move: {reply}")
        self.wait_for_all("CLUSTER NODES", lambda nodes: f" {SHARED_SLOTS.replace(' ', '-')}" in nodes, "the slots move")
        self.wait_for_all("INFO replication", lambda info: "slots_moving:0" in info, "the slots arrive")

    def wait_for_view(self):
        """Waits until each node counts a subscriber on every node."""
        with contextlib.ExitStack() as subscribers:
            for node in self.nodes:
                subscribers.enter_context(node.connect()).sendall(b"SUBSCRIBE view\r\n")
            self.wait_for_all("PUBLISH view 1", lambda count: count == f":{len(self.nodes)}", "the nodes share one view")
        self.wait_for_all("PUBLISH view 1", lambda count: count == ":0", "the nodes count no subscribers that have left")

    def move_slots(self, ids):
        """Gives all slots to each group in turn. It asks the first node, on which no test changes users or settings."""
        first = self.nodes[0]
        for target in itertools.cycle(ids):
            is_moving = first.ask(f"CLUSTER MIGRATESLOTS SLOTSRANGE 0 16383 NODE {target}") == "+OK"
            while is_moving and "slots_moving:0" not in first.ask("INFO replication"):
                if self.is_over.wait(0.05):
                    return
            self.moves += is_moving
            if self.is_over.wait(STAY_S):
                return

    def notes(self) -> list[str]:
        """What a report should say about the run."""
        return [f"{self.moves} moves"] if self.mover else []

    def close(self):
        self.is_over.set()
        if self.balancer:
            self.balancer.close()
        if self.mover:
            self.mover.join()
        for node in self.nodes:
            node.close()


def has_joined(info, peers):
    return info.count("link=up") == peers and "view_agreed:1" in info and "\nloading:0" in info


def has_groups(topology):
    return len(set(TOPOLOGIES[topology])) > 1


def has_one_address(topology):
    return topology.startswith("one-address")


def has_classes(topology):
    """Whether the connections of a suite reach several nodes, each of which runs counts and reads itself."""
    return has_one_address(topology) and topology != "one-address-primary"


def start(kind, program, topology, settings=()):
    """Starts Headcount in a topology, for a suite. Redis, with which it is compared, is always one server."""
    if kind == "headcount" and topology != "one-node":
        return Cluster(topology, program, [*settings, *SUITE_SETTINGS.get(topology, [])])
    return Server(kind, program, settings)


def main():
    if len(sys.argv) < 4 or sys.argv[1] not in TOPOLOGIES:
        raise SystemExit(f"{__doc__}The topologies are {', '.join(TOPOLOGIES)}.")
    topology, program, *command = sys.argv[1:]
    server = Server("headcount", program) if topology == "one-node" else Cluster(topology, program)
    values = {"{port}": str(server.port), "{groups}": "groups" if has_groups(topology) else ""}
    try:
        code = subprocess.run([values.get(word, word) for word in command]).returncode
    finally:
        server.close()
    if topology == "moving-slots":
        print(f"the slots have moved {server.moves} times")
        code = code or int(server.moves == 0)
    sys.exit(code)


if __name__ == "__main__":
    main()
