"""The server's CPU time per PUBLISH to 100 subscribers."""

import time
from contextlib import ExitStack

from .rig import Metrics, Rig, node

SUBSCRIBERS = 100
PAYLOAD = b"x" * 64
FRAME = b"*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$64\r\n" + PAYLOAD + b"\r\n"
# Subscribers read after so many messages, which fit into a socket's buffer.
BURST = 128


def publish_cost(rig: Rig, binary: str) -> Metrics:
    metrics = {}
    with node(binary) as server, server.connect() as publisher, ExitStack() as stack:
        subscribers = [stack.enter_context(server.connect()) for _ in range(SUBSCRIBERS)]
        for subscriber in subscribers:
            subscriber.ask("SUBSCRIBE", "news")
        for depth in (1, 16):
            count, before, end = 0, server.cpu_seconds(), time.monotonic() + rig.seconds / 2
            while time.monotonic() < end:
                for _ in range(BURST // depth):
                    publisher.pipeline([("PUBLISH", "news", PAYLOAD)] * depth)
                for subscriber in subscribers:
                    subscriber.read_until(FRAME * BURST)
                count += BURST
            metrics[f"CPU us per PUBLISH, pipeline {depth}"] = (server.cpu_seconds() - before) / count * 1e6
    return metrics
