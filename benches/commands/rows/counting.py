"""Counters, and the commands for counting that Redis lacks: members with deadlines, limits, retries and history."""

from job import SMALL, Family, Fill, Job, Writers

# Redis keeps who is online in a sorted set, whose scores are the deadlines.
ONLINE = Fill("SADDEX o:{k} 3600 m{m}", redis="ZADD o:{k} {n} m{m}")
RENEW, DEADLINE = "ZADD o:{k} XX {n} m{m}", "ZSCORE o:{k} m{m}"

LIMITS = Fill("LIMIT l:{k} 9000000 3600", redis="ZADD l:{k} 9{n}000 {n}")
HOLDERS = Fill("LIMIT held:{k} 9000000 3600 ID m{m}", redis="ZADD held:{k} 9{n}000 m{m}")

# Only time adds minutes to a history, so this writes the hash in which they are stored. Redis has no history without a module.
MINUTES = Fill("HINCRBY hc:history:{views:{k}} m{minute} 1")
ALL_MINUTES = "HGETALL hc:history:{views:{k}}"
RECORDING = {"history-prefix": "views:"}

FAMILIES = [
    # An item is a key here, so `small` has ten hot keys.
    Family("counter", [Fill("INCR c:{m}"), Fill("HINCRBY by-node:{k} node{m} 1", per_key=True, writers=Writers.EACH)], [
        "GET c:{m}",
        Job("COUNTER.INFO c:{m}", redis="GET c:{m}; HGETALL by-node:{k}"),
        Job("SYNCED 60000 GET c:{m}", redis="GET c:{m}"),
        "INCR c:{m}",
        "INCRBY c:{m} {r}",
        "DECR c:{m}",
        "DECRBY c:{m} {r}",
        "INCREX c:{m} BYINT 2 EX 3600 ENX",
        Job("INCREX c:{m} BYINT 2 UBOUND 9000000000000", "increx-bounded"),
        "INCR c:{m}; EXPIRE c:{m} 3600",
        "INCR c:{m}; GETSET c:{m} 0",
        "INCR c:{m}; GETDEL c:{m}",
        Job("GUEST c:{m} 7 0 -1 INCRBY 3", redis="INCRBY c:{m} 3"),
        Job("ONCE t{n} INCR c:{m}", redis="EVALSHA {ONCE} 2 t{n} c:{m}"),
        Job("ONCE retried{k} INCR retries", "once-retried", redis="EVALSHA {ONCE} 2 retried{k} retries", sizes=[SMALL]),
        "INCRBYFLOAT float:{m} 0.25",
        Job("INCR window:{n}; EXPIRE window:{n} 3600", "incr-new+expire", sizes=[SMALL]),
    ]),
    Family("online", [ONLINE], [
        Job("SCARD o:{k}", redis="ZCOUNT o:{k} {old} +inf"),
        Job("SISMEMBER o:{k} m{m}", redis=DEADLINE),
        Job("SMEMBERS o:{k}", redis="ZRANGE o:{k} 0 +inf BYSCORE"),
        *(Job(f"{name} o:{{k}} MEMBERS 1 m{{m}}", redis=DEADLINE) for name in ("STTL", "SPTTL", "SEXPIRETIME", "SPEXPIRETIME")),
        Job("FIELDTTL o:{k} m{m}", redis=DEADLINE),
        Job("TTL o:{k} m{m}", redis=DEADLINE),
        Job("SADDEX o:{k} 3600 m{m}", redis=ONLINE.redis),
        Job("SADDEX o:{k} 3600 m{m}; SCARD o:{k}", redis="ZADD o:{k} {n} m{m}; ZREMRANGEBYSCORE o:{k} 0 {r}; ZCARD o:{k}"),
        Job("SADDEX o:{k} 3600 n{n}; SREM o:{k} n{n}", redis="ZADD o:{k} {n} n{n}; ZREM o:{k} n{n}"),
        Job("SEXPIRE o:{k} {r} MEMBERS 1 m{m}", redis=RENEW),
        Job("SPEXPIRE o:{k} {r}0 MEMBERS 1 m{m}", redis=RENEW),
        Job("SEXPIREAT o:{k} 4{r}00 MEMBERS 1 m{m}", redis=RENEW),
        Job("SPEXPIREAT o:{k} 4{r}00000 MEMBERS 1 m{m}", redis=RENEW),
        Job("EXPIREMEMBER o:{k} m{m} {r}", redis=RENEW),
        Job("EXPIREMEMBERAT o:{k} m{m} 4{r}00", redis=RENEW),
        Job("PEXPIREMEMBERAT o:{k} m{m} 4{r}00000", redis=RENEW),
        Job("FIELDEXPIRE o:{k} {r} m{m}", redis=RENEW),
        Job("SPERSIST o:{k} MEMBERS 1 m{m}; SEXPIRE o:{k} 3600 MEMBERS 1 m{m}", redis=f"ZADD o:{{k}} XX +inf m{{m}}; {RENEW}"),
    ]),
    Family("limit", [LIMITS, HOLDERS], [
        Job("LIMIT l:{k} 1 3600", "limit-refused", redis="EVALSHA {LIMIT} 1 l:{k} 1 3600"),
        Job("LIMIT held:{k} 9000000 3600 ID m{m}", "limit-id", redis="EVALSHA {LIMIT} 1 held:{k} 9000000 3600 m{m}"),
        Job("LIMIT l:{k} 9000000 3600", redis="EVALSHA {LIMIT} 1 l:{k} 9000000 3600"),
        Job("MLIMIT 2 l:{k} 9000000 3600 1 held:{k} 9000000 3600 1", redis="EVALSHA {LIMIT} 2 l:{k} held:{k} 9000000 3600"),
        Job("CL.THROTTLE t:{k} 9000000 1000 60", redis="EVALSHA {THROTTLE} 1 t:{k} 9000000 1000 60"),
    ]),
    # A large history has all 1,440 minutes of a day.
    Family("history", [Fill("INCR views:{k}", per_key=True), MINUTES], [
        Job("TS.GET views:{k}", redis="HGET hc:history:{views:{k}} m{minute}", config=RECORDING),
        Job("TS.RANGE views:{k} - + AGGREGATION sum 60000", redis=ALL_MINUTES, config=RECORDING),
        Job("TS.REVRANGE views:{k} - + AGGREGATION sum 60000", redis=ALL_MINUTES, config=RECORDING),
        Job("INCR views:{k}", redis="INCR views:{k}; HINCRBY hc:history:{views:{k}} now 1", config=RECORDING),
    ]),
]
