"""The processes of a scenario: the source, Headcount, and `headcount follow` between them."""

import testkit
from resp import Connection
from testkit import Process, eventually


class Server(testkit.Server):
    def __init__(self, name, program, folder, flags):
        super().__init__(name, program, ["--bind", "127.0.0.1", *flags], folder=folder)

    def call(self, *words):
        connection = Connection(self.port)
        try:
            return connection.call(*words)
        finally:
            connection.close()

    def info(self, field):
        lines = self.call("INFO", "all").splitlines()
        return next(line.partition(":")[2] for line in lines if line.startswith(f"{field}:"))


class Follow(Process):
    """`headcount follow`, which says in its messages when Headcount is in step."""

    def __init__(self, name, program, folder, flags):
        super().__init__(name, [program, "follow", *flags], folder)

    def start(self):
        said = self.messages().count("In step")
        self.spawn()
        return said

    def start_in_step(self):
        said = self.start()
        eventually(f"{self.name} is in step", lambda: self.has_said_it_again(said))

    def has_said_it_again(self, said):
        if not self.is_running():
            raise AssertionError(f"{self.name} has ended")
        return self.messages().count("In step") > said
