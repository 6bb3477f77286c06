"""Rate limits: INCR, and EXPIRE if the result is 1."""

import random
import threading

from resp import Lost

# A server may have read its clock a moment before it received the command.
MARGIN_S = 0.4


class Window:
    """What clients of Headcount know to have been counted since one of them has begun the window."""

    def __init__(self, begun_by=None, end=0):
        self.begun_by, self.end, self.counted = begun_by, end, 1


class Limits:
    def __init__(self, move):
        self.move, self.lock = move, threading.Lock()
        self.windows = {f"limit:{number}": Window() for number in range(12)}

    def rounds(self, client):
        draw = random.Random(client.name)
        while True:
            key = draw.choice(list(self.windows))
            seconds = 1 + int(key[-1]) % 2
            window = self.windows[key]
            counted = window.counted
            try:
                count = client.call("INCR", key)
            except Lost:
                # If it began a window, nobody knows. A service would have to repair that, too.
                client.repeat("EXPIRE", key, seconds)
                yield
                continue
            if client.has_moved:
                self.compare(client, key, window, counted, count)
            if count == 1:
                sent = self.move.now()
                # A deadline from the source may arrive after the INCR and have passed. It covers the increment too, so
                # EXPIRE finds no key, and no window begins.
                if client.repeat("EXPIRE", key, seconds) and client.has_moved:
                    self.windows[key] = Window(client, sent + seconds - MARGIN_S)
            yield

    def compare(self, client, key, window, counted, count):
        if self.move.now() > window.end:
            return
        if count <= counted:
            left = f"{window.end - self.move.now():.2f} s before the window of {window.begun_by.name} ends"
            client.report("limits", f"{key} is {count} instead of more than {counted}, {left}")
            # It is reported once.
            window.end = 0
        with self.lock:
            window.counted += 1

    def check(self):
        self.move.expect_gone("limits", "limit:*")
