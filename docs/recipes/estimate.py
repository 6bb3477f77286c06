"""An estimate that takes 12 KiB for each minute: PFADD and PFCOUNT. Users cannot sign out."""

import time


def minute(ago=0):  # the hash tag keeps all minutes in one slot, which PFCOUNT needs in a cluster with several groups
    return f"{{visitors}}:{int(time.time() // 60) - ago}"


def arrive(r, user):
    pipe = r.pipeline()
    pipe.pfadd(minute(), user)
    pipe.expire(minute(), 300)
    pipe.execute()


def leave(r, user):
    pass


def online(r):  # of this minute and the one before
    return r.pfcount(minute(), minute(1))


if __name__ == "__main__":
    import story

    story.tell(arrive, leave, online)
