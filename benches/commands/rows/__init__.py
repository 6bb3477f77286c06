"""The tables of the benchmark. Every command and HTTP route is in a job of `FAMILIES`, or has its reason in `UNTIMED`."""

from . import applications, cluster, counting, hashes, keys, lists, pubsub, routes, scripting, server, sets, sorted_sets, streams, strings
from .shapes import SHAPES

__all__ = ["FAMILIES", "SHAPES", "UNTIMED"]

# `scripting` comes last, because it flushes the scripts, and `--check` runs all families on the same servers.
MODULES = [applications, counting, routes, strings, keys, hashes, sets, sorted_sets, lists, streams, pubsub, server, cluster, scripting]
FAMILIES = [family for module in MODULES for family in module.FAMILIES]

# The commands that cannot be repeated.
UNTIMED = {
    "shutdown": "ends the server",
    "script|kill": "needs a script that has run for too long, and ends it",
    "function|kill": "needs a function that has run for too long, and ends it",
    "failover": "changes the primary",
    "cluster|failover": "changes the primary",
    "sentinel|failover": "changes the primary",
    "cluster|meet": "adds a node",
    "cluster|forget": "removes a node",
    "cluster|leave": "removes a node",
    "cluster|reset": "removes a node",
    "cluster|migrateslots": "moves slots to another group",
    "cluster|cancelslotmigrations": "needs a move of slots, and ends it",
}
