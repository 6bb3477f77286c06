"""Calls the guides' functions that depend on time, and runs the workers of docs/recipes on one node and on three that fail."""

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from unittest import mock

from nodes import Nodes, eventually
from pages import DOCS, saved_files

FLAGS = ["--events-prefix", "online", "room:", "--history-prefix", "online", "views:"]
EVENTS, FEED = "hc:events:{online}", "hc:feed:room:"


@contextlib.contextmanager
def worker(name, stream, clients=(), addresses=(), **variables):
    """Runs a worker, and yields a function that returns what it has printed."""
    addresses = addresses or [f"127.0.0.1:{client.get_connection_kwargs()['port']}" for client in clients]
    with tempfile.NamedTemporaryFile() as file:
        command = [sys.executable, "-B", DOCS / "recipes" / name, stream, *addresses]
        process = subprocess.Popen(command, stdout=file, stderr=file, env=os.environ | variables)
        output = pathlib.Path(file.name).read_text
        try:
            yield output
        except AssertionError:
            print(f"{name} has printed:\n{output()}")
            raise
        finally:
            process.kill()
            process.wait()


def greeted(output):
    return re.findall(r"Welcome to (.*)!", output())


def is_done(client, stream):
    groups = client.xinfo_groups(stream)
    return groups and all(group["lag"] == group["pending"] == 0 for group in groups)


def code_of_the_guides(client):
    code = {"__name__": "guide", "r": client}
    for page, name in {"online.md": "online.py", "page-views.md": "views.py"}.items():
        exec(saved_files(DOCS / "guides" / page)[name].replace("from nodes import r", ""), code)  # noqa: S102
    code["view"]("blog")
    assert [views for _, views in code["views_per_minute"]("blog")] == [1]

    code["heartbeat"]("ann")
    eventually("there is a peak", lambda: {peak for _, peak in code["peak_per_hour"]()} == {1})
    code["close_tab"]("ann")
    assert 0 < client.execute_command("FIELDTTL", "online", "ann") <= 75
    code["heartbeat"]("ann")
    assert client.execute_command("FIELDTTL", "online", "ann") > 75
    eventually("ann has one event", lambda: client.xlen(EVENTS) == 1)

    code["time"] = clock = mock.Mock()
    for minute, pages in {0: ["old"] * 30, 1: [page for page in range(12) for _ in range(page)], 10: [1] * 20}.items():
        clock.time.return_value = minute * 60
        for page in pages:
            code["view"](page)
    top = [(int(page), views) for page, views in code["top_ten"]()]
    assert top == [(1, 21), *((page, page) for page in range(11, 2, -1))], top


def one_visit(client):
    with worker("greet.py", EVENTS, [client]) as output, worker("time_spent.py", EVENTS, [client]):
        client.sadd("online", "bob")
        eventually("bob is greeted", lambda: greeted(output) == ["online, bob"])
        client.srem("online", "bob")
        eventually("the visit is counted", lambda: client.hexists("spent:online", "bob"))
    joined, left = (int(entry_id.split(b"-")[0]) for entry_id, _ in client.xrange(EVENTS))
    assert int(client.hget("spent:online", "bob")) == left - joined


def after_faults(client):
    """The workers get a feed with all that faults can cause."""
    events = [
        ("trimmed", "join", "", "800-0"),
        ("a", "join", "", "900-0"),  # It is pending.
        ("a", "join", "", "900-0"),  # It is delivered twice.
        ("b", "join", "", "900-0"),  # Another key has the same id.
        ("a", "leave", "900-0", "1000-0"),
        ("a", "leave", "900-0", "1050-0"),  # Another recorder repeats it.
        ("a", "join", "", "950-0"),  # It is outdated.
    ]
    ids = [client.xadd("faulty", dict(zip(("key", "event", "previous", "id"), event), member="ann")) for event in events]
    for group in ("greet", "time-spent"):
        client.xgroup_create("faulty", group, "0")
        client.xreadgroup(group, "worker", {"faulty": ">"}, count=2)
    client.xtrim("faulty", minid=ids[1], approximate=False)
    with worker("greet.py", "faulty", [client]) as output, worker("time_spent.py", "faulty", [client]):
        eventually("all is acknowledged", lambda: is_done(client, "faulty"))
        assert greeted(output) == ["a, ann", "b, ann"]
        assert client.hget("spent:a", "ann") == b"100"


def join_without_majority(client, output):
    client.sadd("room:3", "eve")
    eventually("the node refuses the worker", lambda: "NOQUORUM" in output())


def add_local_event(client, output):
    client.xadd(FEED, {"key": "room:3", "member": "eve", "event": "join"})
    eventually("the worker refuses what only one node has", lambda: "No other node has confirmed" in output())


def failing_node(program, while_cut_off, *flags):
    """The worker's node, which is the recorder, is killed. Then its next node is cut off."""
    nodes = Nodes(program, 3, lambda node: ["--cluster-node-id", node + 1, *FLAGS, *flags])
    with nodes as clients, worker("greet.py", FEED, clients) as output:
        clients[2].sadd("room:1", "ann")
        eventually("ann is greeted", lambda: greeted(output) and is_done(clients[0], FEED))
        nodes.converge()
        assert clients[0].info("everything")["events_recorder"] == 1
        nodes.servers[0].end()
        clients[2].sadd("room:2", "bob")
        eventually("bob is greeted", lambda: len(greeted(output)) > 1 and is_done(clients[2], FEED))

        nodes.cut([1], [2])
        while_cut_off(clients[1], output)
        assert greeted(output) == ["room:1, ann", "room:2, bob"]
        nodes.cut([], [])
        eventually("eve is greeted", lambda: greeted(output)[2:] == ["room:3, eve"])


def check(program):
    with Nodes(program, 1, lambda node: FLAGS) as [client]:
        for scenario in (code_of_the_guides, one_visit, after_faults):
            client.flushall()
            scenario(client)
    failing_node(program, join_without_majority)
    failing_node(program, add_local_event, "--local-prefix", "*")
    print("events and history: passed")
