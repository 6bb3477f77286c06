"""Greets everybody who joins: `python3 greet.py 'hc:events:{online}' [ADDRESS ...]`."""

import redis
import worker


def greet(r: redis.Redis, event: worker.Event) -> None:
    if event["event"] == "join":
        print(worker.printable(f"Welcome to {event['key']}, {event['member']}!"), flush=True)


if __name__ == "__main__":
    worker.main("greet", greet)
