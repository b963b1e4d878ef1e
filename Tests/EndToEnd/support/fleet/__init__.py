"""Debian hosts with systemd and sshd on a private network, and a control machine that runs the playbooks on them. Needs root.

On the hosts, `coronet-tune` and `coronet-cpu-layout` act on a model in /model. The kernel's own settings are read-only there.
"""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from .. import programs, settings
from ..fake_machine import FakeMachine
from ..network import Network
from ..waiting import wait_for

HERE = Path(__file__).parent
PLAYBOOKS = settings.ROOT / "tuning/ansible"
# All hosts share this machine's CPUs and memory.
SMALL_NODE = {"cpu-pinning": False, "core-realtime": False, "huge-pages": False, "repl-backlog-size": "16mb"}
# These would act on the kernel that the hosts share with this machine, or are of no use here.
MASKED = ["systemd-sysctl.service", "systemd-modules-load.service", "systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount",
          "systemd-random-seed.service", "systemd-pstore.service", "sys-kernel-config.mount", "sys-kernel-debug.mount",
          "sys-kernel-tracing.mount", "sys-fs-fuse-connections.mount", "dev-hugepages.mount", "getty.target", "timers.target"]
IRQBALANCE = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"


def run(*command, **options):
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900, **options)
    assert result.returncode == 0, f"{command}\n{result.stdout}{result.stderr}"
    return result.stdout


def own_cgroup():
    mount = run("findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET").strip()
    return Path(mount + re.search(r"^0::(.*)", Path("/proc/self/cgroup").read_text(), re.MULTILINE)[1])


def remove_cgroup(cgroup):
    wait_for(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), "a host's processes do not end", seconds=60)
    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)


