"""The line of Redis's log for which test harnesses wait."""

from support.append_log import accepts_connections, start_in, write_snapshot
from support.waiting import wait_for

READY = "* Ready to accept connections"


def test_the_line_comes_once_and_only_when_the_data_is_loaded(folder):
    write_snapshot(folder / "dump.rdb", 1000)
    server = start_in(folder, wait=False, appendonly="no", debug_hold_load="yes")
    wait_for(lambda: accepts_connections(server), "the node does not listen")
    server.wait_for_log("listening on")
    with server.connect() as connection:
        assert connection.ask("DBSIZE").startswith("LOADING") and READY not in server.log.read_text()
        assert connection.ask("DEBUG", "POINT", "RELEASE") == b"OK"
        server.wait_for_log(READY)
        assert connection.ask("DBSIZE") == 1000 and server.log.read_text().count(READY) == 1
    server.stop()
