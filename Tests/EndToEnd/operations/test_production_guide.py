"""The commands of docs/production.md, run as they stand, on the hosts of support/fleet."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess

import pytest
from support import programs, settings
from support.fleet import PLAYBOOKS, SMALL_NODE, Fleet

APP = "REDISCLI_AUTH=$(cat secrets/app.password) redis-cli -p 6380 --user app"
GREETING = f'[ "$({APP} GET greeting)" = hello ] && [ "$({APP} DBSIZE)" = 101 ]'
# What happens before a section's commands, and what must hold after them.
BEFORE = {
    "Create": f'[ "$playbooks" = /opt/coronet/{PLAYBOOKS.relative_to(settings.ROOT)} ]; playbooks={PLAYBOOKS}',
    "Upgrade": "mv next.deb coronet.deb",
    "Replace a dead host": """ssh 192.0.2.3 'sudo systemctl kill --signal KILL coronet; sudo systemctl stop coronet'
        for _ in {1..120}; do coronet cluster status "$seed" "${login[@]}" | grep -q 'Cluster degraded' && break; sleep 1; done""",
}
AFTER = {
    "Connect": f"for key in {{1..100}}; do echo SET $key 1; done | {APP} >/dev/null; {GREETING}",
    "Monitor": f"cp {settings.ROOT}/tuning/monitoring/alerts.yml .; promtool check config prometheus.yml && "
               "curl -fs http://192.0.2.6:9121/topology.json | grep -q '\"zone\":\"c\"'",
    "Upgrade": f"{GREETING} && ssh 192.0.2.1 test -e /usr/share/coronet/build",
    "Back up and restore": f"""{GREETING} && {APP} SET greeting spoilt && {APP} SET extra 1 &&
        coronet cluster restore "$seed" "$backup" --replace --yes "${{login[@]}}" && {GREETING}""",
    "Replace a dead host": GREETING,
    "Grow": f"""{GREETING} && coronet cluster status "$seed" "${{login[@]}}" | grep 'Cluster ok: 5 primaries, 5 replicas'""",
}


def script():
    sections = ["Introduction", *re.split(r"^## (.+)\n", (settings.ROOT / "docs/production.md").read_text(), flags=re.MULTILINE)]
    assert {*BEFORE, *AFTER} <= set(sections[::2])
    lines = ["set -eu"]
    for title, text in zip(sections[::2], sections[1::2], strict=True):
        blocks = re.findall(r"^```sh\n(.*?)^```", text, flags=re.DOTALL | re.MULTILINE)
        assert blocks or title == "With other tools", title
        lines += [f"echo '=== {title}'", BEFORE.get(title, ""), *blocks, f"{{ {AFTER.get(title, ':')}; }} || exit 1"]
    return "\n".join(lines)


@pytest.mark.long
def test_the_guide_works_from_empty_hosts_to_a_grown_cluster(folder):
    for program in ("curl", "promtool"):
        programs.require(program)
    (folder / "guide.sh").write_text(script())
    with Fleet(folder) as fleet, (folder / "output").open("w") as output:
        (fleet.work / "host_vars").mkdir()
        for host in fleet.add_hosts(11):
            (fleet.work / f"host_vars/{host}.json").write_text(json.dumps({"coronet_maxmemory": "256mb", "coronet_settings": SMALL_NODE}))
        first = (fleet.work / "coronet.deb").read_bytes()
        fleet.build_next_package("99.0-1")
        (fleet.work / "coronet.deb").rename(fleet.work / "next.deb")
        (fleet.work / "coronet.deb").write_bytes(first)
        shell = subprocess.Popen([shutil.which("bash"), folder / "guide.sh"], cwd=fleet.work, env=fleet.environment,
                                 stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
        try:
            status = shell.wait(1500)
        finally:
            # The proxy is in its process group.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    assert status == 0, (folder / "output").read_text()[-5000:]
