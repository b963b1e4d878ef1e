"""The page at / of the metrics port, in headless Chromium."""

import itertools
import re

import pytest
from support.browser import Browser
from support.key_groups import PREFIX, SIZED
from support.metrics import Port, traffic
from support.proxy import Proxy
from support.records import records
from support.waiting import wait_for

pytestmark = pytest.mark.long
ENTER = "\ue007"


@pytest.fixture(scope="module")
def chromium():
    with Browser() as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    chromium.errors()
    yield chromium
    chromium.open("about:blank")


def shows(browser, selector, pattern):
    def text():
        return "\n".join(browser.texts(selector))

    try:
        wait_for(lambda: re.search(pattern, text()), seconds=60, every=0.3)
    except AssertionError:
        raise AssertionError(f"no {pattern!r} in {selector}: {text()!r}; {browser.errors()}") from None


def test_a_cluster_with_a_migration_and_a_failover(cluster, browser):
    ports = [Port() for _ in range(4)]
    first, second, third, replica = [cluster.add({"metrics-port": port.number}) for port in ports]
    cluster.form(primaries=3)
    keys = list(itertools.islice(third.keys(), 50))
    for key in keys:
        third.run("SET", key, "x" * 100_000)
    browser.open(ports[1].url)
    shows(browser, "#state", "^Healthy$")
    assert set(browser.texts("#ring .owned")) == {f"{first}: 5,461 slots", f"{second}: 5,461 slots", f"{third}: 5,462 slots"}
    shows(browser, "#nodes tr", rf"{first.endpoint}\tprimary\tok\t5,461.*\n{replica.endpoint}\treplica\tok")
    with traffic(third, ("STRLEN", keys[0])):
        shows(browser, "#nodes tr", rf"{third.endpoint}\tprimary\tok\t5,462\t50\t[\d.]+k?\t100%\t[\d.]+ [µm]s")
        shows(browser, "#charts output", r"^[\d.]+k?\n100%\n")
    assert len(browser.texts("#charts .trace")) >= 6

    third.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 10922, 16383, "NODE", first.id, "MAXRATE", 1000)
    shows(browser, "#migrations", f"{third.endpoint} → {first.endpoint}\n5,462 slots, copying")
    assert len(browser.texts("#ring .moving")) == 1
    third.run("CLUSTER", "CANCELSLOTMIGRATIONS")
    shows(browser, "#migrations", "^$")
    assert browser.errors() == []

    first.kill()
    with cluster.detecting_failures():
        shows(browser, "#ring .owned", f"{replica.endpoint}: 5,461 slots")
        shows(browser, "#state", "1 of 4 nodes failing")
        third.kill()
        shows(browser, "#state.bad", "^Cluster down: 5,462 slots uncovered$")
    shows(browser, "#ring text", "^0\nof 16,384 slots served\nby 0 of 3 primaries$")
    shows(browser, "#nodes .bad", "cluster down")
    shows(browser, "#health .bad", rf"^\S+ and 1 more: it sees the cluster as down, because the primary {third.endpoint} has failed[^\n]*$")
    second.kill()
    shows(browser, "#state", "No answer")


def test_key_names_need_the_password_and_stay_text(start, browser):
    port, name = Port(), "</code><img src=x onerror=alert(1)><script>alert(2)</script>"
    node = start({"metrics-port": port.number, "requirepass": "sécret", "hotkeys-min-rate": 10}, cores=2)
    browser.open(port.url)
    shows(browser, "#ring .owned", "^core 0: 8,192 slots\ncore 1: 8,192 slots$")
    with traffic(node, ("GET", name), password="sécret"):
        shows(browser, "#keys", "name hidden")
        browser.type("[name=password]", "wrong" + ENTER)
        shows(browser, "#keys-note", "Wrong user or password")
        browser.type("[name=password]", "sécret" + ENTER)
        shows(browser, "#keys code", f"^{re.escape(name)}$")
    assert browser.texts("img, main script") == [] and browser.errors() == []
    assert browser.run("return performance.getEntriesByType('resource').every(each => each.name.startsWith(arguments[0]))", port.url)


