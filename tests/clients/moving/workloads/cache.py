"""A cache on a source that evicts. What clients of Headcount have written or renewed there must stay."""

import random

KEYS, KEPT, SECONDS = 3000, 200, 600


class Cache:
    def __init__(self, move):
        self.move, self.kept = move, []

    def rounds(self, client):
        draw, kept = random.Random(client.name), {}
        self.kept.append((client, kept))
        while True:
            key = f"cache:{client.name}:{draw.randrange(KEYS)}"
            value = f"{key} " * 100
            if not client.is_settled():
                # What is still on its way from the source would replace what is written now, and may be evicted.
                client.repeat("GET", key)
            elif client.has_moved and len(kept) < KEPT:
                # What the source had written is only renewed; what it has already evicted is written again.
                is_renewed = client.repeat("EXPIRE", key, SECONDS)
                if not is_renewed:
                    client.repeat("SET", key, value, "EX", SECONDS)
                kept[key] = (value, "renewed" if is_renewed else "written")
            elif client.has_moved:
                self.look(client, kept, draw.choice(list(kept)))
            elif client.repeat("GET", key) is None:
                client.repeat("SET", key, value, "EX", SECONDS)
            yield

    def look(self, client, kept, key):
        value, how = kept[key]
        if client.repeat("GET", key) != value:
            client.report("cache", f"{key} is gone, which was {how} in Headcount")
            kept[key] = (None, how)

    def check(self):
        for client, kept in self.kept:
            for key, (value, _) in kept.items():
                if value is not None:
                    self.look(client, kept, key)
        if int(self.move.source.info("evicted_keys")) < 500:
            self.move.findings.add("cache", "the source has hardly evicted anything, so this has tested nothing")
