"""The worker logs in, also over TLS, and prints neither its password nor control characters."""

import contextlib
import subprocess
import tempfile

from nodes import Nodes, eventually
from recording import FEED, FLAGS, greeted, is_done, worker
from testkit import HOST, Server, free_port

SECRET = "sesame"


def make_certificate(folder):
    certificate, key = f"{folder}/node.crt", f"{folder}/node.key"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=node"]
    subprocess.run([*command, "-addext", f"subjectAltName=IP:{HOST}", "-out", certificate, "-keyout", key], check=True, capture_output=True)
    return certificate, key


def expect(addresses, messages, **variables):
    with worker("greet.py", FEED, addresses=addresses, **variables) as output:
        eventually(f"the worker prints {messages}", lambda: all(message in output() for message in messages))
        assert SECRET not in output() and "Traceback" not in output()


def control_characters(client):
    client.sadd("room:\x1b[2J", "\x1b]0;Zoë\x07\r\n\x9b\u202e".encode() + b"\xff")
    with worker("greet.py", FEED, [client]) as output:
        eventually("the member is greeted", lambda: "!" in output() and is_done(client, FEED))
        assert greeted(output) == [r"room:\x1b[2J, \x1b]0;Zoë\x07\r\n\x9b\u202e\xff"]


def failures(program):
    port = free_port()
    down = f"{HOST}:{port}"
    with contextlib.closing(Server("node", program, ["--rename-command", "AUTH", ""])) as server:
        server.start()
        addresses = [f":{SECRET}@{down}", f"{down}?password={SECRET}", f":{SECRET}@{HOST}:{server.port}"]
        expect(addresses, [f"{down}: ", "unknown command"])
    for address in [f"{HOST}:{SECRET}", f"{down}/{SECRET}@{down}", f"{down}?password=a&{SECRET}=b"]:
        expect([down, address], ["Address 2 is invalid"])
    expect([down, "-a", SECRET], ["Usage"])


def check(program):
    with tempfile.TemporaryDirectory(prefix="headcount-worker-") as folder:
        (certificate, key), port = make_certificate(folder), free_port()
        flags = ["--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file", key, "--tls-ca-cert-file", certificate]
        with Nodes(program, 1, lambda node: [*flags, *FLAGS]) as [client]:
            control_characters(client)
            client.execute_command("ACL", "SETUSER", "worker", "on", f">{SECRET}/@", "~*", "+@all")
            untrusted = f"{HOST}:{port}?ssl_certfile={certificate}&ssl_keyfile={key}"
            trusted = f"{untrusted}&ssl_ca_certs={certificate}"
            client.sadd("room:1", "ann")
            addresses = [f"rediss://{untrusted}", f"rediss://worker:{SECRET}@{trusted}", f"rediss://worker:{SECRET}%2F%40@{trusted}"]
            expect(addresses, ["CERTIFICATE_VERIFY_FAILED", "invalid username-password", "ann!"])
            client.sadd("room:1", "bob")
            expect([f"rediss://worker@{trusted}"], ["bob!"], REDISCLI_AUTH=f"{SECRET}/@")
    failures(program)
    print("the worker's logins and output: passed")
