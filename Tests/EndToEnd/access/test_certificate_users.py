"""`tls-auth-clients-user`, beside Redis 8 and Valkey 9, and `tls-auto-reload-interval`."""

import shutil
import ssl

import pytest
from support import peers, settings, tls
from support.memcached import exchange
from support.ports import free_port
from support.replication import ask
from support.waiting import wait_for

USERS = {"shop": "on >pw ~shop:* +@all", "gone": "off ~* +@all", "spiffe://x/shop": "on ~shop:* +@all", "spiffe://x/gone": "off ~* +@all"}
CERTIFICATES = {
    "shop": "URI:spiffe://x/none,URI:spiffe://x/gone,URI:spiffe://x/shop", "gone": "URI:spiffe://x/gone", "Shop": "DNS:shop",
    "nobody": "URI:spiffe://x/none,URI:spiffe://x/other", "default": "DNS:localhost",
}


@pytest.fixture(scope="module")
def contexts():
    return {name: tls.authority().issue(name, names=names).context() for name, names in CERTIFICATES.items()}


def serve(start, field, binary=None, **directives):
    port = free_port()
    server = start({"tls-port": port, **tls.identity().directives, "tls-auth-clients-user": field, **directives}, binary=binary, cores=2)
    server.tls = ("127.0.0.1", port)
    for name, rules in USERS.items():
        assert ask(server, "ACL", "SETUSER", name, *rules.split()) == b"OK"
    return server


def outcomes(server, contexts, default_rules):
    found = {}
    with server.connect(protocol=3) as operator:
        assert operator.ask("ACL", "SETUSER", "default", *default_rules) == b"OK"
        for name, context in {**contexts, None: tls.identity().context(shows_certificate=False)}.items():
            operator.ask("ACL", "LOG", "RESET")
            with tls.TLSConnection(server.tls, context) as client:
                replies = [client.command(*words.split())[:7] for words in ("ACL WHOAMI", "GET shop:1", "GET other", "RESET", "ACL WHOAMI")]
            log = [(entry[b"object"], entry[b"username"]) for entry in operator.ask("ACL", "LOG") if entry[b"reason"] == b"tls-cert"]
            found[name] = replies, log
        found["count"] = [line for line in operator.ask("INFO", "stats").split() if b"denied_tls_cert" in line]
    return found


@pytest.mark.quick("redis8-CN-password", "valkey9-URI-open")
@pytest.mark.parametrize("default_rules", [["nopass"], [">secret"]], ids=["open", "password"])
@pytest.mark.parametrize("peer, field", [(peers.redis8, "CN"), (peers.redis8, "off"), (peers.valkey9, "CN"), (peers.valkey9, "URI")])
def test_a_certificate_logs_in_as_on_the_peer(start, contexts, peer, field, default_rules):
    theirs, ours = (
        outcomes(serve(start, field, binary, **{"tls-auth-clients": "optional"}), contexts, default_rules)
        for binary in (peer(), settings.CORONET))
    assert ours == theirs
    assert (ours["shop"][0][2] == b"-NOPERM") == (field != "off")


def test_a_resumed_session_is_the_same_user_until_that_is_deleted(start, contexts):
    server = serve(start, "CN")
    with tls.TLSConnection(server.tls, contexts["shop"]) as first:
        assert first.ask("ACL", "WHOAMI") == b"shop"
        with tls.TLSConnection(server.tls, contexts["shop"], session=first.socket.session) as second:
            assert second.socket.session_reused
            assert second.ask("ACL", "WHOAMI") == b"shop"
        assert ask(server, "ACL", "DELUSER", "shop") == 1
        assert first.read_to_close() == b""


def test_a_memcached_client_is_confined_too(start, contexts):
    port = free_port()
    serve(start, "CN", **{"memcached-port": port, "tls-memcached": "yes"})
    with tls.TLSConnection(("127.0.0.1", port), contexts["shop"]) as client:
        own, other = exchange(client, "set shop:1 0 0 1", "x", "set other 0 0 1", "x")
    assert own == "STORED"
    assert "NOPERM" in other


def test_certificates_are_read_again_at_the_interval(start, tmp_path):
    first, second = tls.identity(), tls.authority().issue("renewed")
    files = {"tls-cert-file": shutil.copy(first.cert, tmp_path), "tls-key-file": shutil.copy(first.key, tmp_path)}
    server = serve(start, "off", **files, **{"tls-auto-reload-interval": 1})
    shutil.copy(second.cert, files["tls-cert-file"])
    shutil.copy(second.key, files["tls-key-file"])

    def shown():
        with tls.TLSConnection(server.tls) as client:
            return client.socket.getpeercert(binary_form=True)

    wait_for(lambda: shown() == ssl.PEM_cert_to_DER_cert(second.cert.read_text()), "the old certificate stays")