class Fleet:
    """Inside the `with` block, this thread is the control machine. Its directory `work` has the package as coronet.deb."""

    def __init__(self, folder):
        if os.geteuid() != 0:
            pytest.skip("namespaces take root")
        self.folder, self.work, self.hosts = folder, folder / "work", []
        path = f"{folder}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}"
        self.environment = {"PATH": path, "HOME": str(folder), "LC_ALL": "C.UTF-8", "ANSIBLE_HOME": str(folder / "ansible")}

    def __enter__(self):
        for program in ("debootstrap", "openssl", "redis-cli", "setpriv", "ssh"):
            programs.require(program)
        self.work.mkdir()
        run(settings.ROOT / "tuning/package/build-deb", "--program", settings.CORONET, self.folder / "deb",
            env=os.environ | {"DPKG_DEB_COMPRESSOR_TYPE": "none"})
        [package] = self.folder.glob("deb/*.deb")
        shutil.copy(package, self.work / "coronet.deb")
        self._base = run(HERE / "base", package).strip()
        # A development build needs the toolchain's libraries.
        self._libraries = set(re.findall(r"=> (/\S+)/libswift", run("ldd", settings.CORONET)))
        with contextlib.ExitStack() as self._cleanup:
            self._make_tools()
            self.network = self._cleanup.enter_context(Network())
            self._cleanup = self._cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self._cleanup.close()

    def _make_tools(self):
        (self.folder / "bin").mkdir()
        (self.folder / "bin/coronet").symlink_to(Path(settings.CORONET).resolve())
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key")
        host_key = Path(self._base, "etc/ssh/ssh_host_ed25519_key.pub").read_text()
        (self.folder / "known_hosts").write_text(f"* {host_key}")
        (self.folder / "ssh_config").write_text(
            f"User operations\nIdentityFile {self.folder}/key\nUserKnownHostsFile {self.folder}/known_hosts\nBatchMode yes\n")
        for name in ("ssh", "scp", "sftp"):
            (self.folder / "bin" / name).write_text(f'#!/bin/sh\nexec {shutil.which(name)} -F {self.folder}/ssh_config "$@"\n')
            (self.folder / "bin" / name).chmod(0o755)
        # The path of a socket must be short.
        sockets = self._cleanup.enter_context(tempfile.TemporaryDirectory())
        self.environment |= {"ANSIBLE_SSH_CONTROL_PATH_DIR": sockets, "ANSIBLE_PIPELINING": "true", "ANSIBLE_FORKS": "10"}

    def _lay_out(self, files):
        def put(path, text, mode=0o644):
            (files / path).parent.mkdir(parents=True, exist_ok=True)
            (files / path).write_text(text)
            (files / path).chmod(mode)

        model = FakeMachine(files / "model").card(default_route=True).settled()
        model.program("ethtool", model.text("usr/sbin/ethtool").replace(sys.executable, "/usr/bin/python3", 1))
        for tool in ("coronet-tune", "coronet-cpu-layout"):
            put(f"usr/local/bin/{tool}", f'#!/bin/sh\nexec /usr/bin/{tool} "$@" --root /model\n', 0o755)
        put("etc/hostname", "localhost\n")
        put("etc/hosts", "127.0.0.1 localhost\n")
        put("etc/ssh/authorized_keys", (self.folder / "key.pub").read_text())
        put("etc/ssh/sshd_config.d/test.conf", "AuthorizedKeysFile /etc/ssh/authorized_keys\nUsePAM no\n")
        put("etc/systemd/system/irqbalance.service", IRQBALANCE)
        units = files / "etc/systemd/system"
        (units / "multi-user.target.wants").mkdir()
        (units / "multi-user.target.wants/irqbalance.service").symlink_to("../irqbalance.service")
        for unit in MASKED:
            (units / unit).symlink_to("/dev/null")

    def add_hosts(self, count):
        """Boots them, and returns their addresses."""
        added = [self.network.add_host() for _ in range(count)]
        for host in added:
            self._lay_out(self.folder / host / "files")
            # Each systemd takes the root of its cgroup namespace for itself.
            cgroup = own_cgroup() / f"coronet-test-{os.getpid()}-{host}"
            cgroup.mkdir()
            self._cleanup.callback(remove_cgroup, cgroup)
            with self.network.on(host), (self.folder / host / "console").open("w") as console:
                process = subprocess.Popen(
                    ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', cgroup,
                     "unshare", "--mount", "--pid", "--ipc", "--uts", "--cgroup", "--fork", "--kill-child",
                     HERE / "boot", self._base, self.folder / host, *self._libraries],
                    stdin=subprocess.DEVNULL, stdout=console, stderr=console)
            self._cleanup.enter_context(process)
            self._cleanup.callback(process.kill)
        for host in added:
            wait_for(lambda host=host: self._answers(host), f"{host} does not boot: see {self.folder / host}/console", 120, every=0.5)
            self.on(host, "for path in /proc/sys/vm/swappiness /proc/irq /sys/kernel; do test -e $path && test ! -w $path || exit 1; done")
        self.hosts += added
        return added

    def _answers(self, host):
        return subprocess.run(["ssh", host, "true"], env=self.environment, stdin=subprocess.DEVNULL, capture_output=True).returncode == 0

    def on(self, host, script):
        """Runs it there as root, and returns its output."""
        quoted = script.replace("'", "'\\''")
        return run("ssh", host, f"sudo sh -ec '{quoted}'", env=self.environment).strip()

    def build_next_package(self, version=None):
        """Replaces coronet.deb by one with a new file, /usr/share/coronet/build. Returns what that file holds."""
        tree, package, mark = self.folder / "next", self.work / "coronet.deb", os.urandom(8).hex()
        run("dpkg-deb", "--raw-extract", package, tree)
        (tree / "usr/share/coronet/build").write_text(mark)
        run("sh", "-ec", "find usr lib -type f | xargs md5sum >DEBIAN/md5sums", cwd=tree)
        if version:
            run("sed", "-i", f"s/^Version: .*/Version: {version}/", tree / "DEBIAN/control")
        run("dpkg-deb", "-Znone", "--build", tree, package)
        shutil.rmtree(tree)
        return mark
