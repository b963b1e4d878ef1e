"""KEYS and ARGV: scripts reuse the tables, and must not be able to tell."""

import pytest


@pytest.mark.parametrize("change", [
    "", "T[1] = nil", "T[1] = {}", "T[#T + 1] = 'more'", "T.field = 'secret'", "T[0] = 'zero'", "table.remove(T)",
    "T[100] = 1 T[100] = nil",
    "setmetatable(T, {__index = function() return 'secret' end})", "T.a = 1 T.a = nil", "T.a = 1 error('stop')", "collectgarbage()",
])  # fmt: skip
def test_a_script_sees_nothing_of_the_arguments_of_the_one_before(node1, change):
    show = """local seen = {}
        for _, T in ipairs({KEYS, ARGV}) do
            for key, value in pairs(T) do seen[#seen + 1] = key .. '=' .. tostring(value) end
            seen[#seen + 1] = #T .. tostring(getmetatable(T)) .. tostring(T.missing)
        end
        return seen"""
    with node1.connect() as connection:
        for before in range(3):
            for after in range(3):
                connection.ask("EVAL", f"for _, T in ipairs({{KEYS, ARGV}}) do {change} end", before, *["old"] * 2 * before)
                one = [*(b"%d=new" % (index + 1) for index in range(after)), b"%dnilnil" % after]
                assert connection.ask("EVAL", show, after, *["new"] * 2 * after) == one + one


def test_a_function_may_keep_its_arguments(start):
    library = "#!lua name=l\nlocal kept redis.register_function('f', function(keys, args) kept = kept or args return kept end)"
    with start().connect() as connection:
        connection.ask("FUNCTION", "LOAD", library)
        assert [connection.ask("FCALL", "f", 0, word) for word in ("first", "second")] == [[b"first"]] * 2
