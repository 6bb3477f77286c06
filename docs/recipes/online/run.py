#!/usr/bin/env python3
"""Starts three nodes, a few simulated visitors, and a page that shows who is online. Everything listens on 127.0.0.1."""

import argparse
import contextlib
import functools
import http.client
import http.server
import json
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path

HOST = "127.0.0.1"
VISITORS = ["ann", "bob", "carl", "dora", "eve", "finn", "gina", "hugo"]
STOP_SIGNALS = [signal.SIGINT, signal.SIGTERM, signal.SIGHUP]


class Node:
    def __init__(self, command: list[str], folder: Path, ports: Iterator[int]) -> None:
        self.port, self.http_port, self.log = next(ports), next(ports), folder.with_suffix(".log")
        self.command = [*command, "--port", str(self.port), "--http-port", str(self.http_port), "--dir", str(folder)]
        self.start()

    def start(self) -> None:
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def accepts(self, method: str, path: str) -> bool:
        try:
            with contextlib.closing(http.client.HTTPConnection(HOST, self.http_port, timeout=2)) as connection:
                connection.request(method, path)
                return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False

    def wait_until_ready(self) -> None:
        while not self.accepts("GET", "/ready"):
            if self.process.poll() is not None:
                sys.exit(f"A node could not start:\n{self.log.read_text()}")
            time.sleep(0.05)


class QuietFiles(http.server.SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass


def free_ports() -> Iterator[int]:
    """Yields ports below those of outgoing connections, which could take one while its node is down."""
    for port in random.sample(range(10_000, 12_000), 1_000):
        with contextlib.suppress(OSError):
            socket.create_server((HOST, port)).close()
            yield port


def start_nodes(program: str, folder: Path, origin: str, cleanup: contextlib.ExitStack) -> list[Node]:
    ports, nodes = free_ports(), []
    cluster_ports = [next(ports) for _ in range(3)]
    for own in cluster_ports:
        command = [program, "--events-prefix", "online", "--history-prefix", "online", "--http-allow-origin", origin]
        command += ["--cluster-port", str(own), "--cluster-peer", *(f"{HOST}:{port}" for port in cluster_ports if port != own)]
        command += ["--bind", HOST, "--http-bind", HOST]
        nodes.append(Node(command, folder / str(own), ports))
        cleanup.callback(nodes[-1].kill)
    for number, node in enumerate(nodes, 1):
        node.wait_until_ready()
        print(f"Node {number}: redis-cli -p {node.port}, dashboard at http://{HOST}:{node.http_port}/")
    return nodes


def simulate_visitors(nodes: list[Node]) -> None:
    """Sends heartbeats to any node that answers. In each round one visitor comes, or goes without signing out."""
    present = set(VISITORS[:4])
    while True:
        for name in present:
            for node in random.sample(nodes, len(nodes)):
                if node.accepts("PUT", f"/online/online/{name}?ttl=8"):
                    break
        time.sleep(3)
        present ^= {random.choice(VISITORS)}


def kill_and_restart(nodes: list[Node]) -> None:
    by_number = {str(number): node for number, node in enumerate(nodes, 1)}
    for number in map(str.strip, sys.stdin):
        if not (node := by_number.get(number)):
            print("Enter 1, 2 or 3.", flush=True)
        elif node.process.poll() is None:
            node.kill()
            print(f"Node {number} is killed. Enter {number} to restart it.", flush=True)
        else:
            node.start()
            node.wait_until_ready()
            print(f"Node {number} is back.", flush=True)


def stop(*_: object) -> None:
    # A second Ctrl-C must not interrupt the cleanup.
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    sys.exit()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", nargs="?", default="headcount", help="the server (default: headcount)")
    program = parser.parse_args().program
    if not shutil.which(program):
        parser.error(f"{program} was not found. Run `cargo install --locked --path .`, or give the path of the server.")
    for number in STOP_SIGNALS:
        signal.signal(number, stop)
    with tempfile.TemporaryDirectory(prefix="headcount-online-") as folder, contextlib.ExitStack() as cleanup:
        site = Path(folder, "site")
        site.mkdir()
        for name in ("index.html", "page.js"):
            (site / name).symlink_to(Path(__file__).resolve().with_name(name))
        server = http.server.ThreadingHTTPServer((HOST, 0), functools.partial(QuietFiles, directory=site))
        origin = f"http://{HOST}:{server.server_port}"
        nodes = start_nodes(program, Path(folder), origin, cleanup)
        (site / "nodes.json").write_text(json.dumps([f"http://{HOST}:{node.http_port}" for node in nodes]))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        threading.Thread(target=simulate_visitors, args=[nodes], daemon=True).start()
        print(f"\nOpen {origin}/\nEnter 1, 2 or 3 to kill or restart that node. Ctrl-C stops everything.", flush=True)
        kill_and_restart(nodes)
        # After the end of its input, the example runs until a signal stops it.
        threading.Event().wait()


if __name__ == "__main__":
    main()
