"""A leaderboard: scores that all clients increase, and scores that one client sets."""

import random

from tallies import Own, Sums

KEY = "leaderboard"


class Leaderboard:
    def __init__(self, move):
        self.move, self.sums, self.own = move, Sums("leaderboard"), []

    def rounds(self, client):
        draw, own = random.Random(client.name), Own(client, "leaderboard")
        self.own.append(own)
        while True:
            team, by = f"team:{draw.randrange(10)}", draw.randrange(1, 10)
            self.sums.add(client, team, by, "ZINCRBY", KEY, by, team)
            player, score = f"{client.name}:{draw.randrange(10)}", draw.randrange(100_000)
            own.check(("ZSCORE", KEY, player))
            own.write(("ZSCORE", KEY, player), score, "ZADD", KEY, score, player)
            yield

    def check(self):
        self.sums.check(self.move.findings, lambda team: self.move.reader.repeat("ZSCORE", KEY, team))
        for own in self.own:
            own.check_all()
