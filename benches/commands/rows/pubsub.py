"""Messages to other clients: Pub/Sub, keyspace notifications, client-side caching and MONITOR."""

from job import SMALL, Family, Job, Listeners

PUBLISH = "PUBLISH news {v100}"
EVENTS = {"notify-keyspace-events": "KEA"}
ROOMS = Listeners("SUBSCRIBE room:{r}*10; PSUBSCRIBE room:{r}:**10; SSUBSCRIBE room:{r}", count=10)

FAMILIES = [
    Family("pubsub", [], sizes=[SMALL], rows=[
        Job(PUBLISH, "to-nobody"),
        Job(PUBLISH, "to-1", listeners=Listeners("SUBSCRIBE news", count=1)),
        Job(PUBLISH, "to-1", listeners=Listeners("SUBSCRIBE news", count=1)).single(),
        Job(PUBLISH, "to-100", listeners=Listeners("SUBSCRIBE news", count=100)),
        Job(PUBLISH, "past-1000-patterns", listeners=Listeners("PSUBSCRIBE room:{r}:**100", count=10)),
        Job("SPUBLISH news {v100}", listeners=Listeners("SSUBSCRIBE news", count=1)),
        "SUBSCRIBE room:{k}; UNSUBSCRIBE room:{k}",
        "PSUBSCRIBE room:{k}:*; PUNSUBSCRIBE room:{k}:*",
        "SSUBSCRIBE room:{k}; SUNSUBSCRIBE room:{k}",
        *(Job(f"PUBSUB {it}", listeners=ROOMS) for it in ("CHANNELS", "NUMPAT", "NUMSUB news", "SHARDCHANNELS", "SHARDNUMSUB news")),
        Job("SET s:{k} {n} EX 3600", "keyspace-events", config=EVENTS, listeners=Listeners("PSUBSCRIBE __key*__:*", count=1)),
        Job("INCR c:{k}", "keyspace-events-unheard", config=EVENTS),
        Job("GET s:{k}; SET s:{j} {n}", "tracking", prelude="HELLO 3; CLIENT TRACKING ON"),
        Job("SET s:{k} {n}", "tracking-bcast", listeners=Listeners("HELLO 3; CLIENT TRACKING ON BCAST PREFIX s:", count=12)),
        Job("INCR c:{k}", "monitored", listeners=Listeners("MONITOR")),
        Job("MONITOR", "connect+monitor", pipeline=1, reconnects=True),
    ]),
]
