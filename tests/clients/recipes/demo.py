"""Runs `headcount demo`, and presses its keys."""

import contextlib
import re
import subprocess

import redis
from nodes import eventually
from testkit import HOST, PATIENCE_S, free_port, reserve


def three_ports():
    while True:
        first = free_port()
        if reserve(first + 1) and reserve(first + 2):
            return range(first, first + 3)


class Demo:
    def __init__(self, program, log):
        self.program, self.log, self.process = program, log, None
        self.ports, self.http_ports, self.site_port = three_ports(), three_ports(), free_port()
        # The pages do not use this database.
        self.clients = [redis.Redis(HOST, port, db=15, retry=None, socket_timeout=PATIENCE_S) for port in self.ports]
        self.stopped, self.cut_off = set(), set()

    def with_real_ports(self, text):
        ports = dict(zip([6379, 6380, 6381, 8080, 8081, 8082, 8000], [*self.ports, *self.http_ports, self.site_port]))
        return re.sub(r"\b\d{4}\b", lambda number: str(ports.get(int(number[0]), number[0])), text)

    def start(self, arguments):
        assert not self.process, "a page has one cluster"
        command = [self.program, "demo", "--port", str(self.ports[0]), "--http-port", str(self.http_ports[0]), *arguments]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, text=True)
        eventually("the demo is ready", self.is_ready)

    def is_ready(self):
        assert self.process.poll() is None, "the demo has ended"
        return re.search("^Ready", self.log.read_text(), re.MULTILINE)

    def press(self, key):
        self.replicate()
        print(key, end="", file=self.process.stdin, flush=True)
        if key.isdigit():
            self.stopped ^= {"123".index(key)}
        else:
            self.cut_off ^= {"abc".index(key)}
        eventually(f"the key {key} has taken effect", lambda: all(map(self.is_as_wanted, range(3))))

    def connected(self):
        return {0, 1, 2} - self.stopped - self.cut_off

    def is_as_wanted(self, node):
        try:
            self.clients[node].ping()
            info = self.clients[node].info("replication")
        except redis.ConnectionError:
            return node in self.stopped
        links = [info[f"peer{number}"]["link"] for number in range(info["peers"])]
        peers = len(self.connected()) - 1 if node in self.connected() else 0
        return node not in self.stopped and [link for link in links if link != "down"] == ["up"] * peers

    def replicate(self):
        """Waits until connected nodes have each other's writes, which they do before a person has typed the next line."""
        peers = len(self.connected()) - 1
        for node in self.connected():
            # WAIT covers the node's writes up to the last one of its own connection.
            pipeline = self.clients[node].pipeline(transaction=False)
            assert pipeline.incr("typed").wait(peers, PATIENCE_S * 1000).execute()[1] == peers

    def is_read(self, command):
        [row] = self.clients[min(self.connected())].execute_command("COMMAND", "INFO", command).values()
        return "readonly" in row["flags"]

    def close(self):
        if self.process:
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(PATIENCE_S)
            self.process.kill()
