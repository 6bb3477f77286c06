"""Counts with redis-py's RedisCluster on three nodes while the primary is killed, and then while half of the keys move
to a second group of nodes.

Every count is exact, and what the library adds up over all primaries counts each key once.
"""

import pathlib
import subprocess
import sys
import time

import redis
from redis.cluster import RedisCluster

import history

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "testkit"))
from testkit import PATIENCE_S, Server, eventually, free_port  # noqa: E402

PROGRAM = pathlib.Path(sys.argv[1]).resolve()
PAGES, ROUNDS, KILLED_IN, BACK_IN = 90, 6, 2, 4


def expect(actual, expected):
    if actual != expected:
        raise AssertionError(f"expected {expected!r}, got {actual!r}")


class Node(Server):
    """It is killed only between two requests of the only client, so none is in doubt."""

    def __init__(self, number, cluster_ports, group="main"):
        own = cluster_ports[number]
        peers = [f"127.0.0.1:{peer}" for peer in cluster_ports if peer != own]
        flags = ["--cluster-port", own, "--cluster-peer", *peers, "--appendfsync", "always"]
        flags += ["--cluster-node-timeout", "1000", "--cluster-group", group]
        # The first node also serves clients for a single server, with the directive that cluster-clients.md gives for that.
        flags += ["--single-server-view", "no"] if number == 0 else ["--cluster-enabled", "yes"]
        flags += ["--history-prefix", "recorded:"]
        super().__init__("node", PROGRAM, flags)
        self.spawn()

    def client(self, **options):
        return redis.Redis(port=self.port, decode_responses=True, **options)

    def shown(self):
        """The ports of the nodes that it sends cluster clients to, the primary's first."""
        try:
            [[_, _, *nodes]] = self.client().execute_command("CLUSTER SLOTS")
            return [port for _, port, *_ in nodes]
        except redis.RedisError:
            return []


def persist(call, *args):
    """Again until it is answered: requests to a node that was killed fail until the library has asked another one."""
    end = time.monotonic() + PATIENCE_S
    while True:
        try:
            return call(*args)
        except (redis.ConnectionError, redis.exceptions.RedisClusterException):
            if time.monotonic() > end:
                raise
            time.sleep(0.02)


def count(nodes, protocol):
    options = {"host": "127.0.0.1", "port": nodes[0].port, "protocol": protocol, "decode_responses": True}
    cluster = persist(lambda: RedisCluster(**options))
    expect((len(cluster.get_primaries()), len(cluster.get_replicas())), (1, 2))
    for turn in range(ROUNDS):
        if turn == KILLED_IN:
            killed = next(node for node in nodes if node.port == nodes[0].shown()[0])
            killed.end()
        if turn == BACK_IN:
            killed.spawn()
            eventually("all show the same", lambda: agree(nodes))
            expect(nodes[0].shown()[0] != killed.port, True)
        for page in range(PAGES):
            persist(cluster.incr, f"page:{protocol}:{page}")
            persist(cluster.sadd, f"visitors:{protocol}:{page % 7}", turn * PAGES + page)
        add_up(cluster, protocol)
    expect(sorted(cluster.mget_nonatomic([f"page:{protocol}:{page}" for page in range(3)])), [str(ROUNDS)] * 3)
    cluster.close()
    for node in nodes:
        expected = (PAGES * [str(ROUNDS)], PAGES * ROUNDS)
        eventually("every node has every count", lambda: totals(node, protocol) == expected)


