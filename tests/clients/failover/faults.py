"""The faults through which a group with a quorum has to keep its jobs. Each function returns when its fault is over."""

import shutil
import time

from group import expect
from testkit import eventually

# These lie on either side of the default `cluster-node-timeout`.
BRIEF_S, LONG_S = 3, 10
NAME_CACHE_S = 30
HOUR_S = 3600


def cut_off_briefly(group, node):
    with group.cut_off(node):
        time.sleep(BRIEF_S)


def cut_off_follower(group):
    follower = group.follower()
    with group.cut_off(follower):
        time.sleep(LONG_S)
        expect("the follower lacks a quorum", lambda: follower.info("primary_lacks_quorum") == "1")


def cut_off_primary(group):
    primary = group.await_primary()
    with group.cut_off(primary):
        time.sleep(LONG_S)
        group.await_successor(primary)


def cut_each_link_of_primary(group):
    """The followers differ, because only one of them is next in line."""
    primary = group.await_primary()
    for follower in group.peers_of(primary):
        with group.network.cut(primary, [follower]):
            time.sleep(LONG_S)
            expect("the two use a tunnel", lambda: primary.call("INFO", "replication").count("relay=\r\n") == 1 and primary.has_all_peers())
        group.await_primary()


def kill_primary(group):
    primary = group.await_primary()
    primary.end()
    group.killed = primary
    group.await_successor(primary)
    time.sleep(BRIEF_S)
    primary.start()


def roll_out(group):
    """As in a StatefulSet, each node restarts at a new address when the one before is ready. Its name keeps the old one for a time."""
    cached_until = {}
    for node in reversed(group.nodes):
        node.stop()
        time.sleep(2)
        node.address, cached_until[node] = next(group.network.free_addresses), time.monotonic() + NAME_CACHE_S
        node.start()
        expect(f"{node.name} is ready", node.is_ready)
    for node, deadline in cached_until.items():
        time.sleep(max(0, deadline - time.monotonic()))
        group.network.publish(node.name, node.address)


def stall_primary_after_restarts(group, seconds):
    for node in group.nodes:
        node.restart()
        group.await_primary()
    # The libraries reconnect in this time.
    time.sleep(BRIEF_S)
    group.await_primary().call("DEBUG", "STALL", seconds)


def fill_disk_of_primary(group):
    primary = group.await_primary()
    filler = primary.folder / "filler"
    with filler.open("wb", buffering=0) as file:
        # The write is cut short where the disk ends.
        file.write(bytes(shutil.disk_usage(primary.folder).total))
    expect("the log fails", lambda: primary.info("aof_last_write_status") != "ok")
    group.await_successor(primary)
    time.sleep(LONG_S)
    filler.unlink()


def load_preferred_node(group):
    """The node with the best priority restarts with enough data that clients find it loading."""
    primary, node = group.await_primary(), group.follower()
    for batch in range(300):
        primary.call("MSET", *(word for number in range(1000) for word in [f"ballast:{batch}:{number}", "x"]))
    node.stop()
    node.priority = 1
    node.spawn()
    eventually("the node is loading", lambda: node.ask("GET ballast:0:0").startswith("-LOADING"), ignoring=[OSError])
    expect("the node takes over", node.is_primary)


def return_stale_node(group):
    """The node with the best priority has missed many jobs, and returns just when a new primary is needed."""
    primary, node = group.await_primary(), group.follower()
    node.stop()
    time.sleep(LONG_S)
    node.priority = 1
    with group.cut_off(primary):
        node.spawn()
        time.sleep(LONG_S)
        group.await_successor(primary)


def keep_clock_wrong(group, node):
    witness = group.peers_of(node)[0]
    expect("the clock is wrong", lambda: witness.info("clocks_off") == "1")
    time.sleep(LONG_S)
    node.set_clock(0)
    expect("the clock is right", lambda: witness.info("clocks_off") == "0")


def start_with_clock_behind(group):
    """By its own clock, the node has served for longest."""
    node = group.follower()
    node.set_clock(-HOUR_S)
    node.restart()
    keep_clock_wrong(group, node)


def advance_clock_of_primary(group):
    node = group.follower()
    node.priority = 1
    node.set_clock(0)
    node.restart()
    expect("the node takes over", node.is_primary)
    time.sleep(BRIEF_S)
    node.set_clock(HOUR_S)
    keep_clock_wrong(group, node)


FAULTS = {
    "follower-cut-3s": lambda group: cut_off_briefly(group, group.follower()),
    "follower-cut-10s": cut_off_follower,
    "primary-cut-3s": lambda group: cut_off_briefly(group, group.await_primary()),
    "primary-cut-10s": cut_off_primary,
    "one-link": cut_each_link_of_primary,
    "primary-killed": kill_primary,
    "rollout": roll_out,
    # Both exceed `cluster-node-timeout`. In the second, Sidekiq also gives up on its BRPOP, which it does after 7 seconds.
    "command-6s": lambda group: stall_primary_after_restarts(group, 6),
    "command-10s": lambda group: stall_primary_after_restarts(group, LONG_S),
    "full-disk": fill_disk_of_primary,
    "loading": load_preferred_node,
    "stale": return_stale_node,
    "clock-behind": start_with_clock_behind,
    "clock-ahead": advance_clock_of_primary,
}
