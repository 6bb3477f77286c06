"""A hash with an expiring field for each user: HSET, HEXPIRE and HLEN."""


def arrive(r, user):
    pipe = r.pipeline()  # This is a transaction, so the field never exists without its TTL.
    pipe.hset("online", user, "reading /pricing")
    pipe.execute_command("HEXPIRE", "online", 30, "FIELDS", 1, user)
    pipe.execute()


def leave(r, user):
    r.hdel("online", user)


def online(r):
    return r.hlen("online")


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