def count_through_a_move(nodes):
    """With a cluster client and one that knows nothing of slots, both from before the move. The first node forwards
    commands; the others redirect the cluster client."""
    cluster = RedisCluster(host="127.0.0.1", port=nodes[0].port, decode_responses=True)
    clients = [cluster, nodes[0].client()]
    pages, turns = [f"moved:{page}" for page in range(PAGES)], 0
    rebalance = subprocess.Popen([PROGRAM, "rebalance", "-p", str(nodes[0].port)], stdout=subprocess.DEVNULL)
    while rebalance.poll() is None or turns < ROUNDS:
        for client in clients:
            for page in pages:
                client.incr(page)
        turns += 1
    expect(rebalance.returncode, 0)
    for node in nodes:
        expected = PAGES * [str(turns * len(clients))]
        eventually("every node has every count", lambda: node.client().mget(pages) == expected)
    eventually("each key is in one group", lambda: nodes[0].client().dbsize() + nodes[-1].client().dbsize() == everything(nodes))
    cluster = RedisCluster(host="127.0.0.1", port=nodes[0].port, decode_responses=True)
    expect(len(cluster.get_primaries()), 2)
    add_up(cluster, 2)


def time_series(nodes, protocol):
    """Reads the history of keys in each of the two groups."""
    with RedisCluster(host="127.0.0.1", port=nodes[0].port, protocol=protocol) as cluster:
        prefixes = [f"recorded:{protocol}:{{{tag}}}:" for tag in range(50)]
        by_primary = {cluster.get_node_from_key(prefix).port: prefix for prefix in prefixes}
        expect(len(by_primary), 2)
        for prefix in by_primary.values():
            history.check(cluster, prefix)


def everything(nodes):
    keys = set(nodes[0].client().keys()) | set(nodes[-1].client().keys())
    return len(keys)


def agree(nodes):
    """Whether all nodes are shown by all, in one order."""
    shown = nodes[0].shown()
    return len(shown) == len(nodes) and all(node.shown() == shown for node in nodes)


def add_up(cluster, protocol):
    """What the library asks all primaries for."""
    pages = sorted(f"page:{protocol}:{page}" for page in range(PAGES))
    expect(sorted(persist(lambda: list(cluster.scan_iter(f"page:{protocol}:*")))), pages)
    expect(sorted(persist(lambda: all_keys(cluster, f"page:{protocol}:*"))), pages)
    everything = persist(lambda: cluster.dbsize(target_nodes=RedisCluster.PRIMARIES))
    expect(everything, len(persist(lambda: all_keys(cluster, "*"))))
    library = f"#!lua name=visits{time.monotonic_ns()}\nredis.register_function('f{time.monotonic_ns()}', function() end)"
    persist(cluster.function_load, library)


def all_keys(cluster, pattern):
    """By itself the library asks a single primary for KEYS."""
    return cluster.keys(pattern, target_nodes=RedisCluster.PRIMARIES)


def totals(node, protocol):
    """By a client that knows nothing of slots, many keys at once."""
    client = node.client()
    pages = client.mget([f"page:{protocol}:{page}" for page in range(PAGES)])
    return pages, sum(client.scard(f"visitors:{protocol}:{number}") for number in range(7))


def other_clients(nodes):
    """Those that are of no cluster work on the same nodes."""
    client = nodes[0].client(db=3)
    client.mset({"a": 1, "b": 2, "c": 3})
    expect(client.mget("a", "b", "c"), ["1", "2", "3"])
    eventually("it is in database 3 elsewhere", lambda: nodes[1].client(db=3).get("b") == "2")
    expect(nodes[1].client().get("b"), None)
    modes = [node.client().info("server")["redis_mode"] for node in nodes]
    expect(modes, ["standalone", "cluster", "cluster"])


ports = [free_port() for _ in range(4)]
nodes = [Node(number, ports[:3]) for number in range(3)]
try:
    eventually("they hear each other", lambda: agree(nodes))
    for protocol in (2, 3):
        count(nodes, protocol)
        print(f"  RedisCluster, RESP{protocol}: passed")
    other_clients(nodes)
    nodes.append(Node(3, ports, "b"))
    eventually("the new node answers", lambda: len(nodes[0].client().execute_command("CLUSTER SHARDS")) == 2)
    count_through_a_move(nodes)
    print("  RedisCluster, while keys move: passed")
    for protocol in (2, 3):
        time_series(nodes, protocol)
    print("  RedisCluster, history: passed")
finally:
    for node in nodes:
        node.close()
