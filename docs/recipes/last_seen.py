"""A sorted set with the time when each user was last seen. Old entries are removed before each count."""

import time


def arrive(r, user):
    r.zadd("seen", {user: time.time()})


def leave(r, user):
    r.zrem("seen", user)


def online(r):
    r.zremrangebyscore("seen", "-inf", time.time() - 30)
    return r.zcard("seen")


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
