"""Three nodes without a prefix, each with an address, a disk and a clock that a fault can change."""

import contextlib
import http.client
import signal

from network import Network, mount
from servers import Server
from testkit import HOST, PATIENCE_S, eventually, free_port

from resp import Refused

FLAGS = ["--appendonly", "yes", "--io-threads", 2, "--enable-debug-command", "yes", "--cluster-secret", "test", "--protected-mode", "no"]


def expect(what, is_true):
    eventually(what, is_true, 0.1, ignoring=[OSError, Refused])


class Node(Server):
    """Peers reach the node by its name, and clients at 127.0.0.1. Changes of `address` and `priority` apply at its next start."""

    def __init__(self, name, program, folder, address, cluster_ports):
        self.address, self.priority, self.clock, self.http_port = address, 100, folder / f"{name}.clock", free_port()
        flags = [*FLAGS, "--http-port", self.http_port, "--cluster-port", cluster_ports[name]]
        flags += ["--cluster-announce", f"{name}:{cluster_ports[name]}"]
        flags += [word for peer, port in cluster_ports.items() for word in ["--cluster-peer", f"{peer}:{port}"]]
        super().__init__(name, program, folder / name, flags)
        # The messages are not on the node's disk, which can be full and ends with the test.
        self.log, self.fixed_words = folder / f"{name}.log", self.command

    def spawn(self):
        faketime = ["env", "LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1", f"FAKETIME_TIMESTAMP_FILE={self.clock}"]
        faketime += ["FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1"]
        flags = ["--bind", self.address, HOST, "--bind-source-addr", self.address, "--replica-priority", str(self.priority)]
        self.command = [*(faketime if self.clock.exists() else []), *self.fixed_words, *flags]
        super().spawn()

    def stop(self):
        self.end(signal.SIGTERM)

    def restart(self):
        self.stop()
        self.start()

    def set_clock(self, offset_s):
        """The first call applies at the node's next start, and later ones within a second."""
        draft = self.clock.with_suffix(".draft")
        draft.write_text(f"{offset_s:+}\n")
        draft.replace(self.clock)

    def is_primary(self):
        return self.info("is_primary") == "1"

    def is_ready(self):
        with contextlib.closing(http.client.HTTPConnection(HOST, self.http_port, timeout=PATIENCE_S)) as connection:
            connection.request("GET", "/ready?for=writes")
            return connection.getresponse().status == http.client.OK

    def has_all_peers(self):
        return self.call("INFO", "replication").count("health=alive,link=up") == 2 and len(self.info("primary_voters").split(",")) == 3


class Group:
    def __init__(self, stack, program, folder):
        self.network, self.nodes, self.killed = Network(stack, folder), [], None
        cluster_ports = {f"node-{number}": free_port() for number in range(3)}
        for name in cluster_ports:
            node = Node(name, program, folder, next(self.network.free_addresses), cluster_ports)
            self.network.publish(name, node.address)
            mount(stack, "--types", "tmpfs", "--options", "size=256m", "disk", node.folder)
            stack.callback(node.close)
            self.nodes.append(node)
        for node in self.nodes:
            node.spawn()

    def await_primary(self):
        """Waits until the group could survive a fault, and returns its primary."""
        primaries = []

        def is_settled():
            primaries[:] = filter(Node.is_primary, self.nodes)
            is_agreed = len(primaries) == len({node.info("primary_node") for node in self.nodes}) == 1
            return is_agreed and all(node.has_all_peers() and node.is_ready() for node in self.nodes)

        expect("all nodes are connected and have one primary", is_settled)
        return primaries[0]

    def await_successor(self, primary):
        expect(f"{primary.name} has a successor", lambda: any(node.is_primary() for node in self.peers_of(primary)))

    def follower(self):
        return self.peers_of(self.await_primary())[0]

    def peers_of(self, node):
        return [peer for peer in self.nodes if peer is not node]

    def cut_off(self, node):
        return self.network.cut(node, self.peers_of(node))
