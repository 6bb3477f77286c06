"""Valkey GLIDE reads only from the node in its own zone, as a client for a cluster and as one for a single server."""

import pathlib
import re
import sys

import glide_sync as glide

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "testkit"))
from testkit import HOST, PATIENCE_S, Server, eventually, free_port

ZONES, READS = ["eu-1a", "eu-1b", "eu-1c"], 40
KINDS = {glide.GlideClusterClient: glide.GlideClusterClientConfiguration, glide.GlideClient: glide.GlideClientConfiguration}


def reads(node):
    found = re.search(r"cmdstat_get:calls=(\d+)", node.ask("INFO commandstats"))
    return int(found[1]) if found else 0


def has_one_primary(nodes):
    replies = [node.ask("INFO replication") for node in nodes]
    primaries = [reply for reply in replies if "role:master" in reply]
    return len(primaries) == 1 and "connected_slaves:2" in primaries[0] and all(reply.count(",region=eu-1") == 2 for reply in replies)


def check(nodes, kind, protocol, zone):
    options = {"read_from": glide.ReadFrom.AZ_AFFINITY_REPLICAS_AND_PRIMARY, "client_az": zone, "protocol": protocol}
    client = kind.create(KINDS[kind]([glide.NodeAddress(HOST, node.port) for node in nodes], request_timeout=1000 * PATIENCE_S, **options))
    before = [reads(node) for node in nodes]
    for number in range(READS):
        client.get(f"page:{number}")
    client.close()
    found = [reads(node) - count for node, count in zip(nodes, before)]
    if found != [READS if it == zone else 0 for it in ZONES]:
        raise AssertionError(f"{kind.__name__} with {protocol.name} in {zone} has read {found} times in {ZONES}")


def main():
    ports = [free_port() for _ in ZONES]
    shared = ["--cluster-peer", *(f"{HOST}:{port}" for port in ports), "--report-replica-role", "yes"]
    nodes = [Server("node", sys.argv[1], [*shared, "--cluster-port", port, "--availability-zone", it]) for port, it in zip(ports, ZONES)]
    try:
        for node in nodes:
            node.spawn()
        eventually("the nodes have one primary", lambda: has_one_primary(nodes), ignoring=[OSError])
        for kind in KINDS:
            for protocol in glide.ProtocolVersion:
                for zone in ZONES:
                    check(nodes, kind, protocol, zone)
            print(f"  {kind.__name__}: passed")
    finally:
        for node in nodes:
            node.close()


main()
