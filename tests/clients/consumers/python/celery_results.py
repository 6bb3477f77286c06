"""Celery with the server as its broker and as the store of its results: chains, groups, a chord, retries, and
messages to all workers."""

import json
import os
import sys
import time

from celery import Celery, chain, chord, group
from celery.contrib.testing.worker import start_worker
from celery.exceptions import TaskRevokedError

PORT = sys.argv[1]
app = Celery("shop", broker=f"redis://127.0.0.1:{PORT}/10", backend=f"redis://127.0.0.1:{PORT}/11")
app.conf.update(result_expires=600, task_default_queue="shop", worker_hijack_root_logger=False)
# With groups, transactions and BRPOP need their keys in one slot.
OPTIONS = json.loads(os.environ["SETTINGS"])
app.conf.update(broker_transport_options=OPTIONS, result_backend_transport_options=OPTIONS)


@app.task
def add(left, right):
    return left + right


@app.task
def total(numbers):
    return sum(numbers)


@app.task
def fail():
    raise ValueError("as it should")


@app.task(bind=True, max_retries=3)
def third_time(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0.1)
    return self.request.retries


def expect(actual, expected):
    if actual != expected:
        raise AssertionError(f"expected {expected!r}, got {actual!r}")


app.backend.client.flushdb()
with start_worker(app, perform_ping_check=False, pool="threads", concurrency=2, loglevel="ERROR"):
    expect(add.delay(2, 3).get(timeout=30), 5)
    expect(chain(add.s(1, 2), add.s(10), add.s(100)).delay().get(timeout=30), 113)
    expect(group(add.s(n, n) for n in range(20)).delay().get(timeout=30), [2 * n for n in range(20)])
    expect(chord((add.s(n, 1) for n in range(10)), total.s()).delay().get(timeout=30), 55)
    failed = fail.delay()
    expect(type(failed.get(timeout=30, propagate=False)), ValueError)
    expect(failed.state, "FAILURE")
    expect(third_time.delay().get(timeout=30), 2)
    begun = time.monotonic()
    expect(add.apply_async((1, 2), countdown=0.5).get(timeout=30), 3)
    expect(time.monotonic() - begun >= 0.5, True)
    # Commands reach workers through PUBLISH, and their answers come in a list.
    expect([list(answer.values()) for answer in app.control.ping(timeout=1)], [[{"ok": "pong"}]])
    revoked = add.apply_async((1, 2), countdown=1)
    app.control.revoke(revoked.id, reply=True, timeout=1)
    expect(type(revoked.get(timeout=30, propagate=False)), TaskRevokedError)
    kept = add.delay(1, 1)
    kept.get(timeout=30)
    ttl = app.backend.client.ttl(app.backend.get_key_for_task(kept.id))
    expect(500 < ttl <= 600, True)
    kept.forget()
    expect(app.backend.client.exists(app.backend.get_key_for_task(kept.id)), 0)
