"""Starts Headcount and its peers in a setup."""

import contextlib
import functools
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from connection import Connection, HttpConnection
from job import Fill, Job, Mode, Setup
from process import HOST, Server, connect, eventually, free_port
from side import Side

ALL_LOCAL = ["--local-prefix", "*", "--single-server-view", "no", "--primary-quorum", "no"]
# On a busy machine, servers that wait for a core must not take each other for unreachable.
PATIENT = ["--cluster-node-timeout", 60_000]


@dataclass(frozen=True)
class Layout:
    setup: Setup
    mode: Mode = Mode.PLAIN
    is_durable: bool = False


class Headcount(Side):
    def __init__(self, program: str, layout: Layout) -> None:
        super().__init__(program, layout.is_durable)
        self.layout = layout
        self.http_ports = [free_port() for _ in range(layout.setup.servers)]

    def start(self) -> None:
        layout, ports = self.layout, [free_port() for _ in self.http_ports]
        for port, http_port in zip(ports, self.http_ports, strict=True):
            flags: list[object] = ["--http-port", http_port, "--http-bind", HOST]
            if layout != Layout(Setup.ONE):
                flags += ["--cluster-port", port, *PATIENT]
            if port != ports[0]:
                flags += ["--cluster-peer", f"{HOST}:{ports[0]}"]
            if layout.setup is Setup.LOCAL:
                flags += ALL_LOCAL
            if layout.is_durable:
                flags += ["--linearizable-prefix", "exact:", "--linearizable-voters", *(f"{HOST}:{voter}" for voter in ports)]
            self.add(*flags)

    def link(self) -> None:
        def is_linked() -> bool:
            reports = [server.admin.call("INFO", "replication") for server in self.servers]
            return all(report.count("link=up") == len(reports) - 1 and "syncing=1" not in report for report in reports)

        eventually("the nodes are linked", is_linked)
        for server in self.servers if self.layout.is_durable else []:
            eventually("the voters have met", functools.partial(server.admin.call, "INCR", "exact:ready"))

    def text_of(self, requests: Job | Fill) -> str:
        return requests.commands

    @property
    def writers(self) -> list[Server]:
        return self.servers

    def connect_http(self, number: int) -> Connection:
        return HttpConnection(connect(self.http_ports[number % len(self.http_ports)]))

    def replicated_bytes(self) -> int:
        reports = (server.admin.call("INFO", "replication") for server in self.servers)
        return sum(int(count) for report in reports for count in re.findall(r"\bbytes_out=(\d+)", report))


class Redis(Side):
    """Redis or Valkey: a primary and its replicas."""

    def __init__(self, program: str, layout: Layout) -> None:
        super().__init__(program, layout.is_durable)
        self.layout = layout
        self.bus_port = free_port()
        self.sentinels: list[Server] = []

    def start(self) -> None:
        for at in range(self.layout.setup.servers):
            flags: list[object] = ["--repl-diskless-sync-delay", 0]
            if self.layout.mode is Mode.CLUSTER:
                flags += ["--cluster-enabled", "yes", "--cluster-port", free_port() if at else self.bus_port, *PATIENT]
            elif at:
                flags += ["--replicaof", HOST, self.servers[0].port]
            self.add(*flags)
        if self.layout.mode is Mode.SENTINEL:
            self.sentinels.append(Server(self.program, ["--sentinel"], f"sentinel monitor mymaster {HOST} {self.servers[0].port} 1"))

    def link(self) -> None:
        primary, *replicas = self.servers
        if self.layout.mode is Mode.CLUSTER:
            primary.admin.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            primary_id = primary.admin.call("CLUSTER", "MYID")
            for replica in replicas:
                replica.admin.call("CLUSTER", "MEET", HOST, primary.port, self.bus_port)
                eventually("a replica knows its primary", functools.partial(replica.admin.call, "CLUSTER", "REPLICATE", primary_id))

        def is_linked() -> bool:
            # A replica rewrites its log after it has got the data.
            wanted = {"master_link_status": "up", "aof_rewrite_in_progress": "0", "aof_rewrite_scheduled": "0"}
            are_ready = all(wanted.items() <= replica.info("replication", "persistence").items() for replica in replicas)
            return are_ready and primary.admin.call("INFO", "replication").count("state=online") == len(replicas)

        eventually("the replicas are online", is_linked)

    def text_of(self, requests: Job | Fill) -> str:
        return requests.redis or requests.commands

    @property
    def writers(self) -> list[Server]:
        return self.servers[:1]

    @property
    def fronts(self) -> list[Server]:
        return self.sentinels or self.writers

    def replicated_bytes(self) -> int:
        return int(self.servers[0].info("stats")["total_net_repl_output_bytes"])


@dataclass(frozen=True)
class Programs:
    headcount: str
    peers: Sequence[str]

    @contextlib.contextmanager
    def running(self, layout: Layout) -> Iterator[list[Side]]:
        """Runs new servers of all programs. Headcount is the first side."""
        sides = [Headcount(self.headcount, layout), *(Redis(peer, layout) for peer in self.peers)]
        with contextlib.ExitStack() as stack:
            for side in sides:
                stack.callback(side.close)
                side.start()
            for side in sides:
                side.link()
                side.prepare()
            yield sides
