"""The servers of one product, which are measured together."""

import abc
import functools
import re
import statistics
import time
from collections.abc import Sequence
from dataclasses import astuple

from connection import Connection, encode, strings_in
from job import Fill, Job, Writers
from process import Memory, Server, connect, eventually
from scripts import CONSTANTS, LIBRARY, SCRIPTS
from templates import Batch, Compiler, Data

# The kernel adds a thread's time to the clock of its process when the thread goes to sleep.
FALLING_ASLEEP_S = 0.0002


class Side(abc.ABC):
    def __init__(self, program: str, is_durable: bool) -> None:
        self.program, self.appendfsync = program, "always" if is_durable else "everysec"
        self.servers: list[Server] = []

    @abc.abstractmethod
    def start(self) -> None:
        """Starts the processes without waiting for them."""

    @abc.abstractmethod
    def link(self) -> None:
        """Waits until the servers replicate each other's writes."""

    @abc.abstractmethod
    def text_of(self, requests: Job | Fill) -> str:
        """Returns what this side gets."""

    @property
    @abc.abstractmethod
    def writers(self) -> list[Server]:
        """The servers that accept writes."""

    @property
    def fronts(self) -> list[Server]:
        """The servers to which the clients of jobs connect."""
        return self.writers

    @property
    def processes(self) -> list[Server]:
        return [*dict.fromkeys(self.servers + self.fronts)]

    def add(self, *flags: object) -> None:
        """Starts a server that writes a log. It takes no snapshots by itself, because these would fall into random jobs."""
        log = ["--appendonly", "yes", "--appendfsync", self.appendfsync, "--save", "", "--auto-aof-rewrite-percentage", 0]
        self.servers.append(Server(self.program, [*log, "--enable-debug-command", "yes", *flags]))

    def prepare(self) -> None:
        """Creates the user, the scripts and the functions that jobs rely on."""
        for server in self.writers:
            eventually("a server accepts writes", functools.partial(server.admin.call, "SET", "settled", 1))
        self.on_all(self.servers, encode("ACL", "SETUSER", "app", "on", ">secret", "~c:*", "+@all", "-@admin"))
        self.on_all(self.writers, b"".join(encode("SCRIPT", "LOAD", script) for script in SCRIPTS.values()))
        self.servers[0].admin.call("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        self.replicate()

    @functools.cached_property
    def commands(self) -> set[str]:
        return set(self.fronts[0].admin.call("COMMAND", "LIST").split())

    def version(self) -> str:
        info = self.servers[0].info("server")
        return next(f"{name} {info[f'{name}_version']}" for name in ("headcount", "valkey", "redis") if f"{name}_version" in info)

    def connect(self, number: int) -> Connection:
        return Connection(connect(self.fronts[number % len(self.fronts)].port))

    def connect_http(self, number: int) -> Connection:
        raise NotImplementedError("only Headcount speaks HTTP")

    def compiler(self, data: Data) -> Compiler:
        constants = CONSTANTS | {"replicas": b"%d" % (len(self.servers) - 1)}
        return Compiler(data, constants, lambda request: strings_in(self.servers[0].admin.ask(request)))

    def on_all(self, servers: Sequence[Server], requests: bytes) -> None:
        for server in servers:
            server.admin.send(requests)
        for server in servers:
            server.admin.finish()

    def fill(self, fill: Fill, batch: Batch) -> None:
        """Sends the requests in parts. The odd length of a part spreads the items of each key over the nodes."""
        requests = batch.requests(self.compiler(batch.data).compile(self.text_of(fill)))
        writers = self.writers[:1] if fill.writers is Writers.FIRST else self.writers
        step = min(1_000, len(requests) // 30, (1 << 17) // len(requests[0])) | 1
        parts = [b"".join(requests[at : at + step]) for at in range(0, len(requests), step)]
        if fill.writers is Writers.EACH:
            parts = [part for part in parts for _ in writers]
        for at, part in enumerate(parts):
            admin = writers[at % len(writers)].admin
            admin.finish()
            admin.send(part)
        for server in writers:
            server.admin.finish()
        self.replicate()

    def replicate(self) -> None:
        """Returns when all servers have all writes. WAIT covers its connection's last write, and so all that came before."""
        self.on_all(self.writers, encode("SET", "settled", 1) + encode("WAIT", len(self.servers) - 1, 0))

    def flush(self) -> None:
        """Returns when all servers have all writes on disk, without waiting for the next second."""
        self.on_all(self.servers, encode("CONFIG", "SET", "appendfsync", "always"))
        self.replicate()
        self.on_all(self.servers, encode("CONFIG", "SET", "appendfsync", self.appendfsync))

    def calm(self) -> None:
        """Waits up to a second for work in the background to end."""
        self.flush()
        for _ in range(50):
            before_s = self.cpu_s()
            time.sleep(0.02)
            if self.cpu_s() - before_s < 0.001:
                return

    def await_snapshot(self) -> None:
        busy = re.compile(r"(rdb_bgsave_in_progress|aof_rewrite_in_progress|aof_rewrite_scheduled):1")
        eventually("a snapshot is complete", lambda: not any(busy.search(it.admin.call("INFO", "persistence")) for it in self.fronts))

    def cpu_s(self) -> float:
        time.sleep(FALLING_ASLEEP_S)
        return sum(server.cpu_s() for server in self.processes)

    def children_cpu_s(self) -> float:
        return sum(server.children_cpu_s() for server in self.servers)

    @abc.abstractmethod
    def replicated_bytes(self) -> int:
        """The bytes that the servers have sent to each other."""

    def memory(self) -> Memory:
        """The mean of the servers."""
        return Memory(*map(statistics.mean, zip(*(astuple(server.memory()) for server in self.servers), strict=True)))

    def close(self) -> None:
        for server in self.processes:
            server.close()
