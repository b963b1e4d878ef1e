"""Listing the keys with the Memcached protocol: `lru_crawler metadump`, `stats cachedump` and PHP's getAllKeys."""

import contextlib
import json
import re
import subprocess
from urllib.parse import unquote

import pytest

from support.memcached import say, with_port
from support.programs import require
from support.proxy import Proxy
from support.resp import Connection

# More than one step of a scan on each core.
KEYS = [*(f"page:{number}" for number in range(3000)), "50%/a+b", "A-z._~,:@[`{"]
EXPIRY = 2_100_000_000
METADUMP = re.compile(r"key=(\S+) exp=(-1|\d+) la=\d+ cas=(\d+) fetch=(?:yes|no) cls=1 size=\d+")


@pytest.fixture(params=[1, 4, "proxy"], ids=["1core", "4cores", "proxy"])
def filled(request, start, cluster):
    with contextlib.ExitStack() as stack:
        if request.param == "proxy":
            cluster.start(2)
            server = stack.enter_context(Proxy("--cluster", cluster.form(primaries=2).nodes[0]))
            server.memcached = server.memcached_address
        else:
            server = with_port(start, {"cpu-pinning": "no"}, cores=request.param)
        assert say(server, *(line for key in KEYS for line in (f"set {key} 0 0 5 noreply", "hello"))) == []
        yield server


def test_metadump_lists_every_key_once(filled):
    assert say(filled, f"touch page:0 {EXPIRY}") == ["TOUCHED"]
    value = say(filled, "gets page:0")[0]
    with Connection(filled.memcached) as client:
        client.send(b"lru_crawler metadump all\r\n")
        # memcached ends the lines before END with a bare line feed.
        lines = client.read_until(b"END\r\n").decode().splitlines()[:-1]
    rows = [METADUMP.fullmatch(line).groups() for line in lines]
    assert sorted(unquote(key) for key, _, _ in rows) == sorted(KEYS)
    assert any(key.startswith("50%25") for key, _, _ in rows)
    [(key, expiry, token)] = [row for row in rows if row[1] != "-1"]
    assert unquote(key) == "page:0" and abs(int(expiry) - EXPIRY) <= 1
    assert value == f"VALUE page:0 0 5 {token}"


def test_cachedump_lists_the_keys_of_the_one_class(filled):
    assert f"STAT items:1:number {len(KEYS)}" in say(filled, "stats items")
    assert {line.split()[1].partition(":")[0] for line in say(filled, "stats slabs") if ":" in line} == {"1"}
    *items, end = say(filled, "stats cachedump 1 0")
    assert end == "END" and sorted(re.fullmatch(r"ITEM (\S+) \[5 b; \d+ s\]", item)[1] for item in items) == sorted(KEYS)
    assert len(say(filled, "stats cachedump 1 7")) == 7 + 1
    assert say(filled, "stats cachedump 2 0") == ["END"]


def test_php_gets_all_keys(filled):
    require("php", "-r", "new Memcached();")
    program = '$cache = new Memcached(); $cache->addServer($argv[1], (int) $argv[2]); echo json_encode($cache->getAllKeys());'
    output = subprocess.check_output(["php", "-r", program, *map(str, filled.memcached)], timeout=120)
    assert sorted(json.loads(output) or []) == sorted(KEYS)


def test_the_class_has_the_counters_that_exporters_need(filled):
    totals, classes = (dict(line.split()[1:] for line in say(filled, request)[:-1]) for request in ("stats", "stats slabs"))
    assert (classes["active_slabs"], classes["1:cmd_set"]) == ("1", str(len(KEYS)))
    for name in ("cmd_set", "cas_hits", "cas_badval", "get_hits", "delete_hits", "incr_hits", "decr_hits", "touch_hits"):
        assert classes[f"1:{name}"] == totals[name]
