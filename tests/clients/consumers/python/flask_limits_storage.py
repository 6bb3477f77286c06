"""Flask-Limiter and limits with LIMIT, as docs/recipes/limits_storage.py has it."""

import atexit
import json
import os
import pathlib
import sys
import threading

from flask import Flask
from flask_limiter import Limiter
from limits import parse
from limits.storage import storage_from_string
from limits.strategies import MovingWindowRateLimiter

sys.path.append(str(pathlib.Path(__file__).resolve().parents[4] / "docs" / "recipes"))
from limits_storage import HeadcountStorage  # noqa: E402

URI = f"redis://127.0.0.1:{sys.argv[1]}/8"
# With groups, the script of `reset` needs all keys in one slot.
OPTIONS = json.loads(os.environ["SETTINGS"])


def expect(actual, expected):
    if actual != expected:
        raise AssertionError(f"expected {expected!r}, got {actual!r}")


storage = storage_from_string(URI, **OPTIONS)
expect(type(storage), HeadcountStorage)
# LIMIT is a count. For requests on several nodes, a limit is exact only under `primary-prefix`.
if storage.storage.info("replication").get("peers"):
    set_prefix = ["CLUSTER", "EACH", "CONFIG", "SET", "primary-prefix"]
    storage.storage.execute_command(*set_prefix, storage.key_prefix)
    atexit.register(storage.storage.execute_command, *set_prefix, "")
storage.reset()
limiter, quota, passed = MovingWindowRateLimiter(storage), parse("20 per minute"), []


def ask():
    passed.extend(limiter.hit(quota, "ann") for _ in range(10))


threads = [threading.Thread(target=ask) for _ in range(5)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
expect(sum(passed), 20)
expect(limiter.test(quota, "ann"), False)
expect(limiter.get_window_stats(quota, "ann").remaining, 0)
expect(limiter.hit(quota, "bob", cost=5), True)
expect(limiter.get_window_stats(quota, "bob").remaining, 15)
limiter.clear(quota, "ann")
expect(limiter.test(quota, "ann"), True)
expect(storage.storage.type(storage.prefixed_key(quota.key_for("bob"))), b"limit")
storage.reset()

app = Flask("shop")
limiter = Limiter(lambda: "ann", app=app, storage_uri=URI, storage_options=OPTIONS, strategy="moving-window")


@app.get("/buy")
@limiter.limit("3 per minute")
def buy():
    return "bought"


client = app.test_client()
expect([client.get("/buy").status_code for _ in range(5)], [200, 200, 200, 429, 429])
