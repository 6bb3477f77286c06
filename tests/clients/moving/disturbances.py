"""What happens to the processes and their network while clients move."""

import signal
import time

from testkit import eventually


def restart_follow(move):
    for moves, number in [(5, signal.SIGKILL), (9, signal.SIGINT), (13, signal.SIGKILL)]:
        move.wait_for_moves(moves)
        move.findings.event(f"follow is ended by {number.name}")
        move.follow.end(number)
        move.follow.start()


def disturb_network(move):
    for moves in (4, 6, 8, 15):
        move.wait_for_moves(moves)
        move.findings.event("the connections to the source are cut")
        move.proxy.cut()
    move.findings.event("the connections to the source stall")
    move.proxy.stall()
    time.sleep(3)
    move.proxy.resume()


def suspend_follow(move):
    """Some clients move meanwhile. The sessions of the others live on only in the source."""
    move.wait_for_moves(5)
    move.findings.event("follow is suspended")
    move.follow.send(signal.SIGSTOP)
    move.wait_for_moves(10)
    move.may_move.clear()
    time.sleep(3)
    move.follow.send(signal.SIGCONT)
    move.findings.event("follow goes on")


def restart_source(move):
    move.wait_for_moves(8)
    move.findings.event("the source is restarted")
    move.source.end(signal.SIGTERM)
    move.source.start()


def force_copies(move):
    """The source has forgotten what has changed before `follow` connects again, so it sends everything."""
    for moves in (5, 14):
        move.wait_for_moves(moves)
        move.findings.event("the source closes the connection of its replica")
        copies = int(move.source.info("sync_full"))
        eventually("everything is sent again", lambda: has_sent_everything(move, copies), pause_s=2)


def has_sent_everything(move, copies):
    """`follow` may connect again before the source has forgotten enough. Then this is repeated."""
    if int(move.source.info("sync_full")) == copies:
        move.source.call("CLIENT", "KILL", "TYPE", "replica")
        move.source.call("SET", "filler", "x" * 200_000)
        return False
    return True


def restart_headcount(number):
    def disturb(move):
        move.keep_following()
        for moves in (7, 13):
            move.wait_for_moves(moves)
            move.findings.event(f"Headcount is ended by {number.name} and restarted")
            move.headcount.end(number)
            move.headcount.start()

    return disturb
