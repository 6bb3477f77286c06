"""Sets whose members have no deadlines."""

from job import LARGE, LARGEST, Family, Fill, Job

POP = Job("SADD a:{k} n{n}; SPOP a:{k}")

FAMILIES = [
    Family("set", [Fill("SADD a:{k} m{m}"), Fill("SADD b:{k} m{m}*1"), Fill("SADD few:{k} m{m}*5", per_key=True)], [
        "SCARD a:{k}",
        "SISMEMBER a:{k} m{m}",
        "SMISMEMBER a:{k} m{m}*5",
        "SMEMBERS a:{k}",
        "SSCAN a:{k} 0 COUNT 100",
        "SRANDMEMBER a:{k}",
        Job("SRANDMEMBER a:{k} 3", "srandmember-3"),
        "OBJECT ENCODING a:{k}",
        "MEMORY USAGE a:{k}",
        *(f"{name} a:{{k}} b:{{k}}" for name in ("SINTER", "SUNION", "SDIFF")),
        Job("SINTER a:{k} few:{k}", "sinter-with-few", sizes=[LARGE, LARGEST]),
        "SINTERCARD 2 a:{k} b:{k}",
        Job("SINTERCARD 2 a:{k} b:{k} LIMIT 3", "sintercard-3"),
        Job("SUNIONCARD 2 a:{k} b:{k}", redis="EVALSHA {COUNT} 2 a:{k} b:{k} SUNION"),
        Job("SDIFFCARD 2 a:{k} b:{k}", redis="EVALSHA {COUNT} 2 a:{k} b:{k} SDIFF"),
        "SORT a:{k} ALPHA LIMIT 0 10",
        "SORT_RO a:{k} BY nosort LIMIT 0 5",
        Job("SADD a:{k} m{m}", "sadd-again"),
        "SADD a:{k} n{n}; SREM a:{k} n{n}",
        "SADD few:{k} n{n}; SMOVE few:{k} a:{k} n{n}; SREM a:{k} n{n}",
        POP,
        POP.awaited(),
        *(f"{name} both:{{k}} a:{{k}} b:{{k}}" for name in ("SINTERSTORE", "SDIFFSTORE", "SUNIONSTORE")),
    ]),
]
