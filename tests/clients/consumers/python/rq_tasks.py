"""What the workers of rq_jobs.py do."""

import time

from rq import get_current_job


def add(left, right):
    return left + right


def total():
    """The sum of what the jobs returned that this one waited for."""
    return sum(job.return_value() for job in get_current_job().fetch_dependencies())


def third_time():
    left = get_current_job().retries_left
    if left > 0:
        raise ValueError(f"{left} left")
    return "done"


def nap(seconds):
    time.sleep(seconds)


def note(job, connection, result):
    connection.incr("notes")
