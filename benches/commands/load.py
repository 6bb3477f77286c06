"""Sends one job to one side."""

import contextlib
import time
from collections.abc import Iterator, Sequence

from connection import Connection, encode
from job import Fill, Job
from side import Side
from templates import Batch, Data, is_http, names_in


class Load:
    """The connections of a job. They stay open, and the job's directives stay set, until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, side: Side, job: Job, data: Data) -> None:
        self.side, self.job = side, job
        self.configure(stack)
        compiler, text = side.compiler(data), side.text_of(job)
        self.templates = compiler.compile(text)
        self.connect = side.connect_http if is_http(text) else side.connect
        self.clients = [stack.enter_context(contextlib.closing(self.connect(at))) for at in range(job.connections)]

        def connections(count: int) -> list[Connection]:
            return [stack.enter_context(contextlib.closing(side.connect(at))) for at in range(count)]

        self.blocking = compiler.compile(job.waiter) if job.waiter else []
        self.waiters = connections(job.connections if job.waiter else 0)
        self.listeners = connections(job.listeners.count or len(side.fronts)) if job.listeners else []
        for clients, commands in (self.clients, job.prelude), (self.listeners, job.listeners.commands if job.listeners else ""):
            for client in clients if commands else []:
                client.send(compiler.request(commands))
                client.finish()

    def configure(self, stack: contextlib.ExitStack) -> None:
        for name, value in self.job.config.items():
            is_known, _, before = self.side.servers[0].admin.call("CONFIG", "GET", name).partition("\n")
            if is_known:
                stack.callback(self.side.on_all, self.side.writers, encode("CONFIG", "SET", name, before))
                self.side.on_all(self.side.writers, encode("CONFIG", "SET", name, value))

    def cpu_s(self, batch: Batch, writes: bool) -> float:
        """Runs the jobs, and returns the CPU time until all servers and listeners have their effects."""
        requests, blocking = batch.requests(self.templates), batch.requests(self.blocking) if self.blocking else []
        before_s = self.clock_s()
        self.run(requests, blocking)
        if writes:
            self.side.replicate()
        for listener in self.listeners:
            listener.send(b"")
        for listener in self.listeners:
            listener.finish()
        return self.clock_s() - before_s

    def clock_s(self) -> float:
        return self.side.cpu_s() + (self.side.children_cpu_s() if self.job.takes_snapshot else 0)

    def packets(self, requests: list[bytes]) -> Iterator[tuple[bytes, int | None]]:
        """Yields what a connection sends at once, with its number of replies if it is a single job."""
        if self.job.pipeline == 1:
            yield from ((request, self.templates[at % len(self.templates)].replies) for at, request in enumerate(requests))
        else:
            step = min(self.job.pipeline, len(requests) // len(self.clients)) or 1
            yield from ((b"".join(requests[at : at + step]), None) for at in range(0, len(requests), step))

    def run(self, requests: list[bytes], blocking: list[bytes]) -> None:
        job, start_s = self.job, time.monotonic()
        for at, (packet, replies) in enumerate(self.packets(requests)):
            client = self.connect(at) if job.reconnects else self.clients[at % len(self.clients)]
            client.finish()
            if job.rate:
                time.sleep(max(0, start_s + at / job.rate - time.monotonic()))
            if blocking:
                waiter = self.waiters[at % len(self.waiters)]
                waiter.send(blocking[at], 1)
                # During this round trip, the other connection begins to wait.
                client.call("PING")
            client.send(packet, replies)
            if blocking:
                waiter.finish()
            if job.reconnects:
                with contextlib.closing(client):
                    client.finish()
            if job.next_page and job.next_page.lower() in self.side.commands:
                client.finish()
                while client.ask(encode(job.next_page)) is not None:
                    pass
            if job.takes_snapshot:
                client.finish()
                self.side.await_snapshot()
        for client in self.clients:
            client.finish()


def open_loads(stack: contextlib.ExitStack, sides: Sequence[Side], job: Job, data: Data) -> list[Load]:
    """Headcount and the first peer have to run every job. Further peers are left out if they lack one of its commands."""
    able = [side for side in sides[2:] if side.commands.issuperset(names_in(side.text_of(job)))]
    return [Load(stack, side, job, data) for side in [*sides[:2], *able]]


def fill_all(sides: Sequence[Side], fills: Sequence[Fill], data: Data) -> None:
    for fill in fills:
        batch = Batch(data, len(data.size.keys) * (1 if fill.per_key else data.size.items), is_fill=True)
        for side in sides:
            side.fill(fill, batch)
