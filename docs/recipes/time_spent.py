"""Adds up the milliseconds of each member's visits: `python3 time_spent.py 'hc:events:{online}' [ADDRESS ...]`."""

import hashlib
import json
from typing import Any

import redis
import worker


def add_visit(r: Any, event: worker.Event) -> None:
    if event["event"] != "leave" or not event["previous"]:
        return
    milliseconds = worker.parse_id(event["id"])[0] - worker.parse_id(event["previous"])[0]
    # The token names the join, because a fault can repeat its leave with another id.
    visit = json.dumps([event["key"], event["member"], event["previous"]])
    token = hashlib.sha256(visit.encode()).hexdigest()
    try:
        r.execute_command("ONCE", token, "HINCRBY", f"spent:{event['key']}", event["member"], milliseconds)
    except redis.ResponseError as error:
        if "another command has run under this token" not in str(error):
            raise


if __name__ == "__main__":
    worker.main("time-spent", add_visit)
