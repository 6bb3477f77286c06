"""The systems that are compared, each behind one address: three nodes by default or without a quorum, and Redis with Sentinel."""

import contextlib
import socket
import threading

from servers import Server
from testkit import Process, Proxy, eventually, free_port

from resp import Connection, Refused

MASTER_NAME = "shop"
# Interval of the proxy's health checks.
CHECK_S = 0.1


def ask(port, *words):
    with contextlib.closing(Connection(port)) as connection:
        return connection.call(*words)


class System:
    """Has `servers`, the ports of `sentinels`, and a `balancer`. All of them end with the ExitStack `stack`."""

    has_quorum = False

    def __init__(self, stack, timeout_ms):
        self.stack, self.timeout_ms, self.is_over = stack, timeout_ms, threading.Event()
        self.servers, self.sentinels, self.balancer = [], [], self.own(Proxy([]))
        stack.callback(self.is_over.set)

    def own(self, part):
        self.stack.callback(part.close)
        return part

    def named_ports(self, without=None):
        """The ports that the Sentinels give for the primary. The one at the port `without` is not asked."""
        return {int(ask(port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)[1]) for port in self.sentinels if port != without}

    def await_primary(self):
        """Waits until the system could survive a fault, and returns its primary."""
        ports = set()

        def is_settled():
            nonlocal ports
            with contextlib.suppress(OSError, Refused):
                ports = self.named_ports()
                return len(ports) == 1 and ports <= set(self.balancer.targets) and self.is_whole()

        eventually("all servers are connected and have one primary", is_settled, CHECK_S)
        return next(server for server in self.servers if server.port in ports)

    def all_list(self, subcommand, expected):
        """Whether each Sentinel lists instances with these pairs of flags and link status."""
        for port in self.sentinels:
            listed = [dict(zip(fields[::2], fields[1::2], strict=True)) for fields in ask(port, "SENTINEL", subcommand, MASTER_NAME)]
            if [(each["flags"], each.get("master-link-status")) for each in listed] != expected:
                return False
        return True

    def is_whole(self):
        return self.all_list("SENTINELS", [("sentinel", None)] * 2)

    def keep_checking(self, check, *arguments):
        def repeat():
            while not self.is_over.wait(CHECK_S):
                with contextlib.suppress(OSError):
                    check(*arguments)

        threading.Thread(target=repeat, daemon=True).start()


class Headcount(System):
    """The proxy uses all nodes that answer PING, and closes the connections to one that is silent for the node timeout."""

    def start(self, program, folder):
        self.ready, self.lock = {}, threading.Lock()
        ports = [free_port() for _ in range(3)]
        flags = ["--appendonly", "yes", "--io-threads", 2]
        flags += ["--cluster-node-timeout", self.timeout_ms, "--sentinel-master-name", MASTER_NAME]
        flags += [] if self.has_quorum else ["--primary-quorum", "no"]
        flags += [word for port in ports for word in ["--cluster-peer", f"127.0.0.1:{port}"]]
        for number, port in enumerate(ports):
            server = self.own(Server(f"node-{number}", program, folder / f"node-{number}", [*flags, "--cluster-port", port]))
            server.spawn()
            self.servers.append(server)
            self.sentinels.append(server.port)
            self.keep_checking(self.check, server.port)

    def check(self, port):
        is_ready = is_silent = False
        try:
            with socket.create_connection(("127.0.0.1", port), self.timeout_ms / 1000) as connection:
                connection.sendall(b"PING\r\n")
                is_ready = connection.recv(256).startswith(b"+PONG")
        except OSError as error:
            is_silent = isinstance(error, TimeoutError)
        with self.lock:
            self.ready[port] = is_ready
            self.balancer.targets = [target for target in self.ready if self.ready[target]]
        if is_silent:
            self.balancer.cut(port)

    def is_whole(self):
        return len(self.balancer.targets) == 3 and super().is_whole()

    def revive(self, server):
        server.start()


class NoQuorum(Headcount):
    """Nodes with `primary-quorum no`."""


class Default(Headcount):
    """Nodes without a prefix, whose primary needs a majority."""

    has_quorum = True

    def is_whole(self):
        return super().is_whole() and all(len(server.info("primary_voters").split(",")) == 3 for server in self.servers)


class Redis(System):
    """The proxy uses the master that a Sentinel names, and closes the connections to the former one."""

    def start(self, program, folder):
        flags = ["--appendonly", "yes", "--repl-diskless-sync-delay", 0]
        for number in range(3):
            self.servers.append(self.own(Server(f"redis-{number}", program, folder / f"redis-{number}", flags)))
            self.servers[-1].start()
        master, *replicas = self.servers
        for replica in replicas:
            replica.call("REPLICAOF", "127.0.0.1", master.port)
        eventually("the replicas are in step", lambda: all(each.info("master_link_status") == "up" for each in replicas))
        settings = {"monitor": f"127.0.0.1 {master.port} 2", "down-after-milliseconds": self.timeout_ms, "failover-timeout": 10000}
        for number in range(3):
            name, port = f"sentinel-{number}", free_port()
            lines = [f"port {port}", "bind 127.0.0.1", *(f"sentinel {key} {MASTER_NAME} {value}" for key, value in settings.items())]
            (folder / f"{name}.conf").write_text("\n".join(lines) + "\n")
            self.own(Process(name, [program, f"{name}.conf", "--sentinel"], folder)).spawn()
            self.sentinels.append(port)
        self.keep_checking(self.check)

    def is_whole(self):
        return super().is_whole() and self.all_list("REPLICAS", [("slave", "ok")] * 2)

    def check(self):
        master = int(ask(self.sentinels[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)[1])
        before, self.balancer.targets = self.balancer.targets, [master]
        for port in set(before) - {master}:
            self.balancer.cut(port)

    def revive(self, server):
        server.start()
        server.call("REPLICAOF", "127.0.0.1", *self.balancer.targets)
