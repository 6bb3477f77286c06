"""A private loopback network, in which each node has an IP address and a name, and links can be cut. It needs root."""

import contextlib
import itertools
import os
import socket
import subprocess
import sys


def run(*words):
    subprocess.run(words, check=True)


def is_isolated():
    return os.getpid() == 1 and "HEADCOUNT_TESTS_ISOLATED" in os.environ


def isolate():
    """Starts this script again in new namespaces. Their processes, mounts and firewall rules end with it, even if it is killed."""
    unshare = ["unshare", "--net", "--mount-proc", "--pid", "--kill-child"]
    # `unshare` ignores SIGTERM, so this process remains to receive it.
    command = ["setpriv", "--pdeathsig", "KILL", *unshare, sys.executable, "-B", *sys.argv]
    sys.exit(subprocess.call(command, env=os.environ | {"HEADCOUNT_TESTS_ISOLATED": "1"}))


def mount(stack, *words):
    """Mounts at the last word, until the ExitStack ends."""
    run("mount", *words)
    stack.callback(run, "umount", words[-1])


class Network:
    def __init__(self, stack, folder):
        if not is_isolated():
            raise AssertionError("the network of the host must not be changed")
        self.free_addresses = (f"127.0.1.{number}" for number in itertools.count(1))
        self.hosts, self.names = folder / "hosts", {"localhost": "127.0.0.1"}
        self.publish(socket.gethostname(), "127.0.0.1")
        run("ip", "link", "set", "lo", "up")
        mount(stack, "--bind", self.hosts, "/etc/hosts")

    def publish(self, name, address):
        self.names[name] = address
        self.hosts.write_text("".join(f"{address} {name}\n" for name, address in self.names.items()))

    @contextlib.contextmanager
    def cut(self, node, peers):
        """Silently drops the packets between a node and some peers. Clients still reach all of them."""
        sides = [node.address, ", ".join(peer.address for peer in peers)]
        rules = [f"ip saddr {{ {source} }} ip daddr {{ {target} }} drop;" for source, target in itertools.permutations(sides)]
        run("nft", f"table ip cut {{ chain input {{ type filter hook input priority 0; {' '.join(rules)} }}; }}")
        try:
            yield
        finally:
            run("nft", "delete table ip cut")
