"""The Memcached protocols: compared with memcached, and used by real clients."""

import random
import re
import subprocess
import time

import pytest
from pymemcache import serde
from pymemcache.client.base import Client

from support import settings
from support.memcached import Reference, exchange, say, with_port
from support.replication import ask, assert_copies, follow
from support.resp import Connection
from support.waiting import wait_for


@pytest.fixture
def cache(start):
    return with_port(start, cores=2)


BINARY_KEY = "ZCAA"
CHOSEN_VERSIONS = range(10**9, 2 * 10**9)


def random_request(chance, release):
    """The lines of one request that this release of memcached knows. CAS stands for the last version that the server has shown.

    It avoids the differences that docs/memcached.md lists."""
    pick = chance.choice
    key = pick("abc")
    # memcached repeats a key in base64 if it was stored so, whatever the request says.
    meta_key, encoding = pick([(key, "")] * 5 + [(BINARY_KEY, " b")])
    # Counters keep their length: memcached pads one that shrinks with spaces.
    value = pick(["", "x", "two\r\nlines", "v" * 3000, "500000", "500000"])
    ttl, flags = pick([0, 0, 1000, 5000, 2592000, 2592001, -1]), pick([0, 7, 2**32 - 1])
    quiet = pick(["", "", "", " noreply"])

    def since(patch, words):
        return words if release >= (1, 6, patch) else ""

    def some(words):
        # Before 1.6.46, memcached repeats some binary keys without their encoding.
        words = [word for word in (*words.split(), "Ppath", "Lpath") if word != "k" or not encoding or release >= (1, 6, 46)]
        return " ".join(chance.sample(words, chance.randrange(min(6, len(words))))) + encoding

    chosen = since(27, f"E{pick(CHOSEN_VERSIONS)}")
    compare = pick(["CCAS"] * 4 + ["C0", "C1"])
    # Only from 1.6.40 on does `q` hide that a counter was created.
    quiet_creation = "q" if release >= (1, 6, 40) else "q v"
    return pick([
        [f"{pick(['set', 'add', 'replace', 'append', 'prepend'])} {key} {flags} {ttl} {len(value)}{quiet}", value],
        [f"cas {key} {flags} {ttl} {len(value)} CAS{quiet}", value],
        [f"{pick(['get', 'gets', f'gat {ttl}', f'gats {ttl}'])} {' '.join(chance.choices('abcd', k=pick([1, 3])))}"],
        [f"{pick(['incr', 'decr'])} {key} {pick([0, 3, 'x'])}{quiet}"],
        [f"touch {key} {ttl}{quiet}"],
        [f"delete {key}{pick(['', ' 0', ' 1' * (release < (1, 6, 40))])}{quiet}"],
        [f"mg {meta_key} s {some(f'v f h l u k c t q O9 T1000 R3000 {chosen} {since(40, compare)}')}"],
        [f"mg {meta_key} v c {some(f'h {since(40, compare)}')}"],
        [f"mg {meta_key} N1000 {some(f'v f h u s k c t q O9 R3000 {chosen}')}"],
        [f"ms {meta_key} {len(value)} M{pick('SSERAP')} " + some(f"k c q O9 T{ttl} F{flags} {compare} {chosen} {since(21, 's N5000')}"),
         value],
        [f"ms {meta_key} {len(value)} I C{pick([0, 1, 1, 2**62])} {some(f'c q T1000 F{flags} {chosen}')}", value],
        [f"md {meta_key} {some(f'k q O9 I T1000 {compare} {chosen}')}"],
        [f"md {meta_key} {since(27, 'x ' + pick(['I', chosen]))} {some(f'q T5000 {compare} ' + since(27, f'F{flags}'))}"],
        [f"ma {meta_key} {some(f'v c t k q O9 D2 T5000 {compare} {chosen} M' + pick('ID+-'))}"],
        [f"ma {meta_key} {pick(['N1000', 'N0', 'N1000 T5000', 'T5000 N1000'])} J500000 {some(f'v c t k O9 D2 MD {compare} {chosen}')}"],
        [f"ma {meta_key} N1000 J500000 {quiet_creation}{encoding}"],
    ])


