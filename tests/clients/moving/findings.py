"""What a scenario has found to be wrong, and what had happened before."""

import pathlib
import threading
import time
import traceback

SHOWN = 4


class Findings:
    def __init__(self):
        self.begun, self.lock = time.monotonic(), threading.Lock()
        self.by_topic, self.events = {}, []

    def time(self, moment=None):
        return f"{(moment or time.monotonic()) - self.begun:.2f} s"

    def event(self, text):
        self.events.append(f"{self.time()}: {text}")

    def add(self, topic, text, client=None):
        by = f" ({client})" if client else ""
        with self.lock:
            self.by_topic.setdefault(topic, []).append(f"{self.time()}: {text}{by}")

    def failed(self, error, client=None):
        """Notes an exception, with the line of this test that has raised it."""
        frame = traceback.extract_tb(error.__traceback__)[-1]
        place = f"{pathlib.Path(frame.filename).name}:{frame.lineno}"
        self.add("errors", f"{type(error).__name__}: {error} [{place}]", client)

    def __str__(self):
        lines = ["  what happened:", *(f"    {event}" for event in self.events)]
        for topic, found in self.by_topic.items():
            lines += [f"  {topic}: {len(found)} found", *(f"    {text}" for text in found[:SHOWN])]
        return "\n".join(lines)
