"""Members that come and go, and bits that are set and cleared."""

import random

from tallies import Own


class Members:
    def __init__(self, move):
        self.move, self.own = move, []

    def rounds(self, client):
        draw, own = random.Random(client.name), Own(client, "members and bits")
        self.own.append(own)
        first_bit = 64 * len(self.own)
        while True:
            member, is_in = f"{client.name}:{draw.randrange(20)}", draw.randrange(2)
            read = ("SISMEMBER", "members", member)
            own.check(read)
            # What a removal in the source has not seen remains, and so does a member that is added again.
            own.write(read, is_in, "SADD" if is_in else "SREM", "members", member, wins=is_in)
            bit, value = first_bit + draw.randrange(64), draw.randrange(2)
            read = ("GETBIT", "bits", bit)
            own.check(read)
            own.write(read, value, "SETBIT", "bits", bit, value)
            yield

    def check(self):
        for own in self.own:
            own.check_all()
