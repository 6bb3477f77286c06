"""Opens the page of docs/recipes/online in Chromium, kills and restarts its node, and stops the example."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

import redis
from nodes import eventually
from testkit import PATIENCE_S

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/clients/browser"))
from browser import Browser


@contextlib.contextmanager
def running(program, folder):
    """Yields the example's input and what it has printed. Afterwards it must leave nothing behind."""
    data, output = folder / "data", folder / "output"
    data.mkdir()
    command = [sys.executable, ROOT / "docs/recipes/online/run.py", program]
    environment = os.environ | {"TMPDIR": str(data)}
    with output.open("w") as file:
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file, text=True, env=environment, start_new_session=True)
    try:
        eventually("the example has started", lambda: "Ctrl-C" in output.read_text())
        yield process.stdin, output.read_text()
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE_S) == 0
        assert not list(data.iterdir())
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, 0)
            raise AssertionError("a node is still running")
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def use_page(browser, keyboard, printed):
    clients = [redis.Redis(port=int(port)) for port in re.findall(r"redis-cli -p (\d+)", printed)]
    browser.open(re.search(r"Open (\S+)", printed)[1] + "?name=<i>zoe</i>")
    browser.sees("#members", "<i>zoe</i>")
    browser.sees("#nodes", "serves")
    number = int(re.search(r"(\d) serves", browser.text("#nodes"))[1])
    killed, other = clients[number - 1], clients[number % 3]

    print(number, file=keyboard, flush=True)
    browser.sees("#nodes", f"{number} is down")
    other.sadd("online", "max")
    browser.sees("#log", "max came")

    print(number, file=keyboard, flush=True)
    eventually("the restarted node has caught up", lambda: killed.srem("online", "max"))
    browser.sees("#log", "max left")
    eventually("the page shows a peak", lambda: browser.text("#peak").isdigit())
    assert "zoe</i> left" not in browser.text("#log")

    # A heartbeat that is under way could overtake the request of the closing tab.
    browser.run("const set = setTimeout; setTimeout = (call, ms) => call.name === 'heartbeat' ? window.isQuiet = true : set(call, ms)")
    eventually("the heartbeats have stopped", lambda: browser.run("return window.isQuiet"))
    browser.open("about:blank")
    eventually("the closed tab has shortened the deadline", lambda: other.execute_command("FIELDTTL", "online", "<i>zoe</i>") <= 5)


def check(program):
    with (
        tempfile.TemporaryDirectory(prefix="headcount-example-") as folder,
        running(program, pathlib.Path(folder)) as (keyboard, printed),
        contextlib.closing(Browser(f"{folder}/browser")) as browser,
    ):
        use_page(browser, keyboard, printed)
    print("the complete example: passed")
