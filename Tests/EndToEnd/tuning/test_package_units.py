"""What the package does to its units under a real systemd."""

import re

import pytest

from support.fleet import Fleet, run
from support.waiting import wait_for

NODE = "bind 127.0.0.1\ncpus 0\ncpu-pinning no\ncore-realtime no\n"
RUNNING = ["coronet", "coronet@second", "coronet-proxy"]


@pytest.mark.long
def test_an_upgrade_restarts_the_running_units_and_a_reload_does_not(folder):
    with Fleet(folder) as fleet:
        [host] = fleet.add_hosts(1)

        def install():
            run("scp", fleet.work / "coronet.deb", f"{host}:/tmp/", env=fleet.environment)
            fleet.on(host, "dpkg -i --force-confold /tmp/coronet.deb")

        def process(unit):
            return int(fleet.on(host, f"systemctl show -p MainPID --value {unit}"))

        def ask(port, command):
            return fleet.on(host, f"bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port} && echo {command} >&3 && head -n 1 <&3'")

        install()
        assert ask(6379, "SET greeting hello") == "+OK"
        for name, port in (("second", 6400), ("stopped", 6401)):
            lines = f"{NODE}port {port}\ncluster-enabled yes\nlogfile /var/log/coronet/{name}.log"
            fleet.on(host, f"echo '{lines}' >/etc/coronet/{name}.conf")
        fleet.on(host, "systemctl start coronet@second coronet@stopped; systemctl stop coronet@stopped")
        fleet.on(host, "coronet cluster create 127.0.0.1:6400")
        fleet.on(host, "echo OPTIONS=--port 6380 --cluster 127.0.0.1:6400 >/etc/coronet/proxy.env; systemctl start coronet-proxy")
        before = {unit: process(unit) for unit in RUNNING}

        fleet.on(host, f"mv /var/log/coronet/second.log /var/log/coronet/second.log.1; systemctl reload {' '.join(RUNNING)}")
        wait_for(lambda: "second.log" in fleet.on(host, "ls /var/log/coronet").split(), "the log is not opened again")
        assert [ask(port, "PING") for port in (6379, 6400, 6380)] == ["+PONG"] * 3
        assert {unit: process(unit) for unit in RUNNING} == before

        listening = "awk '$2 ~ /:18EC$/ && $4 == \"0A\" { print $10 }' /proc/net/tcp"
        socket_of_proxy = fleet.on(host, listening)
        fleet.build_next_package("99.0-1")
        install()
        for unit in RUNNING:
            assert process(unit) not in (0, before[unit])
            assert fleet.on(host, f"readlink /proc/{process(unit)}/exe") == "/usr/bin/coronet"
        assert process("coronet@stopped") == process("coronet-follow-postgres") == 0
        assert ask(6379, "EXISTS greeting") == ":1"
        assert fleet.on(host, listening) == socket_of_proxy != "" and ask(6380, "PING") == "+PONG"

        fleet.on(host, "dpkg --remove coronet")
        assert [process(unit) for unit in RUNNING] == [0, 0, 0]


@pytest.mark.long
def test_the_units_keep_trying_until_the_network_is_there(folder):
    with Fleet(folder) as fleet:
        [host] = fleet.add_hosts(1)

        def state(unit, name):
            return fleet.on(host, f"systemctl show -p {name} --value {unit}")

        run("scp", fleet.work / "coronet.deb", f"{host}:/tmp/", env=fleet.environment)
        fleet.on(host, "dpkg -i /tmp/coronet.deb; systemctl stop coronet; echo bind 192.0.2.99 >>/etc/coronet/coronet.conf")
        # The unit that tune writes into the model is made to act on the model too.
        fleet.on(host, "coronet-tune apply --persist --only irq; echo 0x1002 >/model/sys/class/net/eth0/flags")
        fleet.on(host, "sed '/^ExecStart=/s|$| --root /model|' /model/etc/systemd/system/coronet-tune.service "
                       ">/etc/systemd/system/coronet-tune.service; echo 0-1 >/model/proc/irq/40/smp_affinity_list")
        fleet.on(host, "systemctl daemon-reload; systemctl start --no-block coronet-tune coronet")
        wait_for(lambda: int(state("coronet", "NRestarts")) > 6 and int(state("coronet-tune", "NRestarts")) > 0,
                 "systemd has given up", seconds=90, every=1)

        with fleet.network.on(host):
            run("ip", "address", "add", "192.0.2.99/24", "dev", "eth0")
        wait_for(lambda: state("coronet", "ActiveState") == "active", "the node does not start beside a failing tuner", seconds=60, every=1)
        fleet.on(host, "echo 0x1003 >/model/sys/class/net/eth0/flags")
        wait_for(lambda: state("coronet-tune", "ActiveState") == "active", "the tuning is not applied", seconds=60, every=1)
        fleet.on(host, "coronet-tune check --only irq")

        # Changes that reset a link are undone by a transient unit, which must outlast a run that holds the lock.
        fleet.on(host, "mkdir -p /model/run/systemd/system; ln -s /usr/bin/systemd-run /usr/bin/systemctl /model/usr/sbin/")
        applied = fleet.on(host, "coronet-tune apply --only nic --allow-link-reset")
        undo = re.search(r"systemd timer ([\w-]+)", applied)[1]
        assert (state(undo, "Restart"), state(undo, "StartLimitIntervalUSec")) == ("on-failure", "0")
