"""Describes what is measured. The folder `rows` has the tables, and templates.py has the syntax of their requests."""

import enum
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from templates import Size, is_http, names_in

SMALL = Size("small", keys=range(2_000), items=10)
LARGE = Size("10k", keys=range(2_000, 2_001), items=10_000)
LARGEST = Size("100k", keys=range(2_001, 2_002), items=100_000)
SIZES = (SMALL, LARGE, LARGEST)


class Setup(enum.StrEnum):
    """The nodes of Headcount. One node is compared with one server, and three with a primary and two replicas."""

    ONE = "one"
    LOCAL = "local"
    DEFAULT = "default"

    @property
    def servers(self) -> int:
        return 1 if self is Setup.ONE else 3


CLUSTERS = (Setup.LOCAL, Setup.DEFAULT)


class Mode(enum.Enum):
    """How Redis has to run to know the commands of a family."""

    PLAIN = enum.auto()
    CLUSTER = enum.auto()
    SENTINEL = enum.auto()


@dataclass(frozen=True)
class Listeners:
    """Further connections, which send their commands once and then only read."""

    commands: str
    # None stands for one connection to each server that has clients.
    count: int | None = None


@dataclass(frozen=True)
class Job:
    """Requests that can be repeated. A command that removes data comes with one that adds as much, and their times are added."""

    commands: str
    # The default is the names of the commands.
    name: str = ""
    # What a user of Redis would send, if Redis lacks the commands.
    redis: str = ""
    sizes: Sequence[Size] = SIZES
    setups: Sequence[Setup] = tuple(Setup)
    # The number of jobs that a connection sends at once.
    pipeline: int = 16
    # The connections are spread over the nodes.
    connections: int = 6
    # The jobs a second. None stands for full speed.
    rate: int | None = None
    # What each connection sends first.
    prelude: str = ""
    # Directives that have these values during the job, on the servers that know them.
    config: dict[str, str] = field(default_factory=dict)
    listeners: Listeners | None = None
    # A blocking command that another connection sends before each job.
    waiter: str = ""
    # A command that Headcount gets after each job, until the reply is nil.
    next_page: str = ""
    reconnects: bool = False
    # Whether the job ends only when the snapshot that it has started is complete.
    takes_snapshot: bool = False

    @property
    def title(self) -> str:
        name = self.name or "+".join(dict.fromkeys(names_in(self.commands))).replace("|", "-")
        return name + ("-paced" if self.rate else "-p1" if self.pipeline == 1 and not is_http(self.commands) else "")

    def runs(self, setup: Setup, size: Size) -> bool:
        """The default settings store and replicate keys as `local` does, so one large size is enough for them."""
        is_redundant = setup is Setup.DEFAULT and size == LARGEST and LARGE in self.sizes
        return setup in self.setups and size in self.sizes and not is_redundant

    def single(self) -> "Job":
        """Returns the job without a pipeline."""
        return replace(self, pipeline=1)

    def only(self, *sizes: Size) -> "Job":
        return replace(self, sizes=sizes)

    def awaited(self) -> "Job":
        """Returns the job with each write replicated by itself, which shows what a batch costs for a large key."""
        commands = f"{self.commands}; WAIT 2 60000"
        return replace(self, commands=commands, name=f"{self.title}+wait", pipeline=1, sizes=(LARGE, LARGEST), setups=[Setup.LOCAL])


def alone(commands: str, redis: str = "") -> Job:
    """Returns a job whose repetitions must not overlap."""
    return Job(commands, redis=redis, connections=1)


class Writers(enum.Enum):
    """The nodes that get the requests of a fill."""

    SPREAD = enum.auto()
    FIRST = enum.auto()
    # Each node gets each request, as happens over time behind a load balancer.
    EACH = enum.auto()


@dataclass(frozen=True)
class Fill:
    """Requests that create the data. They are sent once for each item, or once for each key."""

    commands: str
    redis: str = ""
    per_key: bool = False
    writers: Writers = Writers.SPREAD


@dataclass(frozen=True)
class Family:
    """Jobs that share their servers and their data. They run in their order, so those that add data come last."""

    name: str
    fills: Sequence[Fill]
    # A string stands for a job with the default fields.
    rows: Sequence[Job | str]
    sizes: Sequence[Size] = SIZES
    mode: Mode = Mode.PLAIN
    # Whether all servers have `appendfsync always`, and keys that begin with `exact:` are linearizable.
    is_durable: bool = False
    # Turns are this many times as long as usual.
    turn_factor: int = 1

    @property
    def jobs(self) -> list[Job]:
        jobs = [Job(row) if isinstance(row, str) else row for row in self.rows]
        return [job.only(*(size for size in job.sizes if size in self.sizes)) for job in jobs]


@dataclass(frozen=True)
class Shape:
    """Data whose memory is measured."""

    name: str
    fills: Sequence[Fill]
    # The items in a key. None stands for one key with all items.
    items: int | None = 1
