"""One process of Headcount, Redis or Valkey, and what the kernel and INFO tell about it."""

import functools
import importlib
import os
import re
import socket
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from connection import Connection, Failure

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/testkit"))
testkit = importlib.import_module("testkit")

HOST: str = testkit.HOST
free_port: Callable[[], int] = testkit.free_port


def eventually(what: str, is_true: Callable[[], object]) -> None:
    """Polls a condition. A refused connection or command counts as false."""
    testkit.eventually(what, is_true, pause_s=0.01, ignoring=[OSError, Failure])


def connect(port: int) -> socket.socket:
    return socket.create_connection((HOST, port), testkit.PATIENCE_S)


@dataclass(frozen=True)
class Memory:
    """Bytes that INFO reports as allocated, bytes that are resident, and the most that have been resident."""

    allocated: float
    resident: float
    peak: float


class Server:
    """A process that has a configuration file and a file of users, because some commands need them."""

    def __init__(self, program: str, flags: Sequence[object], config: str = "aclfile users.acl") -> None:
        self.process = testkit.Server(Path(program).name, program, flags)
        folder: Path = self.process.folder
        (folder / "users.acl").write_text("user default on nopass ~* &* +@all\n")
        (folder / "server.conf").write_text(f"bind {HOST}\n{config}\n")
        self.process.command.insert(1, str(folder / "server.conf"))
        self.process.spawn()
        self.port: int = self.process.port
        self.pid: int = self.process.process.pid

    @functools.cached_property
    def admin(self) -> Connection:
        """The connection that prepares and observes jobs. Its first use waits until the server has loaded its data."""
        eventually("a server has started", self.process.answers)
        return Connection(connect(self.port))

    def info(self, *sections: str) -> dict[str, str]:
        return dict(line.split(":", 1) for line in self.admin.call("INFO", *sections).splitlines() if ":" in line)

    def cpu_s(self) -> float:
        """The user and system time of all threads. Linux derives the id of a process's clock from the process id."""
        return time.clock_gettime(~self.pid << 3 | 2)

    def children_cpu_s(self) -> float:
        """The time of child processes that have ended, in steps of 10 ms."""
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")

    def memory(self) -> Memory:
        """Pages of files do not count as resident, because the kernel can drop them. The peak includes them."""
        status = dict(re.findall(r"(\w+):\s+(\d+) kB", Path(f"/proc/{self.pid}/status").read_text()))
        return Memory(int(self.info("memory")["used_memory"]), int(status["RssAnon"]) * 1024, int(status["VmHWM"]) * 1024)

    def close(self) -> None:
        self.process.close()
        if "admin" in vars(self):
            self.admin.close()