class Observer:
    """Hides what differs between servers: the values of versions, and the passing of seconds."""

    def __init__(self, connection):
        self.connection, self.versions, self.counters = connection, {}, set()
        # The first version that memcached gives out is 1, which the requests use as an outdated one.
        exchange(connection, "set first 0 0 0", "")

    def run(self, lines):
        verb, key = lines[0].split()[:2]
        if verb in ("incr", "decr", "ma"):
            self.counters.add(key)
        seen = []
        for line in exchange(self.connection, lines[0].replace("CAS", self.versions.get(key, str(2**62))), *lines[1:]):
            if found := re.match(r"VALUE (\w) \d+ \d+ (\d+)", line) or re.search(r"() c([1-9]\d*)", line):
                self.versions[found[1] or key] = found[2]
                if int(found[2]) not in CHOSEN_VERSIONS:
                    line = line[:found.start(2)] + line[found.end(2):]
            if line == "STORED":
                self.counters.discard(key)
            line = re.sub(r" t(\d+)", lambda ttl: f" t{round(int(ttl[1]), -3)}", line)
            # Whether memcached remembers that a counter was read depends on where it had room for the new value.
            line = re.sub(r"( [lh])\d+" if key in self.counters else r"( l)\d+", r"\1", line)
            # It reports a size for a value that it has not stored.
            line = re.sub(r"^((?:NS|EX|NF).*) s\d+", r"\1", line)
            # Releases of memcached differ in whether a miss repeats the key and the opaque token.
            seen.append("EN" if line.startswith("EN ") else line.rstrip())
        return seen


@pytest.mark.quick("0")
@pytest.mark.parametrize("seed", range(settings.by_tier(4, 30)))
def test_random_requests_are_answered_like_memcached(start, seed):
    chance, history = random.Random(seed), []
    policy = ["noeviction", "allkeys-s3fifo", "allkeys-lru", "allkeys-random"][seed % 4]
    cache = with_port(start, {"maxmemory-policy": policy}, cores=1 + seed % 2)
    # While its LRU thread holds an item, memcached counts in a copy, which loses the item's lease.
    with Reference("-o", "no_lru_maintainer") as reference, Connection(reference.memcached) as a, Connection(cache.memcached) as b:
        theirs, ours, release = Observer(a), Observer(b), reference.release
        for _ in range(2000):
            lines = random_request(chance, release)
            if policy == "allkeys-s3fifo":
                lines[0] = re.sub(r" l\b", "", lines[0])
            history.append(lines[0])
            assert ours.run(lines) == theirs.run(lines), "\n".join(history[-15:])


def test_edge_cases_are_answered_like_memcached(cache):
    cases = [
        "", "what", "get", "GET a", "set a", "set a 0 0 x", "set a 0 0 -1", "incr a", "touch a x", "gat x a", "get " + "k" * 251,
        "mg", "mg a v v", "mg a !", "mg a Tx", "mg a O" + "o" * 40, "mg ! b", "ms a", "ms a 1 Tx|x", "me none", "stats what",
        "verbosity 0", "flush_all x", "set a 0 0 1|xyz", f"set n 5 0 20|{2**64 - 1}|incr n 2|decr n 9|incr n -1",
        "ms YSBi 1 b k|x|mg YSBi b k v|ms YQ== 1 b k|y|get a", "ms h 1|x|mg h h u|mg h h|mg h h",
        "ms s 1|x|ms s 1 I C1|y|mg s v|mg s v", f"set t 0 {int(time.time()) + 900} 1|x|get t",
    ]
    with Reference() as reference:
        ours, theirs = ({case: say(server, *case.split("|")) for case in cases} for server in (cache, reference))
    assert ours == theirs


def test_pymemcache(cache):
    client = Client(cache.memcached, serde=serde.pickle_serde, timeout=30)
    values = {f"key{n}": [n, "é"] for n in range(3000)} | {"large": b"x" * 3_000_000, "n": 41}
    client.set_many(values)
    assert client.get_many([*values, "missing"]) == values
    assert client.incr("n", 1) == 42
    value, version = client.gets("n")
    assert value == 42 and client.cas("n", "text", version) and not client.cas("n", 0, version)
    stats = client.stats()
    assert [stats[name] for name in (b"curr_items", b"get_hits", b"get_misses", b"cas_badval")] == [3002, 3003, 1, 1]
    assert client.stats("settings")[b"tcpport"] == cache.memcached[1]
    client.flush_all()
    assert client.get("n") is None
    client.close()


def test_php_memcached(cache):
    script = """
        $m = new Memcached(); $m->addServer('127.0.0.1', (int) $argv[1]);
        $values = ['a' => [1, 2.5], 'b' => true, 'n' => 4, 'z' => str_repeat('z', 9000)];
        $m->setMulti($values, 100);
        $cas = $m->get('b', null, Memcached::GET_EXTENDED)['cas'];
        echo json_encode([$m->getMulti(array_keys($values)) === $values, $m->increment('n'), $m->add('a', 1),
            $m->cas($cas, 'b', 1), $m->cas($cas, 'b', 2), $m->delete('a'), current($m->getStats())['curr_items']]);
    """
    assert subprocess.check_output(["php", "-r", script, str(cache.memcached[1])]) == b"[true,5,false,true,false,true,3]"


