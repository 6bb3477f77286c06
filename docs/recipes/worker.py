"""Passes each join and leave of a stream or a feed to a function, and goes on at another node when one fails.

Run one worker for each consumer group. It needs redis-py (`pip install redis`).
"""

import itertools
import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

# The fields are key, member, event, previous and id.
Event = dict[str, str]
Handler = Callable[[redis.Redis, Event], None]
# This is `events-retention`, after which no older event can arrive.
RETENTION_S = 86_400
USAGE = """Usage: {program} STREAM [ADDRESS ...]

An address is HOST:PORT, redis://[USER[:PASSWORD]@]HOST:PORT, or the same with rediss:// for TLS, which takes
?ssl_ca_certs=FILE&ssl_certfile=FILE&ssl_keyfile=FILE. Percent-encode special characters.
The password can also be in the variable REDISCLI_AUTH."""


def run(stream: str, group: str, handle: Handler, addresses: list[str]) -> None:
    for node in itertools.cycle(parse_addresses(addresses)):
        try:
            with redis.Redis(connection_pool=node, single_connection_client=True) as r:
                create_group(r, stream, group)
                while True:
                    for entry_id, fields in read(r, stream, group):
                        # An entry that was trimmed while it was pending has no fields. That of a feed has its own `id`.
                        if fields:
                            apply(r, group, handle, {"id": entry_id} | fields)
                        r.xack(stream, group, entry_id)
        except redis.RedisError as error:
            node.disconnect()
            report(node, error)
            time.sleep(0.5)


def parse_addresses(addresses: list[str]) -> list[redis.ConnectionPool]:
    nodes = []
    for number, address in enumerate(addresses, 1):
        try:
            nodes.append(parse_url(address if "://" in address else f"redis://{address}"))
        except (ValueError, TypeError, redis.RedisError):
            # The error may quote a part of the password.
            raise SystemExit(f"Address {number} is invalid.\n{USAGE.format(program=sys.argv[0])}") from None
    return nodes


def parse_url(url: str) -> redis.ConnectionPool:
    parts = urlsplit(url)
    # If a password contains / ? or #, its start would be taken for the host and the port.
    if not parts.hostname or "@" in parts.path + parts.query + parts.fragment:
        raise ValueError("The host is missing or ambiguous.")
    node = redis.ConnectionPool.from_url(
        url,
        port=6379,
        password=os.environ.get("REDISCLI_AUTH"),
        # WAIT covers only its own connection, so the library must not replace that silently.
        retry=Retry(NoBackoff(), 0),
        socket_timeout=5,
        protocol=2,
        decode_responses=True,
        encoding_errors="backslashreplace",
    )
    # This checks the URL's options, and does not connect.
    node.make_connection()
    return node


def report(node: redis.ConnectionPool, error: redis.RedisError) -> None:
    options, reason = node.connection_kwargs, str(error)
    # A server quotes the arguments of a command that it does not know, even those of AUTH.
    reason = reason.partition(", with args beginning with")[0]
    print(printable(f"{options['host']}:{options['port']}: {reason}"), file=sys.stderr)


def printable(text: str) -> str:
    """Escapes control characters. Users choose the names of members and keys, and a terminal would obey them."""
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)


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
    if len(sys.argv) < 2 or sys.argv[1].startswith(("redis://", "rediss://")) or any(word.startswith("-") for word in sys.argv[1:]):
        sys.exit(USAGE.format(program=sys.argv[0]))
    try:
        run(sys.argv[1], group, handle, sys.argv[2:] or ["127.0.0.1:6379"])
    except KeyboardInterrupt:
        pass
