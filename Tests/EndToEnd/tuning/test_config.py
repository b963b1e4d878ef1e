"""`tune config`: the node's own settings for a machine's NICs."""

import subprocess

import pytest

from support import settings
from support.fake_machine import FakeMachine

PLAIN = [[(0,), (1,), (2,), (3,)]]
SMT = [[(0, 4), (1, 5), (2, 6), (3, 7)]]


@pytest.mark.parametrize(("nodes", "queues", "steering"), [(PLAIN, 4, "cpu"), (PLAIN, 2, "no"), (SMT, 4, "sibling"), (SMT, 3, "no")])
def test_connections_are_steered_only_if_every_shard_has_a_queue(tmp_path, nodes, queues, steering):
    machine = FakeMachine(tmp_path, nodes=nodes).card(queues=queues)
    assert f"connection-steering {steering}" in machine.run("config").splitlines()


def test_cores_are_pinned_also_without_steering(tmp_path):
    machine = FakeMachine(tmp_path, nodes=PLAIN).card(queues=2)
    assert {"connection-steering no", "cpu-pinning yes"} <= set(machine.run("config").splitlines())


def test_only_the_latency_mode_polls(tmp_path):
    machine = FakeMachine(tmp_path).card()
    assert "busy-poll-usecs 0" in machine.run("config").splitlines()
    assert "busy-poll-usecs 50" in machine.run("config", "--mode", "latency").splitlines()


def test_only_the_polling_mode_defers_interrupts(machine):
    def deferral():
        return [machine.text(f"sys/class/net/eth0/{name}") for name in ("napi_defer_hard_irqs", "gro_flush_timeout")]

    machine.file("sys/class/net/eth0/gro_flush_timeout", "20000")
    machine.run("apply", "--only", "nic", "--mode", "latency")
    assert deferral() == ["0", "20000"]
    assert "prefer-busy-poll no" in machine.run("config", "--mode", "latency").splitlines()
    machine.run("apply", "--only", "nic", "--mode", "polling")
    assert deferral() == ["2", "200000"]
    assert {"prefer-busy-poll yes", "busy-poll-usecs 50"} <= set(machine.run("config", "--mode", "polling").splitlines())
    machine.run("revert")
    assert deferral() == ["0", "20000"]


def test_nothing_is_set_without_a_nic(tmp_path):
    assert {line[0] for line in FakeMachine(tmp_path).run("config").splitlines()} == {"#"}


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="directives of ours")
def test_a_node_takes_the_lines(tmp_path):
    machine = FakeMachine(tmp_path / "machine", nodes=SMT).card()
    (tmp_path / "coronet.conf").write_text(machine.run("config", "--mode", "polling"))
    subprocess.run([settings.CORONET, "node", tmp_path / "coronet.conf", "--cpu-pinning", "no", "--check-config"], check=True, timeout=30)
