"""One node with TLS: real clients, refused connections, reloads."""

import contextlib
import functools
import random
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis as redis_py

from support import settings
from support.freezing import frozen
from support.ports import free_port
from support.replication import writes_paused
from support.resp import Connection, ConnectionClosed, ErrorReply, encode
from support.server import Server, raise_file_limit
from support.tls import Authority, Identity, TLSConnection, TLSOnly, authority, expired, identity, openssl, stranger
from support.waiting import wait_for


@pytest.fixture(scope="module", params=["auto", "epoll"])
def secure(request):
    with TLSOnly(cores=2, directives={"io-backend": request.param}) as server:
        yield server


@pytest.fixture
def both():
    """Administered through its plain port."""
    port = free_port()
    with Server(cores=2, directives={"tls-port": port, **identity().directives}) as server, server.connect() as admin:
        server.tls_address, server.ask = ("127.0.0.1", port), admin.ask
        yield server


def run(*command, stdin="", status=0):
    result = subprocess.run(list(map(str, command)), input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
    assert result.returncode == status, result.stdout
    return result.stdout


def is_served(address, context=None):
    try:
        with TLSConnection(address, context) as connection:
            return connection.ask("PING") == b"PONG"
    except (ssl.SSLError, ConnectionError, ConnectionClosed):
        return False


def served_name(address):
    with TLSConnection(address) as connection:
        return connection.socket.getpeercert()["subject"][0][0][1]


def test_real_clients(secure):
    own = identity()
    assert run("redis-cli", "-p", secure.port, *own.flags, "SET", "a", "1") == "OK\n"
    with redis_py.Redis("127.0.0.1", secure.port, ssl=True, ssl_ca_certs=own.ca, ssl_certfile=own.cert, ssl_keyfile=own.key) as client:
        assert client.get("a") == b"1"
        assert client.info("server")["tcp_port"] == secure.port
    client = ["openssl", "s_client", "-connect", f"127.0.0.1:{secure.port}", "-CAfile", own.ca, "-cert", own.cert, "-key", own.key]
    for version in ("-tls1_2", "-tls1_3"):
        # It fails if the server closes without close_notify.
        assert "$1\n1\n+OK\n" in run(*client, version, "-quiet", "-verify_return_error", stdin="GET a\r\nQUIT\r\n")
    assert "GET" in run("redis-benchmark", "-p", secure.port, *own.flags, "-t", "set,get", "-n", 500, "-c", 5, "-P", 4, "-q")


def test_values_of_every_size_in_one_pipeline(secure):
    generator = random.Random(1)
    sizes = [0, 1, 16383, 16384, 16385, 32768, 49153, 262144, 262145, 3 << 20] + [generator.randrange(70_000) for _ in range(60)]
    values = [generator.randbytes(size) for size in sizes]
    with secure.connect() as connection:
        connection.send(b"".join(encode("SET", f"k{index}", value) for index, value in enumerate(values)))
        assert connection.read_many(len(values)) == [b"+OK\r\n"] * len(values)
        connection.send(b"".join(encode("GET", f"k{index}") for index in range(len(values))))
        assert connection.read_many(len(values)) == [b"$%d\r\n%b\r\n" % (len(value), value) for value in values]


def repeated_after_a_stall(test):
    """A node ends a handshake after 10 s on its monotonic clock. A run that took longer and lost its connection proves nothing."""
    @functools.wraps(test)
    def repeated(**fixtures):
        for _ in range(2):
            began = time.monotonic()
            try:
                return test(**fixtures)
            except (ConnectionError, ssl.SSLWantReadError):
                if time.monotonic() - began < 10:
                    raise
        return test(**fixtures)

    return repeated


class ByHand:
    """A client whose ciphertext the test cuts as it likes."""

    def __init__(self, address):
        self.socket = socket.create_connection(address, 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = identity().context().wrap_bio(self.incoming, self.outgoing, server_hostname=address[0])

    def shake_hands(self, piece=1 << 20):
        """The client's last messages stay in `outgoing`."""
        while True:
            try:
                return self.tls.do_handshake()
            except ssl.SSLWantReadError:
                self.flush(piece)
                received = self.socket.recv(1 << 16)
                if not received:
                    raise ConnectionResetError from None
                self.incoming.write(received)

    def flush(self, piece=1 << 20):
        while data := self.outgoing.read(piece):
            self.socket.sendall(data)

    def read_to_close(self):
        with self.socket:
            while data := self.socket.recv(1 << 16):
                self.incoming.write(data)
        text = b""
        with contextlib.suppress(ssl.SSLZeroReturnError):
            while data := self.tls.read(1 << 16):
                text += data
        return text


@pytest.mark.parametrize("piece", [1, 1 << 20])
@pytest.mark.parametrize("ending", ["close_notify", "fin"])
@repeated_after_a_stall
def test_requests_that_come_with_the_handshake_and_the_close_are_answered(secure, piece, ending):
    client = ByHand(secure.address)
    client.shake_hands(piece)
    client.tls.write(encode("SET", "b", "2") + encode("GET", "b"))
    if ending == "close_notify":
        with pytest.raises(ssl.SSLWantReadError):
            client.tls.unwrap()
    client.flush(piece)
    if ending == "fin":
        client.socket.shutdown(socket.SHUT_WR)
    assert client.read_to_close() == b"+OK\r\n$1\r\n2\r\n"


@repeated_after_a_stall
def test_a_damaged_record_is_not_executed(secure):
    client = ByHand(secure.address)
    client.shake_hands()
    client.flush()
    client.tls.write(encode("SET", "damaged", "1"))
    record = bytearray(client.outgoing.read())
    record[-1] ^= 1
    client.socket.sendall(record)
    with pytest.raises(ssl.SSLError, match="bad record mac"):
        client.read_to_close()
    secure.wait_for_log("bad record mac")
    with secure.connect() as connection:
        assert connection.ask("EXISTS", "damaged") == 0


def test_a_pipeline_that_waits_behind_a_pause_loses_nothing(secure):
    count, value = 300, b"v" * 20_000
    with secure.connect(timeout=60) as client, ThreadPoolExecutor(1) as pool:
        with writes_paused(secure, least_bytes=1000):
            sending = pool.submit(client.send, encode("DEL", "long") + encode("APPEND", "long", value) * count)
        sending.result()
        assert client.read_many(count + 1)[-1] == b":%d\r\n" % (count * len(value))


def test_each_refusal_is_logged_with_its_cause(secure):
    for context, cause in [
        (expired().context(), "certificate has expired"),
        (stranger().context(), "unable to get local issuer certificate"),
        (identity().context(shows_certificate=False), "peer did not return a certificate"),
    ]:
        assert not is_served(secure.address, context)
        secure.wait_for_log(cause)
    with Connection(secure.address) as plain:
        plain.send(encode("SET", "plain", "1"))
        assert plain.read_to_close() == b""
        secure.wait_for_log(f"from 127.0.0.1:{plain.socket.getsockname()[1]} closed: plain text on a TLS port")
    with secure.connect() as connection:
        assert connection.ask("EXISTS", "plain") == 0


def test_a_flood_of_one_failure_hides_no_other():
    with TLSOnly() as server:
        for _ in range(150):
            with Connection(server.address) as plain:
                plain.send(b"PING\r\n")
                assert plain.read_to_close() == b""
        assert not is_served(server.address, expired().context())
        server.wait_for_log("certificate has expired")
        with server.connect() as connection:
            expiry = ssl.cert_time_to_seconds(connection.socket.getpeercert()["notAfter"])
        info = server.info("coronet")
        assert int(info["tls_handshakes_started"]) > int(info["tls_failures"]) >= 151
        assert int(info["tls_certificate_expiry_time"]) == expiry


@pytest.mark.medium
@repeated_after_a_stall
def test_clients_are_served_during_a_handshake_storm(secure):
    count = settings.by_tier(60, 2000)
    raise_file_limit(count + 500)
    with secure.connect() as steady:
        clients = [ByHand(secure.address) for _ in range(min(count, 200))]
        for client in clients:
            with pytest.raises(ssl.SSLWantReadError):
                client.tls.do_handshake()
            client.flush()
        assert steady.ask("PING") == b"PONG"
        # Half of them leave in the middle.
        for client in clients[::2]:
            client.socket.close()
        for client in clients[1::2]:
            client.shake_hands()
            client.tls.write(encode("QUIT"))
            client.flush()
            assert client.read_to_close() == b"+OK\r\n"
    load = ["--connections", count, "--requests", 10 * count, "--warmup", 0, "--keys", 4 * count, "--verify", "--key-prefix", "storm:"]
    run(settings.CORONET, "bench", "--port", secure.port, *identity().flags, *load)


@pytest.mark.quick("auto")
@repeated_after_a_stall
def test_no_handshake_is_computed_for_a_client_that_has_left(secure):
    with frozen(secure):
        clients = [ByHand(secure.address) for _ in range(100)]
        for client in clients:
            with pytest.raises(ssl.SSLWantReadError):
                client.tls.do_handshake()
            client.flush()
        # Closed for sending only, so that what the node answers can be seen.
        for client in clients[::2]:
            client.socket.shutdown(socket.SHUT_WR)
    for client in clients[::2]:
        with client.socket:
            assert client.socket.recv(1) == b""
    for client in clients[1::2]:
        client.shake_hands()
        client.tls.write(encode("QUIT"))
        client.flush()
        assert client.read_to_close() == b"+OK\r\n"


@pytest.mark.long
def test_a_silent_client_is_closed(secure):
    with Connection(secure.address) as silent:
        assert silent.read_to_close(60) == b""
    secure.wait_for_log("the handshake timed out")


def test_client_certificates_can_be_optional(both):
    anonymous = identity().context(shows_certificate=False)
    for mode, served in [("optional", [True, False]), ("no", [True, True]), ("yes", [False, False])]:
        assert both.ask("CONFIG", "SET", "tls-auth-clients", mode) == b"OK"
        assert [is_served(both.tls_address, context) for context in (anonymous, stranger().context())] == served, mode


def test_protocols_and_ciphers(both):
    def negotiated(highest):
        context = identity().context()
        context.maximum_version = highest
        with TLSConnection(both.tls_address, context) as connection:
            return connection.socket.cipher()[0]

    old, new = "ECDHE-ECDSA-CHACHA20-POLY1305", "TLS_AES_128_GCM_SHA256"
    assert both.ask("CONFIG", "SET", "tls-ciphers", old + ":ECDHE-ECDSA-AES256-GCM-SHA384", "tls-ciphersuites", new) == b"OK"
    assert negotiated(ssl.TLSVersion.TLSv1_3) == new
    assert negotiated(ssl.TLSVersion.TLSv1_2) != old
    assert both.ask("CONFIG", "SET", "tls-prefer-server-ciphers", "yes") == b"OK"
    assert negotiated(ssl.TLSVersion.TLSv1_2) == old
    assert both.ask("CONFIG", "SET", "tls-protocols", "TLSv1.3") == b"OK"
    with pytest.raises(ssl.SSLError):
        negotiated(ssl.TLSVersion.TLSv1_2)
    both.wait_for_log("unsupported protocol")


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_session_resumption(both, version):
    context = identity().context()
    context.maximum_version = version

    def is_resumed():
        with TLSConnection(both.tls_address, context) as first:
            assert first.ask("PING") == b"PONG"
            with TLSConnection(both.tls_address, context, first.socket.session) as second:
                assert second.ask("PING") == b"PONG"
                return second.socket.session_reused

    assert is_resumed()
    assert both.ask("CONFIG", "SET", "tls-session-caching", "no") == b"OK"
    assert not is_resumed()


def test_a_failed_reload_keeps_the_old_certificates(both, tmp_path):
    renewed = authority().issue("renewed")
    with TLSConnection(both.tls_address) as before:
        for name, value, cause in [
            ("tls-cert-file", tmp_path / "missing", "No such file"),
            ("tls-cert-file", renewed.cert, "key values mismatch"),
            ("tls-ca-cert-file", renewed.key, "cannot load the CA"),
            ("tls-ca-cert-dir", tmp_path / "missing", "No such file"),
            ("tls-dh-params-file", renewed.key, "DH parameters"),
            ("tls-client-cert-file", renewed.cert, "tls-client-key-file"),
            ("tls-protocols", "SSLv3", "TLSv1.2"),
            ("tls-ciphers", "nonsense", "cipher"),
        ]:
            old = both.ask("CONFIG", "GET", name)
            reply = both.ask("CONFIG", "SET", name, str(value))
            assert isinstance(reply, ErrorReply) and cause in reply, reply
            assert both.ask("CONFIG", "GET", name) == old
        assert served_name(both.tls_address) == "node"

        cert, key = tmp_path / "cert", tmp_path / "key"
        shutil.copy(renewed.cert, cert)
        openssl("pkey", "-in", renewed.key, "-aes128", "-passout", "pass:secret", "-out", key)
        files = ["tls-cert-file", str(cert), "tls-key-file", str(key)]
        assert "cannot load the private key" in both.ask("CONFIG", "SET", *files)
        assert both.ask("CONFIG", "SET", *files, "tls-key-file-pass", "secret") == b"OK"
        assert served_name(both.tls_address) == "renewed"

        # Files that were replaced in place.
        shutil.copy(identity().cert, cert)
        both.process.send_signal(signal.SIGHUP)
        both.wait_for_log("keeping the old TLS certificates")
        assert served_name(both.tls_address) == "renewed"
        shutil.copy(identity().key, key)
        assert both.ask("CONFIG", "SET", "tls-cert-file", str(cert)) == b"OK"
        assert served_name(both.tls_address) == "node"
        assert before.ask("PING") == b"PONG"


def test_a_session_does_not_outlive_its_authority(both, tmp_path):
    context = identity().context()
    with TLSConnection(both.tls_address, context) as first:
        assert first.ask("PING") == b"PONG"
        shutil.copy(Authority("successor").cert, tmp_path / "ca.pem")
        openssl("rehash", tmp_path)
        assert both.ask("CONFIG", "SET", "tls-ca-cert-file", "", "tls-ca-cert-dir", str(tmp_path)) == b"OK"
        with pytest.raises((ssl.SSLError, ConnectionError, ConnectionClosed)):
            TLSConnection(both.tls_address, context, first.socket.session).ask("PING")
    shutil.copy(identity().ca, tmp_path / "old.pem")
    openssl("rehash", tmp_path)
    assert is_served(both.tls_address)


@pytest.mark.parametrize("change, complaint", [
    ({"tls-cert-file": ""}, "tls-cert-file: a certificate file is required"),
    ({"tls-key-file": "missing"}, "tls-key-file: cannot load the private key missing"),
    ({"tls-ca-cert-file": ""}, "tls-ca-cert-file: a CA certificate is required"),
    ({"tls-ca-cert-file": "", "tls-auth-clients": "no", "tls-replication": "yes"}, "need a CA certificate"),
    ({"cluster-enabled": "yes"}, "tls-cluster: must be yes"),
])
def test_a_node_does_not_start_with_unusable_settings(change, complaint):
    assert complaint in run(*TLSOnly(directives=change).arguments(), status=1)


def test_passwords_and_maxclients_apply(both):
    assert both.ask("CONFIG", "SET", "requirepass", "secret") == b"OK"
    with TLSConnection(both.tls_address) as connection:
        assert connection.ask("GET", "a").startswith("NOAUTH")
        assert connection.ask("AUTH", "secret") == b"OK"
        assert connection.ask("CONFIG", "SET", "maxclients", 2) == b"OK"
        with TLSConnection(both.tls_address) as third:
            assert third.read() == b"-ERR max number of clients reached\r\n"


def test_each_transport_is_told_its_own_core_ports():
    port = free_port()
    with Server(cores=2, directives={"tls-port": port, "core-ports": "yes", **identity().directives}) as server:
        for connect, base in [(Connection, server.port), (TLSConnection, port)]:
            for offset in range(3):
                with connect(("127.0.0.1", base + offset)) as connection:
                    assert [entry[2][1] for entry in connection.ask("CLUSTER", "SLOTS")] == [base + 1, base + 2]


def test_without_a_plain_port_nothing_is_plain():
    memcached, base = ("127.0.0.1", free_port()), free_port()
    directives = {"core-ports": "yes", "core-port-base": base, "memcached-port": memcached[1], "tls-memcached": "yes"}
    with TLSOnly(cores=2, directives=directives) as server:
        load = ["--requests", 200, "--warmup", 0, "--connections", 2, "--verify"]
        run(settings.CORONET, "bench", "--port", server.port, "--cluster", *identity().flags, *load)
        with TLSConnection(memcached) as connection:
            connection.send(b"set a 0 0 1\r\nx\r\nget a\r\n")
            assert connection.read_until(b"END\r\n") == b"STORED\r\nVALUE a 0 1\r\nx\r\nEND\r\n"
        for address in [memcached, ("127.0.0.1", base), ("127.0.0.1", base + 1)]:
            with Connection(address) as plain:
                plain.send(b"get a\r\n")
                assert plain.read_to_close() == b""


def test_a_node_stops_in_order_with_handshakes_in_progress():
    server = TLSOnly(cores=2).start()
    stop = threading.Event()

    def connect_repeatedly():
        for _ in range(2000):
            if stop.is_set():
                return
            is_served(server.address)

    with Connection(server.address), server.connect() as idle:
        thread = threading.Thread(target=connect_repeatedly)
        thread.start()
        wait_for(lambda: int(server.info("stats")["total_connections_received"]) > 10)
        status = server.stop()
        stop.set()
        thread.join()
        assert status == 0 and idle.read_to_close() == b""


def test_the_tools_verify_the_server():
    own = identity()
    elsewhere = authority().issue("elsewhere", names="DNS:cache.test")

    def bench(*flags, status):
        load = ["--requests", 10, "--warmup", 0, "--connections", 1]
        return run(settings.CORONET, "bench", "--port", server.port, *load, *flags, status=status)

    with TLSOnly() as server, server.connect() as admin:
        bench(*own.flags, "--verify-host", status=0)
        assert admin.ask("CONFIG", "SET", "tls-cert-file", str(elsewhere.cert), "tls-key-file", str(elsewhere.key)) == b"OK"
        bench(*own.flags, status=0)
        assert "IP address mismatch" in bench(*own.flags, "--verify-host", status=1)
        bench(*own.flags, "--verify-host", "--sni", "cache.test", status=0)
        distrustful = Identity(own.cert, own.key, Authority("unrelated").cert)
        assert "certificate verify failed" in bench(*distrustful.flags, status=1)
        bench(*distrustful.flags, "--insecure", status=0)
        # An authority of the system vouches only for the name in the certificate.
        system = ["env", f"SSL_CERT_FILE={own.ca}", settings.CORONET, "cluster", "status", f"localhost:{server.port}", "--tls"]
        assert "hostname mismatch" in run(*system, status=1)
        assert "need --tls" in bench("--cacert", own.ca, status=64)
