"""Opens each of our pages with a live stream in Chromium, behind a proxy that answers with an error while its server is away."""

import contextlib
import functools
import http.server
import json
import re
import shutil
import tempfile
import threading
from pathlib import Path

from browser import Browser
from pages import DOCS, blocks, saved_files
from testkit import HOST, Proxy, Server, eventually, free_port


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def serve(handler, cleanup):
    server = cleanup.enter_context(http.server.ThreadingHTTPServer((HOST, free_port()), handler))
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    cleanup.callback(server.shutdown)
    return server.server_port


class Gateway(Proxy):
    def __init__(self, target, status, cleanup):
        super().__init__([target])
        cleanup.callback(self.close)
        self.url = f"http://{self.address}"
        self.has_refused_stream = has_refused_stream = threading.Event()

        class Refusal(Files):
            def do_GET(self):
                self.send_response(status)
                self.send_header("Access-Control-Allow-Origin", "*")
                self.end_headers()
                if self.path.startswith(("/events", "/members")):
                    has_refused_stream.set()

            do_OPTIONS = do_PUT = do_GET

        self.refusing_port = serve(Refusal, cleanup)


def printed_pages():
    reference = {block.language: block.code for block in blocks((DOCS / "reference/http.md").read_text())}
    show_size = "setInterval(() => document.getElementById('count').textContent = online.size, 50)"
    return {
        "count": reference["html"],
        "members": f"<p id=count></p><script>{reference['js']}{show_size}</script>",
        "guide": saved_files(DOCS / "guides/live-page.md")["index.html"],
    }


def publish(folder, http_port, cleanup):
    """Returns the address of each page, with its gateway."""
    site = f"http://{HOST}:{serve(functools.partial(Files, directory=folder), cleanup)}"
    shutil.copytree(DOCS / "recipes/online", folder)
    gateway = Gateway(http_port, 502, cleanup)
    (folder / "nodes.json").write_text(json.dumps([gateway.url]))
    pages = {f"{site}/index.html": gateway}
    for name, html in printed_pages().items():
        pages[f"{site}/{name}.html"] = gateway = Gateway(http_port, 502, cleanup)
        (folder / f"{name}.html").write_text(re.sub(r"http://[\w.]+:808\d", gateway.url, html).replace("room", "online"))
    # A proxy that discovers its routes answers 404 while it has none.
    for status in (502, 404):
        gateway = Gateway(http_port, status, cleanup)
        pages[f"{gateway.url}/#online"] = gateway
    return pages


def check(program):
    with contextlib.ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="headcount-gateway-", ignore_cleanup_errors=True)))
        port = free_port()
        flags = ["--http-port", port, "--http-allow-origin", "*", "--events-prefix", "online", "--history-prefix", "online"]
        server = cleanup.enter_context(contextlib.closing(Server("node", program, flags)))
        server.start()
        pages = publish(folder / "site", port, cleanup)
        browser = cleanup.enter_context(contextlib.closing(Browser(folder / "browser")))
        windows = {url: browser.open_window(url) for url in pages}

        def all_show(count):
            for url, window in windows.items():
                browser.switch_to(window)
                eventually(f"{url} shows {count}", lambda: browser.text("#count") == str(count))

        # The example and the guide's page are members themselves.
        all_show(2)
        for gateway in pages.values():
            gateway.targets = [gateway.refusing_port]
            gateway.cut()
        for url, gateway in pages.items():
            eventually(f"the stream of {url} is refused", gateway.has_refused_stream.is_set)
            gateway.targets = [port]
        server.ask("SADD online ann")
        all_show(3)
