"""A round-robin TCP proxy on loopback, which stands for a load balancer or a Kubernetes Service."""

import contextlib
import itertools
import socket
import threading


class Balancer:
    """Gives each connection to the next of `targets` that accepts it. The owner may replace that list at any time."""

    def __init__(self, targets):
        self.targets, self.turns, self.pairs = targets, itertools.count(), {}
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                threading.Thread(target=self.serve, args=[client, next(self.turns)], daemon=True).start()

    def serve(self, client, turn):
        with client:
            targets = self.targets
            for attempt in range(len(targets)):
                target = targets[(turn + attempt) % len(targets)]
                with socket.socket() as server:
                    if server.connect_ex(("127.0.0.1", target)) == 0:
                        self.relay(client, server, target)
                        return

    def relay(self, client, server, target):
        self.pairs[client, server] = target
        requests = threading.Thread(target=pump, args=[client, server], daemon=True)
        requests.start()
        pump(server, client)
        requests.join()
        del self.pairs[client, server]

    def cut(self, target):
        """Closes the connections to a target."""
        for pair, port in self.pairs.copy().items():
            if port == target:
                for each in pair:
                    shut(each, socket.SHUT_RDWR)

    def close(self):
        shut(self.listener, socket.SHUT_RDWR)
        self.listener.close()


def pump(source, sink):
    """Copies one direction. Its end leaves the other one open, so that the last replies of a server that stops arrive."""
    with contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            sink.sendall(data)
    shut(sink, socket.SHUT_WR)


def shut(connection, how):
    with contextlib.suppress(OSError):
        connection.shutdown(how)
