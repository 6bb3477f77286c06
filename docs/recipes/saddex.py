"""A set whose members expire: SADDEX and SCARD. This is the recommended way."""


def arrive(r, user):  # on login, and every ten seconds as long as the page is open
    r.execute_command("SADDEX", "online", 30, user)


def leave(r, user):
    r.srem("online", user)


def online(r):
    return r.scard("online")


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
