"""The loads whose figures the manual quotes. They have more connections and longer turns than other jobs."""

from dataclasses import replace

from job import CLUSTERS, LARGEST, SMALL, Family, Fill, Job, Writers

CONNECTIONS = 48
TURN_FACTOR = 6
LOGIN, VISIT = "SET s:{k} {v200} EX 3600", "GET s:{k}; EXPIRE s:{k} 3600"
LOCK = "SET lock:{n} 1 NX EX 9; DEL lock:{n}"
WAIT = "WAIT {replicas} 60000"


def at_all_speeds(job: Job) -> list[Job]:
    job = replace(job, connections=CONNECTIONS)
    return [job, job.single(), replace(job.single(), rate=2_000)]


def single(commands: str, name: str, redis: str = "") -> Job:
    return Job(commands, name, redis, pipeline=1, connections=CONNECTIONS)


HEARTBEAT = Job("SADDEX online:{k} 3600 m{m}", "heartbeat", redis="ZADD online:{k} {n} m{m}")
HEARTBEATS = Fill(HEARTBEAT.commands, HEARTBEAT.redis, writers=Writers.EACH)

FAMILIES = [
    # With the default settings, a write such as SET waits for the other nodes. In the jobs `confirmed`, Redis promises the same by WAIT.
    Family("sessions", [Fill(LOGIN, per_key=True)], sizes=[SMALL], turn_factor=TURN_FACTOR, rows=[
        *at_all_speeds(Job(LOGIN, "login")),
        single(" | ".join([VISIT] * 10 + [LOGIN]), "ten-visits-to-a-login"),
        replace(single(LOGIN, "login-confirmed", redis=f"{LOGIN}; {WAIT}"), setups=CLUSTERS),
        replace(single(LOCK, "lock-confirmed", redis=f"{LOCK}; {WAIT}"), setups=CLUSTERS),
        replace(single(f"INCR c:{{k}}; {WAIT}", "incr+wait"), setups=CLUSTERS),
    ]),
    Family("counts", [HEARTBEATS, Fill("HINCRBY h:{k} f{m} 1", writers=Writers.EACH)], sizes=[SMALL], turn_factor=TURN_FACTOR, rows=[
        *at_all_speeds(Job("INCR c:{k}")),
        *at_all_speeds(Job("HINCRBY h:{k} f{m} 1")),
        *at_all_speeds(HEARTBEAT),
        *at_all_speeds(Job("LIMIT l:{k} 100000 60", redis="EVALSHA {LIMIT} 1 l:{k} 100000 60")),
        *at_all_speeds(Job("XADD x:{k} * user {r} action click")),
    ]),
    Family("crowd", [HEARTBEATS, Fill("INCR c:{m}", writers=Writers.EACH)], sizes=[LARGEST], turn_factor=TURN_FACTOR, rows=[
        *at_all_speeds(Job("INCR c:{m}")),
        *at_all_speeds(HEARTBEAT),
        single("GET c:{m}", "get"),
    ]),
]
