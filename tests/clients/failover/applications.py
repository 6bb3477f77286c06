"""The applications in Python: `applications.py NAME ROLE PORT SENTINEL_PORT...`. journal.py explains what they report."""

import itertools
import os
import sys
import time
from pathlib import Path

import redis
from journal import Journal
from redis.backoff import ConstantBackoff
from redis.retry import Retry

NAME, ROLE = sys.argv[1:3]
PORT, *SENTINELS = map(int, sys.argv[3:])
HOST = "127.0.0.1"
SLOWDOWN = int(os.environ["SLOWDOWN"])
note = Journal(Path.cwd(), NAME).note


def repeat(step, pause_s=0.05):
    for number in itertools.count():
        if Path("stop").exists():
            break
        try:
            step(number)
        except Exception as error:  # noqa: BLE001
            note("error", repr(error))
        time.sleep(pause_s * SLOWDOWN)
    note("stopped")


def submit(number, client, enqueue):
    """Enqueues a job. Every second one is followed by WAIT, which covers it only if the library has not reconnected in between."""
    before = number % 2 and client().client_info()["addr"]
    enqueue()
    note("accepted", number)
    if before and client().wait(1, 1000) >= 1 and client().client_info()["addr"] == before:
        note("confirmed", number)


def work(number):
    note("ran", number)


def use_celery():
    from celery import Celery

    app = Celery("shop", broker=f"redis://{HOST}:{PORT}/1")
    app.conf.update(broker_transport_options={"visibility_timeout": 20})
    if ROLE == "worker":
        # A worker whose connection closes requeues the task that it has just run, also with Redis. These settings skip that copy.
        app.conf.update(result_backend=app.conf.broker_url, task_acks_late=True, worker_deduplicate_successful_tasks=True)
        app.conf.update(result_backend_always_retry=True)
    task = app.task(name="work")(work)
    if ROLE == "worker":
        app.worker_main(["worker", "--pool=solo", f"--hostname=worker-{os.getpid()}", "--without-mingle"])
        return
    with app.connection_for_write() as broker:
        repeat(lambda number: submit(number, lambda: broker.default_channel.client, lambda: task.apply_async([number], connection=broker)))


def use_rq():
    import rq

    client = redis.Redis(HOST, PORT, db=2, retry=Retry(ConstantBackoff(0.1), 300))
    queue = rq.Queue("shop", connection=client)
    if ROLE == "worker":
        # An idle worker wakes up 15 s before its `worker_ttl` ends, and then looks for abandoned jobs.
        rq.SimpleWorker([queue], connection=client, maintenance_interval=5, worker_ttl=20).work(logging_level="WARNING")
        return
    repeat(lambda number: submit(number, lambda: client, lambda: queue.enqueue("applications.work", number, retry=rq.Retry(3))), 0.1)


def use_sentinel():
    options = {"socket_timeout": 2, "retry": Retry(ConstantBackoff(0), 0)}
    sentinel = redis.Sentinel([(HOST, port) for port in SENTINELS], min_other_sentinels=2, sentinel_kwargs=options, **options)
    master = sentinel.master_for("shop")

    def step(number):
        master.incr(NAME)
        note("ran", number)
        note("at", master.info("server")["tcp_port"])

    repeat(step, 0.1)


def probe():
    """Measures the failover time by a decision, because counts and updates go on without a primary.

    It soon gives up on a connection, so that no library's backoff is included.
    """
    client = redis.Redis(HOST, PORT, socket_timeout=0.25, retry=Retry(ConstantBackoff(0), 0))

    def step(number):
        client.getset(NAME, number)
        note("ran", number)

    repeat(step, 0.02 / SLOWDOWN)


if __name__ == "__main__":
    {"celery": use_celery, "rq": use_rq, "sentinel-redis-py": use_sentinel, "probe": probe}[NAME]()
