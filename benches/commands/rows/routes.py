"""The HTTP API. Redis gets the commands that a web service in front of it would send."""

from dataclasses import replace

from job import SMALL, Family, Fill, Job

from .counting import ALL_MINUTES, HOLDERS, LIMITS, MINUTES, ONLINE, RECORDING

LIMIT = "max=9000000&seconds=3600"


def route(request: str, name: str, redis: str) -> Job:
    return Job(request, name, redis, pipeline=1)


def first_event(request: str, name: str, redis: str) -> Job:
    """A stream of events never ends, so the job lasts until the stream has told the present state."""
    return replace(route(request, name, redis), reconnects=True)


FAMILIES = [
    Family("http", [Fill("INCR c:{m}"), ONLINE, LIMITS, HOLDERS, Fill("INCR views:{k}", per_key=True), MINUTES], [
        route("GET /counters/c:{m}", "get", "GET c:{m}"),
        route("GET /counters/c:{m}/nodes", "counts-by-node", "GET c:{m}"),
        route("POST /counters/c:{m}/increment", "increment", "INCR c:{m}"),
        route("POST /counters/c:{m}/decrement?by=2", "decrement", "DECRBY c:{m} 2"),
        route("POST /counters/c:{m}/increment?ttl=3600", "increment-with-ttl", "INCR c:{m}; EXPIRE c:{m} 3600 NX"),
        route("POST /counters/c:{m}/increment Idempotency-Key:t{n}", "increment-once", "EVALSHA {ONCE} 2 t{n} c:{m}"),
        replace(route("POST /counters/c:{m}/increment", "connect+increment", "INCR c:{m}"), reconnects=True, sizes=[SMALL]),
        route("GET /counter", "get-unnamed", "GET counter").only(SMALL),
        route("POST /increment", "increment-unnamed", "INCR counter").only(SMALL),
        route("POST /decrement", "decrement-unnamed", "DECR counter").only(SMALL),
        route("GET /online/o:{k}?limit=100", "list-online", "ZCARD o:{k}; ZSCAN o:{k} 0 COUNT 100"),
        route("GET /online/o:{k}/m{m}", "is-online", "ZSCORE o:{k} m{m}"),
        route("PUT /online/o:{k}/m{m}?ttl=3600", "heartbeat", ONLINE.redis),
        route("PUT /online/o:{k}/guest | DELETE /online/o:{k}/guest", "join-or-leave", "ZADD o:{k} {n} guest | ZREM o:{k} guest"),
        route("DELETE /online/o:{k}/m{m}?after=3000", "leave-later", "ZADD o:{k} XX LT {r} m{m}"),
        route(f"GET /limits/l:{{k}}?{LIMIT}", "ask-limit", "ZCOUNT l:{k} {n} +inf"),
        route(f"POST /limits/l:{{k}}?{LIMIT}", "take-limit", "EVALSHA {LIMIT} 1 l:{k} 9000000 3600"),
        route(f"DELETE /limits/held:{{k}}?{LIMIT}&id=m{{m}}", "give-back", "ZREM held:{k} m{m}"),
        replace(route("GET /history/views:{k}?step=60", "history", ALL_MINUTES), config=RECORDING),
        first_event("GET /events?key=c:{m}", "connect+events", "GET c:{m}"),
        replace(first_event("GET /members?key=o:{k}", "connect+members", "ZRANGE o:{k} 0 -1"), config={"events-prefix": "o:"}),
        route("GET /metrics", "metrics", "INFO everything").only(SMALL),
        route("GET /nodes", "nodes", "INFO replication").only(SMALL),
        route("GET /problems", "problems", "INFO").only(SMALL),
        route("GET /health", "health", "PING").only(SMALL),
        route("GET /ready", "ready", "INFO persistence").only(SMALL),
    ]),
]
