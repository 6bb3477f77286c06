"""Turns the text of a job into requests.

A job is commands that `;` separates, or an HTTP request such as `POST /path Header:value`. In `a | b`, the jobs `a` and `b` alternate.
`word*10` repeats a word, and `a,b*10` repeats several, with other values each time. `$(COMMAND)` stands for the last string in the server's
reply to that command, and `$2(COMMAND)` for the last two. Within a job, each field has one value:

    {k} {j}      two of the keys                       {m}         one of a key's items
    {i}          a number below the number of items    {b}         a bit of a key, whose items have 10 bytes
    {n}          a number that counts up               {old}       what {n} was a whole data set ago
    {r}          a random number of seven digits       {minute}    one of the last day's minutes since 1970
    {v100}       100 random letters                    {whole}     10 random letters for each item
    {x} {y}      a longitude and a latitude            {replicas}  the number of other servers
    {NAME}       a constant of scripts.py

All values of a field have the same width, so one `%` makes a request.
"""

import random
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

FIELD = re.compile(r"\{(\w+)(?:@\d+)?\}")
SUBSTITUTION = re.compile(r"\$(\d?)\((.*?)\)")
LETTERS = random.randbytes(1 << 20).hex().encode()
# The commands whose second word is a subcommand.
CONTAINERS = {"acl", "client", "cluster", "command", "config", "function", "hotkeys", "latency", "memory", "module", "object", "pubsub"}
CONTAINERS |= {"script", "sentinel", "slowlog", "xgroup", "xinfo"}


@dataclass(frozen=True)
class Size:
    """Keys with so many items each. The sizes of a family have different keys, so that they can share the servers."""

    name: str
    keys: range
    items: int


def is_http(text: str) -> bool:
    return re.match(r"[A-Z]+ /", text) is not None


def names_in(text: str) -> list[str]:
    """Returns the names of the commands, as COMMAND LIST writes them."""
    commands = (command.lower().split() for command in re.split(r";| \| ", text))
    return ["|".join(words[:2]) if words[0] in CONTAINERS else words[0] for words in commands if words]


def words_of(command: str) -> Iterator[str]:
    for word in command.split():
        if repeated := re.fullmatch(r"(.+)\*(\d+)", word):
            for at in range(int(repeated[2])):
                yield from repeated[1].replace("}", f"@{at}}}").split(",")
        else:
            yield word


class Data:
    """The values that fields can have in the keys of one size."""

    def __init__(self, size: Size) -> None:
        self.size = size
        self.sequence = 10**12 + size.keys.start * 10**9
        items, minute = size.items, int(time.time()) // 60
        # Servers refuse integers with leading zeros, so {i} and {b} leave out the numbers that have fewer digits.
        self.ranges = {"k": size.keys, "j": size.keys, "m": range(items), "i": range(items // 10, items)}
        self.ranges |= {"b": range(items * 10, items * 80), "minute": range(minute - 1440, minute)}
        self.ranges |= {name: range(10**6, 10**7) for name in "rxy"}

    def letters(self, name: str) -> int | None:
        """Returns the length of a field that has letters."""
        return 10 * self.size.items if name == "whole" else int(name[1:]) if name[0] == "v" else None

    def form(self, name: str) -> tuple[bytes, int]:
        """Returns a field's format for `%`, and its width."""
        if length := self.letters(name):
            return b"%s", length
        if name in ("x", "y"):
            return b"13.%07d" if name == "x" else b"52.%07d", 10
        width = 13 if name in ("n", "old") else 7 if name in ("k", "j", "m") else len(str(self.ranges[name][-1]))
        return b"%%0%dd" % width, width


@dataclass(frozen=True)
class Template:
    form: bytes
    fields: tuple[str, ...]
    replies: int


class Compiler:
    """Compiles jobs for one side. `ask` sends a request to that side, and returns the strings in its reply."""

    def __init__(self, data: Data, constants: Mapping[str, bytes], ask: Callable[[bytes], list[bytes]]) -> None:
        self.data, self.constants, self.ask = data, dict(constants), ask

    def compile(self, text: str) -> list[Template]:
        """Returns a template for each of the jobs that alternate."""
        return [self.compile_one(SUBSTITUTION.sub(self.substitute, part)) for part in text.split(" | ")]

    def request(self, text: str) -> bytes:
        return Batch(self.data, 1).requests(self.compile(text))[0]

    def substitute(self, found: re.Match[str]) -> str:
        strings = self.ask(self.request(found[2]))[-int(found[1] or 1) :]
        names = [f"REPLY{len(self.constants) + at}" for at in range(len(strings))]
        self.constants.update(zip(names, strings, strict=True))
        return " ".join(f"{{{name}}}" for name in names)

    def compile_one(self, text: str) -> Template:
        if is_http(text):
            method, path, *headers = text.split()
            head = "\r\n".join([f"{method} {path} HTTP/1.1", "Host: localhost", "Content-Length: 0", *headers, "", ""])
            form, commands = self.form(head)[0], [[head]]
        else:
            commands = [list(words_of(command)) for command in text.split(";")]
            form = b"".join(b"*%d\r\n" % len(words) + b"".join(map(self.bulk, words)) for words in commands)
        found = (field for words in commands for word in words for field in FIELD.finditer(word))
        return Template(form, tuple(field[0] for field in found if field[1] not in self.constants), replies=len(commands))

    def bulk(self, word: str) -> bytes:
        form, width = self.form(word)
        return b"$%d\r\n%s\r\n" % (width, form)

    def form(self, word: str) -> tuple[bytes, int]:
        """Returns a word's format for `%`, and its width."""
        form, width = b"", 0
        for at, part in enumerate(FIELD.split(word)):
            literal = self.constants.get(part) if at % 2 else part.encode()
            piece, length = self.data.form(part) if literal is None else (literal.replace(b"%", b"%%"), len(literal))
            form, width = form + piece, width + length
        return form, width


class Batch:
    """The values for a number of jobs. All sides get the same values, even if their commands differ."""

    def __init__(self, data: Data, count: int, *, is_fill: bool = False) -> None:
        self.data, self.count, self.first = data, count, data.sequence
        self.columns: dict[str, Sequence[object]] = {}
        self.made: dict[Template, list[bytes]] = {}
        if is_fill:
            keys = data.size.keys
            self.columns = {"{k}": [keys[at % len(keys)] for at in range(count)], "{m}": [at // len(keys) for at in range(count)]}

    def requests(self, templates: list[Template]) -> list[bytes]:
        lists = [self.all_of(template) for template in templates]
        return lists[0] if len(lists) == 1 else [lists[at % len(lists)][at] for at in range(self.count)]

    def all_of(self, template: Template) -> list[bytes]:
        if template not in self.made:
            self.columns |= {field: self.draw(FIELD.findall(field)[0]) for field in set(template.fields) - set(self.columns)}
            rows = zip(*(self.columns[field] for field in template.fields), strict=True)
            self.made[template] = [template.form % row for row in rows] if template.fields else [template.form % ()] * self.count
        return self.made[template]

    def draw(self, name: str) -> Sequence[object]:
        size = self.data.size
        if length := self.data.letters(name):
            return [LETTERS[at : at + length] for at in random.choices(range(len(LETTERS) - length), k=self.count)]
        if name in ("n", "old"):
            self.data.sequence = self.first + self.count
            first = self.first - (len(size.keys) * size.items if name == "old" else 0)
            return range(first, first + self.count)
        return random.choices(self.data.ranges[name], k=self.count)
