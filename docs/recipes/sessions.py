"""A key a user, that ends by itself, and an index of them: SETEX, and SCAN to count."""


def arrive(r, user):
    r.setex(f"session:{user}", 30, "here")


def leave(r, user):
    r.delete(f"session:{user}")


def online(r):  # goes through all keys: for few users, or in a database of their own by DBSIZE
    # With several groups, `r` has to be a RedisCluster here: SCAN shows the keys of one group only.
    return sum(1 for _ in r.scan_iter("session:*", count=1000))


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
