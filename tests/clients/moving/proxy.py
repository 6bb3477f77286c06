"""A network between `headcount follow` and the source that can be cut and can stall."""

import socket
import threading


class Proxy(threading.Thread):
    def __init__(self, port, target):
        super().__init__(daemon=True)
        self.port, self.target, self.pairs, self.flows = port, target, [], threading.Event()
        self.flows.set()
        self.listener = socket.create_server(("127.0.0.1", port))
        self.start()

    def run(self):
        while True:
            try:
                dialled, _ = self.listener.accept()
            except OSError:
                return
            try:
                pair = (dialled, socket.create_connection(("127.0.0.1", self.target)))
            except OSError:
                dialled.close()
                continue
            self.pairs.append(pair)
            for here, there in [pair, pair[::-1]]:
                threading.Thread(target=self.pump, args=(here, there), daemon=True).start()

    def pump(self, here, there):
        try:
            while data := here.recv(65536):
                self.flows.wait()
                there.sendall(data)
        except OSError:
            pass
        shut((here, there))

    def cut(self):
        """Breaks all connections. What was on its way is lost; new ones are accepted."""
        pairs, self.pairs = self.pairs, []
        for pair in pairs:
            shut(pair)

    def stall(self):
        """Keeps all connections open, but nothing passes until `resume`."""
        self.flows.clear()

    def resume(self):
        self.flows.set()

    def close(self):
        shut([self.listener])
        self.listener.close()
        self.resume()
        self.cut()


def shut(sockets):
    for each in sockets:
        try:
            each.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass
