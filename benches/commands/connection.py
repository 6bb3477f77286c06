"""Connections that read replies fast enough to keep a server busy."""

import io
import re
import socket
from typing import TypeAlias

Reply: TypeAlias = "bytes | list[Reply] | None"

# No reply of a job contains this word, so the reply to this PING ends a pipeline.
END_REQUEST, END_REPLY = b"*2\r\n$4\r\nPING\r\n$7\r\nthe-end\r\n", b"\nthe-end\r\n"
ERROR = re.compile(rb"\n-([A-Z]{3}.*)")
CHUNK = 1 << 16


class Failure(Exception):
    """A server has refused a request, or closed its connection."""


def encode(*words: object) -> bytes:
    encoded = [str(word).encode() for word in words]
    return b"*%d\r\n" % len(encoded) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded)


def strings_in(reply: Reply) -> list[bytes]:
    if isinstance(reply, list):
        return [string for element in reply for string in strings_in(element)]
    return [] if reply is None else [reply]


class Connection:
    """A connection that speaks RESP."""

    def __init__(self, connected: socket.socket) -> None:
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket, self.input = connected, io.BufferedReader(socket.SocketIO(connected, "rb"))
        # The number of replies that `finish` has to read. None stands for all up to the end of a pipeline.
        self.expected: int | None = 0

    def send(self, requests: bytes, replies: int | None = None) -> None:
        """Sends requests. Unless the caller tells the number of replies, a PING follows them, so that `finish` need not parse."""
        self.socket.sendall(requests + END_REQUEST if replies is None else requests)
        self.expected = replies

    def finish(self) -> None:
        """Reads the replies that are still expected."""
        if self.expected is None:
            self.skip_pipeline()
        for _ in range(self.expected or 0):
            self.read()
        self.expected = 0

    def skip_pipeline(self) -> None:
        """Searches only the first replies for errors, because that takes longer than a server needs to send a large value."""
        tail, size = b"\n", 0
        while True:
            data = tail + self.receive()
            if size < CHUNK and (error := ERROR.search(data)):
                raise Failure(error[1].decode(errors="replace").strip())
            if END_REPLY in data:
                return
            tail, size = data[-len(END_REPLY) :], size + len(data) - len(tail)

    def receive(self) -> bytes:
        if data := self.input.read1(CHUNK):
            return data
        raise Failure("the server has closed the connection")

    def line(self) -> bytes:
        if line := self.input.readline():
            return line[:-2]
        raise Failure("the server has closed the connection")

    def read(self) -> Reply:
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind == b"-":
            raise Failure(rest.decode(errors="replace"))
        if kind in b"$=":
            return None if rest == b"-1" else self.input.read(int(rest) + 2)[:-2]
        if kind in b"*~>%":
            return [self.read() for _ in range(int(rest) * (2 if kind == b"%" else 1))]
        return rest

    def ask(self, request: bytes) -> Reply:
        self.socket.sendall(request)
        return self.read()

    def call(self, *words: object) -> str:
        """Runs a command, and returns the strings of its reply as lines."""
        return b"\n".join(strings_in(self.ask(encode(*words)))).decode(errors="replace")

    def close(self) -> None:
        self.socket.close()


class HttpConnection(Connection):
    """A connection that speaks HTTP/1.1, one request at a time."""

    def read(self) -> Reply:
        status, length = self.line(), None
        while header := self.line().lower():
            if header.startswith(b"content-length:"):
                length = int(header.partition(b":")[2])
        body = self.first_state() if length is None else self.input.read(length)
        if status.split()[1] != b"200":
            raise Failure((status + b" " + body).decode(errors="replace"))
        return body

    def first_state(self) -> bytes:
        """Reads server-sent events until they have told a count, or the last page of members."""
        while True:
            line = self.line()
            if b'"text"' in line or b'"last":true' in line:
                return line
