"""Reads the tables of docs/reference/libraries.md, and checks that they agree with the tests.

    python3 tests/clients/table.py                   checks the tables
    python3 tests/clients/table.py LIBRARY COLUMN    prints a cell's settings as JSON, or nothing if the library does not work there

consumers/run takes its settings from the first table. The settings of the second table have to occur in the code of their tests.
"""

import json
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
PAGE = HERE.parents[1] / "docs/reference/libraries.md"
COLUMNS = ["one group", "load balancer", "several groups"]
NONE, BROKEN, UNTESTED = "none", "does not work", "not tested"

# The tests install these packages, which do not talk to a server.
WITHOUT_ROW = {"express", "flask", "packaging", "socket.io-client"}
# The cells of the libraries that have no program in consumers/run. Its programs use the first two, and failover/run uses Redlock.
FIXED_CELLS = {"ioredis": [NONE] * 3, "node-redis": [NONE] * 3, "redlock": [UNTESTED, NONE, UNTESTED]}
# The test of each row of the second table.
CLIENT_TESTS = {
    ("redis-py", "RedisCluster"): "python/cluster.py",
    ("ioredis", "Redis.Cluster"): "node/cluster.mjs",
    ("node-redis", "createCluster"): "node/cluster.mjs",
    ("valkey-glide-sync", "GlideClusterClient"): "python/zones.py",
    ("valkey-glide-sync", "GlideClient"): "python/zones.py",
    ("redis-py", "Sentinel"): "failover/applications.py",
    ("ioredis", "sentinels"): "failover/applications.mjs",
    ("node-redis", "createSentinel"): "failover/applications.mjs",
}


def read_tables():
    """Returns the rows of each table. A row maps the heading of a column to its cell."""
    tables = []
    for text in re.findall(r"(?:^\|.*\n)+", PAGE.read_text(), re.MULTILINE):
        headings, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in text.splitlines())
        tables.append([dict(zip(headings, row, strict=True)) for row in rows])
    return tables


def library_of(row):
    return row["library"].split()[0].lower()


def code_in(cell):
    return re.findall(r"`([^`]+)`", cell)


def settings_in(cell):
    return {name: json.loads(value) for name, value in (code.split(": ", 1) for code in code_in(cell))}


def listed_versions(rows):
    """Yields each package and version in cells such as `limits 5.8.0 with Flask-Limiter 4.1.1`."""
    for row in rows:
        for package in row["library"].split(" with "):
            name, *versions = package.replace(",", "").lower().split()
            yield from ((name, version) for version in versions)


def pinned_versions():
    """Yields each package and version that the tests install. Python and Node.js both have a package named `redis`."""
    for path in HERE.rglob("*.txt"):
        for name, version in re.findall(r"^([\w.-]+)==(\S+)", path.read_text(), re.MULTILINE):
            yield "redis-py" if name == "redis" else name, version
    for path in HERE.rglob("package.json"):
        for name, version in json.loads(path.read_text())["dependencies"].items():
            yield "node-redis" if name == "redis" else name, version
    for path in HERE.rglob("*.rb"):
        yield from re.findall(r"^gem '(.+)', '(.+)'", path.read_text(), re.MULTILINE)


def version_defects(rows):
    listed = set(listed_versions(rows))
    pinned = {(name, version) for name, version in pinned_versions() if name not in WITHOUT_ROW}
    yield from (f"no test runs {name} {version}" for name, version in sorted(listed - pinned))
    yield from (f"the tests run {name} {version}, which has no row" for name, version in sorted(pinned - listed))


def consumer_defects(rows):
    programs = re.findall(r"^ *(?:\S+=\S+ )?one '([^' ]+).*/([\w-]+\.(?:mjs|py|rb))", (HERE / "consumers/run").read_text(), re.MULTILINE)
    sources = [(library.lower(), next((HERE / "consumers").rglob(name))) for library, name in programs]
    tested = {library for library, _ in sources} | set(FIXED_CELLS)
    yield from (f"the first table lacks {library}" for library in sorted(tested - set(map(library_of, rows))))
    for row in rows:
        library, cells = library_of(row), [row[column] for column in COLUMNS]
        if library not in tested:
            yield f"consumers/run does not run {library}"
        elif library in FIXED_CELLS:
            if cells != FIXED_CELLS[library]:
                yield f"the tests run {library} with {FIXED_CELLS[library]}, not with {cells}"
        else:
            yield from (f"{library}: `{cell}` is no setting" for cell in cells if cell not in [NONE, BROKEN] and not settings_in(cell))
            for path in (path for name, path in sources if name == library):
                if ("SETTINGS" in path.read_text()) != any(map(settings_in, cells)):
                    yield f"{path.name} has to read the variable SETTINGS exactly if the row of {library} has a setting"


def words_of(code):
    """Drops comment lines and punctuation, so that `name: 2` matches `"name": 2` and `name=2`."""
    words = re.findall(r"\w+", re.sub(r"^ *(#|//).*", "", code, flags=re.MULTILINE))
    return f" {' '.join(words)} "


def client_defects(rows):
    by_client = {(library_of(row), row["client"].strip("`")): row["setting"] for row in rows}
    yield from (f"{client} of {library} needs both a row and a test" for library, client in sorted(set(by_client) ^ set(CLIENT_TESTS)))
    for (library, client), path in CLIENT_TESTS.items():
        cell = by_client.get((library, client), NONE)
        if cell != NONE and not code_in(cell):
            yield f"{library}: `{cell}` is no setting"
        test = words_of((HERE / path).read_text())
        yield from (f"{path} does not use `{code}`" for code in [client, *code_in(cell)] if words_of(code) not in test)


def main():
    consumers, clients = read_tables()
    match sys.argv[1:]:
        case []:
            defects = [*version_defects(consumers + clients), *consumer_defects(consumers), *client_defects(clients)]
            sys.exit("\n".join(f"{PAGE.name}: {defect}" for defect in defects) or 0)
        case [library, column] if column in COLUMNS:
            [cell] = [row[column] for row in consumers if library_of(row) == library.lower()]
            if cell != BROKEN:
                print(json.dumps(settings_in(cell)))
        case _:
            sys.exit(__doc__)


main()
