"""Sessions that end two seconds after they were last renewed."""

import itertools
import random

from tallies import Lease

SECONDS = 2
RENEWED_AFTER_S = 0.5


class Session:
    """A session of which one client knows whether it exists. It is renewed in one of three ways."""

    def __init__(self, client, number, lasts_s):
        self.lasts_s = lasts_s
        self.client, self.key, self.way = client, f"session:{client.name}:{number}", number % 3
        self.lease, self.user = Lease(client, SECONDS), f"user {number}"
        self.created = self.renewed = client.move.now()
        write = ("HSET", self.key, "user", self.user) if self.way == 2 else ("SET", self.key, self.user, "EX", SECONDS)
        self.lease.renew(write, ("EXPIRE", self.key, SECONDS))

    def exists(self):
        """Reports a session that is missing before its end."""
        end = self.lease.end()
        user = self.client.repeat(*(("HGET", self.key, "user") if self.way == 2 else ("GET", self.key)))
        if user != self.user and self.client.move.now() < end:
            self.client.report("sessions", f"{self.key} is missing {end - self.client.move.now():.2f} s too early")
        return user == self.user

    def renew(self):
        self.renewed = self.client.move.now()
        expire = ("EXPIRE", self.key, SECONDS)
        ways = [
            [("SET", self.key, self.user, "EX", SECONDS)],
            [expire],
            [("HSET", self.key, "seen", int(self.renewed * 1000)), expire],
        ]
        self.lease.renew(*ways[self.way])


class Sessions:
    def __init__(self, move):
        self.move = move

    def rounds(self, client):
        draw, numbers, ended = random.Random(client.name), itertools.count(), []
        sessions = []
        while True:
            if len(sessions) < 6:
                sessions.append(Session(client, next(numbers), draw.uniform(1, 9)))
            session = sessions.pop(0)
            if not session.exists():
                continue
            now = self.move.now()
            if now - session.created > session.lasts_s:
                # Half of the users log out, and the others just leave.
                if draw.random() < 0.5:
                    ended.append(self.log_out(client, session))
                continue
            if now - session.renewed > RENEWED_AFTER_S:
                session.renew()
            sessions.append(session)
            if ended:
                self.check_logged_out(client, draw.choice(ended))
            yield

    def log_out(self, client, session):
        is_certain = client.is_settled()
        client.repeat("DEL", session.key)
        return session.key, client.has_moved, self.move.now(), is_certain

    def check_logged_out(self, client, ended):
        key, in_headcount, replied, is_certain = ended
        if is_certain and client.sees(replied, in_headcount) and client.repeat("EXISTS", key):
            where = "Headcount" if in_headcount else "the source"
            client.report("sessions", f"{key} exists, although its user has logged out in {where}")

    def check(self):
        self.move.expect_gone("sessions", "session:*")
