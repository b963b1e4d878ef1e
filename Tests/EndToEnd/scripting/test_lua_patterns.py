"""Lua's string patterns give Redis's results and errors, and a match that backtracks can be killed."""

import random

import pytest
from support import settings
from support.resp import ErrorReply, encode
from support.waiting import wait_for

PIECES = [
    *"aaabb1 ..**++--??()()^$[]%", "\0", "\xe9", "()", "(.)", "(a*)", "(.-)", "%1", "%2", "%0", "%b()", "%baa", "%b", "%f[%w]",
    "%f[^a]", "%f[%z]", "%f", "[ab]", "[^ab]", "[a-c]", "[a-]", "[]]", "[^]a]", "[%]]", "[%a-z]", "[+-%]]", "[\x80-\xff]", "%.", "%%", "%(",
    *(f"%{name}" for name in "acdlpsuwxzACDLPSUWXZgG"),
]
# Every result as text, so that nil, positions and errors can be told apart.
SCRIPT = """
local subject, pattern, template, number = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4])
local function shown(...)
    local words = {}
    for index = 1, select('#', ...) do words[index] = type((select(index, ...))) .. ':' .. tostring((select(index, ...))) end
    return table.concat(words, ' ')
end
local function all()
    local found, next_match = {}, string.gmatch(subject, pattern)
    repeat found[#found + 1] = shown(next_match()) until found[#found] == ''
    return table.concat(found, ',')
end
return {
    shown(pcall(string.find, subject, pattern, number)), shown(pcall(string.find, subject, pattern, number, true)),
    shown(pcall(string.match, subject, pattern, number)), (shown(pcall(all)):gsub('@?user_script:%d+: ', '')),
    shown(pcall(string.gsub, subject, pattern, template, number)), shown(pcall(string.gsub, subject, pattern, shown)),
    shown(pcall(string.gsub, subject, pattern, {a = 'A', b = false, [1] = 7, ['1'] = {}})),
    shown(pcall(string.gsub, subject, pattern, true)),
}"""


def test_random_patterns_match_as_in_redis(node1, oracle):
    chance = random.Random(seed := settings.seed())
    print("seed", seed)

    def text(pieces, most):
        return "".join(chance.choices(pieces, k=chance.randint(0, most))).encode("latin-1")

    with node1.connect(timeout=60) as ours, oracle.connect(timeout=60) as theirs:
        digest = ours.ask("SCRIPT", "LOAD", SCRIPT)
        assert theirs.ask("SCRIPT", "LOAD", SCRIPT) == digest
        for _ in range(settings.scaled(20, 1000)):
            calls = [
                ("EVALSHA", digest, 0, text("aaaabbb1 A()]-.\0\xe9", 10), text(PIECES, 5), text(["x", "%", "%0", "%1", "%2", "%%"], 3),
                 chance.choice(["", "", "", 0, 1, 2, 5, -1, -3, 20, -20]))
                for _ in range(250)
            ]
            for call, found, expected in zip(calls, ours.pipeline(calls), theirs.pipeline(calls), strict=True):
                assert found == expected and found.startswith(b"*8"), call[3:]


@pytest.mark.parametrize(("expression", "error"), [
    ("('a'):rep(40):match(('(a)'):rep(33))", "too many captures"),
    ("('a'):match(('a?'):rep(5001))", "pattern too complex"),
    ("('a'):rep(5000):match(('a?'):rep(5000)):len()", None),
])
def test_the_limits_of_a_pattern(node1, expression, error):
    with node1.connect() as connection:
        reply = connection.ask("EVAL", f"return {expression}", 0)
    assert error in reply if error else reply == 5000


@pytest.mark.parametrize("call", [
    "s:find(p)", "s:match(p)", "s:gmatch(p)()", "s:gsub(p, '')", "pcall(string.find, s, p)", "coroutine.wrap(function() s:match(p) end)()",
    "s:find(('a-'):rep(30) .. 'b')", "s:find(('a?'):rep(60) .. s .. 'b')", "('('):rep(1e7):find('%b()')", "s:rep(1e5):find('(a*)%1b')",
])
def test_a_match_that_backtracks_can_be_killed(start, call):
    node = start({"busy-reply-threshold": 20})
    with node.connect() as caller, node.connect() as other:
        caller.send(encode("EVAL", f"local s, p = ('a'):rep(60), ('a*'):rep(30) .. 'b' return {call}", 0))
        wait_for(lambda: isinstance(other.ask("PING"), ErrorReply))
        assert other.ask("SCRIPT", "KILL") == b"OK"
        assert b"killed" in caller.read()
        assert other.ask("EVAL", "return ('abc'):match('b.')", 0) == b"bc"
