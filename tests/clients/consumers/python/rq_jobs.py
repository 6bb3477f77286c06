"""rq, which keeps the results of a job in a stream: two workers, with jobs that fail, wait and follow each other."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import time
from datetime import timedelta

import redis
from rq import Queue, Repeat, Retry
from rq.command import send_shutdown_command, send_stop_job_command
from rq.exceptions import DuplicateJobError
from rq.job import Job, JobStatus
from rq.rate_limit import RateLimit
from rq.results import Result
from rq.worker import Worker

URL = f"redis://127.0.0.1:{sys.argv[1]}/14"
FOLDER = pathlib.Path(__file__).parent
connection = redis.Redis.from_url(URL)
connection.flushdb()
queue = Queue("shop", connection=connection)


def expect(actual, expected):
    if actual != expected:
        raise AssertionError(f"expected {expected!r}, got {actual!r}")


def until(condition, seconds=30):
    ends = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > ends:
            raise AssertionError("took too long")
        time.sleep(0.02)


def result(job):
    """Waits for the next result, by XREAD."""
    latest = job.latest_result(timeout=30)
    expect(latest.type, Result.Type.SUCCESSFUL)
    return latest.return_value


command = [pathlib.Path(sys.executable).parent / "rq", "worker", "--url", URL, "--path", FOLDER, "--with-scheduler", "shop"]
environment = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1"}
# A worker and its scheduler are one process group, so that neither outlives a failed test.
workers = [subprocess.Popen(command, env=environment, start_new_session=True) for _ in range(2)]
try:
    jobs = [queue.enqueue("rq_tasks.add", number, 1) for number in range(10)]
    expect([result(job) for job in jobs], list(range(1, 11)))
    sums = queue.enqueue("rq_tasks.total", depends_on=jobs, on_success="rq_tasks.note")
    expect(result(sums), 55)
    until(lambda: connection.get("notes") == b"1")

    # Each attempt leaves an entry in the stream.
    stubborn = queue.enqueue("rq_tasks.third_time", retry=Retry(max=2))
    until(lambda: stubborn.get_status() == JobStatus.FINISHED)
    kinds = [one.type for one in stubborn.results()]
    expect(kinds[0], Result.Type.SUCCESSFUL)
    hopeless = queue.enqueue("rq_tasks.add", 1, "x")
    until(lambda: hopeless.get_status() == JobStatus.FAILED)
    expect("TypeError" in hopeless.latest_result().exc_string, True)
    expect(queue.failed_job_registry.get_job_ids(), [hopeless.id])
    queue.failed_job_registry.requeue(hopeless)
    until(lambda: len(hopeless.results()) == 2)
    expect({one.type for one in hopeless.results()}, {Result.Type.FAILED})

    # The scheduler of one worker adds jobs whose time has come.
    later = queue.enqueue_in(timedelta(seconds=1), "rq_tasks.add", 20, 22)
    expect(later.get_status(), JobStatus.SCHEDULED)
    expect(result(later), 42)
    again = queue.enqueue("rq_tasks.add", 1, 1, repeat=Repeat(times=2))
    until(lambda: len(again.results()) == 3)

    queue.enqueue("rq_tasks.nap", 0.3, job_id="only-one", unique=True)
    try:
        queue.enqueue("rq_tasks.nap", 0.3, job_id="only-one", unique=True)
        raise AssertionError("added twice")
    except DuplicateJobError:
        pass
    one_at_a_time = RateLimit("printer", concurrency=1)
    printed = [queue.enqueue("rq_tasks.add", number, 0, rate_limit=one_at_a_time) for number in range(4)]
    expect([result(job) for job in printed], [0, 1, 2, 3])

    # A worker is told by PUBLISH to give a job up.
    endless = queue.enqueue("rq_tasks.nap", 20)
    until(lambda: Job.fetch(endless.id, connection=connection).worker_name)
    send_stop_job_command(connection, endless.id)
    until(lambda: endless.get_status() == JobStatus.STOPPED)

    jobs[0].delete()
    expect(Job.exists(jobs[0].id, connection), False)
    expect(connection.exists(f"rq:results:{jobs[0].id}"), 0)
    expect(400 < connection.ttl(f"rq:results:{jobs[1].id}") <= 500, True)
    for worker in Worker.all(connection):
        send_shutdown_command(connection, worker.name)
    expect([worker.wait(timeout=30) for worker in workers], [0, 0])
finally:
    for worker in workers:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(worker.pid, signal.SIGKILL)