def test_a_proxy(cluster, browser):
    port, [node] = Port(), cluster.start(1)
    cluster.form(primaries=1)
    with Proxy("--cluster", node.endpoint, "--metrics-port", port.number) as proxy, traffic(proxy, ("GET", "key")):
        browser.open(port.url)
        shows(browser, "#state", "^Healthy$")
        shows(browser, "#ring .owned", f"^{node.endpoint}: 16,384 slots$")
        shows(browser, "#charts output", r"^[1-9][\d.]*k?\n1\n")
        assert browser.errors() == []


def test_health_conditions_of_a_peer(cluster, browser):
    ports = [Port(), Port()]
    _, ill = [cluster.add({"metrics-port": port.number}) for port in ports]
    cluster.form(primaries=2)
    browser.open(ports[0].url)
    shows(browser, "#state", "^Healthy$")
    ill.run("CONFIG", "SET", "min-replicas-to-write", 1)
    shows(browser, "#state", "^Refusing requests$")
    shows(browser, "#health p", f"{ill.endpoint}: .*NOREPLICAS; start or add replicas.*\nmembers differ in settings")
    shows(browser, "#nodes tr", f"{ill.endpoint}\tprimary\trefusing")
    ill.run("CONFIG", "SET", "min-replicas-to-write", 0)
    shows(browser, "#state", "^Healthy$")
    assert browser.errors() == []


def test_key_groups_and_the_curve_of_a_cluster(cluster, browser):
    ports = [Port(), Port()]
    nodes = [cluster.add({"metrics-port": port.number, **SIZED, "maxmemory": "4mb"}) for port in ports]
    cluster.form(primaries=2)
    browser.open(ports[0].url)
    shows(browser, "#curve-note", "too little traffic")
    for node in nodes:
        node.run("SET", next(node.keys(PREFIX)), 1)
        # Twice as many as fit, read in turn.
        keys = list(itertools.islice(node.keys(), 200))
        with node.connect(timeout=60) as connection:
            for key in keys * 10:
                if connection.ask("STRLEN", key) == 0:
                    connection.ask("SET", key, "x" * 36_000)
    shows(browser, "#curve-note", r"^Twice the memory would cut misses by [5-9]\d %\. With half, the hit rate would ")
    shows(browser, "#curve text", r"today: [\d.]+%\n2 MB\n4 MB\n8 MB\n16 MB\n32 MB$")
    shows(browser, "#groups tr", rf"(?s)\nother\t\t\d+\t[67][\d.]* MB.*\npages\t{re.escape(PREFIX)}\t\d\t.*\t2 MB\t–\t")
    assert len(browser.texts("#curve circle")) == 8
    assert browser.texts("img, main script") == [] and browser.errors() == []


def test_prefixes_need_the_password(start, browser):
    port = Port()
    start({"metrics-port": port.number, "requirepass": "secret", "key-group": SIZED["key-group"]})
    browser.open(port.url)
    shows(browser, "#groups tr", "pages\thidden\t")
    assert browser.run("return document.getElementById('sizing').hidden")
    browser.type("[name=password]", "secret" + ENTER)
    shows(browser, "#groups code", re.escape(PREFIX))


def test_the_saving_of_compression(start, browser):
    port = Port()
    node = start({"metrics-port": port.number, "value-compression": "yes", "value-compression-idle": 0})
    with node.connect(timeout=60) as connection:
        connection.pipeline([("SET", *pair) for pair in records(2000).items()])
    browser.open(port.url)
    shows(browser, "#compression", r"^Compression saves [\d.]+ [KM]B on 2k values, and takes [\d.]+% of a CPU\.$")
    assert browser.errors() == []
