"""tuning/monitoring with the real Prometheus: the configuration, the alert rules and the dashboard's queries."""

import contextlib
import json
import re
import shutil
import subprocess
from urllib.parse import urlencode

import pytest
from support import settings
from support.metrics import Port, traffic
from support.ports import free_port
from support.proxy import Proxy
from support.waiting import wait_for
from cluster.test_cluster_local import local, scratch  # noqa: F401

FOLDER = settings.ROOT / "tuning/monitoring"
RULES = (FOLDER / "alerts.yml").read_text()


def promtool(*arguments):
    done = subprocess.run(["promtool", *arguments], cwd=FOLDER, capture_output=True, text=True, timeout=150)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_configuration_is_valid_and_every_alert_has_a_runbook_and_a_test():
    promtool("check", "config", "prometheus.yml")
    promtool("test", "rules", "alerts-test.yml")
    alerts = re.findall(r"- alert: (\w+)", RULES)
    assert sorted(alerts) == sorted(re.findall(r'alertname="(\w+)"', (FOLDER / "alerts-test.yml").read_text()))
    assert RULES.count("runbook: |") == len(alerts)
    named = {name for page in (settings.ROOT / "docs").glob("*.md") for name in re.findall(r"`(Coronet\w+)`", page.read_text())}
    assert named - {*alerts, "CoronetCache", "CoronetClient"} == set()


@contextlib.contextmanager
def prometheus(folder, targets):
    """With the shipped configuration, but these targets and a short interval. Yields a function that runs a query."""
    addresses = [f"127.0.0.1:{port}" for port in targets]
    text, count = re.subn(r"targets: \[.*\]", f"targets: {addresses}", (FOLDER / "prometheus.yml").read_text())
    assert count == text.count("targets:") == 1
    (folder / "prometheus.yml").write_text(text.replace("15s", "2s"))
    shutil.copy(FOLDER / "alerts.yml", folder)
    api = Port()

    def query(expression):
        try:
            response = api.request("/api/v1/query?" + urlencode({"query": expression}))
        except ConnectionRefusedError:
            return []
        assert response.status in (200, 503), response.text
        return json.loads(response.text)["data"]["result"] if response.status == 200 else []

    with subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                           f"--web.listen-address=127.0.0.1:{api.number}"], cwd=folder) as server:
        try:
            yield query
        finally:
            server.kill()


@pytest.mark.long
def test_every_query_has_data_from_a_local_cluster(local, tmp_path):  # noqa: F811
    port, first, proxy_port = free_port(), free_port(), free_port()
    run = local("--port", port, "--metrics-port", first, "--primaries", 1, "--", "--hotkeys-min-rate", 10,
                "--hit-ratio-curve", "yes", "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
    run.ready()
    run.wait_for(f"Browser: +http://127.0.0.1:{first}/")
    # A healthy node has no series of coronet_health_condition, so give one an unsaved setting.
    subprocess.run(["redis-cli", "-p", str(port), "CONFIG", "SET", "timeout", "600"], check=True, timeout=30)
    panels = json.loads((FOLDER / "dashboard.json").read_text())["panels"]
    queries = {target["expr"] for panel in panels for target in panel.get("targets", [])}
    assert len(queries) > 30
    # test_follow_postgres.py reads the metrics of that program.
    queries |= set(re.findall(r"coronet_(?!postgres_)\w+", RULES))
    variables = {"$cluster": "local", "$instance": ".*", "$__rate_interval": "1m"}
    missing = {re.sub(r"\$\w+", lambda match: variables[match[0]], each) for each in queries}

    with (Proxy("--cluster", f"127.0.0.1:{port}", "--metrics-port", proxy_port) as proxy,
          traffic(proxy, ("SET", "key", "text"), ("GET", "key"), ("GET", "absent"), ("INCR", "key")),
          prometheus(tmp_path, [first, first + 1, proxy_port]) as query):
        def all_have_data():
            missing.difference_update([each for each in missing if any(row["value"][1] != "NaN" for row in query(each))])
            return not missing

        wait_for(lambda: query("count(count_over_time(up[1m]) > 1) == 3"), "Prometheus does not scrape", 90, 0.5)
        with contextlib.suppress(AssertionError):
            wait_for(all_have_data, seconds=60, every=1)
        assert all_have_data(), missing
