"""Runs the release's image, alone or as a Compose file says, with umoci and runc in network namespaces of its own."""

import json
import os
import re
import shlex
import subprocess
import time

import yaml


def run(*command, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=1200, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def wait_for(condition, what):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.1)


class Image:
    def __init__(self, archive, folder):
        layout, self.bundle = folder / "layout", folder / "bundle"
        layout.mkdir()
        run("tar", "-C", layout, "-xf", archive)
        run("umoci", "unpack", "--image", f"{layout}:latest", self.bundle)
        [described] = json.loads((layout / "manifest.json").read_text())
        self.config = json.loads((layout / described["Config"]).read_text())["config"]


class Host:
    """A bridge and the containers on it. No packet leaves it."""

    def __init__(self, image, folder, network):
        self.image, self.folder, self.network = image, folder, network
        self.namespaces, self.processes = [], {}
        self.runc = ["runc", "--root", folder / "state"]
        self.hub = self.add_namespace("hub")
        self.ip(self.hub, "link add bridge type bridge", f"address add {network}.1/24 dev bridge", "link set bridge up")

    @staticmethod
    def own(name):
        return f"coronet-{os.getpid()}-{name}"

    @staticmethod
    def ip(namespace, *commands):
        run("ip", "-n", namespace, "-batch", "-", input="\n".join(commands))

    def add_namespace(self, name):
        run("ip", "netns", "add", self.own(name))
        self.namespaces.append(self.own(name))
        self.ip(self.own(name), "link set lo up")
        return self.own(name)

    def start(self, name, address, command, environment=None):
        """With a read-only root and no capabilities. A container that starts again keeps its address and its volume."""
        folder = self.folder / name
        if not folder.exists():
            folder.mkdir()
            run("cp", "-a", self.image.bundle / "rootfs/data", folder)
            namespace = self.add_namespace(name)
            self.ip(self.hub, f"link add {name} type veth peer name eth0 netns {namespace}", f"link set {name} master bridge up")
            self.ip(namespace, f"address add {address}/24 dev eth0", "link set eth0 up")
        spec = json.loads((self.image.bundle / "config.json").read_text())
        spec["root"] = {"path": str(self.image.bundle / "rootfs"), "readonly": True}
        spec["process"].update(terminal=False, args=command, capabilities={}, rlimits=[])
        spec["process"]["env"] += [f"{key}={value}" for key, value in (environment or {}).items()]
        for mount in spec["mounts"]:
            if mount["destination"] == "/data":
                mount.update(type="bind", source=str(folder / "data"), options=["bind"])
        for entry in spec["linux"]["namespaces"]:
            if entry["type"] == "network":
                entry["path"] = f"/run/netns/{self.own(name)}"
        (folder / "config.json").write_text(json.dumps(spec))
        with (folder / "log").open("a") as log:
            self.processes[name] = subprocess.Popen(
                [*self.runc, "run", "--bundle", folder, self.own(name)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self, name):
        return (self.folder / name / "log").read_text()

    def is_healthy(self, name, **environment):
        assert self.processes[name].poll() is None, self.log(name)
        kind, *check = self.image.config["Healthcheck"]["Test"]
        assert kind == "CMD"
        variables = [f"--env={key}={value}" for key, value in environment.items()]
        return subprocess.run([*self.runc, "exec", *variables, self.own(name), *check], capture_output=True, timeout=60).returncode == 0

    def wait_until_healthy(self, name):
        wait_for(lambda: self.is_healthy(name), f"{name} is not healthy")

    def stop(self, name):
        run(*self.runc, "kill", self.own(name), self.image.config["StopSignal"])
        assert self.processes[name].wait(120) == 0, self.log(name)

    def ask(self, address, password, *words):
        command = ["ip", "netns", "exec", self.hub, "redis-cli", "-h", address, *words]
        return run(*command, env={**os.environ, "REDISCLI_AUTH": password}).split()

    def up(self, file, variables):
        """What `docker compose up` does. Returns the services' addresses."""
        text = re.sub(r"\$\{(\w+)(?::[-?]([^}]*))?\}", lambda match: variables.get(match[1], match[2]), file.read_text())
        addresses = {}
        for number, (name, service) in enumerate(yaml.safe_load(text)["services"].items()):
            for other, wanted in service.get("depends_on", {}).items():
                if wanted["condition"] == "service_healthy":
                    self.wait_until_healthy(other)
                else:
                    assert self.processes[other].wait(300) == 0, self.log(other)
            addresses[name] = service.get("networks", {}).get("default", {}).get("ipv4_address", f"{self.network}.{128 + number}")
            command = shlex.split(service["command"]) if isinstance(service["command"], str) else service["command"]
            self.start(name, addresses[name], service.get("entrypoint", self.image.config["Entrypoint"]) + command, service["environment"])
        return addresses

    def close(self):
        for name, process in self.processes.items():
            if process.poll() is None:
                run(*self.runc, "kill", self.own(name), "KILL")
                process.wait(60)
        for namespace in self.namespaces:
            run("ip", "netns", "delete", namespace)
