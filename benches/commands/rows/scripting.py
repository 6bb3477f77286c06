"""Transactions, scripts and functions."""

from job import SMALL, Family, Job, alone

from .hashes import FIELDS

FIVE_TYPES = "INCR c:{k}; HINCRBY h:{k} f{m} 1; SADD s:{k} m{m}; ZINCRBY z:{k} 1 m{m}; PFADD p:{k} {m}"

FAMILIES = [
    Family("transaction", [], sizes=[SMALL], rows=[
        "MULTI; INCR c:{k}; EXPIRE c:{k} 3600; EXEC",
        "MULTI; INCR c:{k}; DISCARD",
        "WATCH w:{k}; GET w:{k}; MULTI; SET w:{k} {n}; EXEC",
        Job(f"MULTI; {FIVE_TYPES}; EXEC", "five-types"),
    ]),
    Family("script", [FIELDS], [
        *(f"{name} {{READ_TEXT}} 1 h:{{k}} f{{m}}" for name in ("EVAL", "EVAL_RO")),
        *(f"{name} {{READ}} 1 h:{{k}} f{{m}}" for name in ("EVALSHA", "EVALSHA_RO")),
        *(f"{name} read 1 h:{{k}} f{{m}}" for name in ("FCALL", "FCALL_RO")),
        Job("EVALSHA {LOOP} 1 h:{k}", "loop"),
        Job("EVALSHA {EMPTY} 0", "empty", sizes=[SMALL]),
        Job("EVALSHA {FIXED} 1 c:{k} 3600", "fixed-window", sizes=[SMALL]),
        Job("EVALSHA {FIXED} 1 c:{k} 3600", "fixed-window", sizes=[SMALL]).single(),
        Job("FCALL fixed 1 c:{k} 3600", "fixed-window-function", sizes=[SMALL]),
        Job("EVALSHA {BUCKET} 1 b:{k} {n}", "token-bucket", sizes=[SMALL]),
        Job("SET lock:{k} {n} NX PX 30000; EVALSHA {UNLOCK} 1 lock:{k} {n}", "lock+unlock", sizes=[SMALL]),
        Job("EVALSHA {JSON} 1 j:{k}", "cjson", sizes=[SMALL]),
    ]),
    Family("script-cache", [], sizes=[SMALL], rows=[
        "SCRIPT EXISTS {FIXED}",
        Job("SCRIPT SHOW {FIXED}", redis="SCRIPT EXISTS {FIXED}; ECHO {FIXED_TEXT}"),
        Job("SCRIPT DEBUG NO").single(),
        "SCRIPT LOAD {FIXED_TEXT}",
        "FUNCTION LIST",
        "FUNCTION STATS",
        "FUNCTION DUMP",
        alone("FUNCTION LOAD REPLACE {LIBRARY}"),
        alone("FUNCTION RESTORE $(FUNCTION DUMP) REPLACE"),
        alone("FUNCTION DELETE jobs; FUNCTION LOAD {LIBRARY}"),
        alone("FUNCTION FLUSH; FUNCTION LOAD {LIBRARY}"),
        alone("SCRIPT FLUSH; SCRIPT LOAD {FIXED_TEXT}"),
    ]),
]
