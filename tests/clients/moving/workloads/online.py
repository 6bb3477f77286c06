"""A set of who is online. Everybody adds himself and renews the deadline of the whole set."""

from tallies import Lease

KEY, SECONDS = "online", 2


class Online:
    def __init__(self, move):
        self.move = move

    def rounds(self, client):
        lease = Lease(client, SECONDS)
        while True:
            lease.renew(("SADD", KEY, client.name), ("EXPIRE", KEY, SECONDS))
            heartbeat = self.move.now() + 0.3
            while self.move.now() < heartbeat:
                end = lease.end()
                if not client.repeat("SISMEMBER", KEY, client.name) and self.move.now() < end:
                    client.report("online", f"{client.name} is not online, {end - self.move.now():.2f} s too early")
                    break
                yield

    def check(self):
        self.move.expect_gone("online", KEY)
