"""A client for the metrics port, and traffic to look at."""

import base64
import contextlib
import http.client
import json
import re
import threading
from typing import NamedTuple

from .ports import free_port
from .waiting import wait_for

MISSED_DEADLINE = (503, "a core does not answer\n")


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str


class Port:
    """A metrics port on a host that the test runs."""

    def __init__(self, number=None, host="127.0.0.1"):
        self.number = number or free_port()
        self.host = host

    @property
    def url(self):
        return f"http://{self.host}:{self.number}"

    def request(self, path, method="GET", headers=None, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.host, self.number, timeout=120)) as connection:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read().decode())

    def get(self, path, headers=None):
        """A response with status 200. Only if the node has missed its deadline for a report is it asked again."""
        def attempt():
            response = self.request(path, headers=headers)
            return response[::2] != MISSED_DEADLINE and response

        response = wait_for(attempt, f"{path} keeps saying that a core does not answer")
        assert response.status == 200, f"{path} gives {response.status}: {response.text}"
        return response

    def metrics(self):
        """Values by series, without `coronet_`."""
        pairs = re.findall(r"^coronet_(.+) (\S+)$", self.get("/metrics").text, flags=re.MULTILINE)
        assert len(dict(pairs)) == len(pairs), "a series is listed twice"
        return {series: float(value) for series, value in pairs}

    def expect(self, **values):
        """Waits until these metrics have these values, and returns all."""
        seen = [{}]

        def matches():
            seen.append(self.metrics())
            return all(seen[-1].get(name) == value for name, value in values.items())

        try:
            wait_for(matches, seconds=60)
        except AssertionError:
            assert {name: seen[-1].get(name) for name in values} == values
        return seen[-1]

    def expect_ready(self):
        wait_for(lambda: self.request("/readyz")[::2] == (200, "ok\n"), "/readyz does not say ok", 60)

    def expect_not_ready(self, reason):
        wait_for(lambda: self.request("/readyz")[::2] == (503, reason + "\n"), f"/readyz does not say {reason!r}", 60)

    def status(self, login=None, headers=None):
        """What the page reads."""
        credentials = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()} if login else {}
        return json.loads(self.get("/status.json", {**credentials, **(headers or {})}).text)


@contextlib.contextmanager
def traffic(server, *commands, password=None):
    """Sends the commands over and over during the block, for at most three minutes."""
    is_over = threading.Event()

    def run(connection):
        for _ in range(3600):
            connection.pipeline(list(commands) * 100)
            if is_over.wait(0.05):
                return

    with server.connect(timeout=60) as connection:
        if password:
            assert connection.ask("AUTH", password) == b"OK"
        thread = threading.Thread(target=run, args=(connection,))
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
