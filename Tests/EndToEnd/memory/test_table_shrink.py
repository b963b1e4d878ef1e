"""The hash table follows the number of keys down."""

import pytest

from support.waiting import wait_for


def scan(client):
    """The keys, and the number of calls it took."""
    cursor, keys, calls = 0, [], 0
    while cursor != b"0":
        cursor, found = client.ask("SCAN", cursor)
        keys += found
        calls += 1
    return sorted(keys), calls


@pytest.mark.parametrize("removal", [("DEL",), ("PEXPIRE", "1"), ("MOVE", "1")], ids=lambda words: words[0])
def test_scan_is_short_once_most_keys_are_gone(start, removal):
    keys = [b"%05d" % number for number in range(20_000)]
    batches = [keys[first : first + 1000] for first in range(10, len(keys), 1000)]
    with start(cores=2).connect() as client:
        for batch in [keys[:10], *batches]:
            assert client.ask("MSET", *(word for key in batch for word in (key, "v"))) == b"OK"
        for batch in batches:
            assert set(client.pipeline([(removal[0], key, *removal[1:]) for key in batch])) == {b":1\r\n"}
        wait_for(lambda: scan(client)[1] <= 3, "SCAN still walks the large table")
        assert scan(client)[0] == keys[:10]
