"""Lists, mostly as queues."""

from job import SMALL, Family, Fill, Job

QUEUE = Job("RPUSH l:{k} {v100}; LPOP l:{k}")

FAMILIES = [
    Family("list", [Fill("RPUSH l:{k} {v100}")], [
        "LLEN l:{k}",
        "LINDEX l:{k} {i}",
        "LRANGE l:{k} 0 9",
        Job("LRANGE l:{k} 0 -1", "lrange-all"),
        "LPOS l:{k} missing",
        "SORT_RO l:{k} BY nosort LIMIT 0 5",
        "OBJECT ENCODING l:{k}",
        "MEMORY USAGE l:{k}",
        "LSET l:{k} {i} {v100}",
        QUEUE,
        QUEUE.awaited(),
        Job("RPUSH l:{k} {v100}*10; LPOP l:{k} 10", "rpush+lpop-10"),
        "LPUSH l:{k} {v100}; RPOP l:{k}",
        "RPUSHX l:{k} {v100}; BLPOP l:{k} 1",
        "LPUSHX l:{k} {v100}; BRPOP l:{k} 1",
        "RPUSH l:{k} {v100}; LMPOP 1 l:{k} LEFT",
        "RPUSH l:{k} {v100}; BLMPOP 1 1 l:{k} LEFT",
        "LPUSH l:{k} {v100}; LTRIM l:{k} 0 -2",
        "RPOPLPUSH l:{k} l:{k}",
        "BRPOPLPUSH l:{k} l:{k} 1",
        "LMOVE l:{k} l:{k} LEFT RIGHT",
        "BLMOVE l:{k} l:{k} LEFT RIGHT 1",
        Job("LMOVEM l:{k} l:{k} LEFT RIGHT COUNT 3 BULK", redis="MULTI; " + "LMOVE l:{k} l:{k} LEFT RIGHT; " * 3 + "EXEC"),
        Job("LPUSH q:{n} j{n}; LMOVE q:{n} l:{k} RIGHT LEFT; LREM l:{k} 1 j{n}", "reliable-queue"),
        "LPUSH l:{k} j{n}; LINSERT l:{k} AFTER j{n} j{n}; LREM l:{k} 2 j{n}",
        Job("LPUSH jobs:{n} {v100}", "wake-brpop", waiter="BRPOP jobs:{n} 0", pipeline=1, sizes=[SMALL]),
    ]),
]
