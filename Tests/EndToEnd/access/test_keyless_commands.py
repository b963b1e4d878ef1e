"""What a user who is confined to a database may do without naming a key. Every such command of the table needs a decision here."""

import pytest
from support.memcached import say, with_port
from support.replication import ask

# They show, move or replace the data of every database.
ALL_DATABASES = """flushall trimslots debug monitor sync psync replicaof slaveof failover region|hello region|activate slowlog|get
    commandlog|get hotkeys|count hotkeys|start hotkeys|stop hotkeys|get hotkeys|reset hotkeys|help cluster|flushslot"""
# Those of Memcached and of a cluster, which have only database 0.
FIRST_DATABASE = """mcflush cluster|countkeysinslot cluster|getkeysinslot cluster|addslots cluster|addslotsrange cluster|delslots
    cluster|delslotsrange cluster|flushslots cluster|setslot cluster|meet cluster|forget cluster|replicate cluster|replicas cluster|slaves
    cluster|failover cluster|reset cluster|bumpepoch cluster|set-config-epoch cluster|saveconfig cluster|count-failure-reports
    cluster|migrateslots cluster|getslotmigrations cluster|cancelslotmigrations cluster|syncslots"""
SELECTED_DATABASE = """keys randomkey scan dbsize flushdb lolwut lease.void tag.invalidate tag.invalidateprefix tag.apply function|delete
    function|flush function|load function|restore"""
# They reach no data, only the databases that they name, or only the keys that the user may read.
# A name stands for all its other subcommands.
NO_DATABASE = """acl asking auth bgrewriteaof bgsave client cluster|help cluster|info cluster|keyslot cluster|links cluster|myid
    cluster|myshardid cluster|nodes cluster|shards cluster|slot-stats cluster|slots command commandlog config discard echo exec function
    hello info lastsave latency mcstats memory module multi ping psubscribe publish pubsub punsubscribe quit readonly readwrite region|help
    replconf reset role save script select shutdown slowlog subscribe swapdb time unsubscribe unwatch wait waitaof object|help xgroup|help
    xinfo|help"""


def keyless(server):
    for entry in ask(server, "COMMAND"):
        for name, arity, *_, key_specs, _ in entry[9] or [entry]:
            if not key_specs:
                words = name.decode().split("|")
                yield name.decode(), words + ["x"] * (abs(arity) - len(words))


def test_each_is_confined_to_the_users_databases(start):
    server = start()
    for number in (0, 1):
        assert ask(server, "ACL", "SETUSER", f"in{number}", "on", "~*", "&*", "+@all", f"db={number}") == b"OK"
    # ACL DRYRUN has database 0 selected, so it cannot tell the selected one from the first.
    denied = [
        {name for name, words in keyless(server) if ask(server, "ACL", "DRYRUN", f"in{number}", *words) != b"OK"} for number in (0, 1)]
    assert denied[0] == set(ALL_DATABASES.split())
    assert denied[1] - denied[0] == set(f"{FIRST_DATABASE} {SELECTED_DATABASE}".split())
    undecided = {name for name, _ in keyless(server) if not {name, name.split("|")[0]} & set(NO_DATABASE.split())} - denied[1]
    assert not undecided
    with server.connect() as connection:
        assert ask(server, "ACL", "SETUSER", "in1", "nopass") == connection.ask("AUTH", "in1", "") == connection.ask("SELECT", 1) == b"OK"
        for name, words in keyless(server):
            if name in f"{FIRST_DATABASE} {SELECTED_DATABASE}".split():
                assert connection.command(*words).startswith(b"-NOPERM") == (name in FIRST_DATABASE.split()), name


@pytest.mark.parametrize("rules, call, is_allowed", [
    ("+@all -@admin", "MCSTATS", True), ("+@all -@admin", "MCSTATS reset", False), ("+mcstats +config|resetstat", "MCSTATS reset", True),
    ("+@write -restore", "RESTORE.PIECE key PROBE", False), ("+@write", "RESTORE.PIECE key PROBE", True),
    ("+@all -slowlog", "COMMANDLOG GET 1 slow", False), ("+@all -slowlog|get", "COMMANDLOG GET 1 large-request", False),
    ("+commandlog", "COMMANDLOG GET 1 slow", True), ("+@admin", "COMMANDLOG GET 1 slow", True),
])
def test_rules_for_redis_cover_the_commands_that_do_the_same(start, rules, call, is_allowed):
    server = start()
    assert ask(server, "ACL", "SETUSER", "app", "on", "nopass", "~*", *rules.split()) == b"OK"
    with server.connect() as connection:
        assert connection.ask("AUTH", "app", "") == b"OK"
        assert connection.command(*call.split()).startswith(b"-NOPERM") != is_allowed


def test_stats_reset_is_for_administrators(start):
    server = with_port(start)
    assert say(server, "stats reset") == ["RESET"]
    assert ask(server, "ACL", "SETUSER", "default", "-@admin") == b"OK"
    assert "NOPERM" in say(server, "stats reset")[0]


def test_disabling_slowlog_disables_commandlog(start):
    assert "unknown command" in ask(start({"rename-command": ["SLOWLOG", ""]}), "COMMANDLOG", "GET", 1, "slow")


def test_a_file_of_valkeys_may_rename_both(start, tmp_path):
    (tmp_path / "both.conf").write_text('rename-command SLOWLOG ""\nrename-command COMMANDLOG hidden\n')
    server = start({"include": tmp_path / "both.conf"})
    assert ask(server, "HIDDEN", "LEN", "slow") == 0 and "unknown command" in ask(server, "COMMANDLOG", "LEN", "slow")
