"""Flags of the meta protocol: those that Debian's memcached is too old for, and those that are refused."""

import re
import string

import pytest

from support.memcached import say, with_port
from support.replication import advance_clocks, ask, assert_copies, follow

# By protocol.txt. `md x F` is not there, but memcached implements it.
FLAGS = {"mg": "bcCfhklOqstuvENRTLP", "ms": "bcCEFIkOqsTMNLP", "md": "bCEFIkOqTxLP", "ma": "bCENJDTMOqtcvkLP", "me": "bLP"}
KEEP_ACCESS_TIMES = ["noeviction", "allkeys-lru", "volatile-lru", "allkeys-random", "volatile-random", "volatile-ttl", "allkeys-s3fifo"]
OTHER_POLICIES = ["allkeys-lfu", "volatile-lfu", "allkeys-lrm", "volatile-lrm"]


@pytest.fixture
def cache(start):
    return with_port(start, cores=2)


def in_thousands(lines):
    """Rounds the TTLs."""
    return [re.sub(r" t(\d+)", lambda ttl: f" t{round(int(ttl[1]), -3)}", line) for line in lines]


@pytest.mark.parametrize("size", [1, 500_000])
def test_mg_leaves_out_a_value_that_the_client_has(cache, size):
    value = "x" * size
    for key in "abcd":
        token = say(cache, f"ms {key} {size} c F7", value)[0].removeprefix("HD c")
        assert say(cache, f"mg {key} v C{token}", f"mg {key} q C{token} v s f c") == ["HD", f"HD s{size} f7 c{token}"]
        assert in_thousands(say(cache, f"mg {key} v C{token} T5000", f"mg {key} t")) == ["HD", "HD t5000"]
        assert say(cache, f"mg {key} v C1", f"mg {key} C1") == [f"VA {size}", value, "HD"]
        assert say(cache, f"ms {key} {size}", value, f"mg {key} v C{token}") == ["HD", f"VA {size}", value]
        assert say(cache, f"md {key}", f"mg {key} v C{token}") == ["HD", "EN"]
    assert say(cache, "mg e N1000 E5 C5 v", "md e I E6", "mg e v C6") == ["HD W", "HD", "HD X W"]


def test_the_token_0_matches_nothing(cache, start):
    """It is what a replica shows for every value."""
    replica = follow(with_port(start), cache)
    assert say(cache, "ms a 1", "x", "mg a v C0", "ms a 1 I C0", "y", "mg a v") == ["HD", "VA 1", "x", "EX", "VA 1", "x"]
    assert_copies(cache, replica)
    assert say(replica, "mg a v c C0") == ["VA 1 c0", "x"]


def test_a_quiet_ma_returns_the_value_of_a_new_counter(cache):
    assert say(cache, "ma a q v N0 J5", "ma a q v N0 J5", "ma b q N0", "ma c q v", "mg a v") == ["VA 1", "5", "NF", "VA 1", "6"]


def test_the_flags_of_ma_take_effect_from_left_to_right(cache):
    assert in_thousands(say(cache, "ma a T5000 N1000 t", "ma b N1000 T5000 t", "ma a t T5000", "ma a T3000 N1000 t")) == [
        "HD t1000", "HD t5000", "HD t1000", "HD t3000"]
    assert in_thousands(say(cache, "ma a t T5000 E7 c")) == ["HD t3000 c7"]


@pytest.mark.parametrize("verb", FLAGS)
def test_a_flag_of_another_command_is_refused(cache, verb):
    def request(letter):
        key, token = "aw==" if letter == "b" else "k", {"M": "S" if verb == "ms" else "I"}.get(letter, "1000" * (letter in "CDEFJNORTLP"))
        return [f"ms {key} 1 {letter}{token}", "2"] if verb == "ms" else [f"{verb} {key} {letter}{token}"]

    accepted = ""
    for letter in string.ascii_letters:
        _, *replies = say(cache, "set k 0 0 1", "1", *request(letter), "get k")
        if replies[0].startswith("CLIENT_ERROR"):
            assert replies == ["CLIENT_ERROR invalid flag", "VALUE k 0 1", "1", "END"], letter
        else:
            accepted += letter
    assert sorted(accepted) == sorted(FLAGS[verb])


def test_the_time_since_the_last_access_is_true_or_not_given(cache):
    """The clock moves in steps of 10,000 seconds, so the time that the test takes is rounded away."""
    for policy in KEEP_ACCESS_TIMES + OTHER_POLICIES:
        assert ask(cache, "CONFIG", "SET", "maxmemory-policy", policy) == b"OK"
        assert say(cache, "delete a noreply", "set a 0 0 1", "x") == ["STORED"]
        for request, steps in [("mg a l u", 1), ("mg a l", 2), ("mg a l", 1), ("get a", None), ("me a", 1), ("mg a l", 2)]:
            advance_clocks(10_000_000, cache)
            shown = [round(int(seconds) / 10_000) for seconds in re.findall(r" (?:l|la=)(\d+)", say(cache, request)[0])]
            assert shown == [steps] or not shown and (steps is None or policy in OTHER_POLICIES), (policy, request)
        assert say(cache, "mg a h", "ms a 1", "y", "mg a h u", "mg a h", "mg a h") == ["HD h1", "HD", "HD h0", "HD h0", "HD h1"]
