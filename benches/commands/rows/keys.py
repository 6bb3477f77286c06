"""Commands on keys of any type, on all keys, and for backups."""

from job import LARGE, LARGEST, SMALL, Family, Fill, Job, alone

from .hashes import FIELDS

DUMPED = "$(DUMP h:{k})"


def snapshot(command: str) -> Job:
    """Redis takes a snapshot in a child process, whose time is known only to 10 ms. That is too coarse for fewer keys."""
    return Job(command, sizes=[LARGEST], pipeline=1, connections=1, takes_snapshot=True)


FAMILIES = [
    Family("key", [FIELDS, Fill("EXPIRE h:{k} 3600", per_key=True)], [
        *(f"{name} h:{{k}}" for name in ("EXISTS", "TYPE", "TOUCH", "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", "DUMP", "MEMORY USAGE")),
        *(f"OBJECT {name} h:{{k}}" for name in ("ENCODING", "IDLETIME", "REFCOUNT")),
        Job("OBJECT FREQ h:{k}", config={"maxmemory-policy": "allkeys-lfu"}),
        "EXPIRE h:{k} {r}",
        "PEXPIRE h:{k} {r}0",
        "EXPIREAT h:{k} 4{r}00",
        "PEXPIREAT h:{k} 4{r}00000",
        "PERSIST h:{k}; EXPIRE h:{k} 3600",
        "WATCH h:{k}; UNWATCH",
        alone("RENAME h:{k} away; RENAME away h:{k}"),
        alone("RENAMENX h:{k} away; RENAMENX away h:{k}"),
        alone("MOVE h:{k} 1; SELECT 1; MOVE h:{k} 0; SELECT 0"),
        "COPY h:{k} new:{n}; DEL new:{n}",
        "COPY h:{k} new:{n}; UNLINK new:{n}",
        f"RESTORE new:{{n}} 0 {DUMPED}; DEL new:{{n}}",
        f"RESTORE-ASKING new:{{n}} 0 {DUMPED}; DEL new:{{n}}",
        Job(f"BACKUP.LOAD new:{{n}} 0 {DUMPED}; DEL new:{{n}}", redis=f"RESTORE new:{{n}} 0 {DUMPED}; DEL new:{{n}}"),
        alone("COPY h:{k} new DB 1; SELECT 1; FLUSHDB; SELECT 0"),
    ]),
    # An item is a key here.
    Family("keyspace", [Fill("SET key:{m} 1 EX 3600")], sizes=[LARGE, LARGEST], rows=[
        "SCAN 0 COUNT 100",
        Job("SCAN 0 MATCH none:* COUNT 1000", "scan-match"),
        Job("SCAN 0 COUNT 100 TYPE hash", "scan-type"),
        "KEYS key:00001*",
        "RANDOMKEY",
        "DBSIZE",
        "INFO",
        Job("INFO keyspace", "info-keyspace"),
        "MEMORY STATS",
        "MEMORY DOCTOR",
        Job("BACKUP.BEGIN", "backup", redis="SAVE", next_page="BACKUP.NEXT", sizes=[LARGE], pipeline=1, connections=1),
        alone("SAVE").single(),
        snapshot("BGSAVE"),
        snapshot("BGREWRITEAOF"),
        alone("SWAPDB 0 1; SWAPDB 0 1"),
    ]),
    Family("flush", [], sizes=[SMALL], rows=[alone("MSET key:{r},1*100; FLUSHALL")]),
    Family("token", [Fill("ONCE token{k} INCR c", redis="EVALSHA {ONCE} 2 token{k} c", per_key=True)], sizes=[SMALL], rows=[
        # A node stores these 2,000 tokens in groups of about 28. One page has all groups.
        Job("TOKENS.DUMP 0", redis="EVALSHA {PAGE} 0 4000"),
        Job("TOKENS.RESTORE $2(TOKENS.DUMP 0)", redis="MSETEX 28 token{k},1*28 EX 3600"),
        Job("BACKUP.RESTORED r{m}", redis="SADD restored r{m}"),
    ]),
]
