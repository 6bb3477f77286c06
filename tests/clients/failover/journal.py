"""What an application has experienced. Its processes append lines of the form `TIME EVENT VALUE` to one file.

| event | |
|---|---|
| accepted ID | the library has reported that the job is in the queue |
| confirmed ID | WAIT has then reported a replica, on the same connection |
| ran ID | a worker has run the job, or another kind of step has succeeded |
| twice ID | a lock had a second holder, or a broadcast has arrived again |
| at PORT | a Sentinel client or a worker has used this server |
| error TEXT | the application has seen an error |
| stopped | the application has seen the file `stop`, and begins no more steps |
"""

import itertools
import time


class Journal:
    def __init__(self, folder, name):
        self.path = folder / f"{name}.events"
        self.path.touch()

    def note(self, event, value=""):
        with self.path.open("a") as file:
            file.write(f"{time.time()} {event} {' '.join(str(value).split())}\n")

    def entries(self, event):
        # The last line may be incomplete.
        lines = (line.split(" ", 2) for line in self.path.read_text().split("\n")[:-1])
        return [(float(at), value) for at, kind, value in lines if kind == event]

    def values(self, event, since=0):
        return [value for at, value in self.entries(event) if at >= since]

    def not_run(self, event):
        return sorted(set(self.values(event)) - set(self.values("ran")))

    def repeated(self):
        runs = self.values("ran")
        return len(runs) - len(set(runs)) + len(self.values("twice"))

    def longest_pause_s(self, begin, end):
        times = sorted(at for at, _ in self.entries("ran") if begin < at < end)
        return max(later - earlier for earlier, later in itertools.pairwise([begin, *times, end]))
