"""Commands that describe a cluster, beside Redis Cluster and Redis Sentinel, and commands that wait for disks."""

from job import CLUSTERS, LARGE, SMALL, Family, Fill, Job, Mode

FIRST_NODE = "$(CLUSTER MYID)"
# Redis's replicas answer WAITAOF only once a second, so its jobs have `appendfsync always` and WAIT.
CONFIRMED = "WAIT {replicas} 0"

FAMILIES = [
    # An item is a key here.
    Family("slots", [Fill("SET key:{m} 1")], mode=Mode.CLUSTER, rows=[
        "CLUSTER COUNTKEYSINSLOT 1",
        "CLUSTER GETKEYSINSLOT 1 10",
        *(Job(commands, sizes=[SMALL]) for commands in [
            "ASKING",
            "READONLY",
            "READWRITE",
            *(f"CLUSTER {it}" for it in ("INFO", "NODES", "SLOTS", "SHARDS", "LINKS", "MYID", "MYSHARDID", "KEYSLOT key:{m}", "HELP")),
            *(f"CLUSTER {it} {FIRST_NODE}" for it in ("REPLICAS", "SLAVES", "COUNT-FAILURE-REPORTS")),
            "CLUSTER MIGRATION STATUS ALL",
        ]),
        Job("CLUSTER GETSLOTMIGRATIONS", redis="CLUSTER MIGRATION STATUS ALL", sizes=[SMALL]),
        Job("CLUSTER EACH CONFIG SET hz 10", redis="; ".join(["CONFIG SET hz 10"] * 3), pipeline=1, sizes=[SMALL], setups=CLUSTERS),
    ]),
    Family("sentinel", [], sizes=[SMALL], mode=Mode.SENTINEL, rows=[
        *(f"SENTINEL {it} mymaster" for it in ("GET-MASTER-ADDR-BY-NAME", "MASTER", "REPLICAS", "SLAVES", "SENTINELS")),
        "SENTINEL MASTERS",
        "SENTINEL HELP",
    ]),
    # A linearizable value can have at most 1 MiB, so the largest size is left out.
    Family("durable", [Fill("SET exact:{k} {whole}", per_key=True)], sizes=[SMALL, LARGE], is_durable=True, rows=[
        Job("INCR c:{k}; WAITAOF 1 0 0", pipeline=1, sizes=[SMALL]),
        Job("CLUSTER VOTER LIST", redis="ROLE", sizes=[SMALL]),
        Job("LINEARIZABLE.DUMP 0", redis="EVALSHA {PAGE} 0 512", pipeline=1, sizes=[SMALL]),
        Job("LINEARIZABLE.RESTORED 7 {n}", redis="SET restored:7 {n}; " + CONFIRMED, pipeline=1, sizes=[SMALL]),
        Job("LINEARIZABLE.RESTORE exact:{n} $(LINEARIZABLE.DUMP 0)", redis="RESTORE exact:{n} 0 $(DUMP exact:{k}); " + CONFIRMED).single(),
        Job("INCR exact:c{k}", "linearizable-incr", redis="INCR exact:c{k}; " + CONFIRMED, pipeline=1, sizes=[SMALL]),
    ]),
]