def test_both_protocols_share_values_and_versions(cache):
    ask(cache, "SET", "a", "1")
    version = ask(cache, "GETS", "a")[1]
    assert say(cache, "gets a", f"cas a 9 0 1 {version}", "2") == [f"VALUE a 0 1 {version}", "1", "END", "STORED"]
    assert ask(cache, "CAS", "a", say(cache, "mg a c")[0][4:], "3") == b"OK"
    assert say(cache, "mg a v f") == ["VA 1 f0", "3"]
    with cache.connect() as watcher:
        watcher.ask("WATCH", "a")
        assert say(cache, "touch a 100") == ["TOUCHED"]
        watcher.ask("MULTI")
        assert watcher.ask("EXEC") is None


def test_the_resp_commands(cache):
    with cache.connect() as connection:
        for command, reply in [
            (["MCSTORE", "a", "set", "5 0 1", "x"], b"STORED\r\n"),
            (["MCREAD", "a", "delete"], b"ERR syntax"),
            (["MCALTER", "a", "set", "5 0 1", "y"], b"ERR syntax"),
            (["MCSTORE", "a", "set", "5 0 1"], b"ERR syntax"),
            (["MCREAD", "a", "get"], b"VALUE a 5 1\r\nx\r\n"),
            (["MCFLUSH", "x"], b"ERR value"),
            (["MCSTATS"], b"STAT cmd_set 1\r\n"),
        ]:
            assert reply in connection.command(*command)


def test_keyspace_notifications(cache):
    ask(cache, "CONFIG", "SET", "notify-keyspace-events", "KA")
    with cache.connect() as subscriber:
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:a")
        say(cache, "set a 1 0 1", "1", "incr a 1", "touch a 100", "delete a")
        assert [message.split()[-1] for message in subscriber.read_many(4)] == [b"set", b"incrby", b"expire", b"del"]


def test_a_client_chooses_the_cas_token(cache):
    assert say(cache, "ms a 1 E7 c", "1", "touch a 99", "mg a E8 c", "ms a 1 C6", "2") == ["HD c7", "TOUCHED", "HD c7", "EX"]
    assert say(cache, "ms a 1 C7 E9", "3", "ma a E10 c", "md a I E11", "gets a") == ["HD", "HD c10", "HD", "VALUE a 0 1 11", "4", "END"]
    assert say(cache, f"mg b N99 E{2**63 - 1} c", f"mg b E{2**63}", "mg b B") == [
        f"HD c{2**63 - 1} W", "CLIENT_ERROR bad token in command line format", "CLIENT_ERROR invalid flag"]
    assert ask(cache, "CAS", "a", 11, "5") == b"OK" and ask(cache, "GETS", "a")[1] != 11


def test_a_repeated_cas_token_misleads_neither_watch_nor_cached_counts(start):
    node = with_port(start)
    with node.connect() as watcher:
        for value, is_changed in (("a", False), ("b", True)):
            say(node, "ms k 1 E5", "a")
            watcher.ask("WATCH", "k")
            if is_changed:
                say(node, "ms k 1 E5", value)
            watcher.ask("MULTI")
            assert (watcher.ask("EXEC") is None) == is_changed
    for count in (3, 4):
        ask(node, "PFADD", f"source{count}", *range(count))
        value = ask(node, "GET", f"source{count}")
        ask(node, "MCSTORE", "k", "ms", f"{len(value)} E5", value)
        assert ask(node, "PFCOUNT", "k") == count


def test_md_x_leaves_an_empty_item_also_on_a_replica(cache, start):
    replica = follow(with_port(start), cache)
    assert say(cache, "ms a 1 F3 T99", "x", "ms b 1", "x", "md a x", "md b x I F4 T9999 E6", "md c x", "mg a s f t", "mg b c") == [
        "HD", "HD", "HD", "HD", "NF", "HD s0 f0 t-1", "HD c6 X W"]
    assert_copies(cache, replica)
    assert say(replica, "mg a s", "mg b s f") == ["HD s0", "HD s0 f4 X"]


def test_quit_after_noreply_closes_and_loses_nothing(cache):
    with Connection(cache.memcached) as connection:
        connection.send(b"set n 0 0 1 noreply\r\n0\r\n" + b"incr n 1 noreply\r\n" * 5000 + b"quit\r\ndelete n\r\n")
        assert connection.read_to_close(30) == b""
    assert ask(cache, "GET", "n") == b"5000"


def test_limits_on_input(cache):
    ask(cache, "CONFIG", "SET", "proto-max-bulk-len", "1mb")
    too_large = "SERVER_ERROR object too large for cache"
    assert say(cache, "set a 0 0 1", "x", "set a 0 0 2000000", "\n" * 2000000, "get a") == ["STORED", too_large, "END"]
    assert "STAT store_too_large 1" in say(cache, "stats")
    with Connection(cache.memcached) as connection:
        connection.send(b"x" * (4 << 20))
        assert connection.read_to_close(30) == b"CLIENT_ERROR line too long\r\n"


def test_keys_expire(cache):
    assert say(cache, "set a 3 1 1", "x", "set b 3 0 1", "x") == ["STORED"] * 2
    wait_for(lambda: ask(cache, "KEYS", "*") == [b"b"])
