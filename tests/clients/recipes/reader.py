"""Follows a page from top to bottom, in an empty folder. tests/clients/README.md says what each kind of block means."""

import contextlib
import importlib.metadata
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from browser import Browser
from demo import Demo
from libraries import WORK
from pages import START, blocks, saved_files
from testkit import HOST, PATIENCE_S, Process, eventually

# The tests already run in a virtual environment.
VIRTUAL_ENVIRONMENT = ["python3 -m venv venv", ". venv/bin/activate"]


def without_times(reply):
    return re.sub(r"\b\d{13}(-\d+)?\b", lambda match: "<id>" if match[1] else "<time>", reply)


def matches(output, expected):
    """An ellipsis at the end of `expected` stands for the rest of its line."""
    output, expected = without_times(output.strip()), without_times(expected.strip())
    rest = ".+" if expected.endswith("…") else ""
    return re.fullmatch(re.escape(expected.removesuffix("…")) + rest, output)


class Reader:
    def __init__(self, program, cleanup):
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="headcount-guide-", ignore_cleanup_errors=True)))
        self.cleanup, self.terminals, self.browser = cleanup, [], None
        self.demo = self.own(Demo(program, self.folder / "demo.log"))

    def own(self, resource):
        return self.cleanup.enter_context(contextlib.closing(resource))

    def follow(self, page):
        kinds = {"": self.type_session, "console": self.type_commands, "sh": self.start_programs, "text": self.see}
        for block in blocks(self.demo.with_real_ports(page.read_text())):
            self.follow_prose(page, block.prose)
            if block.file_name():
                (self.folder / block.file_name()).write_text(block.code)
            else:
                assert block.language in kinds, f"the page does not say where to save this:\n{block.code}"
                kinds[block.language](block)
        assert self.demo.process, "the page starts no cluster"
        assert all(terminal.is_running() for terminal in self.terminals), "a program has ended"

    def follow_prose(self, page, prose):
        for name in re.findall(r"`(\S+)` from \[Start\]", prose):
            (self.folder / name).write_text(self.demo.with_real_ports(saved_files(START)[name]))
        for path in re.findall(r"\]\((\.\./recipes/\w+\.py)\)", prose):
            shutil.copy(page.parent / path, self.folder)
        for key in re.findall(r"Press `(.)`", prose):
            self.demo.press(key)
        for pause_ms in re.findall(r"<!-- after (\d+) ms -->", prose):
            time.sleep(int(pause_ms) / 1000)
        for url in re.findall(r"Open <(\S+)>", prose):
            self.browser = self.browser or self.own(Browser(self.folder / "browser"))
            self.browser.open(url)

    def type_session(self, block):
        for port, command, expected in block.steps(r"127\.0\.0\.1:(\d+)> (.*)"):
            assert int(port) in self.demo.ports, f"the demo has no port {port}"
            words = shlex.split(command)
            # Events, peaks and what a worker writes appear a moment after their cause.
            self.expect(["redis-cli", "--no-raw", "-p", port, *words], expected, may_lag=self.demo.is_read(words[0]))

    def type_commands(self, block):
        for command, expected in block.steps(r"\$ (.*)"):
            if not self.installs(command):
                self.expect(["sh", "-c", f"exec {command}"], expected)

    def expect(self, command, expected, may_lag=False):
        self.demo.replicate()
        deadline = time.monotonic() + (PATIENCE_S if may_lag else 0)
        while True:
            result = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            if result.returncode == 0 and matches(result.stdout, expected):
                return
            assert time.monotonic() < deadline, f"{shlex.join(command)} printed\n{result.stdout}{result.stderr}instead of\n{expected}"
            time.sleep(0.05)

    def installs(self, command):
        """Tells whether the command installs packages. If so, their pinned versions take its place."""
        match [word for word in command.split() if not word.startswith("-")]:
            case ["pip", "install", *packages]:
                assert all(map(importlib.metadata.version, packages))
            case ["npm", "install", *packages]:
                (self.folder / "node_modules").mkdir(exist_ok=True)
                for name in packages:
                    (self.folder / "node_modules" / name).symlink_to((WORK / "node_modules" / name).resolve(strict=True))
            case _:
                return command in VIRTUAL_ENVIRONMENT
        return True

    def start_programs(self, block):
        for line in block.code.splitlines():
            words = shlex.split(line)
            if words[:2] == ["headcount", "demo"]:
                self.demo.start(words[2:])
            elif not self.installs(line):
                self.terminals.append(self.own(Process(f"terminal{len(self.terminals)}", ["sh", "-c", f"exec {line}"], self.folder)))
                self.terminals[-1].spawn()
                if str(self.demo.site_port) in words:
                    eventually(f"{line} listens", self.is_site_up)

    def is_site_up(self):
        assert self.terminals[-1].is_running(), "the program has ended"
        with socket.socket() as probe:
            return probe.connect_ex((HOST, self.demo.site_port)) == 0

    def see(self, block):
        if self.browser:
            self.browser.sees("body", block.code.strip())
        else:
            eventually(f"a program prints {block.code}", lambda: any(block.code in each.messages() for each in self.terminals))


def type_page(program, page):
    with contextlib.ExitStack() as cleanup:
        reader = Reader(program, cleanup)
        try:
            reader.follow(page)
        except Exception as error:
            logs = "".join(f"\n{log.name}:\n{log.read_text()[-3000:]}" for log in sorted(reader.folder.glob("*.log")))
            raise AssertionError(f"{page.name}: {error}{logs}") from error
