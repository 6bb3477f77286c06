"""Counts on a few hot keys, on many keys, and in a hash."""

import random

from tallies import Sums


class Counters:
    def __init__(self, move):
        self.move, self.sums = move, Sums("counters")

    def rounds(self, client):
        draw, highest = random.Random(client.name), {}
        while True:
            name, by = f"hits:{draw.randrange(3)}", draw.randrange(1, 4)
            count = self.sums.add(client, name, by, "INCRBY", name, by)
            before = highest.get((name, client.has_moved), 0)
            if count is not None:
                if count < before + by:
                    client.report("counters", f"{name} went back from {before} to {count}, after adding {by}")
                highest[name, client.has_moved] = count
            name = f"page:{draw.randrange(1000)}"
            self.sums.add(client, name, 1, "INCR", name)
            field = f"country:{draw.randrange(20)}"
            self.sums.add(client, field, by, "HINCRBY", "countries", field, by)
            yield

    def check(self):
        def read(name):
            words = ["HGET", "countries", name] if name.startswith("country") else ["GET", name]
            return self.move.reader.repeat(*words)

        self.sums.check(self.move.findings, read)
