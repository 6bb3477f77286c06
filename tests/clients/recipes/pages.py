"""Splits Start and the guides into their code blocks."""

import re
from pathlib import Path
from typing import NamedTuple

DOCS = Path(__file__).resolve().parents[3] / "docs"
START = DOCS / "start.md"
GUIDES = sorted((DOCS / "guides").glob("*.md"))


class Block(NamedTuple):
    # The text since the previous block, on one line.
    prose: str
    language: str
    code: str

    def file_name(self):
        match = re.search(r"[Ss]ave this as `([^`]+)`", self.prose)
        return match and match[1]

    def steps(self, prompt):
        """Yields the groups of each line that matches `prompt`, and the output that follows it."""
        pattern = re.compile(f"^{prompt}\n", re.MULTILINE)
        before, *parts = pattern.split(self.code)
        assert not before, f"this block cannot be typed:\n{self.code}"
        size = pattern.groups + 1
        for start in range(0, len(parts), size):
            yield parts[start : start + size]


def blocks(text):
    found = re.findall(r"(.*?)^```(\w*)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
    assert 2 * len(found) == text.count("```"), "a block is indented or not closed"
    return [Block(" ".join(prose.split()), language, code) for prose, language, code in found]


def saved_files(page):
    return {block.file_name(): block.code for block in blocks(page.read_text()) if block.file_name()}
