"""A shard that stays down serves again after the command that `coronet cluster check` prints at a node of another shard."""

import shutil

import pytest

from support import tls
from support.advice import REPLICA_KINDS, advised_commands, follow_advice
from support.cluster import admin, eventually
from support.points import wait_for_condition
from support.replication import wait_for_link
from test_unserved_slots import SAVES, cut_off, shard_and_voters, wait_until_failed

# In the first third of the slots.
KEY = "{b}key"
NO_FAILOVER = {"cluster-replica-no-failover": "yes"}
every_kind = pytest.mark.parametrize("kind", REPLICA_KINDS)


def write(primary, key, replicas):
    with primary.connect() as client:
        assert client.ask("SET", key, "kept") == b"OK" and client.ask("WAIT", replicas, 50_000) == replicas


def wait_until_it_serves(owner, voters, value=b"kept", key=KEY):
    eventually(lambda: all(str(voter.ask("GET", key)).endswith(f" {owner.endpoint}") for voter in voters), "no client is sent to the shard")
    eventually(lambda: owner.ask("GET", key) == value, "the shard does not serve its data")
    eventually(lambda: owner.ask("SET", key, "new") == b"OK", "the shard takes no writes")


# Why a replica does not take over. Each function ends the primary.

def forbid_failover(primary, replica):
    replica.run("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    primary.kill()


def let_the_copy_age(primary, replica):
    cut_off(primary, replica)
    replica.run("CONFIG", "SET", "cluster-replica-validity-factor", 1)
    # The limit is two node time-outs and the period of the primary's PINGs.
    eventually(lambda: int(replica.info("replication")["master_link_down_since_seconds"]) > 5, "the link is not down")
    primary.kill()


def restart_the_replica(primary, replica):
    replica.stop()
    primary.kill()
    replica.start()


def stop_with_saved_writes(primary, replica):
    cut_off(primary, replica)
    primary.run("SET", KEY, "given up")
    primary.stop()


def load_saved_writes(primary, replica):
    stop_with_saved_writes(primary, replica)
    primary.directives.append(("debug-hold-load", "yes"))
    primary.start(wait=False)


CAUSES = {
    forbid_failover: "cluster-replica-no-failover",
    let_the_copy_age: "cluster-replica-validity-factor",
    restart_the_replica: "synced",
    stop_with_saved_writes: "saved writes",
    load_saved_writes: "loading",
}
# Other programs do not say why they do not stand.
KNOWN_ONLY_TO_THE_REPLICA = {let_the_copy_age, restart_the_replica}


@pytest.mark.long
@every_kind
@pytest.mark.parametrize("cause", CAUSES)
def test_a_replica_that_is_not_elected(cluster, cause, kind):
    primary, replica, voters = shard_and_voters(cluster, SAVES, binary=REPLICA_KINDS[kind]())
    for node in [primary, *voters] + [replica] * (kind == "coronet"):
        node.run("CONFIG", "SET", "cluster-saved-writes-timeout", -1)
    write(primary, KEY, replicas=1)
    with cluster.detecting_failures():
        cause(primary, replica)
        wait_until_failed(primary, voters)
        if replica.is_redis and cause in (stop_with_saved_writes, load_saved_writes):
            # An operator comes after the replica's own attempt, which delays its next one.
            replica.wait_for_log("Starting a failover election")
        assert replica.myself().primary == primary.id
        if cause is load_saved_writes:
            # The primary has the only copy of a write, so the command is only described.
            option = "TAKEOVER" if replica.is_redis else "FORCE"
            follow_advice(voters[0], [], f"send CLUSTER FAILOVER {option} to {replica.endpoint}")
            replica.run("CLUSTER", "FAILOVER", option)
        else:
            follow_advice(voters[0], [replica], "" if kind != "coronet" and cause in KNOWN_ONLY_TO_THE_REPLICA else CAUSES[cause])
        wait_until_it_serves(replica, voters)


@pytest.mark.parametrize("kind", [pytest.param(kind, marks=[] if kind == "coronet" else pytest.mark.long) for kind in REPLICA_KINDS])
def test_a_primary_without_its_aof_whose_replica_is_down(cluster, kind):
    primary, replica, voters = shard_and_voters(cluster, {"appendonly": "yes"}, binary=REPLICA_KINDS[kind]())
    write(primary, KEY, replicas=1)
    replica.kill()
    primary.kill()
    shutil.rmtree(primary.directory / "appendonlydir")
    primary.start()
    with cluster.detecting_failures():
        wait_for_condition(primary, "cluster_down", "without its AOF")
        follow_advice(voters[0], [primary], "without its AOF")
        wait_until_it_serves(primary, voters, value=None)


@pytest.mark.long
@every_kind
def test_a_lost_majority(cluster, kind):
    *lost, survivor = cluster.start(3)
    replicas = cluster.start(2, binary=REPLICA_KINDS[kind]())
    cluster.form(primaries=3)
    keys = [next(primary.keys()) for primary in lost]
    for primary, key in zip(lost, keys, strict=True):
        write(primary, key, replicas=1)
    for primary in lost:
        primary.kill()
    with cluster.detecting_failures():
        wait_for_condition(survivor, "cluster_down", "only 1 of 3")
        follow_advice(survivor, replicas)
        for replica, key in zip(replicas, keys, strict=True):
            wait_until_it_serves(replica, [survivor], key=key)


# An operator's slips with the largest primary. Each function says whether a command can safely undo it.

def drop_slots_on_their_owner(owner, replica, others):
    owner.run("CLUSTER", "DELSLOTSRANGE", 7, 7, 3300, 3300)
    return True


def drop_slots_everywhere(owner, replica, others):
    for node in [owner, replica, *others]:
        node.run("CLUSTER", "DELSLOTS", 3300)
    return True


def forget_the_shard(owner, replica, others):
    for node in others:
        for forgotten in (replica, owner):
            node.run("CLUSTER", "FORGET", forgotten.id)
    return False


def forget_the_primary_on_one_node(owner, replica, others):
    others[0].run("CLUSTER", "FORGET", owner.id)
    return False


def forget_a_dead_primary(owner, replica, others):
    owner.kill()
    for node in others:
        node.run("CLUSTER", "FORGET", owner.id)
    return False


SLIPS = [drop_slots_on_their_owner, drop_slots_everywhere, forget_the_shard, forget_the_primary_on_one_node, forget_a_dead_primary]


@pytest.mark.medium
@pytest.mark.parametrize("slip", SLIPS)
def test_slots_without_an_owner_keep_their_keys(cluster, slip):
    owner, replica, others = shard_and_voters(cluster, {})
    # A primary without slots is the smallest.
    others.append(cluster.add())
    others[-1].run("CLUSTER", "MEET", *owner.address)
    cluster.settle()
    write(owner, KEY, replicas=1)
    if slip(owner, replica, others):
        follow_advice(owner, [owner])
        wait_until_it_serves(owner, others)
    else:
        assert [advised_commands(admin("check", node.endpoint, status=1)) for node in others] == [[]] * len(others)


def test_no_failover_is_advised_while_only_one_member_misses_the_primary(cluster):
    primary, _, voters = shard_and_voters(cluster, {"cluster-node-timeout": 600_000})
    primary.kill()
    voters[0].run("CONFIG", "SET", "cluster-node-timeout", 1000)
    follow_advice(voters[0], [], "has no live primary")


@pytest.mark.medium
def test_a_replica_with_the_keys_of_another_shard_is_not_named(cluster):
    primary, other, voter, own, stray = cluster.start(5, {**NO_FAILOVER, "cluster-allow-replica-migration": "no"})
    cluster.form(primaries=3)
    write(primary, KEY, replicas=1)
    write(other, next(other.keys("long" * 1000)), replicas=1)
    primary.kill()
    stray.run("CLUSTER", "REPLICATE", primary.id)
    with cluster.detecting_failures():
        wait_until_failed(primary, cluster.live)
    follow_advice(voter, [], f"replica {stray.endpoint} has 1 key")
    stray.run("CLUSTER", "REPLICATE", other.id)
    follow_advice(voter, [own])
    wait_until_it_serves(own, [other, voter])


@pytest.mark.long
@every_kind
@pytest.mark.parametrize(("of_fuller", "of_emptier"), [
    ("forbidden", "forbidden"), ("forbidden", "restarted"), ("restarted", "forbidden"), ("restarted", "restarted")])
def test_the_fuller_of_two_replicas_is_named(cluster, of_fuller, of_emptier, kind):
    directives = {**SAVES, "cluster-allow-replica-migration": "no"}
    primary, *voters = cluster.start(3, directives)
    # A tie between replicas goes to the smaller ID.
    emptier, fuller = sorted(cluster.start(2, directives, binary=REPLICA_KINDS[kind]()), key=lambda node: node.id)
    cluster.form(primaries=3)
    cluster.nodes[-1].run("CLUSTER", "REPLICATE", primary.id)
    cluster.settle()
    write(primary, "{b}early", replicas=2)
    cut_off(primary, emptier)
    wait_for_link(fuller)
    write(primary, KEY, replicas=1)
    primary.kill()
    for replica, state in ((fuller, of_fuller), (emptier, of_emptier)):
        if state == "forbidden":
            replica.run("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        else:
            replica.stop()
            replica.start()
    with cluster.detecting_failures():
        wait_until_failed(primary, cluster.live)
        follow_advice(voters[0], [fuller])
        wait_until_it_serves(fuller, voters)


def shard_with_two_replicas(cluster, directives):
    primary, *voters, first, second = cluster.start(5, {**NO_FAILOVER, "cluster-allow-replica-migration": "no", **directives})
    cluster.form(primaries=3)
    second.run("CLUSTER", "REPLICATE", primary.id)
    cluster.settle()
    write(primary, "{b}early", replicas=2)
    return primary, voters, first, second


@pytest.mark.long
def test_an_old_copy_is_not_named_for_having_more_keys(cluster):
    primary, voters, recent, old = shard_with_two_replicas(cluster, SAVES)
    write(primary, "{b}other", replicas=2)
    old.stop()
    primary.run("DEL", "{b}early", "{b}other")
    write(primary, KEY, replicas=1)
    primary.kill()
    old.start()
    with cluster.detecting_failures():
        wait_until_failed(primary, cluster.live)
        follow_advice(voters[0], [recent])
        wait_until_it_serves(recent, voters)


@pytest.mark.long
def test_no_replica_is_named_while_one_is_loading(cluster):
    primary, voters, loading, _ = shard_with_two_replicas(cluster, SAVES)
    loading.stop()
    primary.kill()
    loading.directives.append(("debug-hold-load", "yes"))
    loading.start(wait=False)
    with cluster.detecting_failures():
        wait_until_failed(primary, voters)
        follow_advice(voters[0], [], f"wait for replica {loading.endpoint}")


@pytest.mark.long
def test_a_primary_without_its_aof_is_not_told_to_empty_a_live_copy(cluster):
    primary, voters, live, lost = shard_with_two_replicas(cluster, {"appendonly": "yes", "cluster-replica-no-failover": "no"})
    live.run("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    write(primary, KEY, replicas=2)
    lost.kill()
    primary.kill()
    shutil.rmtree(primary.directory / "appendonlydir")
    primary.start()
    with cluster.detecting_failures():
        wait_for_condition(primary, "cluster_down", "without its AOF")
        follow_advice(voters[0], [live], "without its AOF")
        wait_until_it_serves(live, voters)


@pytest.mark.long
def test_valkey_takes_over_from_a_healthy_primary_after_an_earlier_failover(cluster):
    """It keeps the flag that marks an automatic failover."""
    primary, replica, voters = shard_and_voters(cluster, {}, binary=REPLICA_KINDS["valkey9"]())
    write(primary, KEY, replicas=1)
    primary.kill()
    with cluster.detecting_failures():
        wait_until_it_serves(replica, voters)
    primary.start()
    for successor in (primary, replica):
        cluster.settle()
        successor.run("CLUSTER", "FAILOVER")
        wait_until_it_serves(successor, voters, value=b"new")


@pytest.mark.medium
def test_the_command_has_the_user_and_the_tls_options_of_the_check(cluster, folder):
    cluster.nodes += [tls.TLSNode(NO_FAILOVER) for _ in range(4)]
    primary, *voters, replica = (node.start() for node in cluster.nodes)
    cluster.form(primaries=3)
    write(primary, KEY, replicas=1)
    for node in cluster.nodes:
        node.run("ACL", "SETUSER", "operator", "on", ">s3cret", "~*", "+@all")
        node.run("ACL", "SETUSER", "default", "-cluster|failover")
    own = tls.identity()
    identity = tls.Identity(own.cert, own.key, shutil.copy(own.ca, folder / "the operator's authority.crt"))
    primary.kill()
    with cluster.detecting_failures():
        wait_until_failed(primary, cluster.live)
    follow_advice(voters[0], [replica], options=["--user", "operator", *identity.flags], password="s3cret")
    wait_until_it_serves(replica, voters)
