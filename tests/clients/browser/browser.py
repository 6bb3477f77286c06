"""A session of ChromeDriver, over its own HTTP interface."""

import base64
import json
import os
import subprocess
import urllib.error
import urllib.request

from nodes import eventually
from testkit import free_port


class Browser:
    def __init__(self, folder):
        self.port = free_port()
        self.driver = subprocess.Popen(["chromedriver", f"--port={self.port}"], stdout=subprocess.DEVNULL)
        flags = ["--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update"]
        flags += ["--disable-quic", "--disable-sync", f"--user-data-dir={folder}"]
        # Chromium refuses to start as root with its sandbox.
        flags += ["--no-sandbox"] if os.geteuid() == 0 else []
        eventually("ChromeDriver answers", self.is_up)
        options = {"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": flags}}}}
        self.session = f"session/{self.call('session', options)['sessionId']}"

    def is_up(self):
        try:
            return self.call("status")["ready"]
        except OSError:
            return False

    def call(self, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/{path}", data)
        try:
            with urllib.request.urlopen(request, timeout=120) as response:
                return json.load(response)["value"]
        except urllib.error.HTTPError as error:
            raise AssertionError(error.read().decode()) from error

    def devtools(self, command, **parameters):
        return self.call(f"{self.session}/goog/cdp/execute", {"cmd": command, "params": parameters})

    def look(self, width, scheme, height=900):
        """Changes the size of the window, and the colours that the user prefers."""
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def open(self, url):
        self.call(f"{self.session}/url", {"url": url})

    def open_window(self, url):
        """Returns the handle of a new window. Unlike a tab, it leaves the other pages visible."""
        handle = self.call(f"{self.session}/window/new", {"type": "window"})["handle"]
        self.switch_to(handle)
        self.open(url)
        return handle

    def switch_to(self, handle):
        self.call(f"{self.session}/window", {"handle": handle})

    def run(self, script, *arguments):
        return self.call(f"{self.session}/execute/sync", {"script": script, "args": arguments})

    def text(self, selector):
        """What a user sees of an element, if it is there."""
        script = "const element = document.querySelector(arguments[0]); return element?.checkVisibility() ? element.innerText : ''"
        return self.run(script, selector)

    def type(self, selector, text):
        self.run("document.querySelector(arguments[0]).value = arguments[1]", selector, text)

    def click(self, selector):
        self.run("document.querySelector(arguments[0]).click()", selector)

    def sees(self, selector, text):
        """Waits until an element shows a text."""
        try:
            eventually("the page shows it", lambda: text in self.text(selector))
        except AssertionError as error:
            raise AssertionError(f"{selector} does not show {text!r}, but {self.text(selector)!r}") from error

    def screenshot(self, path):
        """Takes a picture of what the window shows."""
        picture = self.devtools("Page.captureScreenshot")["data"]
        with open(path, "wb") as file:
            file.write(base64.b64decode(picture))

    def close(self):
        urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{self.port}/{self.session}", method="DELETE"))
        self.driver.terminate()
        self.driver.wait()
