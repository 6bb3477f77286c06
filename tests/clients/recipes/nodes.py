"""Nodes that know one another, with a network between them that can be cut."""

import redis
import testkit
from testkit import Proxy, Server, free_port


class Nodes:
    """So many nodes, in folders of their own; they end with the `with` block. `flags(node)` returns more flags."""

    def __init__(self, program, count, flags=lambda node: []):
        self.program, self.flags = program, flags
        self.servers, self.clients = [], []
        self.proxies = [Proxy([]) for _ in range(count)]

    def __enter__(self):
        try:
            for node in range(len(self.proxies)):
                self.start(node)
            if len(self.proxies) > 1:
                self.converge()
        except BaseException:
            self.__exit__()
            raise
        return self.clients

    def __exit__(self, *_):
        for each in [*self.servers, *self.proxies]:
            each.close()

    def start(self, node):
        """Starts a server without data at the address of this node."""
        flags, proxy = ["--enable-debug-command", "yes", *self.flags(node)], self.proxies[node]
        if len(self.proxies) > 1:
            proxy.targets = [free_port()]
            flags += ["--cluster-port", *proxy.targets, "--cluster-announce", proxy.address]
            flags += ["--cluster-peer", self.proxies[0].address, "--bind-source-addr", source(node)]
        server = Server("node", self.program, flags)
        self.servers.append(server)
        self.clients.append(redis.Redis(port=server.port, protocol=3))
        server.start()

    def cut(self, these, those):
        for node, proxy in enumerate(self.proxies):
            others = those if node in these else these if node in those else []
            proxy.refused = set(map(source, others))
            proxy.cut(sources=proxy.refused)

    def heal(self):
        for proxy in self.proxies:
            proxy.refused = set()
        self.converge()

    def converge(self):
        """Until each hears all others, and all hold the same."""
        others = len(self.clients) - 1

        def agree():
            for client in self.clients:
                text = client.execute_command("INFO", "replication")
                text = text.decode() if isinstance(text, bytes) else str(text)
                if text.count("link=up") + text.count("'link': 'up'") < others:
                    return False
            return len({client.execute_command("DEBUG", "DIGEST") for client in self.clients}) == 1

        eventually("the nodes agree", agree)


def source(node):
    return f"127.0.0.{node + 2}"


def eventually(what, is_true):
    testkit.eventually(what, is_true, ignoring=[redis.RedisError])
