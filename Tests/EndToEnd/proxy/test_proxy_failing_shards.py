"""The proxy's answers, waits and connections while a shard has crashed, hangs or stalls, and for users with few rights.

The cluster does not notice these failures, and the proxies do not give up. So an outage lasts until the test ends it.
"""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import eventually
from support.proxy import (
    AS_OWN_USER,
    OWN_USER,
    SCRIPT_CONNECTIONS_MAX,
    Proxy,
    connections_added_by_held_scripts,
    has_reply,
    read_until_message,
)
from support.resp import encode, parse
from test_proxy_isolation import COUNT, add_users, digest, execute

PATIENT = ("--timeout", 600)
# The proxy retries held requests at this interval.
TICK_SECONDS = 0.05
# Less than the proxy waits for a silent node before it answers without it.
PROMPT_SECONDS = 0.5


def held_requests(proxy):
    return int(proxy.info("proxy")["proxy_held_requests"])


def count_twice(client, text, tag):
    """Increments two keys in one transaction, the second by a script, in the way that the manual advises."""
    if client.ask("SCRIPT", "EXISTS", digest(text)) != [1]:
        assert client.ask("SCRIPT", "LOAD", text) == digest(text).encode()
    return execute(client, ("INCR", f"{{{tag}}}plain"), ("EVALSHA", digest(text), 1, f"{{{tag}}}scripted"))


def test_a_transaction_that_asked_for_its_script_runs_whole_after_a_failover(cluster):
    primary, other, replica = cluster.start(3, cores=1)
    cluster.form(primaries=2)
    tag = next(primary.keys())
    for node in (primary, other):
        node.run("SCRIPT", "LOAD", COUNT)
    with ThreadPoolExecutor() as pool, Proxy("--cluster", other, *PATIENT) as proxy, proxy.connect() as client:
        assert client.ask("SCRIPT", "EXISTS", digest(COUNT)) == [1]
        primary.kill()
        counts = pool.submit(count_twice, client, COUNT, tag)
        eventually(lambda: counts.done() or held_requests(proxy), "nothing waits for the shard")
        replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        assert counts.result() == [1, 1]


@pytest.mark.long
def test_a_hung_shard_is_not_taken_to_have_a_script(cluster):
    hung, other = cluster.start(2, cores=1)
    cluster.form(primaries=2)
    other.run("SCRIPT", "LOAD", COUNT)
    with Proxy("--cluster", other) as proxy:
        assert proxy.ask("SCRIPT", "EXISTS", digest(COUNT)) == [0]
        with hung.frozen():
            assert proxy.ask("SCRIPT", "EXISTS", digest(COUNT)) != [1]


def test_messages_are_accepted_only_while_clients_can_subscribe(cluster):
    first, other, replica = cluster.start(3, cores=1)
    cluster.form(primaries=2)
    with Proxy("--cluster", other, *PATIENT) as proxy, proxy.connect() as publisher, proxy.connect() as subscriber:
        with proxy.connect() as earlier:
            assert earlier.ask("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
            first.kill()
            assert earlier.read_to_close() == b""
        publisher.send(encode("PUBLISH", "news", "first"))
        eventually(lambda: has_reply(publisher) or held_requests(proxy), "the message is neither accepted nor held")
        subscriber.send(encode("SUBSCRIBE", "news"))
        if not has_reply(publisher):
            replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        publisher.read()
        eventually(lambda: has_reply(subscriber), "the proxy accepts messages, but no subscriptions")
        assert parse(subscriber.read()) == [b"subscribe", b"news", 1]
        assert isinstance(publisher.ask("PUBLISH", "news", "second"), int)
        read_until_message(subscriber, b"second")


def check_that_transactions_wait_for_no_tick(client, call):
    """A busy machine only costs more attempts, while no attempt succeeds if each transaction waits."""
    def is_prompt():
        began = time.monotonic()
        for _ in range(10):
            [reply] = execute(client, call)
            assert isinstance(reply, int), reply
        return time.monotonic() - began < 5 * TICK_SECONDS

    eventually(is_prompt, "each transaction waits for a tick of the proxy")


def test_a_user_needs_no_script_command_for_prompt_transactions(cluster):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    node.run("ACL", "SETUSER", *OWN_USER)
    add_users([node])
    text = "return redis.call('STRLEN', KEYS[1]) --" + "x" * 2000
    with Proxy("--cluster", node, *AS_OWN_USER) as proxy:
        with proxy.log_in("app") as client:
            assert client.ask("EVAL", text, 1, "key") == 0
        for rights in (["evalsha"], ["evalsha", "eval"], ["evalsha", "script|load"], ["evalsha_ro", "eval_ro"]):
            user = "-".join(rights)
            node.run("ACL", "SETUSER", user, "on", ">secret", "~*", "+@all", "-@scripting", *(f"+{right}" for right in rights))
            with proxy.log_in(user) as client:
                check_that_transactions_wait_for_no_tick(client, (rights[0], digest(text), 1, "key"))


def check_that_most_infos_are_prompt(proxy, user):
    """A busy machine only costs more attempts, while no attempt succeeds if each INFO waits for a silent node."""
    def are_prompt():
        began = time.monotonic()
        for client in clients:
            client.send(encode("INFO"))
        eventually(lambda: sum(map(has_reply, clients)) >= len(clients) * 3 / 4, "INFO is not answered")
        seconds = time.monotonic() - began
        assert all(b"redis_version" in client.read() for client in clients)
        return seconds < PROMPT_SECONDS

    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(proxy.log_in(user)) for _ in range(100)]
        eventually(are_prompt, "most INFOs wait for the shard that is down")


