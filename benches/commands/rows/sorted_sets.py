"""Sorted sets, as leaderboards, queues, indexes, sliding windows and places."""

from job import Family, Fill, Job

ZINCRBY = Job("ZINCRBY a:{k} {i} m{m}")
PUSH = "ZADD b:{k} {n} n{n}"
SLIDING = "ZREMRANGEBYSCORE w:{k} 0 {old}; ZADD w:{k} {n} {n}; ZCARD w:{k}; EXPIRE w:{k} 3600"
NEAR = "2 km ASC COUNT 10"

FAMILIES = [
    Family("zset", [Fill(ZINCRBY.commands), Fill("ZADD b:{k} {r} m{m}")], [
        "ZCARD a:{k}",
        *(f"{name} a:{{k}} m{{m}}" for name in ("ZSCORE", "ZRANK", "ZREVRANK")),
        "ZMSCORE a:{k} m{m}*5",
        "ZCOUNT a:{k} {i} +inf",
        "ZRANGE a:{k} 0 9",
        "ZREVRANGE a:{k} 0 9 WITHSCORES",
        "ZRANGEBYSCORE a:{k} {i} +inf LIMIT 0 10",
        "ZREVRANGEBYSCORE a:{k} {i} -inf LIMIT 0 10",
        Job("ZRANGE a:{k} 0 -1 WITHSCORES", "zrange-all"),
        "ZSCAN a:{k} 0 COUNT 100",
        "ZRANDMEMBER a:{k} 3",
        "SORT_RO a:{k} BY nosort LIMIT 0 5",
        "OBJECT ENCODING a:{k}",
        "MEMORY USAGE a:{k}",
        *(f"{name} 2 a:{{k}} b:{{k}}" for name in ("ZINTER", "ZUNION", "ZDIFF", "ZINTERCARD")),
        ZINCRBY,
        ZINCRBY.awaited(),
        Job("ZINCRBY a:{k} 1 m{m}; ZREVRANK a:{k} m{m}; ZREVRANGE a:{k} 0 9 WITHSCORES", "leaderboard"),
        "ZADD b:{k} {r} m{m}",
        Job("ZADD b:{k} GT {r} m{m}", "zadd-gt"),
        "ZADD b:{k} {r} n{n}; ZREM b:{k} n{n}",
        "ZRANGESTORE top:{k} a:{k} 0 9",
        *(f"{name} both:{{k}} 2 a:{{k}} b:{{k}}" for name in ("ZDIFFSTORE", "ZINTERSTORE", "ZUNIONSTORE")),
        *(f"{PUSH}; {pop}" for pop in ("ZPOPMAX b:{k}", "BZPOPMAX b:{k} 1", "ZPOPMIN b:{k}", "BZPOPMIN b:{k} 1")),
        *(f"{PUSH}; {pop}" for pop in ("ZMPOP 1 b:{k} MIN", "BZMPOP 1 1 b:{k} MIN", "ZREMRANGEBYRANK b:{k} 0 0")),
    ]),
    Family("index", [Fill("ZADD i:{k} 0 m{m}")], [
        "ZRANGEBYLEX i:{k} [m{m} + LIMIT 0 10",
        "ZREVRANGEBYLEX i:{k} [m{m} - LIMIT 0 10",
        "ZLEXCOUNT i:{k} [m{m} +",
        "ZADD i:{k} 0 m{m}{n}; ZREMRANGEBYLEX i:{k} [m{m}{n} [m{m}{n}",
    ]),
    Family("window", [Fill("ZADD w:{k} {n} {n}")], [
        Job(SLIDING, "sliding"),
        Job(f"MULTI; {SLIDING}; EXEC", "sliding-multi"),
        Job("EVALSHA {SLIDING} 1 w:{k} {old} {n}", "sliding-script"),
        Job(SLIDING, "sliding").awaited(),
    ]),
    Family("geo", [Fill("GEOADD g:{k} {x} {y} m{m}")], [
        "GEOPOS g:{k} m{m}",
        "GEOHASH g:{k} m{m}",
        "GEODIST g:{k} m{m}*2",
        *(f"{name} g:{{k}} {{x}} {{y}} {NEAR}" for name in ("GEORADIUS", "GEORADIUS_RO")),
        *(f"{name} g:{{k}} m{{m}} {NEAR}" for name in ("GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO")),
        f"GEOSEARCH g:{{k}} FROMLONLAT {{x}} {{y}} BYRADIUS {NEAR} WITHDIST",
        f"GEOSEARCHSTORE near:{{k}} g:{{k}} FROMMEMBER m{{m}} BYRADIUS {NEAR}",
        "GEOADD g:{k} {x} {y} m{m}",
    ]),
]
