"""`coronet memcached`: memcached's flags, the lines of its packages and charts, and what is refused."""

import contextlib
import os
import pwd
import re
import shlex
import ssl
import stat
import subprocess
from pathlib import Path

import pytest

from support import settings
from support.memcached import Command, converse, exchange, packet, say, statistics, store
from support.ports import free_port
from support.replication import ask, wait_for_link
from support.resp import Connection, ConnectionClosed, ErrorReply
from support.server import directories
from support.tls import TLSConnection, identity
from support.waiting import wait_for

LOCAL = ["-l", "127.0.0.1", "-p", "{port}"]
WITH_RESP = ["--", "--port", "{resp}"]
MB = 1 << 20
TOO_LARGE = "SERVER_ERROR object too large for cache"
AS_NOBODY = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"] if os.geteuid() == 0 else []
SET, FLUSH, AUTH = 1, 8, 33

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")


def directives(server, names):
    return {name: ask(server, "CONFIG", "GET", name)[1].decode() for name in names}


def listeners(server):
    """The TCP addresses on which the process listens, as /proc writes them."""
    process, sockets = Path(f"/proc/{server.process.pid}"), set()
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            sockets.add(os.readlink(descriptor))
    rows = [line.split() for table in (process / "net").glob("tcp*") for line in table.read_text().splitlines()[1:]]
    return {row[1] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}


def loopback(port, last=1):
    return f"{last:02X}00007F:{port:04X}"


