"""Tests of testkit.py: python3 -B tests/testkit/test_testkit.py"""

import contextlib
import select
import socket
import subprocess
import sys
import unittest

import testkit
from testkit import HOST, PATIENCE_S, Proxy, Server, eventually, reserve


class Ports(unittest.TestCase):
    def test_lent_ports_are_reserved_until_the_borrower_ends(self):
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as borrower:
            printed = subprocess.check_output([sys.executable, testkit.__file__, "3", str(borrower.pid)], timeout=PATIENCE_S)
            ports = set(map(int, printed.split()))
            self.assertEqual([reserve(port) for port in ports], [False] * 3)
        # Another test may be the first to take some of them.
        eventually("a port is free again", lambda: any(map(reserve, ports)))

    def test_a_port_with_a_listener_is_not_free(self):
        with socket.create_server((HOST, 0)) as listener:
            self.assertFalse(reserve(listener.getsockname()[1]))


class Servers(unittest.TestCase):
    def test_a_failed_start_reports_the_messages_and_leaves_no_folder(self):
        server = Server("server", "true", wrapper=["sh", "-c", "echo no space"])
        with contextlib.closing(server), self.assertRaisesRegex(AssertionError, "has ended:\nno space"):
            server.start()
        self.assertFalse(server.folder.exists())


class Proxies(unittest.TestCase):
    def setUp(self):
        self.listeners = [self.own(socket.create_server((HOST, 0))) for _ in range(2)]
        self.proxy = Proxy([listener.getsockname()[1] for listener in self.listeners])
        self.addCleanup(self.proxy.close)
        self.pairs = [(self.dial(f"127.0.0.{turn + 2}"), self.own(each.accept()[0])) for turn, each in enumerate(self.listeners)]
        for pair in self.pairs:
            self.assert_open(*pair)

    def own(self, end):
        end.settimeout(PATIENCE_S)
        self.addCleanup(end.close)
        return end

    def dial(self, source):
        return self.own(socket.create_connection((HOST, self.proxy.port), source_address=(source, 0)))

    def assert_open(self, client, server):
        for sender, receiver in (client, server), (server, client):
            sender.sendall(b"x")
            self.assertEqual(receiver.recv(1), b"x")

    def test_a_cut_of_one_target_spares_the_other(self):
        self.proxy.cut(self.proxy.targets[0])
        self.assertEqual([end.recv(1) for end in self.pairs[0]], [b""] * 2)
        self.assert_open(*self.pairs[1])

    def test_a_refused_source_loses_its_old_and_new_connections(self):
        self.proxy.refused = {"127.0.0.2"}
        self.proxy.cut(sources=self.proxy.refused)
        self.assertEqual([end.recv(1) for end in (*self.pairs[0], self.dial("127.0.0.2"))], [b""] * 3)
        self.assert_open(*self.pairs[1])

    def test_a_stall_holds_data_back_and_loses_none(self):
        client, server = self.pairs[0]
        self.proxy.stall()
        client.sendall(b"x")
        self.assertEqual(select.select([server], [], [], 0.1)[0], [])
        self.proxy.resume()
        self.assertEqual(server.recv(1), b"x")


if __name__ == "__main__":
    unittest.main()
