"""Streams and their consumer groups."""

from job import SMALL, Family, Fill, Job, Writers, alone

READ = "XREADGROUP GROUP g c COUNT 1 STREAMS x:{k} >"
ADD_AND_READ = Job("XADD x:{k} * user {r}; " + READ)
# All entries are pending in the consumer group `pending`, and none is in `g`.
ENTRIES = [
    Fill("XGROUP CREATE x:{k} pending 0 MKSTREAM", per_key=True),
    Fill("XADD x:{k} * user {r} action click"),
    Fill("XREADGROUP GROUP pending slow STREAMS x:{k} >; XGROUP CREATE x:{k} g $", per_key=True),
]
ADD = "XADD x:{k} {n}-1 user {r}"


def with_ids(commands: str) -> Job:
    """Commands that name entries need explicit ids. These have to ascend, so the job has one connection."""
    return alone(f"{ADD}; {commands}")


FAMILIES = [
    Family("stream", ENTRIES, [
        "XLEN x:{k}",
        "XRANGE x:{k} - + COUNT 10",
        Job("XRANGE x:{k} - +", "xrange-all"),
        "XREVRANGE x:{k} + - COUNT 1",
        "XREAD COUNT 10 STREAMS x:{k} 0",
        "XPENDING x:{k} pending",
        Job("XPENDING x:{k} pending - + 10", "xpending-10"),
        "XINFO STREAM x:{k}",
        Job("XINFO STREAM x:{k} FULL", "xinfo-stream-full"),
        "XINFO GROUPS x:{k}",
        "XINFO CONSUMERS x:{k} pending",
        "MEMORY USAGE x:{k}",
        Job(READ, "xreadgroup-empty"),
        Job("XAUTOCLAIM x:{k} pending other 9000000 0 COUNT 10", "xautoclaim-none"),
        "XAUTOCLAIM x:{k} pending other 0 0 COUNT 10",
        "XGROUP CREATE x:{k} g{n} $; XGROUP DESTROY x:{k} g{n}",
        "XGROUP CREATECONSUMER x:{k} g c{n}; XGROUP DELCONSUMER x:{k} g c{n}",
        "XGROUP SETID x:{k} g $",
        "XCFGSET x:{k} IDMP-DURATION 3600",
        ADD_AND_READ,
        ADD_AND_READ.awaited(),
        Job("XADD x:{k} * user {r}", "wake-xreadgroup", waiter="XREADGROUP GROUP g c BLOCK 1000 NOACK STREAMS x:{k} >",
            pipeline=1, sizes=[SMALL]),
        "XADD x:{k} * user {r} action click",
        Job("XADD x:{k} MAXLEN 10 * user {r} action click", "xadd-maxlen", sizes=[SMALL]),
    ]),
    Family("stream-ids", [Fill(ADD, writers=Writers.FIRST), Fill("XGROUP CREATE x:{k} g $", per_key=True)], [
        with_ids("XDEL x:{k} {n}-1"),
        with_ids("XDELEX x:{k} DELREF IDS 1 {n}-1"),
        with_ids(READ + "; XACK x:{k} g {n}-1; XDEL x:{k} {n}-1"),
        with_ids(READ + "; XACKDEL x:{k} g IDS 1 {n}-1"),
        with_ids(READ + "; XCLAIM x:{k} g other 0 {n}-1"),
        with_ids(READ + "; XNACK x:{k} g FAIL IDS 1 {n}-1"),
        with_ids("XIDMPRECORD x:{k} producer t{n} {n}-1"),
        with_ids("XTRIM x:{k} MINID {old}"),
        alone("XSETID x:{k} {n}-1"),
    ]),
]
