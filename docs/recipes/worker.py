"""Passes each join and leave of a stream or a feed to a function, and goes on at another node when one fails.

Run one worker for each consumer group. It needs redis-py (`pip install redis`).
"""

import itertools
import json
import sys
import time
from collections.abc import Callable
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

# The fields are key, member, event, previous and id.
Event = dict[str, str]
Handler = Callable[[redis.Redis, Event], None]
# This is `events-retention`, after which no older event can arrive.
RETENTION_S = 86_400


def run(stream: str, group: str, handle: Handler, addresses: list[str]) -> None:
    for address in itertools.cycle(addresses):
        try:
            with connect(address) as r:
                create_group(r, stream, group)
                while True:
                    for entry_id, fields in read(r, stream, group):
                        # An entry that was trimmed while it was pending has no fields. That of a feed has its own `id`.
                        if fields:
                            apply(r, group, handle, {"id": entry_id} | fields)
                        r.xack(stream, group, entry_id)
        except redis.RedisError as error:
            print(f"{address}: {error}", file=sys.stderr)
            time.sleep(0.5)


def connect(address: str) -> redis.Redis:
    # WAIT covers only its own connection, so the library must not replace that silently.
    return redis.Redis.from_url(
        f"redis://{address}",
        single_connection_client=True,
        retry=Retry(NoBackoff(), 0),
        socket_timeout=5,
        protocol=2,
        decode_responses=True,
        encoding_errors="backslashreplace",
    )


def create_group(r: redis.Redis, stream: str, group: str) -> None:
    try:
        r.xgroup_create(stream, group, "0", mkstream=True)
    except redis.ResponseError as error:
        if "BUSYGROUP" not in str(error):
            raise


def read(r: redis.Redis, stream: str, group: str) -> list[tuple[str, Event]]:
    """Returns the entries that a failure has left unacknowledged, or else waits for new ones."""
    for position in ("0", ">"):
        reply: Any = r.xreadgroup(group, "worker", {stream: position}, count=100, block=2000)
        if reply and reply[0][1]:
            # Rule 2: a crash can take back an entry that only one node has. A single node has nobody to wait for.
            if r.info("replication").get("peers") and r.wait(1, 2000) == 0:
                raise redis.TimeoutError("No other node has confirmed the events.")
            return list(reply[0][1])
    return []


def apply(r: redis.Redis, group: str, handle: Handler, event: Event) -> None:
    applied = "applied:" + json.dumps([group, event["key"], event["member"]])
    # Rule 1: after a fault, an event can arrive again, or after a newer one.
    if parse_id(event["id"]) > parse_id(str(r.get(applied) or "0-0")):
        handle(r, event)
        r.set(applied, event["id"], ex=RETENTION_S)


def parse_id(event_id: str) -> tuple[int, int]:
    milliseconds, sequence = event_id.split("-")
    return int(milliseconds), int(sequence)


def main(group: str, handle: Handler) -> None:
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(f"Usage: {sys.argv[0]} STREAM [HOST:PORT ...]")
    try:
        run(sys.argv[1], group, handle, sys.argv[2:] or ["127.0.0.1:6379"])
    except KeyboardInterrupt:
        pass
