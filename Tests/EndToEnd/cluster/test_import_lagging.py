"""Outside import mode the target expires keys and hash fields by its own clock, while the stream that still builds on them lags.

The import is frozen while the source runs random transactions, and until their short TTLs have passed. Time stands still in a
transaction, so on the source each write finds its value, and on the target it does not. A seed fixes all commands.
"""

import random
import time

import pytest

from support import settings
from support.digest import assert_same, digest
from support.freezing import frozen
from support.importing import AT_ONCE, BINARIES, following, is_in_import_mode, run
from support.resp import words
from support.routing import Client
from support.waiting import wait_for

pytestmark = pytest.mark.medium

SHORT_MILLIS, LONG_MILLIS = 100, 5_000_000
ROUNDS, GROUPS = 3, 400
# A group has two keys of one type, `a` and `b`. `f` and `g` are fields, `t` is a short or a long TTL, and `n` a number.
OF_ANY_TYPE = [
    "PEXPIRE {a} {t}", "PEXPIRE {a} {t}", "PEXPIRE {a} {t} GT", "PEXPIRE {a} {t} NX", "PERSIST {a}", "PERSIST {a}", "RENAME {a} {b}",
    "RENAMENX {a} {b}", "COPY {a} {b}", "COPY {a} {b} REPLACE", "DEL {a}"]
STRINGS = [
    "SET {a} {n} PX {t}", "SET {a} {n} KEEPTTL", "SET {a} {n} XX", "SET {a} {n} NX PX {t}", "INCR {a}", "INCRBYFLOAT {a} 1",
    "APPEND {a} {n}", "GETEX {a} PX {t}", "GETEX {a} PERSIST", "GETSET {a} {n}", "MSETEX 2 {a} 1 {b} 2 PX {t}",
    "MSETEX 2 {a} 1 {b} 2 KEEPTTL", "BITOP OR {b} {a} {b}"]
HASHES = [
    "HSET {a} {f} {n}", "HSET {a} {f} {n} {g} {n}", "HSETNX {a} {f} {n}", "HDEL {a} {f}", "HINCRBY {a} {f} 1", "HINCRBYFLOAT {a} {f} 1",
    "HPEXPIRE {a} {t} FIELDS 1 {f}", "HPEXPIRE {a} {t} FIELDS 2 {f} {g}", "HPEXPIRE {a} {t} GT FIELDS 2 {f} {g}",
    "HPERSIST {a} FIELDS 1 {f}", "HPERSIST {a} FIELDS 2 {f} {g}", "HSETEX {a} PX {t} FIELDS 1 {f} {n}",
    "HSETEX {a} KEEPTTL FIELDS 2 {f} {n} {g} {n}", "HSETEX {a} FXX PX {t} FIELDS 1 {f} {n}", "HSETEX {a} FNX PX {t} FIELDS 1 {f} {n}",
    "HGETEX {a} PX {t} FIELDS 1 {f}", "HGETEX {a} PERSIST FIELDS 1 {f}", "HGETDEL {a} FIELDS 1 {f}"]
LISTS = ["RPUSH {a} {n} {n}", "RPUSHX {a} {n}", "LPOP {a}", "LMOVE {a} {b} LEFT RIGHT", "LSET {a} 0 {n}", "SORT {a} STORE {b}"]
SETS = ["SADD {a} {f} {n}", "SREM {a} {f}", "SMOVE {a} {b} {f}", "SUNIONSTORE {b} {a} {b}", "SDIFFSTORE {b} {a} {b}"]
# The command that makes a key, and those that follow.
TYPES = [
    ("SET {a} {n}", STRINGS), *[("HSET {a} {f} {n} {g} {n}", HASHES)] * 4, ("RPUSH {a} {n} {n}", LISTS), ("SADD {a} {f} {g}", SETS)]


def transaction(group, chance):
    first, others = TYPES[group % len(TYPES)]
    lines = [first] * (chance.random() < 0.6) + [chance.choice(chance.choice((OF_ANY_TYPE, others, others))) for _ in range(6)]
    keys, filled = [f"group{group}:{number}" for number in range(2)], []
    for line in lines:
        a, b = keys if chance.random() < 0.8 else reversed(keys)
        f, g = chance.sample("xyz", 2)
        filled.append(line.format(a=a, b=b, f=f, g=g, t=chance.choice((SHORT_MILLIS, SHORT_MILLIS, LONG_MILLIS)), n=chance.randint(1, 99)))
    return filled


def write_and_wait_out(source, chance, history):
    with Client(source) as client:
        for group in range(GROUPS):
            history[group].append(lines := transaction(group, chance))
            # Some commands fail, such as the RENAME of a missing key.
            client.pipeline([words(line) for line in ["MULTI", *lines, "EXEC"]])
    end = time.time() + SHORT_MILLIS / 1000
    wait_for(lambda: time.time() > end)


def reclaimed(server):
    """Redis counts an expired field, and a hash that has only such, until a command has asked for it."""
    with Client(server) as client:
        client.pipeline([("HGET", key, field) for key in client.run("KEYS", "*") for field in "xyz"])
    return digest(server)


def import_behind_the_deadlines(start, source_kind, target_kind, seed):
    chance, history = random.Random(seed), [[] for _ in range(GROUPS)]
    source, target = start(AT_ONCE, binary=BINARIES[source_kind](), cores=2), start(binary=BINARIES[target_kind](), cores=2)
    # No deletion follows in the stream to hide a mistake.
    run(source, "DEBUG SET-ACTIVE-EXPIRE 0")
    run(target, f"DEBUG SET-ACTIVE-EXPIRE {seed % 2}")
    write_and_wait_out(source, chance, history)
    with following(target, source, "--database", 0) as tool:
        tool.wait_until_caught_up()
        assert not is_in_import_mode(target)
        for number in range(ROUNDS):
            with frozen(tool):
                write_and_wait_out(source, chance, history)
                run(source, f"SET round {number}")
            tool.wait_until(lambda number=number: run(target, "GET round") == [b"%d" % number])
        tool.finish()
    expected, found = reclaimed(source), reclaimed(target)
    for _, key in sorted(name for name in expected.keys() | found.keys() if expected.get(name) != found.get(name))[:3]:
        print(f"seed {seed}: {key} after", *history[int(key[5:].partition(b":")[0])], sep="\n  ")
    assert_same(expected, found)
    assert len(found) > GROUPS // 2 and "Copying again" not in tool.output


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize(("source", "target"), [("redis8", "coronet"), ("redis8", "redis8"), ("coronet", "redis8")])
def test_the_target_ends_equal_to_the_source(start, source, target, seed):
    import_behind_the_deadlines(start, source, target, seed)


@pytest.mark.long
@pytest.mark.parametrize("number", range(4))
@pytest.mark.parametrize(("source", "target"), [("redis8", "coronet"), ("redis8", "redis8"), ("coronet", "redis8"), ("coronet", "coronet")])
def test_the_target_ends_equal_to_the_source_from_new_seeds(start, source, target, number):
    import_behind_the_deadlines(start, source, target, settings.seed() + number)
