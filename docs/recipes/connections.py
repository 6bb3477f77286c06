"""One counter: INCR when a connection opens, and DECR when it closes."""


def arrive(r, user):
    r.incr("connections")


def leave(r, user):
    r.decr("connections")


def online(r):  # connections, not people; one that breaks without DECR stays
    return int(r.get("connections") or 0)


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
