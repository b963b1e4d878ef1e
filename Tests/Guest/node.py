"""A node in the guest."""

import re
import shlex

import redis
from machine import ADDRESS, PATIENCE
from support.bench import bench, good


class Node:
    """`coronet node` in the guest, reached over its NIC."""

    port = 6379

    def __init__(self, guest, configuration, wrapper):
        self.guest = guest
        lines = shlex.quote(f'bind {ADDRESS}\nprotected-mode no\nsave ""\ndir /tmp\nshard-reserve 128mb\n{configuration}')
        command = f"LD_LIBRARY_PATH=/libraries {wrapper} /coronet node /tmp/node.conf"
        self.pid = int(guest.run(f"echo {lines} >/tmp/node.conf; {command} >/tmp/node.log 2>&1 & echo $!"))
        guest.wait_until(lambda: guest.listens(self.port) or not self.is_running(), "the node did not start")
        assert self.is_running(), guest.run("cat /tmp/node.log")
        self.client = self.connect()

    def is_running(self):
        return self.guest.run(f"/busybox readlink /proc/{self.pid}/exe || true").strip() != ""

    def connect(self):
        client = redis.Redis(ADDRESS, self.port, socket_timeout=PATIENCE, socket_connect_timeout=PATIENCE, single_connection_client=True)
        assert client.ping()
        return client

    def serve_verified_load(self, sizes, requests):
        """The generator runs on the host, and checks every value that it reads."""
        load = ["--keys", 400, "--connections", 48, "--pipeline", 2, "--mix", "get=60,set=30,mget=10", "--mget-keys", 3, "--warmup", 0]
        good(bench(self.port, "--host", ADDRESS, *load, "--value-size", sizes, "--requests", requests, "--populate", "--verify",
                   seconds=PATIENCE))

    def features(self):
        """The active ones and the missing ones."""
        self.client.set_response_callback("INFO", lambda text: text.decode())
        line = re.search(r"kernel_interface:.*?: (.*)\r", self.client.info("coronet"))[1]
        active, _, missing = line.partition("; without: ")
        return set(active.split(", ")), set(missing.split(", "))

    def numbers(self, section, pattern):
        """The numbers that a pattern captures in a section of INFO."""
        self.client.set_response_callback("INFO", lambda text: text.decode())
        return [int(number) for number in re.findall(pattern, self.client.info(section))]

    def cores(self):
        """The CPU list and the scheduling policy of each core's thread."""
        script = f"cd /proc/{self.pid}/task; for task in $(grep -l ^core- */comm); do cat ${{task%/*}}/stat ${{task%/*}}/status; done"
        threads = re.findall(r"^\d+ \(core-\d+\) (.*?)$.*?^Cpus_allowed_list:\s(\S+)", self.guest.run(script), re.MULTILINE | re.DOTALL)
        return sorted((cpus, int(stat.split()[38])) for stat, cpus in threads)

    def stop(self):
        self.client.close()
        self.guest.run(f"kill {self.pid}")
        self.guest.wait_until(lambda: not self.is_running(), "the node did not stop")
