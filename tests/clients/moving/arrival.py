"""Finds out how much of what was written to the source has arrived in Headcount."""

import threading
import time

from resp import Closed, Link

KEY = "arrival"


class Arrival(threading.Thread):
    """Raises a number in the source without pause, and reads it in Headcount.

    Everything for which the source had replied before `time` is in Headcount. When Headcount gets a second copy of
    all data, the number may come before other keys. So a number counts only once a later one has followed it.
    """

    def __init__(self, source, headcount, closed):
        super().__init__(daemon=True)
        self.source, self.headcount = Link(source.port, closed), Link(headcount.port, closed)
        self.time, self.is_stopped = time.monotonic(), False
        self.start()

    def run(self):
        sent, seen = [self.time], 0
        try:
            while not self.is_stopped:
                sent.append(time.monotonic())
                self.source.repeat("SET", KEY, len(sent) - 1)
                arrived = int(self.headcount.repeat("GET", KEY) or 0)
                if arrived > seen:
                    self.time, seen = sent[seen], arrived
                time.sleep(0.005)
        except Closed:
            pass

    def delay(self):
        """By how many seconds Headcount is behind the source."""
        return 0 if self.is_stopped else time.monotonic() - self.time

    def stop(self):
        self.is_stopped = True
        self.join()
