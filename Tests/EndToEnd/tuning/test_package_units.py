"""What the package does to its units under a real systemd."""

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

        fleet.build_next_package("99.0-1")
        install()
        for unit in RUNNING:
            assert process(unit) not in (0, before[unit])
            assert fleet.on(host, f"readlink /proc/{process(unit)}/exe") == "/usr/bin/coronet"
        assert process("coronet@stopped") == process("coronet-follow-postgres") == 0
        assert ask(6379, "EXISTS greeting") == ":1"

        fleet.on(host, "dpkg --remove coronet")
        assert [process(unit) for unit in RUNNING] == [0, 0, 0]
