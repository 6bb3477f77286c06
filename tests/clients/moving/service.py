"""The service whose clients move: twenty clients, each with one or two workloads."""

import random

from workloads.counters import Counters
from workloads.jobs import Jobs
from workloads.journal import Journal
from workloads.leaderboard import Leaderboard
from workloads.limits import Limits
from workloads.members import Members
from workloads.online import Online
from workloads.sessions import Sessions
from workloads.unshared import Unshared
from workloads.visitors import Visitors


def all_workloads(move):
    """Twenty clients, which do everything that this test knows."""
    counters, unshared, sessions, limits = Counters(move), Unshared(move), Sessions(move), Limits(move)
    online, visitors, leaderboard = Online(move), Visitors(move), Leaderboard(move)
    members, journal, jobs = Members(move), Journal(move), Jobs(move)
    groups = [
        ("worker", 2, [jobs.work]),
        ("counter", 3, [counters.rounds, unshared.rounds]),
        ("session", 4, [sessions.rounds]),
        ("limit", 3, [limits.rounds]),
        ("visitor", 2, [online.rounds, visitors.rounds]),
        ("player", 2, [leaderboard.rounds]),
        ("member", 2, [members.rounds, journal.rounds]),
        ("producer", 2, [jobs.produce]),
    ]
    clients = [(f"{name} {number}", rounds) for name, count, rounds in groups for number in range(1, count + 1)]
    # What has a deadline is checked last, because it may take some time to pass.
    return [counters, unshared, visitors, leaderboard, members, journal, jobs, online, sessions, limits], clients


def in_order(clients):
    """The workers of the queue move first, and its producers last."""
    workers, producers = clients[:2], clients[-2:]
    others = clients[2:-2]
    random.Random(1).shuffle(others)
    return workers + others + producers


def mixed(clients):
    return random.sample(clients, len(clients))
