"""The files of `tuning/release`, in the directory CORONET_RELEASE, on systems that have never seen Swift. Needs root."""

import os
import re
import subprocess
import tarfile
import zipfile
from pathlib import Path

import pytest
from containers import Host, Image, run, wait_for

ROOT = Path(__file__).resolve().parents[2]
FILES = Path(os.environ["CORONET_RELEASE"]).resolve()
# Beyond ASCII, since the health check counts its bytes.
PASSWORD = "sésame"
on_each_debian = pytest.mark.parametrize("codename", ["bookworm", "trixie"])

FIRST_SET = r"""
tar -C /opt -xf /coronet.tar.gz && mv /opt/coronet-* /opt/coronet && ln -s /opt/coronet/bin/coronet /usr/local/bin/
ask() { exec 3<>"/dev/tcp/127.0.0.1/$1" && printf '%s\r\n' "$2" >&3 && read -r reply <&3 && [ "$reply" = $'+OK\r' ]; }
coronet cluster local --primaries 1 --replicas 1 >/tmp/log 2>&1 &
until grep -q 'Cluster ready' /tmp/log; do kill -0 $! || { cat /tmp/log; exit 1; }; sleep 0.1; done
ask 7000 'SET greeting hello' || ask 7001 'SET greeting hello'
kill -TERM $! && wait $!
ldd /opt/coronet/bin/coronet
LD_LIBRARY_PATH=/opt/coronet/lib ldd /opt/coronet/lib/libpq.so.5 /opt/coronet/lib/libnuma.so.1
"""


def file(pattern):
    [found] = FILES.glob(pattern)
    return found


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return Image(file("*-image-*.tar.gz"), tmp_path_factory.mktemp("image"))


@pytest.fixture
def host(image, tmp_path):
    made = Host(image, tmp_path, "192.0.2")
    yield made
    made.close()


def test_every_file_has_its_checksum():
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=FILES).splitlines()
    assert sorted(checked) == sorted(f"{path.name}: OK" for path in FILES.iterdir() if path.name != "SHA256SUMS")


def test_the_licences_cover_what_is_packed(image):
    with tarfile.open(file("*-linux-*.tar.gz")) as archive:
        entries = {name.partition("/")[2]: name for name in archive.getnames()}
        lines = archive.extractfile(entries["licences/README"]).read().decode().split("\n\n")[1].splitlines()
    sources = {line.split(":")[0]: line.split()[1] for line in lines}
    assert sources.keys() == {name.removeprefix("lib/") for name in entries if name.startswith("lib/")}
    built_using = {part.split()[0] for part in run("dpkg-deb", "--field", file("*.deb"), "Built-Using").split(",")}
    linked = {path.name for path in (image.bundle / "rootfs/usr/share/doc/coronet/licences").iterdir()}
    assert "lua5.1" in built_using and linked >= built_using | {"swift", "swift-argument-parser", "swift-collections"}
    packed = {name.split("/")[1] for name in entries if name.count("/") == 2 and name.startswith("licences/")}
    assert linked | set(sources.values()) <= packed


def test_the_image_and_the_tarball_have_debians_security_updates(image):
    root = run(ROOT / "tuning/package/clean-root").strip()
    assert "l=Debian-Security" in run("chroot", root, "apt-cache", "policy")
    status = image.bundle / "rootfs/var/lib/dpkg"
    in_image = run("dpkg-query", f"--admindir={status}", "-W", "-f", "${source:Package} ${source:Version}\n").splitlines()
    with tarfile.open(file("*-linux-*.tar.gz")) as archive:
        [listing] = [name for name in archive.getnames() if name.endswith("/licences/README")]
        in_tarball = [line.partition(": ")[2] for line in archive.extractfile(listing).read().decode().split("\n\n")[1].splitlines()]
    assert outdated(root, in_image) == outdated(root, in_tarball) == []


