"""What the Python harnesses share: free ports, waits, processes, servers and a TCP proxy. It needs no packages.

    python3 tests/testkit/testkit.py COUNT PID

prints free ports for a script in another language. They stay reserved until the process PID has ended.
"""

import contextlib
import itertools
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HOST = "127.0.0.1"
# Maximum time for a server to start, answer or stop, or for a condition to become true.
PATIENCE_S = 60 * int(os.environ.get("HEADCOUNT_TESTS_SLOWNESS", "1"))
# The example in docs/recipes/online reserves no ports, and takes lower ones.
PORTS = range(12_000, 32_000)


def reserve(port):
    """Reserves a port until this process ends, by the rule that ports.rs explains. Returns False if the port is not free."""
    with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as reservation, socket.socket() as probe:
        reservation.bind((HOST, port))
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((HOST, port))
        reservation.detach()
        return True
    return False


def free_port():
    """Returns a port on which nothing listens and which no other test is given, in Python or in Rust."""
    first = random.SystemRandom().randrange(len(PORTS))
    for port in itertools.chain(PORTS[first:], PORTS[:first]):
        if reserve(port):
            return port
    raise OSError("no port is free")


def eventually(what, is_true, pause_s=0.02, ignoring=()):
    """Polls a condition until it is true. The exceptions in `ignoring` count as false."""
    end = time.monotonic() + PATIENCE_S
    while True:
        with contextlib.suppress(*ignoring):
            if is_true():
                return
        if time.monotonic() > end:
            raise AssertionError(f"in {PATIENCE_S} s it never came true that {what}")
        time.sleep(pause_s)


class Process:
    """A program that runs in a folder, with its messages in a file there. It can be started again after `end`."""

    def __init__(self, name, command, folder):
        self.name, self.command, self.folder = name, [str(word) for word in command], folder
        self.log = folder / f"{name}.log"
        self.process, self.lock, self.is_closed = None, threading.Lock(), False
        folder.mkdir(exist_ok=True)

    def spawn(self):
        """Starts the process without waiting for it."""
        with self.lock, self.log.open("ab") as log:
            # A thread that restarts processes may not know yet that the test has ended.
            if self.is_closed:
                raise AssertionError("the test is over")
            self.process = subprocess.Popen(self.command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def send(self, number):
        self.process.send_signal(number)

    def end(self, number=signal.SIGKILL):
        """Sends the signal and waits for the end."""
        if self.is_running():
            self.send(number)
            self.process.wait(PATIENCE_S)

    def close(self):
        """Ends the process for good, even if it is suspended."""
        with self.lock:
            self.is_closed = True
            self.end()

    def messages(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""


class Server(Process):
    """Headcount, Redis or Valkey, on a free port or else on a Unix socket.

    Without a `folder` it gets a temporary one, which `close` removes. `wrapper` is a command that runs the program, such as valgrind.
    """

    def __init__(self, name, program, flags=(), *, folder=None, on_unix_socket=False, wrapper=()):
        self.temporary = None if folder else tempfile.TemporaryDirectory(prefix="headcount-")
        folder = folder or Path(self.temporary.name)
        self.port = 0 if on_unix_socket else free_port()
        own = ["--port", self.port, "--dir", folder, *(["--unixsocket", folder / "socket"] if on_unix_socket else [])]
        super().__init__(name, [*wrapper, os.path.abspath(shutil.which(program) or program), *own, *flags], folder)

    def start(self):
        """Starts the process and waits until it has loaded its data. If it never does, it is killed."""
        self.spawn()
        try:
            eventually(f"the {self.name} answers", self.answers, ignoring=[OSError])
        except BaseException:
            self.end()
            raise

    def answers(self):
        if not self.is_running():
            raise AssertionError(f"the {self.name} has ended:\n{self.messages()[-2000:]}")
        return self.ask("PING") == "+PONG"

    def connect(self):
        with contextlib.ExitStack() as on_failure:
            connection = on_failure.enter_context(socket.socket(socket.AF_INET if self.port else socket.AF_UNIX))
            connection.settimeout(PATIENCE_S)
            connection.connect((HOST, self.port) if self.port else str(self.folder / "socket"))
            on_failure.pop_all()
        return connection

    def ask(self, command):
        """Returns the reply to an inline command, which has to be a line or a bulk string."""
        with self.connect() as connection, connection.makefile("rb") as replies:
            connection.sendall(command.encode() + b"\r\n")
            line = replies.readline()
            return (replies.read(max(int(line[1:]), 0)) if line.startswith(b"$") else line).decode().strip()

    def close(self):
        super().close()
        if self.temporary:
            self.temporary.cleanup()


class Proxy:
    """A TCP proxy that can be cut and stalled. With several targets it stands for a load balancer.

    Each connection goes to the next port of `targets` that accepts it. Connections from the IP addresses in `refused` are closed.
    The owner may replace both at any time.
    """

    def __init__(self, targets):
        self.targets, self.refused, self.pairs, self.flows = targets, set(), {}, threading.Event()
        self.flows.set()
        self.port = free_port()
        self.address = f"{HOST}:{self.port}"
        self.listener = socket.create_server((HOST, self.port), backlog=1024)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            for turn in itertools.count():
                client, (source, _) = self.listener.accept()
                threading.Thread(target=self.serve, args=[client, source, turn], daemon=True).start()

    def serve(self, client, source, turn):
        with client:
            targets = [] if source in self.refused else self.targets
            for attempt in range(len(targets)):
                target = targets[(turn + attempt) % len(targets)]
                with socket.socket() as server:
                    if server.connect_ex((HOST, target)) == 0:
                        self.relay(client, server, source, target)
                        return

    def relay(self, client, server, source, target):
        self.pairs[client, server] = source, target
        # A cut may have come while the target was dialled, and has missed this connection.
        if source not in self.refused:
            requests = threading.Thread(target=self.pump, args=[client, server], daemon=True)
            requests.start()
            self.pump(server, client)
            requests.join()
        del self.pairs[client, server]

    def pump(self, source, sink):
        """Copies one direction. Its end leaves the other one open, so that the last replies of a server that stops arrive."""
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                self.flows.wait()
                sink.sendall(data)
        shut(sink, socket.SHUT_WR)

    def cut(self, target=None, sources=None):
        """Breaks all connections, or those to a target, or those from some IP addresses. Data on its way is lost."""
        for pair, (source, port) in self.pairs.copy().items():
            if target in (None, port) and (sources is None or source in sources):
                for end in pair:
                    shut(end, socket.SHUT_RDWR)

    def stall(self):
        """Keeps all connections open, but nothing passes until `resume`."""
        self.flows.clear()

    def resume(self):
        self.flows.set()

    def close(self):
        shut(self.listener, socket.SHUT_RDWR)
        self.listener.close()
        self.cut()
        self.resume()


def shut(connection, how):
    with contextlib.suppress(OSError):
        connection.shutdown(how)


def lend_ports(count, pid):
    """Prints free ports, and leaves a child that holds their reservations for as long as the process `pid` exists."""
    print(*(free_port() for _ in range(count)), flush=True)
    if os.fork() == 0:
        # The caller reads the output to its end.
        os.closerange(0, 3)
        with contextlib.suppress(OSError):
            while True:
                os.kill(pid, 0)
                time.sleep(0.1)
        os._exit(0)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    lend_ports(*map(int, sys.argv[1:]))
