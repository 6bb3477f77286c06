"""The scenarios: who moves in which order, and what happens meanwhile."""

import signal
import time

from disturbances import disturb_network, force_copies, restart_follow, restart_headcount, restart_source, suspend_follow
from move import DURABLE
from service import all_workloads, in_order, mixed
from workloads.cache import Cache


class Scenario:
    """`play` gets a `Move`, which is made with the options. `needs` is an option of `headcount follow`."""

    def __init__(self, text, play, needs="", **options):
        self.text, self.play, self.needs, self.options = text, play, needs, options


def moving(disturb=None, order=in_order):
    """All clients move while `disturb` runs."""

    def play(move):
        move.begin(*all_workloads(move))
        move.move_clients(order(move.clients), disturb)
        move.end_clients()
        move.check()

    return play


def evict(move):
    """The source evicts what it has not used for long, while more than half of the clients have moved."""
    # The backlog counts as used memory, which is why it has to be small.
    used = int(move.source.info("used_memory"))
    move.source.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    move.source.call("CONFIG", "SET", "maxmemory", used + (3 << 20))
    workload = Cache(move)
    move.begin([workload], [(f"cache {number}", [workload.rounds]) for number in range(1, 21)])
    move.move_clients(move.clients[:12])
    move.end_clients()
    move.check()


def stay(move):
    """No client moves. Whatever happens to `follow`, Headcount has the same as the source in the end."""
    move.begin(*all_workloads(move))
    move.follow.end(signal.SIGKILL)
    move.follow.start()
    time.sleep(0.5)
    move.findings.event("follow is suspended")
    move.follow.send(signal.SIGSTOP)
    time.sleep(2.5)
    move.follow.send(signal.SIGCONT)
    move.end_clients()
    move.wait_for_arrival()
    move.arrival.stop()
    move.expect_same("differences")


def return_to_source(move):
    """After all clients have moved, the source is kept up to date under load, so that they could go back."""
    move.begin(*all_workloads(move))
    move.move_clients(in_order(move.clients))
    move.turn_back()
    time.sleep(1)
    move.findings.event("follow --back is killed and started again")
    move.follow.end(signal.SIGKILL)
    move.follow.start()
    time.sleep(1)
    move.end_clients()
    move.wait_for_return()
    move.expect_same("differences")


# The backlog keeps all changes of a scenario, or next to none of them.
KEEPS, FORGETS = {"source": ["--repl-backlog-size", "64mb"]}, {"source": ["--repl-backlog-size", "16kb"]}
RESTARTED = {"headcount": DURABLE, **KEEPS}
SCENARIOS = {
    "workers-first": Scenario("the workers of a queue move first, and its producers last", moving()),
    "mixed-order": Scenario("clients move in any order", moving(order=mixed)),
    "copied-again": Scenario("the source sends everything again", moving(force_copies), **FORGETS),
    "follow-restarted": Scenario("follow is killed, stopped and started again", moving(restart_follow), **KEEPS),
    "follow-suspended": Scenario("follow is suspended for three seconds", moving(suspend_follow), **KEEPS),
    "network": Scenario("connections to the source are cut, and stall", moving(disturb_network), has_proxy=True, **KEEPS),
    "source-restarted": Scenario("the source is restarted with its data", moving(restart_source), source=DURABLE),
    "headcount-killed": Scenario("Headcount is killed twice", moving(restart_headcount(signal.SIGKILL)), **RESTARTED),
    "headcount-restarted": Scenario("Headcount is restarted twice", moving(restart_headcount(signal.SIGTERM)), **RESTARTED),
    "cache": Scenario("the source evicts what clients of Headcount use", evict, **FORGETS),
    "unmoved": Scenario("no client moves, and both servers have the same in the end", stay, **KEEPS),
    "back": Scenario("the source is kept up to date after the move", return_to_source, needs="--back"),
}
# What a change has to pass.
DEFAULT = ["workers-first", "copied-again", "follow-restarted", "cache", "unmoved", "back"]
