"""A set without TTLs: SADD and SREM. A user who disappears without signing out stays in the set."""


def arrive(r, user):
    r.sadd("online", user)


def leave(r, user):
    r.srem("online", user)


def online(r):
    return r.scard("online")


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
