"""What clients have written, to be compared with what Headcount has in the end."""

from collections import defaultdict

from resp import Lost


class Sums:
    """Numbers that several clients increase. The sum is exact, except for increments whose reply was lost."""

    def __init__(self, topic):
        self.topic, self.by_client = topic, {}

    def add(self, client, name, by, *command):
        """Runs the command, which adds `by` to what `name` means, and returns its reply, or None if it was lost."""
        of = self.by_client.setdefault(client, defaultdict(lambda: [0, 0, 0]))[name]
        try:
            reply = client.call(*command)
        except Lost:
            of[2] += by
            return None
        of[client.has_moved] += by
        return reply

    def check(self, findings, read):
        """`read` returns what Headcount has for a name."""
        for name in sorted({name for names in self.by_client.values() for name in names}):
            parts = [(client, names[name]) for client, names in self.by_client.items() if name in names]
            least = sum(source + headcount for _, (source, headcount, _) in parts)
            most = least + sum(unknown for _, (_, _, unknown) in parts)
            value = int(float(read(name) or 0))
            if least <= value <= most:
                continue
            counted = "; ".join(f"{client}: {source} + {headcount}" for client, (source, headcount, _) in parts)
            expected = least if least == most else f"{least} to {most}"
            findings.add(self.topic, f"{name} is {value} instead of {expected}. Source + Headcount by {counted}")


class Own:
    """Values that only one client writes, so that it knows what it has to read, before and after it has moved."""

    def __init__(self, client, topic):
        self.client, self.topic, self.written = client, topic, {}

    def write(self, read, value, *command, wins=False):
        """Runs the command, after which the command `read` has to return `value`. `wins` means that it does so even
        if an older write is still on its way, as for a member that is added again."""
        is_certain = wins or self.client.is_settled()
        self.client.repeat(*command)
        self.written[read] = (value, self.client.has_moved, self.client.move.now(), is_certain)

    def check(self, read):
        if read not in self.written:
            return
        value, in_headcount, replied, is_certain = self.written[read]
        if not is_certain or not self.client.sees(replied, in_headcount):
            return
        found = self.client.repeat(*read)
        if str(found) != str(value):
            where = "Headcount" if in_headcount else "the source"
            self.client.report(self.topic, f"{' '.join(map(str, read))} is {found}, but {value} was written to {where}")
            # It is reported once.
            del self.written[read]

    def check_all(self):
        for read in list(self.written):
            self.check(read)


class Lease:
    """A deadline that one client renews. Until it has passed, the key must exist."""

    # A server may have read its clock a moment before it received the command.
    MARGIN_S = 0.4

    def __init__(self, client, seconds):
        self.client, self.seconds, self.renewals = client, seconds - self.MARGIN_S, []

    def renew(self, *commands):
        """Runs the commands, of which the last sets the deadline, and returns their replies."""
        sent = self.client.move.now()
        replies = [self.client.repeat(*command) for command in commands]
        self.renewals = [each for each in self.renewals if each[0] + self.seconds > sent]
        self.renewals.append((sent, self.client.move.now(), self.client.has_moved))
        return replies

    def end(self):
        """Until when the key exists in the server that the client uses. What is still on its way does not count."""
        seen = [sent for sent, replied, in_headcount in self.renewals if self.client.sees(replied, in_headcount)]
        return max(seen, default=0) + self.seconds
