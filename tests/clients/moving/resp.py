"""A blocking client of the Redis protocol. It needs no packages, and less of the processor than redis-py."""

import socket
import time

from testkit import PATIENCE_S

RETRY_S = 0.02


class Refused(Exception):
    """The server has replied with an error."""


class Lost(Exception):
    """The connection broke before the reply came, so the command may have been executed or not."""


class Closed(Exception):
    """The scenario is over, and its servers are gone."""


class Connection:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")

    def call(self, *words):
        parts = [b"*%d\r\n" % len(words)]
        for word in words:
            word = str(word).encode()
            parts.append(b"$%d\r\n%b\r\n" % (len(word), word))
        self.socket.sendall(b"".join(parts))
        reply = self.read()
        if isinstance(reply, Refused):
            raise reply
        return reply

    def read(self):
        line = self.replies.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the server has closed the connection")
        kind, text = line[:1], line[1:-2].decode()
        if kind == b"+":
            return text
        if kind == b":":
            return int(text)
        if kind == b"-":
            return Refused(text)
        if int(text) < 0:
            return None
        if kind == b"$":
            data = self.replies.read(int(text) + 2)
            if len(data) < int(text) + 2:
                raise ConnectionError("the server has closed the connection")
            return data[:-2].decode("utf-8", "replace")
        return [self.read() for _ in range(int(text))]

    def close(self):
        self.replies.close()
        self.socket.close()


class Link:
    """A connection that is made again when it breaks. While the server refuses it, the link tries again."""

    def __init__(self, port, closed):
        self.port, self.closed, self.connection = port, closed, None

    def call(self, *words):
        """Returns the reply. Raises `Lost` if the command may have been executed without one."""
        end = time.monotonic() + PATIENCE_S
        while not self.closed.is_set():
            try:
                self.connection = self.connection or Connection(self.port)
            except OSError:
                if time.monotonic() > end:
                    raise
                time.sleep(RETRY_S)
                continue
            try:
                return self.connection.call(*words)
            except Refused as error:
                # A server that starts answers this until it has its data.
                if not str(error).startswith("LOADING") or time.monotonic() > end:
                    raise
                time.sleep(RETRY_S)
            except TimeoutError:
                raise
            except (OSError, ValueError) as error:
                self.close()
                raise Lost(" ".join(map(str, words[:2]))) from error
        raise Closed

    def repeat(self, *words):
        """As `call`, for a command that may be executed twice: it is repeated until there is a reply."""
        while True:
            try:
                return self.call(*words)
            except Lost:
                pass

    def close(self):
        if self.connection:
            self.connection.close()
            self.connection = None
