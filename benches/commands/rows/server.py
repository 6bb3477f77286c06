"""Commands without keys: connections, users, configuration and statistics."""

from job import SMALL, Family, Fill, Job, Listeners, Setup, alone
from templates import CONTAINERS

HANDSHAKE = "HELLO 3 AUTH app secret; CLIENT SETINFO LIB-NAME lib; CLIENT SETINFO LIB-VER 1.0; SELECT 1"
IDLE = Listeners("ECHO 1", count=30)
# A slow script gives LATENCY and SLOWLOG something to report.
WATCHFUL = {"latency-monitor-threshold": "1", "slowlog-log-slower-than": "1000"}


def after_a_delay(command: str) -> Job:
    return Job(command, config=WATCHFUL, prelude="EVALSHA {SLOW} 0", connections=1)


FAMILIES = [
    Family("connection", [], sizes=[SMALL], rows=[
        "PING",
        "ECHO 1",
        "SELECT 1",
        "HELLO 3",
        "AUTH app secret",
        "RESET",
        Job("INCR c:{k}", "restricted-user", prelude="AUTH app secret"),
        Job("GET c:{k}; QUIT", "connect+get+quit", pipeline=1, reconnects=True),
        Job(HANDSHAKE, "connect+hello", pipeline=1, reconnects=True),
        *(f"CLIENT {it}" for it in ("ID", "INFO", "GETNAME", "SETNAME app", "SETINFO LIB-NAME lib", "GETREDIR", "TRACKINGINFO")),
        *(f"CLIENT {it}" for it in ("NO-EVICT ON", "NO-TOUCH ON", "REPLY ON", "UNBLOCK {r}")),
        Job("CLIENT TRACKING ON; CLIENT TRACKING OFF", prelude="HELLO 3"),
        Job("CLIENT CACHING YES; GET c:{k}", prelude="HELLO 3; CLIENT TRACKING ON OPTIN"),
        Job("CLIENT LIST", listeners=IDLE),
        Job("CLIENT KILL ID {r}", listeners=IDLE),
        alone("CLIENT PAUSE 1000 WRITE; CLIENT UNPAUSE"),
    ]),
    Family("acl", [], sizes=[SMALL], rows=[
        *(f"ACL {it}" for it in ("WHOAMI", "USERS", "LIST", "GETUSER app", "CAT", "GENPASS", "LOG", "DRYRUN app GET c:{k}")),
        alone("ACL SETUSER u{n} on >secret ~c:* +@read; ACL DELUSER u{n}"),
        alone("ACL SAVE"),
        Job("ACL LOAD", prelude="ACL SAVE", connections=1),
    ]),
    Family("server", [Fill("INCR c:{k}", per_key=True)], sizes=[SMALL], rows=[
        *(f"{name} HELP" for name in sorted(CONTAINERS - {"cluster", "sentinel"})),
        "TIME",
        "ROLE",
        "LASTSAVE",
        "LOLWUT",
        "MODULE LIST",
        "DEBUG SLEEP 0",
        "REPLICAOF NO ONE",
        "SLAVEOF NO ONE",
        Job("PFSELFTEST", setups=[Setup.ONE], connections=1),
        Job("INFO everything", "info-everything"),
        Job("INFO replication", "info-replication"),
        "COMMAND",
        *(f"COMMAND {it}" for it in ("COUNT", "LIST", "DOCS", "INFO get", "GETKEYS MSET a 1 b 2", "GETKEYSANDFLAGS MSET a 1 b 2")),
        "CONFIG GET maxmemory",
        Job("CONFIG GET *", "config-get-all"),
        "CONFIG SET slowlog-max-len 128",
        alone("CONFIG REWRITE"),
        "MEMORY MALLOC-STATS",
        "MEMORY PURGE",
        *(after_a_delay(f"LATENCY {it}") for it in ("LATEST", "HISTORY command", "GRAPH command", "DOCTOR")),
        "LATENCY HISTOGRAM incr",
        "LATENCY RESET",
        after_a_delay("SLOWLOG GET 1"),
        "SLOWLOG LEN",
        "SLOWLOG RESET",
        alone("HOTKEYS START METRICS 1 CPU; GET c:{k}; HOTKEYS STOP; HOTKEYS GET; HOTKEYS RESET"),
        "CONFIG RESETSTAT",
    ]),
]
