"""An estimate of how many visitors there were (HyperLogLog)."""


class Visitors:
    def __init__(self, move):
        self.move, self.seen = move, []

    def rounds(self, client):
        number = 0
        while True:
            number += 1
            client.repeat("PFADD", "visitors", f"{client.name}:{number}")
            self.seen.append(f"{client.name}:{number}")
            yield

    def check(self):
        """The source estimates the same for the same visitors."""
        for begin in range(0, len(self.seen), 1000):
            self.move.source.call("PFADD", "visitors:all", *self.seen[begin : begin + 1000])
        expected = self.move.source.call("PFCOUNT", "visitors:all")
        found = self.move.reader.repeat("PFCOUNT", "visitors")
        if found != expected:
            self.move.findings.add("visitors", f"{found} were estimated instead of {expected}")
