"""The data whose memory is measured. The names of keys have 16 bytes."""

from job import Fill, Shape, Writers

KEY = "key:00000{k}"


def shape(name: str, commands: str, items: int | None = 1) -> Shape:
    return Shape(name, [Fill(commands.replace("KEY", KEY))], items)


SHAPES = [
    shape("counter", "INCRBY KEY {r}"),
    Shape("counter-of-all-nodes", [Fill(f"INCRBY {KEY} {{r}}", writers=Writers.EACH)]),
    shape("counter-with-ttl", "INCR KEY; EXPIRE KEY 3600"),
    shape("string-16B", "SET KEY {v16}"),
    shape("string-16B-with-ttl", "SET KEY {v16} EX 3600"),
    shape("session-500B", "SET KEY {v500} EX 3600"),
    shape("hash-of-5", "HSET KEY f1 v1 f2 v2 f3 v3 f4 v4 f5 v5"),
    shape("set-of-5", "SADD KEY alpha bravo charlie delta echo"),
    shape("sorted-set-of-5", "ZADD KEY 1 a 20 b 300 c 4000 d 50000 e"),
    shape("list-of-5", "RPUSH KEY a b c d e"),
    shape("hll-of-10", "PFADD KEY a b c d e f g h i j"),
    shape("entry-in-stream-of-10", "XADD KEY * sensor 7 temperature 21.5", items=10),
    shape("member-in-window-of-10", "ZADD KEY {n} {n}; EXPIRE KEY 3600", items=10),
    shape("field-with-ttl-in-hash-of-10", "HSETEX KEY EX 3600 FIELDS 1 f{m} {v20}", items=10),
    shape("integer-in-set-of-100", "SADD KEY {r}", items=100),
    shape("10B-in-bitmap", "SETBIT KEY {b} 1", items=10_000),
    shape("member-in-large-set", "SADD KEY member:{m}", items=None),
    shape("member-in-leaderboard", "ZINCRBY KEY {r} member:{m}", items=None),
    shape("element-in-large-list", "RPUSH KEY element:{m}", items=None),
    Shape("pending-entry", items=None, fills=[
        Fill("XADD x * user {r}"),
        Fill("XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >", per_key=True),
    ]),
]