def test_frequent_infos_do_not_wait_for_a_hung_shard(cluster):
    other, hung = cluster.start(2, cores=1)
    add_users(cluster.form(primaries=2).nodes)
    with Proxy("--cluster", other, *PATIENT) as proxy:
        assert proxy.ask("DBSIZE") == 0
        with hung.frozen():
            check_that_most_infos_are_prompt(proxy, "app")


def test_the_bound_on_connections_for_scripts_holds_with_core_ports(cluster):
    [node] = cluster.start(1, {"core-ports": "yes"}, cores=4)
    add_users(cluster.form(primaries=1).nodes)
    with Proxy("--cluster", node, *PATIENT) as proxy:
        assert connections_added_by_held_scripts(proxy, node, "app") <= SCRIPT_CONNECTIONS_MAX


@pytest.mark.parametrize("command", ["EVAL", "EVAL_RO"])
def test_scripts_go_straight_to_their_core(cluster, command):
    [node] = cluster.start(1, {"core-ports": "yes"}, cores=4)
    cluster.form(primaries=1)
    with Proxy("--cluster", node) as proxy, proxy.connect() as client:
        before = node.info()["hops"]
        for number in range(40):
            assert client.ask(command, "return redis.call('STRLEN', KEYS[1])", 1, number) == 0
        assert node.info()["hops"] == before


def test_a_user_with_one_digest_gets_that_script_and_no_other(cluster):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    node.run("ACL", "SETUSER", "one", "on", ">secret", "~*", "+incr", "+multi", "+exec", f"+evalsha|{digest(COUNT)}")
    with Proxy("--cluster", node) as proxy, proxy.log_in("one") as client:
        for text in (COUNT, "return 1"):
            proxy.ask("SCRIPT", "LOAD", text)
        node.run("SCRIPT", "FLUSH")
        assert client.ask("EVALSHA", digest(COUNT), 1, "key") == 1
        node.run("SCRIPT", "FLUSH")
        assert execute(client, ("EVALSHA", digest(COUNT), 1, "key")) == [2]
        assert b"NOPERM" in b"".join(client.pipeline([("MULTI",), ("EVALSHA", digest("return 1"), 1, "key"), ("EXEC",)]))
        assert node.run("SCRIPT", "EXISTS", digest("return 1")) == [0]


def test_a_subscription_from_an_outage_is_neither_doubled_nor_left_behind(cluster):
    first, other, replica = cluster.start(3, cores=1)
    cluster.form(primaries=2)
    key = next(first.keys())
    with Proxy("--cluster", other, *PATIENT) as proxy, proxy.connect() as subscriber:
        def subscriptions():
            return sum(node.run("PUBSUB", "NUMSUB", "news")[1] for node in cluster.live)

        assert proxy.ask("GET", key) is None
        first.kill()
        assert subscriber.ask("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        assert proxy.ask("GET", key) is None
        assert subscriber.ask("SUBSCRIBE", "sport") == [b"subscribe", b"sport", 2]
        assert subscriber.ask("SUBSCRIBE", "news") == [b"subscribe", b"news", 2]
        eventually(lambda: subscriptions() == 1, "two nodes keep the subscription")
        eventually(lambda: proxy.ask("PUBSUB", "NUMSUB", "news") == [b"news", 1], "the subscriber is not counted")
        assert subscriber.ask("UNSUBSCRIBE", "news") == [b"unsubscribe", b"news", 1]
        eventually(lambda: subscriptions() == 0, "a node keeps the subscription")


def test_subscribers_are_counted_while_another_shard_runs_a_script(cluster):
    first, busy = cluster.start(2, {"busy-reply-threshold": 10}, cores=1)
    cluster.form(primaries=2)
    with Proxy("--cluster", first, *PATIENT) as proxy, proxy.connect() as subscriber, busy.connect() as runner:
        subscriber.ask("SUBSCRIBE", "news")
        runner.send(encode("EVAL", "while true do end", 1, next(busy.keys())))
        eventually(lambda: str(busy.ask("PUBSUB", "CHANNELS")).startswith("BUSY"), "the script does not run")
        answers = [proxy.ask("PUBSUB", "NUMSUB", "news"), proxy.ask("PUBSUB", "CHANNELS")]
        busy.run("SCRIPT", "KILL")
    assert answers == [[b"news", 1], [b"news"]]


@pytest.mark.long
def test_a_hung_shard_gets_a_loaded_script_when_it_wakes(cluster):
    other, hung = cluster.start(2, cores=1)
    cluster.form(primaries=2)
    with Proxy("--cluster", other, *PATIENT) as proxy:
        assert proxy.ask("SCRIPT", "EXISTS", digest(COUNT)) == [0]
        with hung.frozen():
            for _ in range(2):
                assert proxy.ask("SCRIPT", "EXISTS", digest(COUNT)) == [0]
            assert proxy.ask("SCRIPT", "LOAD", COUNT) == digest(COUNT).encode()
        eventually(lambda: hung.ask("SCRIPT", "EXISTS", digest(COUNT)) == [1], "the shard lacks the script")