def outdated(root, packed):
    """Of these lines with a source package and its version, those for which apt in `root` knows a newer version."""
    versions = dict(map(str.split, packed))
    assert "openssl" in versions
    found = set()
    for record in run("chroot", root, "apt-cache", "dumpavail").strip().split("\n\n"):
        fields = dict(re.findall(r"^(Package|Source|Version): (.*)", record, re.MULTILINE))
        source, _, version = fields.get("Source", fields["Package"]).partition(" ")
        if source in versions:
            found.add((source, versions[source], version.strip("()") or fields["Version"]))
    return [entry for entry in sorted(found) if subprocess.run(["dpkg", "--compare-versions", entry[1], "lt", entry[2]]).returncode == 0]


def test_the_tarball_has_the_playbooks():
    with tarfile.open(file("*-linux-*.tar.gz")) as archive:
        packed = {name.partition("/")[2] for name in archive.getnames()}
    assert {"tuning/ansible/cluster.yml", *run("git", "ls-files", "tuning/ansible", cwd=ROOT).split()} <= packed


def test_the_wheel_and_the_gem_hold_their_sources(tmp_path):
    with zipfile.ZipFile(file("*.whl")) as wheel:
        wheel.extractall(tmp_path / "python")
    run("gem", "unpack", file("*.gem"), cwd=tmp_path)
    [gem] = tmp_path.glob("coronet-cache-*")
    run("diff", "-r", "-x", "__pycache__", ROOT / "Backends/python/coronet_cache", tmp_path / "python/coronet_cache")
    run("diff", "-r", ROOT / "Backends/ruby/lib", gem / "lib")
    assert len(list(tmp_path.rglob("LICENSE"))) == 2


@on_each_debian
def test_the_tarball_needs_only_glibc(tmp_path, codename):
    root = tmp_path / "root"
    run("cp", "-a", run(ROOT / "tuning/package/clean-root", codename).strip(), root)
    run("cp", file("*-linux-*.tar.gz"), root / "coronet.tar.gz")
    enter = 'ip link set lo up && mount -t proc proc "$0/proc" && exec chroot "$0" env -i PATH=/usr/local/bin:/usr/bin bash -ec "$1"'
    output = run("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", enter, root, FIRST_SET)
    outside = {line.split()[0] for line in output.splitlines() if "=>" in line and "/opt/coronet/" not in line}
    assert "libssl" in output and outside <= {"libc.so.6", "libm.so.6", "libresolv.so.2"}


@on_each_debian
def test_the_debian_package(codename):
    assert "all is well" in run(ROOT / "tuning/package/try", "--on", codename, file("*.deb"))


def test_the_image_keeps_its_data_over_a_stop(image, host):
    assert list(image.config["Volumes"]) == ["/data"]
    command = [*image.config["Entrypoint"], *image.config["Cmd"], "--requirepass", PASSWORD, "--metrics-port", "9121"]
    for words, reply in [(["SET", "greeting", "hello"], "OK"), (["GET", "greeting"], "hello")]:
        host.start("node", "192.0.2.2", command, {"REDISCLI_AUTH": PASSWORD})
        host.wait_until_healthy("node")
        assert host.ask("192.0.2.2", PASSWORD, *words) == [reply]
        assert host.is_healthy("node", CORONET_METRICS_PORT=9121) and host.is_healthy("node", REDISCLI_AUTH="")
        assert not host.is_healthy("node", CORONET_PORT=6380) and not host.is_healthy("node", REDISCLI_AUTH="other")
        host.stop("node")
    assert (host.folder / "node/data/dump.rdb").stat().st_uid == 6379


def test_the_compose_file_makes_a_cluster_that_survives_a_restart(host):
    for words, reply in [(["MSET", "a", 1, "b", 2, "c", 3], ["OK"]), (["MGET", "a", "b", "c"], ["1", "2", "3"])]:
        addresses = host.up(file("compose.yaml"), {"CORONET_PASSWORD": PASSWORD, "CORONET_NETWORK": host.network})
        host.wait_until_healthy("proxy")
        assert host.ask(addresses["proxy"], "other", "GET", "a")[0] == "NOAUTH"
        wait_for(lambda addresses=addresses, words=words, reply=reply: host.ask(addresses["proxy"], PASSWORD, *words) == reply, words)
        for name in reversed(addresses):
            if name != "create":
                host.stop(name)