def refusal(*words, environment=None):
    """What the command says when it does not start. `--check-config` ends one that wrongly would."""
    words = [*map(str, words), *([] if "--" in words else ["--"]), "--check-config"]
    result = subprocess.run([settings.CORONET, "memcached", *words], env={**os.environ, **(environment or {})},
                            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    assert result.returncode in (1, 64), result
    # A usage text names every flag.
    return (result.stdout + result.stderr).partition("Usage:")[0]


def log_in(connection, credentials):
    return exchange(connection, f"set any 0 0 {len(credentials)}", credentials)


@pytest.fixture
def public():
    """A folder that every user may write to."""
    folder = directories.make()
    folder.chmod(0o777)
    return folder


def test_the_defaults_are_those_of_memcached():
    with Command(*LOCAL) as cache:
        shown = statistics(cache, "settings")
        expected = {"maxbytes": str(64 * MB), "maxconns": "1024", "tcp_backlog": "1024", "item_size_max": str(MB), "evictions": "on"}
        assert {name: shown[name] for name in expected} == expected
        assert 1 <= int(shown["num_threads"]) <= 4
        assert say(cache, *store("a", 1_000_000), *store("b", MB + 1), "append a 0 0 100000", "x" * 100_000) == [
            "STORED", TOO_LARGE, "NOT_STORED"]
        assert listeners(cache) == {loopback(cache.memcached[1])}


def test_it_starts_empty_and_writes_no_file(start):
    node = start()
    ask(node, "SET", "saved", "1")
    ask(node, "SAVE")
    snapshot = (node.directory / "dump.rdb").read_bytes()
    cache = Command(*LOCAL)
    (cache.directory / "dump.rdb").write_bytes(snapshot)
    for _ in range(2):
        cache.log.write_text("")
        with cache:
            assert say(cache, "get saved a", "flush_all 1000", *store("a", 1)) == ["END", "OK", "STORED"]
    assert {path.name for path in cache.directory.iterdir()} == {"log", "dump.rdb"}
    assert (cache.directory / "dump.rdb").read_bytes() == snapshot


@pytest.mark.parametrize("evicts", [True, False])
def test_a_full_cache(evicts):
    with Command(*LOCAL, "-m", 16, *([] if evicts else ["-M"])) as cache, Connection(cache.memcached) as connection:
        replies = {reply for number in range(600) for reply in exchange(connection, *store(f"page:{number}", 50_000))}
        assert replies == ({"STORED"} if evicts else {"STORED", "SERVER_ERROR out of memory storing object"})
        shown = statistics(cache)
        assert (int(shown["evictions"]) > 0) == evicts and 150 < int(shown["curr_items"]) < 400


TUNED = {"maxmemory": str(128 * MB), "maxmemory-policy": "noeviction", "maxclients": "77", "proto-max-bulk-len": str(2 * MB),
         "tcp-backlog": "99", "timeout": "3600", "loglevel": "notice"}


@pytest.mark.parametrize(("line", "expected"), [
    ("-m 128 -M -c 77 -I 2m -b 99 -o idle_timeout=3600 -v -U 0", TUNED),
    ("-Mvm128 -c77 -I2048K -b99 -oidle_timeout=3600", TUNED),
    ("'-m 128' -M '-c 77' '-I 2097152' '-b 99' '-o idle_timeout=3600' -v", TUNED),
    ("--memory-limit=128 --disable-evictions --conn-limit 77 --max-item-size=2M --listen-backlog=99 --extended idle_timeout=3600 "
     "--verbose --udp-port=0", TUNED),
    ("-m 32 -m 128m --conn=77 -vv", {"maxmemory": str(128 * MB), "maxclients": "77", "loglevel": "verbose"}),
    ("-vv --verbose", {"loglevel": "debug"}),
    ("", {"maxmemory-policy": "allkeys-s3fifo", "save": "", "appendonly": "no", "loglevel": "notice", "timeout": "0"}),
], ids=["short", "bundled", "with spaces", "long", "repeated", "counted", "none"])
def test_flags_become_directives(line, expected):
    with Command(*LOCAL, *shlex.split(line), *WITH_RESP) as cache:
        assert directives(cache, expected) == expected


def test_the_item_size():
    with Command(*LOCAL, "-I", "2m") as cache:
        assert say(cache, *store("a", 1_500_000), *store("a", 3_000_000), "mg a") == ["STORED", TOO_LARGE, "EN"]


@pytest.mark.parametrize("threads", [1, 200])
def test_threads_are_bounded_by_the_cpus_and_not_pinned(threads):
    allowed = os.sched_getaffinity(0)
    with Command(*LOCAL, "-t", threads) as cache:
        assert 1 <= int(statistics(cache)["threads"]) <= min(threads, len(allowed))
        tasks = Path(f"/proc/{cache.process.pid}/task").iterdir()
        assert all(os.sched_getaffinity(int(task.name)) == allowed for task in tasks)


@pytest.mark.parametrize("line", [
    "-p {port} -l 127.0.0.1,127.0.0.2",
    "--port={port} --listen=127.0.0.1 -l 127.0.0.2 -l 127.0.0.1",
    "-p {resp} -l 127.0.0.1:{port};127.0.0.2:{port}",
])
def test_lists_of_addresses(line):
    with Command(*line.split()) as cache:
        assert listeners(cache) == {loopback(cache.memcached[1], last) for last in (1, 2)}
        assert say(cache, "get a") == ["END"]


@pytest.mark.parametrize(("mask", "mode"), [([], 0o700), (["-a", "0770"], 0o770), (["--unix-mask=666"], 0o666)])
def test_a_unix_socket_replaces_tcp(public, mask, mode):
    path = public / "socket"
    with Command(*LOCAL, "-s", path, *mask) as cache:
        cache.memcached = str(path)
        assert say(cache, *store("a", 1)) == ["STORED"]
        assert stat.S_IMODE(path.stat().st_mode) == mode
        assert listeners(cache) == set()
        # For the other programs, `-a` is a password, which they hide.
        assert Path(f"/proc/{cache.process.pid}/cmdline").read_text().endswith("\0".join(cache.words) + "\0")


@needs_root
def test_root_becomes_the_user(public):
    user = pwd.getpwnam("nobody")
    with Command("-u", "nobody", "-s", public / "socket", "-P", public / "pid") as cache:
        assert wait_for(lambda: (public / "pid").exists() and (public / "pid").read_text()) == f"{cache.process.pid}\n"
        assert {(public / name).stat().st_uid for name in ("socket", "pid")} == {user.pw_uid}
        for task in Path(f"/proc/{cache.process.pid}/task").iterdir():
            status = {name: values for name, *values in map(str.split, (task / "status").read_text().splitlines())}
            assert (status["Uid:"], status["Gid:"], status["Groups:"]) == ([str(user.pw_uid)] * 4, [str(user.pw_gid)] * 4, [])
    assert "no-such-user" in refusal("-u", "no-such-user")


def test_a_pid_file_that_cannot_be_written_is_a_warning(tmp_path):
    with Command(*LOCAL, "-P", tmp_path / "missing/pid") as cache:
        cache.wait_for_log("missing/pid")
        assert say(cache, "get a") == ["END"]


def test_flush_all_can_be_disabled():
    with Command(*LOCAL, "-F") as cache, Connection(cache.memcached) as binary:
        stored, *refused = say(cache, *store("a", 1), "flush_all", "flush_all 1000")
        assert stored == "STORED" and ["_ERROR" in line for line in refused] == [True, True]
        assert converse(binary, packet(FLUSH))[0].status != 0
        assert say(cache, "mg a") == ["HD"]


def test_an_auth_file(tmp_path):
    (tmp_path / "users").write_bytes(b"shop:with space:and colon\r\nblog:other")
    with Command(*LOCAL, "-Y", tmp_path / "users", *WITH_RESP) as cache:
        for credentials in ("shop with space:and colon", "blog other"):
            with Connection(cache.memcached) as connection:
                for wrong in ("shop other", "default other"):
                    assert log_in(connection, wrong) == ["CLIENT_ERROR authentication failure"]
                assert exchange(connection, "get a") == ["CLIENT_ERROR unauthenticated"]
                assert log_in(connection, credentials) == ["STORED"]
                assert exchange(connection, *store("a", 1), "touch a 0", "mg a", "flush_all", "stats reset", "version")[:-1] == [
                    "STORED", "TOUCHED", "HD", "OK", "RESET"]
        with cache.connect() as connection:
            assert connection.ask("GET", "a").startswith("NOAUTH")
            assert connection.ask("AUTH", "blog", "other") == b"OK"
            denied = connection.ask("CONFIG", "SET", "maxmemory", 0)
            assert isinstance(denied, ErrorReply) and denied.startswith("NOPERM")


@pytest.mark.parametrize("text", ["", "xyzzy\n", "shop:\n", "shop:right\n:xyzzy\n", None])
def test_a_malformed_or_missing_auth_file_is_refused(tmp_path, text):
    if text is not None:
        (tmp_path / "users").write_text(text)
    said = refusal("-Y", tmp_path / "users")
    assert "-Y" in said and "xyzzy" not in said


@pytest.mark.parametrize("source", ["MEMCACHED_SASL_PWDB", "requirepass"])
def test_sasl(tmp_path, source):
    (tmp_path / "users").write_text("default:secret\n")
    words, environment = (["--", "--requirepass", "secret"], {}) if source == "requirepass" else ([], {source: str(tmp_path / "users")})
    with Command(*LOCAL, "-S", "-B", "binary", *words, environment=environment) as cache, Connection(cache.memcached) as connection:
        write = packet(SET, b"a", bytes(8))
        logins = [packet(AUTH, b"PLAIN", value=b"\0default\0" + password) for password in (b"wrong", b"secret")]
        assert [each.status for each in converse(connection, write, logins[0], logins[1], write)] == [0x20, 0x20, 0, 0]


def tls_flags():
    own = identity()
    return ["-Z", "-o", f"ssl_chain_cert={own.cert},ssl_key={own.key}", "-o", f"ssl_ca_cert={own.ca}"]


def serves_over_tls(cache, context):
    try:
        with TLSConnection(cache.memcached, context) as connection:
            return exchange(connection, "get a") == ["END"]
    except (ssl.SSLError, ConnectionError, ConnectionClosed):
        return False


@pytest.mark.parametrize(("mode", "directive"), [(None, "no"), (0, "no"), (1, "optional"), (2, "yes"), (3, "yes")])
def test_tls_and_client_certificates(mode, directive):
    with Command(*LOCAL, *tls_flags(), *([] if mode is None else ["-o", f"ssl_verify_mode={mode}"]), *WITH_RESP) as cache:
        assert directives(cache, ["tls-auth-clients"]) == {"tls-auth-clients": directive}
        assert serves_over_tls(cache, identity().context())
        assert serves_over_tls(cache, identity().context(shows_certificate=False)) == (directive != "yes")


@pytest.mark.parametrize(("option", "accepted"), [
    ("ssl_min_version=3", []), ("ssl_ciphers=ECDHE-ECDSA-AES256-GCM-SHA384", ["ECDHE-ECDSA-AES256-GCM-SHA384"])])
def test_tls_versions_and_ciphers(option, accepted):
    def tls_1_2(cipher):
        context = identity().context()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(cipher)
        return context

    with Command(*LOCAL, *tls_flags(), "-o", f"{option},ssl_keyformat=1,ssl_session_cache") as cache:
        assert serves_over_tls(cache, identity().context())
        ciphers = ["ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"]
        assert [cipher for cipher in ciphers if serves_over_tls(cache, tls_1_2(cipher))] == accepted


def test_what_tunes_internals_is_named_once():
    flags = "-f 1.1 -n 72 -R 40 -N 1 -L -C -B ascii".split()
    options = """modern no_modern hashpower=20 no_hashexpand hash_algorithm=xxh3 slab_reassign no_slab_reassign slab_automove=2
        no_slab_automove slab_automove_ratio=0.5 slab_automove_window=30 slab_automove_freeratio=0.1 slab_sizes=96-200 slab_chunk_max=512
        no_chunked_items lru_crawler no_lru_crawler lru_crawler_sleep=10 lru_crawler_tocrawl=5 lru_maintainer no_lru_maintainer
        hot_lru_pct=10 warm_lru_pct=30 hot_max_factor=0.1 warm_max_factor=1.5 temporary_ttl=60 tail_repair_time=100 inline_ascii_resp
        no_inline_ascii_resp resp_obj_mem_limit=1 no_drop_privileges relaxed_privileges maxconns_fast no_maxconns_fast read_buf_mem_limit=9
        watcher_logbuf_size=64 worker_logbuf_size=64 ssl_wbuf_size=32 ssl_kernel_tls track_sizes""".split()
    with Command(*LOCAL, *flags, "-W", "-o", ",".join(options), "-f", 1.2, "-o", "modern") as cache:
        assert say(cache, "get a") == ["END"]
    said = re.findall(r"[-\w]+", " ".join(line for line in cache.whole_log().splitlines() if "without effect" in line))
    names = [flag for flag in flags if flag.startswith("-")] + [option.partition("=")[0] for option in options]
    assert [name for name in names if said.count(name) != 1] == []


REFUSED = {
    "-U 11211": "-U", "--udp-port=11211": "-U", "-d": "-d", "-e /cache/state": "-e", "--memory-file=/cache/state": "-e", "-A": "-A",
    "-X": "-X", "-k": "-k", "-r": "-r", "-D :": "-D", "-S": "-S", "-Z": "ssl_chain_cert", "-j": "-j", "--unheard-of": "unheard-of",
    "-o modern,ext_path=/cache/file:1G": "ext_path", "-o ext_wbuf_size=8": "ext_wbuf_size", "-o proxy_config=routelib": "proxy_config",
    "-o drop_privileges": "drop_privileges", "-o sock_cookie_id=1": "sock_cookie_id", "-o ssl_keyformat=2": "ssl_keyformat",
    "-o unheard_of": "unheard_of", "-o idle_timeout": "idle_timeout", "-o ssl_verify_mode=4": "ssl_verify_mode",
    "-l 127.0.0.1:11211,127.0.0.1:11212": "-l", "-l notls:127.0.0.1:11211": "notls", "-l proto[ascii]:127.0.0.1:11211": "proto",
    "-p -1": "-p", "-p x": "-p", "-m 4g": "-m", "-m 0": "-m", "-c 0": "-c", "-t 0": "-t", "-B morse": "-B", "-s socket -a 9": "-a",
    "-I 512k": "-I", "-I 33m": "-I", "-m 4096 -I 1024m": "-I", "-- --maxmemory much": "maxmemory",
}


@pytest.mark.parametrize("line", REFUSED)
def test_a_refusal_names_the_flag(line):
    assert re.search(rf"(?<![-\w])(--)?{REFUSED[line]}\b", refusal(*line.split()))


def test_a_port_file_is_refused(tmp_path):
    assert "MEMCACHED_PORT_FILENAME" in refusal(environment={"MEMCACHED_PORT_FILENAME": str(tmp_path / "ports")})


@pytest.mark.parametrize(("flag", "word"), [("-h", "--memory-limit"), ("--help", "--memory-limit"), ("-V", "coronet")])
def test_help_and_version(flag, word):
    assert word in subprocess.check_output([settings.CORONET, "memcached", flag], text=True, timeout=60)


@needs_root
def test_debians_file(public):
    """The installed file. The flags after it keep the test off memcached's port and out of /run."""
    with Command("/etc/memcached.conf", "-p", "{port}", "-P", public / "pid") as cache:
        assert statistics(cache, "settings")["maxbytes"] == str(64 * MB)
        assert loopback(cache.memcached[1]) in listeners(cache) and f"00000000:{cache.memcached[1]:04X}" not in listeners(cache)
        assert wait_for(lambda: (public / "pid").exists() and (public / "pid").read_text()) == f"{cache.process.pid}\n"
        assert (public / "pid").stat().st_uid == pwd.getpwnam("memcache").pw_uid


def test_a_file_of_flags(tmp_path):
    file = tmp_path / "memcached.conf"
    file.write_text(f"# -k\n-d\n\nlogfile {tmp_path}/log\n  -m 128  # megabytes\n-c 50 -M\n--max-item-size=2m\n")
    with Command(file, *LOCAL, "-c", 77, *WITH_RESP) as cache:
        names = ["maxmemory", "maxmemory-policy", "maxclients", "proto-max-bulk-len"]
        assert directives(cache, names) == {name: TUNED[name] for name in names}
    assert list(tmp_path.iterdir()) == [file]
    for text, name in (("-U 11211\n", "-U"), ("maxmemory 1gb\n", "maxmemory")):
        file.write_text(text)
        assert name in refusal(file)
    assert "missing.conf" in refusal(tmp_path / "missing.conf")


@pytest.mark.parametrize(("line", "megabytes", "item_megabytes"), [
    ("-u nobody -m 64 -c 1024", 64, 1),
    ("--memory-limit=64 --conn-limit=2048 --threads=4", 64, 1),
    ("-u memcached -v -m 128 -c 2000 -t 4 -I 8388608", 128, 8),
    ("'-m 8192' --extended=modern,track_sizes '-I 5m' '-c 16384' -v '-u 11211'", 8192, 5),
], ids=["Fedora", "official image", "Bitnami", "Loki and Mimir"])
def test_the_lines_of_images_and_charts(line, megabytes, item_megabytes):
    """They do not run as root, so `-u` has no effect, whatever it names. This user may not enter the working directory."""
    with Command(*shlex.split(line), *LOCAL, launcher=AS_NOBODY) as cache:
        shown = statistics(cache, "settings")
        assert (int(shown["maxbytes"]), int(shown["item_size_max"])) == (megabytes * MB, item_megabytes * MB)
        assert say(cache, *store("a", item_megabytes * 1_000_000), "mg a") == ["STORED", "HD"]


def test_directives_override_flags_and_open_further_ports():
    metrics = free_port()
    with Command(*LOCAL, "-m", 128, *WITH_RESP, "--maxmemory", "32mb", "--metrics-port", metrics, "--cpus", 0) as cache:
        assert say(cache, *store("a", 1)) == ["STORED"]
        assert ask(cache, "GET", "a") == b"x"
        assert (statistics(cache)["limit_maxbytes"], statistics(cache)["threads"]) == (str(32 * MB), "1")
        assert listeners(cache) == {loopback(port) for port in (cache.memcached[1], cache.port, metrics)}


def test_save_points_bring_a_snapshot_back():
    cache = Command(*LOCAL, "--", "--save", 3600, 1)
    for reply in ("STORED", "NOT_STORED"):
        cache.log.write_text("")
        with cache:
            assert say(cache, "add a 0 0 1", "x") == [reply]


def test_a_replica():
    with Command(*LOCAL, *WITH_RESP) as primary:
        say(primary, "set a 7 0 1", "x")
        with Command(*LOCAL, *WITH_RESP, "--replicaof", *primary.address) as replica:
            wait_for_link(replica)
            assert say(replica, "mg a f v") == ["VA 1 f7", "x"]
