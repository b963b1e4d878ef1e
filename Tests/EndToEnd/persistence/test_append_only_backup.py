"""Copies of a running node's AOF, and the way back from a mistaken flush."""

import os
import random
import re
import subprocess

import pytest

from support import settings
from support.append_log import client, start_in, start_redis_in, wait_for_rewrite
from support.waiting import wait_for


@pytest.mark.quick("everysec-yes")
@pytest.mark.parametrize("background", ["no", "yes"])
@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_a_copy_that_is_read_between_writes_loads_with_all_that_came_before(folder, policy, background):
    rng, values = random.Random(policy + background), {}

    def write():
        new = {f"k{len(values) + index}": rng.randbytes(rng.choice([0, 30, 500, 9000])) for index in range(rng.randint(1, 20))}
        assert connection.mset(new)
        values.update(new)

    def read_between_writes(path):
        # tar stops at the size that it has noted, and cp wherever it meets the end.
        left, data = path.stat().st_size + rng.choice([0, rng.randrange(50_000)]), b""
        with path.open("rb", buffering=0) as file:
            while block := file.read(min(left, rng.choice([10_240, 131_072]))):
                left, data = left - len(block), data + block
                write()
        return data

    (folder / "live").mkdir()
    server = start_in(folder / "live", appendfsync=policy, auto_aof_rewrite_percentage=0, aof_background_writes=background)
    connection = client(server)
    for number, start in enumerate([start_in, start_redis_in] * settings.by_tier(1, 4)):
        write()
        before, copy = dict(values), folder / str(number) / "appendonlydir"
        copy.mkdir(parents=True)
        for path in sorted((folder / "live/appendonlydir").glob("appendonly.*")):
            data = read_between_writes(path)
            assert path.read_bytes().startswith(data), "a byte has changed after it was read"
            (copy / path.name).write_bytes(data)
        restored = start(copy.parent)
        assert client(restored).mget(before) == list(before.values())
        restored.stop()
    server.stop()


@pytest.mark.quick("FLUSHALL")
@pytest.mark.parametrize("mistake", ["FLUSHALL", "FLUSHDB"])
def test_the_steps_of_the_manual_undo_a_flush_most_of_an_hour_later(folder, mistake):
    server = start_in(folder, auto_aof_rewrite_min_size="1mb", auto_aof_rewrite_percentage=0)
    connection = client(server)
    for index in range(200):
        connection.set(f"k{index}", os.urandom(100_000))
    connection.bgrewriteaof()
    wait_for_rewrite(connection)
    connection.config_set("auto-aof-rewrite-percentage", 100)
    connection.set("last", 1)
    connection.execute_command(mistake)
    connection.set("later", 1)
    # Two automatic rewrites are five seconds apart in any case.
    for step in (0, 3_000_000):
        connection.execute_command("DEBUG", "ADVANCE-CLOCK", step)
        end = connection.time()[0] + 4
        wait_for(lambda end=end: connection.time()[0] >= end, "the node's clock stands still")
    server.stop()
    steps = re.search(r"## Undoing a flush.*?```sh\n(.*?)```", (settings.ROOT / "docs/persistence.md").read_text(), re.DOTALL)[1]
    subprocess.run(["bash", "-ec", f'coronet() {{ "{settings.CORONET}" "$@"; }}\n{steps}'], cwd=folder, check=True)
    server = start_in(folder)
    assert client(server).dbsize() == 201 and client(server).mget("last", "later") == [b"1", None]
    server.stop()
