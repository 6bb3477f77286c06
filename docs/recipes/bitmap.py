"""One bit for each user and day: SETBIT and BITCOUNT. Users need numeric ids."""

import datetime


def today():
    return f"active:{datetime.date.today()}"


def arrive(r, user):
    r.setbit(today(), user, 1)


def leave(r, user):  # who was active today was so
    pass


def online(r):
    return r.bitcount(today())


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
