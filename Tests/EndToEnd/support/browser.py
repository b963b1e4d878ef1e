"""Headless Chromium, driven through chromedriver. It resolves no host name and so reaches only what a test names by address."""

import base64
import contextlib
import json
import os
import signal
import subprocess

from .metrics import Port
from .waiting import wait_for

ARGUMENTS = ["--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking", "--no-proxy-server",
             "--disable-component-update", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--window-size=1280,1100"]


class Browser:
    def __enter__(self):
        self.driver = Port()
        self.process = subprocess.Popen(["chromedriver", f"--port={self.driver.number}"], start_new_session=True)
        with contextlib.ExitStack() as self.cleanup:
            self.cleanup.callback(self.process.wait)
            self.cleanup.callback(os.killpg, self.process.pid, signal.SIGKILL)
            wait_for(self._is_listening, "chromedriver did not start", 60)
            # Chromium does not start as root with its sandbox.
            options = {"args": ARGUMENTS + ["--no-sandbox"] * (os.getuid() == 0)}
            wanted = {"goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "SEVERE"}}
            self.session = "/session"
            self.session += "/" + self.call("", {"capabilities": {"alwaysMatch": wanted}})["sessionId"]
            self.cleanup.callback(self.call, "", method="DELETE")
            self.cleanup = self.cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self.cleanup.close()

    def _is_listening(self):
        with contextlib.suppress(ConnectionRefusedError):
            return self.driver.request("/status").status == 200

    def call(self, path, body=None, method="POST"):
        response = self.driver.request(self.session + path, method, body=None if body is None else json.dumps(body))
        assert response.status == 200, response.text
        return json.loads(response.text)["value"]

    def open(self, url):
        self.call("/url", {"url": url})

    def run(self, script, *arguments):
        return self.call("/execute/sync", {"script": script, "args": arguments})

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText ?? e.textContent)", selector)

    def type(self, selector, text):
        [element] = self.call("/element", {"using": "css selector", "value": selector}).values()
        self.call(f"/element/{element}/value", {"text": text})

    def errors(self):
        """What the console has shown since the last call."""
        return [entry["message"] for entry in self.call("/se/log", {"type": "browser"})]

    def screenshot(self):
        return base64.b64decode(self.call("/screenshot", method="GET"))
