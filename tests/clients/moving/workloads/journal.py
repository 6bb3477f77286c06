"""A list that keeps the latest entries: RPUSH, and LTRIM."""

import bisect
import itertools

from resp import Lost

KEY, LENGTH = "journal", 500


class Journal:
    def __init__(self, move):
        self.move, self.sent, self.lost = move, [], 0

    def rounds(self, client):
        for number in itertools.count():
            entry = f"{client.name}:{number}"
            # Entries that were not known to be in Headcount by now may come to stand behind this one.
            older = bisect.bisect(self.sent, self.move.arrival.time)
            self.sent.append(self.move.now())
            try:
                client.call("RPUSH", KEY, entry)
            except Lost:
                self.lost += 1
                yield
                continue
            client.repeat("LTRIM", KEY, -LENGTH, -1)
            replied, in_headcount = self.move.now(), client.has_moved
            yield
            if client.sees(replied, in_headcount) and client.repeat("LPOS", KEY, entry) is None:
                if len(self.sent) - older < LENGTH:
                    where = "Headcount" if in_headcount else "the source"
                    client.report("journal", f"{entry} is gone, which was written to {where}")

    def check(self):
        self.move.reader.repeat("LTRIM", KEY, -LENGTH, -1)
        entries = self.move.reader.repeat("LRANGE", KEY, 0, -1)
        expected = min(LENGTH, len(self.sent) - self.lost)
        if not expected <= len(entries) <= LENGTH:
            self.move.findings.add("journal", f"{len(entries)} entries are left instead of {expected}")
        if len(set(entries)) < len(entries):
            self.move.findings.add("journal", f"{len(entries) - len(set(entries))} entries are there twice")
