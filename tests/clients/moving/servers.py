"""The processes of a scenario: the source, Headcount, and `headcount follow` between them."""

import random
import signal
import socket
import subprocess
import threading
import time

from resp import Connection, PATIENCE_S, Refused


GIVEN_PORTS = set()


def free_port():
    """A port below those that the system gives to outgoing connections. One of these could otherwise take the port
    while its server restarts."""
    while True:
        port = random.randrange(11000, 32000)
        if port in GIVEN_PORTS:
            continue
        GIVEN_PORTS.add(port)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
                return port
            except OSError:
                pass


def eventually(what, is_true, pause_s=0.02):
    end = time.monotonic() + PATIENCE_S
    while not is_true():
        if time.monotonic() > end:
            raise AssertionError(f"in {PATIENCE_S} s it never came true that {what}")
        time.sleep(pause_s)


class Process:
    """A program with its messages in a file. It can be started again after `end`."""

    def __init__(self, name, command, folder):
        self.name, self.command, self.folder = name, [str(word) for word in command], folder
        self.log = folder / f"{name}.log"
        self.process, self.lock, self.is_over = None, threading.Lock(), False
        folder.mkdir(exist_ok=True)

    def start(self):
        with self.lock, self.log.open("ab") as log:
            # A thread that restarts processes may not know yet that the scenario has ended.
            if self.is_over:
                raise AssertionError("the scenario is over")
            self.process = subprocess.Popen(
                self.command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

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
            self.is_over = True
            if self.process is not None:
                self.process.kill()
                self.process.wait()

    def messages(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""


class Server(Process):
    def __init__(self, name, program, folder, flags):
        self.port = free_port()
        command = [program, "--port", self.port, "--bind", "127.0.0.1", "--dir", folder, *flags]
        super().__init__(name, command, folder)

    def start(self):
        super().start()
        eventually(f"the {self.name} answers", self.answers)

    def answers(self):
        if not self.is_running():
            raise AssertionError(f"the {self.name} has ended")
        try:
            return self.call("PING") == "PONG"
        except (OSError, Refused):
            return False

    def call(self, *words):
        connection = Connection(self.port)
        try:
            return connection.call(*words)
        finally:
            connection.close()

    def info(self, field):
        lines = self.call("INFO", "all").splitlines()
        return next(line.partition(":")[2] for line in lines if line.startswith(f"{field}:"))


class Follow(Process):
    """`headcount follow`, which says in its messages when Headcount is in step."""

    def __init__(self, name, program, folder, flags):
        super().__init__(name, [program, "follow", *flags], folder)

    def start(self):
        said = self.messages().count("In step")
        super().start()
        return said

    def start_in_step(self):
        said = self.start()
        eventually(f"{self.name} is in step", lambda: self.has_said_it_again(said))

    def has_said_it_again(self, said):
        if not self.is_running():
            raise AssertionError(f"{self.name} has ended")
        return self.messages().count("In step") > said
