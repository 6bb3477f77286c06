"""Keys that only clients of the source use. In the end both servers must have the same."""

import random
import time

PATTERN = "old:*"


class Unshared:
    def __init__(self, move):
        self.move = move

    def rounds(self, client):
        draw = random.Random(client.name)
        while True:
            number, item = draw.randrange(20), f"item {draw.randrange(50)}"
            commands = [
                ("SET", f"old:text:{number}", item),
                ("APPEND", f"old:text:{number}", item),
                ("INCRBYFLOAT", f"old:number:{number}", 0.5),
                ("SADD", f"old:set:{number}", item),
                ("SPOP", f"old:set:{number}"),
                ("HSET", f"old:hash:{number}", item, number),
                ("HDEL", f"old:hash:{number}", item),
                ("ZADD", f"old:sorted:{number}", number, item),
                ("ZPOPMIN", f"old:sorted:{number}"),
                ("RPUSH", f"old:list:{number}", item),
                ("LREM", f"old:list:{number}", 0, item),
                ("LPOP", f"old:list:{number}"),
                ("DEL", f"old:text:{number}"),
                # Redis 6 sends EXPIRE as it is, so a deadline that arrives late is a later one.
                ("EXPIREAT", f"old:hash:{number}", int(time.time()) + 1000),
                ("PERSIST", f"old:hash:{number}"),
                ("COPY", f"old:list:{number}", f"old:copy:{number}", "REPLACE"),
            ]
            if not client.has_moved:
                client.repeat(*draw.choice(commands))
            yield

    def check(self):
        self.move.expect_same("unshared keys", "--pattern", PATTERN)
