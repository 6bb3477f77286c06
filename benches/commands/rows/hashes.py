"""Hashes, without deadlines for their fields and with them."""

from job import SMALL, Family, Fill, Job

FIELDS = Fill("HSET h:{k} f{m} {v20}")
HSET = Job("HSET h:{k} f{m} {v20}")
ONE = "FIELDS 1 f{m}"

FAMILIES = [
    Family("hash", [FIELDS], [
        *(f"{name} h:{{k}} f{{m}}" for name in ("HGET", "HEXISTS", "HSTRLEN")),
        *(f"{name} h:{{k}}" for name in ("HLEN", "HGETALL", "HKEYS", "HVALS")),
        "HMGET h:{k} f{m}*5",
        "HSCAN h:{k} 0 COUNT 100",
        "HRANDFIELD h:{k} 3",
        HSET,
        HSET.awaited(),
        Job("HSET h:{k} f{m},{v20}*5", "hset-5"),
        "HMSET h:{k} f{m},{v20}*2",
        "HSET h:{k} f{m} {v20}; EXPIRE h:{k} 3600",
        "HSET h:{k} n{n} {v20}; HDEL h:{k} n{n}",
        "HSETNX h:{k} n{n} {v20}; HGETDEL h:{k} FIELDS 1 n{n}",
        "HINCRBYFLOAT h:{k} sum 0.25",
        "HINCRBY h:{k} c{m} 1",
        Job("HSET new:{n} f{r},{v20}*8; EXPIRE new:{n} 3600", "new-session", sizes=[SMALL]),
    ]),
    Family("hash-ttl", [Fill(f"HSETEX h:{{k}} EX 3600 {ONE} {{v20}}")], [
        *(f"{name} h:{{k}} {ONE}" for name in ("HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME")),
        "HLEN h:{k}",
        "HGETALL h:{k}",
        "HEXPIRE h:{k} {r} " + ONE,
        "HPEXPIRE h:{k} {r}0 " + ONE,
        "HEXPIREAT h:{k} 4{r}00 " + ONE,
        "HPEXPIREAT h:{k} 4{r}00000 " + ONE,
        "HGETEX h:{k} EX 3600 " + ONE,
        f"HSETEX h:{{k}} EX 3600 {ONE} {{v20}}",
        f"HPERSIST h:{{k}} {ONE}; HEXPIRE h:{{k}} 3600 {ONE}",
        "HINCRBY h:{k} c{i} 1; HEXPIRE h:{k} 3600 NX FIELDS 1 c{i}",
    ]),
]
