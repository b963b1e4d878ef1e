"""No program shows a secret, whether it is right, wrong or malformed, and whichever way it was given.

Every secret here contains MARK. A row is a shell-like line: environment variables, then the arguments of `coronet`. Its fields in braces
are filled in by `Stage.run`, and a second item of the row is the text of `{file}` and of standard input.
"""

import contextlib
import itertools
import json
import os
import re
import select
import shlex
import socket
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest

from cluster.test_etcd import Etcd
from support import settings
from support.cluster import Cluster, admin
from support.metrics import Port
from support.ports import free_port
from support.postgres import Postgres
from support.resp import Connection, ErrorReply
from support.server import Server, directories
from support.tls import identity, openssl
from support.waiting import wait_for

Row = str | tuple[str, str]
MARK = "xyzzy"
RIGHT, WRONG = f"{MARK}-right", f"{MARK}-wrong"

NODE = "node --port {port} --metrics-port {metrics} --cpus 0 --cpu-pinning no --loglevel debug --slowlog-log-slower-than 0"
NODE_WITH_FILE = NODE.replace("node", "node {file}")
MEMCACHED = "memcached -l 127.0.0.1 -p {tls_port} -t 1 -vvv"
LOCAL = "cluster local --primaries 1 --replicas 0 --port {port} --metrics-port {metrics}"
PROXY = "proxy --port {port} --metrics-port {metrics}"
FOLLOW = "follow-postgres --metrics-port {metrics} --key items=item:{{id}} --cache {node}"
NODE_TLS = "--tls-port {tls_port} --tls-cert-file {cert} --tls-ca-cert-file {ca}"
TOOL_TLS = "--tls --cacert {ca} --cert {cert} --key {locked_key}"
POSTGRES = "postgresql://follower:{secret}@127.0.0.1:{postgres}/postgres"
TRUSTED_POSTGRES = "postgresql://admin@127.0.0.1:{postgres}/postgres"

# The programs that log in to nodes, with the arguments that make them do so.
TOOLS = {
    "cluster create": "{node} --dry-run",
    "cluster status": "{node}",
    "cluster check": "{node}",
    "cluster config get": "{node} *",
    "cluster config set": "{node} maxclients 1000",
    "cluster user delete": "{node} nobody",
    "cluster add": "{other} {node} --dry-run",
    "cluster remove": "{node} --dry-run",
    "cluster rebalance": "{node} --dry-run",
    "cluster replace": "{other} {other} --via {node} --dry-run",
    "cluster restart": "{node} --command true --dry-run",
    "cluster backup": "{node} backup",
    "cluster restore": "{node} {backup} --dry-run",
    "cluster import": "{node} --from redis://{single} --from-password {right} --dry-run",
    "cluster restore-ttls": "{node}",
    "cluster publish": "{node} --etcd http://127.0.0.1:{etcd}",
    "region status": "{node}",
    "region promote": "{node}",
    "top": "{node} --once --interval 0.1",
    "keys": "{node}",
    "proxy": "--port {port} --metrics-port {metrics} --cluster {node}",
    "follow-postgres": FOLLOW.partition(" ")[2] + f" --postgres {TRUSTED_POSTGRES} --check",
}
LOGINS = ["{} --password {{secret}}", "{} --password={{secret}}", "{} -a {{secret}}", "REDISCLI_AUTH={{secret}} {}",
          "REDISCLI_AUTH={{right}} CORONET_TLS_KEY_PASS={{secret}} {} --tls --cacert {{ca}} --cert {{cert}} --key {{locked_key}}"]
BENCH = "bench --port {node_port} --requests 10 --warmup 0 --connections 1 --json report.json"
IMPORT = "REDISCLI_AUTH={right} cluster import {single} --dry-run"
SET = "REDISCLI_AUTH={right} cluster config set {node}"
PUBLISH = "REDISCLI_AUTH={right} cluster publish {node} --etcd http://127.0.0.1:{etcd}"

# Each row runs with the right secret, with a wrong one, and against a server that never answers.
CLIENTS: dict[str, list[Row]] = {name: [login.format(f"{name} {arguments}") for login in LOGINS] for name, arguments in TOOLS.items()}
CLIENTS["follow-postgres"][-1] = CLIENTS["follow-postgres"][-1].replace("--key {locked_key}", "--cert-key {locked_key}")
for name, arguments in TOOLS.items():
    CLIENTS[name].append((f"{name} {arguments} --password-file {{file}}", "{secret}\n"))
CLIENTS["follow-postgres"] += [
    f"REDISCLI_AUTH={{right}} {FOLLOW} --postgres {POSTGRES}",
    f"REDISCLI_AUTH={{right}} {FOLLOW} --check --postgres={TRUSTED_POSTGRES}?user=follower&password={{secret}}",
    f"REDISCLI_AUTH={{right}} {FOLLOW} --check --postgres 'host=127.0.0.1 user=follower dbname=postgres password={{secret}}'",
    f"REDISCLI_AUTH={{right}} {FOLLOW} --check --postgres {TRUSTED_POSTGRES} --standby {POSTGRES}",
    f"REDISCLI_AUTH={{right}} PGPASSWORD={{secret}} {FOLLOW} --check --postgres 'host=127.0.0.1 user=follower dbname=postgres'",
]
CLIENTS["proxy"] += [
    f"REDISCLI_AUTH={{right}} CORONET_TLS_KEY_PASS={{secret}} {PROXY} --cluster {{node}} {NODE_TLS} --tls-key-file {{locked_key}}",
]
CLIENTS["cluster import"] += [
    f"{IMPORT} --from redis://{{node}} --from-password {{secret}}",
    f"{IMPORT} --from redis://{{node}} --from-password={{secret}} --json",
    f"CORONET_FROM_AUTH={{secret}} {IMPORT} --from redis://{{node}}",
    f"CORONET_TLS_KEY_PASS={{secret}} {IMPORT} --from rediss://127.0.0.1:{{node_tls}} --from-password {{right}} "
    "--from-cacert {ca} --from-cert {cert} --from-key {locked_key}",
]
CLIENTS["doctor"] = [(login.format("doctor {file}"), "cluster-enabled yes\nport {node_port}\ntls-port {node_tls}\n") for login in LOGINS]
CLIENTS["doctor"] += [(f"doctor {{file}} {option}", "cluster-enabled yes\nport {node_port}\nrequirepass {secret}\n")
                      for option in ("--json", "--password-file {file}")]
CLIENTS["cluster user set"] = [
    *(login.format("cluster user set {node} nobody") + " -- off" for login in LOGINS),
    ("cluster user set {node} nobody --password-file {file} -- off", "{secret}\n"),
    *(f"REDISCLI_AUTH={{right}} cluster user set {{node}} nobody -- {sign}{{secret}}" for sign in "><#!"),
]
CLIENTS["cluster config set"] += [
    *(f"{SET} {name} {{secret}}" for name in ("masterauth", "MASTERAUTH", "primaryauth", "tls-key-file-pass", "tls-client-key-file-pass")),
    f"{SET} requirepass {{right}} masterauth {{secret}} --rewrite",
    f"{SET} masterauth {{secret}} maxclients none",
    (f"{SET} masterauth -", "{secret}\n"),
]
CLIENTS["cluster publish"] += [f"ETCDCTL_USER=root:{{secret}} {PUBLISH}", f"ETCDCTL_USER=root ETCDCTL_PASSWORD={{secret}} {PUBLISH}"]
CLIENTS["bench"] = [
    f"{BENCH} --password {{secret}}",
    f"{BENCH} --password={{secret}} --protocol resp3",
    f"{BENCH} --user default --password {{secret}} --cluster",
    f"CORONET_TLS_KEY_PASS={{secret}} {BENCH} {TOOL_TLS}",
]

# Each row runs with the right secret. It must start a server, which is then asked for all that it shows.
SERVERS: dict[str, list[Row]] = {
    "node": [
        f"{NODE} --requirepass {{secret}} --masterauth={{secret}} '--primaryauth {{secret}}' --user app on >{{secret}} +get",
        f"{NODE} --REQUIREPASS {{secret}} '--masterauth\t{{secret}}' --USER app on >{{secret}}",
        f"{NODE} '--user app on >{{secret}}' '--user=other on >{{secret}}' --user 'third on >{{secret}}'",
        f"{NODE} --requirepass {{secret}} --masterauth --{{secret}}",
        f"{NODE} {NODE_TLS} --tls-key-file {{locked_key}} --tls-key-file-pass {{secret}} --tls-replication yes "
        "--tls-client-cert-file {cert} --tls-client-key-file {locked_key} --tls-client-key-file-pass {secret}",
        (NODE_WITH_FILE, "requirepass {secret}\nmasterauth {secret}\nuser app on >{secret}\n"),
        (NODE.replace("node", "node -"), "requirepass {secret}\n"),
        (f"{NODE} --aclfile {{file}}", "user default on >{secret} ~* &* +@all\n"),
    ],
    "memcached": [
        f"{MEMCACHED} -- --port {{port}} --metrics-port {{metrics}} --requirepass {{secret}} --user app on >{{secret}} +get",
        (f"{MEMCACHED} -Y {{file}}", "app:{secret}\n"),
    ],
    "cluster local": [
        f"{LOCAL} --password {{secret}} -- --user app on >{{secret}}",
        f"{LOCAL} --password={{secret}} -- --masterauth {{secret}}",
        f"CORONET_TLS_KEY_PASS={{secret}} {LOCAL} -a {{secret}} {TOOL_TLS}",
    ],
    "proxy": [
        f"REDISCLI_AUTH={{right}} ETCDCTL_USER=root:{{secret}} {PROXY} --etcd http://127.0.0.1:{{etcd}}",
    ],
}

BAD_LINES = [
    "requirepass two {secret}", "masterauth {secret} two", "primaryauth two {secret}", "tls-key-file-pass two {secret}",
    "tls-client-key-file-pass two {secret}", 'requirepass "{secret}', 'requirepass\t"{secret}', "requirepass={secret}",
    "requirepas {secret}",
]
BAD_USERS = [
    "user app on {secret}", "user app on >two {secret}", "user app on #{secret}", "user app on <{secret}", "user app on !{secret}",
    "user app on (>{secret})", "user app on (>{secret}", "user app on >{secret} +nonsense", "usr app on >{secret}",
]
# Each row must be refused.
MISTAKES: dict[str, list[Row]] = {
    "node": [
        *((f"{NODE_WITH_FILE} --check-config", line + "\n") for line in BAD_LINES + BAD_USERS),
        *((f"{NODE} --check-config --aclfile {{file}}", line + "\n") for line in BAD_USERS),
        f"{NODE} --requirepass two {{secret}}",
        f"{NODE} '--requirepass \"{{secret}}'",
        f"{NODE} --requirepas={{secret}}",
        f"{NODE} --tls-alt-key-file-pass {{secret}}",
        f"{NODE} --user app on {{secret}}",
        f"{NODE} {NODE_TLS} --tls-key-file {{locked_key}} --tls-key-file-pass {{secret}}",
        "--requirepass {secret}",
    ],
    "doctor": [("doctor {file}", line + "\n") for line in (BAD_LINES[0], BAD_USERS[0])],
    "cluster local": [
        f"{LOCAL} -- --requirepass {{secret}}",
        f"{LOCAL} -- --masterauth two {{secret}}",
        f"{LOCAL} -- --user app on {{secret}}",
        f"{LOCAL} --masterauth={{secret}}",
    ],
    "cluster status": [
        "cluster status {node} --password two {secret}",
        "cluster status {node} --password -{secret}",
        "cluster status {node} --password --{secret}",
        "cluster status {node} -a{secret}",
        "cluster status {node} --pasword={secret}",
        "cluster status redis://:{secret}@{node}",
        "cluster status redis://:{secret}@{node}/0",
    ],
    "cluster config set": [f"{SET} masterauth two {{secret}}", f"{SET} masterauth={{secret}} maxclients", f"{SET} masterauht {{secret}}"],
    "cluster import": [f"{IMPORT} --from redis://:{{secret}}@{{node}}", f"{IMPORT} --from :{{secret}}@{{node}}"],
    "cluster publish": [
        "cluster publish {node} --etcd http://root:{secret}@127.0.0.1:{etcd}",
        "cluster publish {node} --etcd root:{secret}@127.0.0.1:{etcd}",
    ],
    "proxy": [
        f"{PROXY} --cluster redis://:{{secret}}@{{node}}/0",
        f"{PROXY} --etcd http://root:{{secret}}@127.0.0.1:{{etcd}}",
        f"{PROXY} --cluster {{node}} --password {{secret}} --password-file {{file}}",
    ],
    "bench": [f"{BENCH} --password two {{secret}}", f"{BENCH} --password {{secret}} --protocol memcached"],
    "follow-postgres": [
        f"REDISCLI_AUTH={{right}} {FOLLOW} --check {option} {address}"
        for option in ("--postgres", f"--postgres {TRUSTED_POSTGRES} --standby")
        for address in (
            "postgresql://follower:{secret}%zz@127.0.0.1/postgres",
            "postgresql://follower:{secret}@[::1/postgres",
            "postgresql://follower:two@{secret}@127.0.0.1/postgres",
            "postgresql://follower:{secret}/two@127.0.0.1/postgres",
            "postgre://admin:{secret}@127.0.0.1/postgres",
            "'user=follower password=two {secret}'",
        )
    ],
}
WITHOUT_SECRETS = {"check rdb", "check aof", "help"}

# What a program prints once it has started to serve, or has failed and will try again.
SETTLED = re.compile(r"Ready to accept|Ctrl-C|published|up to date|authentication failed|listening|following", re.IGNORECASE)


def marked(place: str, text: str) -> list[str]:
    return [f"{place}: {line.strip()[:300]}" for line in text.splitlines() if MARK in line.lower()]


def process_list(pid: int) -> str:
    """The command lines and names of a process and its descendants."""
    lines = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        lines += [Path(f"/proc/{pid}/{name}").read_text().replace("\0", " ") for name in ("cmdline", "comm")]
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            lines += [process_list(int(child)) for child in children.read_text().split()]
    return "\n".join(lines)


def on_pages(port: int) -> list[str]:
    paths = ("/", "/metrics", "/status.json", "/topology.json", "/healthz", "/readyz")
    with contextlib.suppress(ConnectionRefusedError):
        return [leak for path in paths for leak in marked(path, Port(port).request(path).text)]
    return []


def in_reports(connection: Connection) -> list[str]:
    """The commands that describe a node or a proxy. CONFIG GET shows passwords, as in Redis."""
    connection.ask("AUTH", WRONG)
    connection.ask("AUTH", RIGHT)
    assert not isinstance(connection.ask("INFO"), ErrorReply)
    commands = ("INFO everything", "CLIENT LIST", "SLOWLOG GET -1", "ACL LOG", "ACL LIST", "ROLE")
    return [leak for command in commands for leak in marked(command, connection.command(*command.split()).decode(errors="replace"))]


class Stage:
    """The servers that the programs log in to. Each has the password RIGHT."""

    def __init__(self, cleanup: contextlib.ExitStack) -> None:
        cluster = cleanup.enter_context(Cluster())
        own, folder, node_tls, other_tls = identity(), directories.make(), free_port(), free_port()
        self.node = cluster.add({"requirepass": RIGHT, "loglevel": "debug", "tls-port": node_tls, **own.directives})
        cluster.form(primaries=1)
        other = cleanup.enter_context(Cluster()).add({"requirepass": RIGHT, "tls-port": other_tls, **own.directives})
        single = cleanup.enter_context(Server(directives={"requirepass": RIGHT}))

        postgres = cleanup.enter_context(Postgres())
        postgres.run("CREATE TABLE items (id int PRIMARY KEY)", "CREATE PUBLICATION coronet FOR TABLE items",
                     f"CREATE ROLE follower LOGIN REPLICATION PASSWORD '{RIGHT}'")

        etcd = Etcd()
        etcd.options = ["--bcrypt-cost", "4"]
        cleanup.enter_context(etcd)
        for words in (f"user add root:{RIGHT}", "user grant-role root root", "auth enable"):
            etcd.ctl(*words.split())

        openssl("pkey", "-in", own.key, "-aes256", "-passout", f"pass:{RIGHT}", "-out", folder / "locked.key")
        admin("backup", self.node.endpoint, folder / "backup", "--password", RIGHT)
        self.ports = {"node_port": self.node.port, "node_tls": node_tls, "other_port": other.port, "other_tls": other_tls,
                      "single_port": single.port, "postgres": postgres.port, "etcd": etcd.port}
        self.files = {"ca": own.ca, "cert": own.cert, "locked_key": folder / "locked.key", "backup": folder / "backup"}

    @contextlib.contextmanager
    def run(self, row: Row, secret: str, silent_port: int = 0) -> Iterator["Program"]:
        """With `silent_port`, that port stands for every server."""
        ports = {name: silent_port or port for name, port in self.ports.items()}
        line, text = (row, "") if isinstance(row, str) else row
        if "--tls " in line:
            ports |= {"node_port": ports["node_tls"], "other_port": ports["other_tls"]}
        folder, port = directories.make(), free_port()
        fields = {**self.files, **ports, **{name: f"127.0.0.1:{ports[f'{name}_port']}" for name in ("node", "other", "single")},
                  "secret": secret, "right": RIGHT, "file": folder / "given", "port": port, "tls_port": port + 3, "metrics": port + 4}
        line, text = line.format(**fields), text.format(**fields)
        (folder / "given").write_text(text)
        words = shlex.split(line)
        variables = dict(word.split("=", 1) for word in itertools.takewhile(re.compile("[A-Z_]+=").match, words))
        # However libpq reads a malformed address, it looks up no name and reaches only this test's server.
        environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "TMPDIR": str(folder), "PGHOSTADDR": "127.0.0.1",
                       "PGPORT": str(ports["postgres"]), "PGUSER": "admin", **variables}
        with (folder / "given").open() as given, (folder / "output").open("w") as output:
            process = subprocess.Popen([settings.CORONET, *words[len(variables):]], cwd=folder, env=environment, stdin=given,
                                       stdout=output, stderr=output)
        try:
            yield Program(process, folder, port, f"{line}  {text!r}" if text else line)
        finally:
            process.terminate()
            process.wait(60)


class Program:
    def __init__(self, process: subprocess.Popen[bytes], folder: Path, port: int, line: str) -> None:
        self.process, self.folder, self.port, self.line = process, folder, port, line

    @property
    def output(self) -> str:
        return (self.folder / "output").read_text(errors="replace")

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def settle(self) -> None:
        try:
            wait_for(lambda: self.has_ended() or SETTLED.search(self.output), seconds=60, every=0.005)
        except AssertionError:
            raise AssertionError(f"{self.line} neither ends nor serves\n{self.output}") from None

    def leaks(self) -> list[str]:
        """Looks at what the program shows while it runs, stops it, and reads what it has written."""
        found = []
        if not self.has_ended():
            found += marked("process list", process_list(self.process.pid)) + on_pages(self.port + 4)
            if "--tls " not in self.line:
                with contextlib.suppress(ConnectionRefusedError), Connection(("127.0.0.1", self.port)) as connection:
                    found += in_reports(connection)
            found += self.in_files()
            self.process.terminate()
            self.process.wait(60)
        return self.named(dict.fromkeys(found + self.in_files()))

    def in_files(self) -> list[str]:
        """A configuration file may hold passwords."""
        files = [path for pattern in ("output", "*.json", "*log") for path in self.folder.rglob(pattern)]
        return [leak for path in files for leak in marked(path.name, path.read_text(errors="replace"))]

    def named(self, leaks: Iterable[str]) -> list[str]:
        return [f"{self.line}\n    {leak}" for leak in leaks]


@pytest.fixture(scope="module")
def stage() -> Iterator[Stage]:
    with contextlib.ExitStack() as cleanup:
        yield Stage(cleanup)


def require_none(leaks: list[str]) -> None:
    if leaks:
        pytest.fail("\n".join(leaks), pytrace=False)


@pytest.mark.quick("cluster status", "proxy")
@pytest.mark.parametrize("name", CLIENTS)
def test_a_client_shows_neither_a_right_nor_a_wrong_secret(stage: Stage, name: str) -> None:
    leaks = []
    for row, secret in itertools.product(CLIENTS[name], (RIGHT, WRONG)):
        with stage.run(row, secret) as program:
            program.settle()
            leaks += program.leaks()
            assert "Usage:" not in program.output, f"{program.line}\n{program.output}"
    require_none(leaks)


@pytest.mark.quick("cluster status", "proxy", "bench")
@pytest.mark.parametrize("name", CLIENTS)
def test_a_waiting_client_has_no_secret_in_the_process_list(stage: Stage, name: str) -> None:
    leaks = []
    for row in CLIENTS[name]:
        with socket.create_server(("127.0.0.1", 0)) as silent, stage.run(row, RIGHT, silent.getsockname()[1]) as program:
            wait_for(lambda: select.select([silent], [], [], 0)[0] or program.has_ended(), seconds=60, every=0.005)
            assert select.select([silent], [], [], 0)[0], f"{program.line} has not connected\n{program.output}"
            leaks += program.named(marked("process list", process_list(program.process.pid)))
            program.process.kill()
    require_none(leaks)


@pytest.mark.quick("node", "proxy")
@pytest.mark.parametrize("name", SERVERS)
def test_a_server_shows_no_secret(stage: Stage, name: str) -> None:
    leaks = []
    if name == "proxy":
        with stage.run(f"ETCDCTL_USER=root:{{secret}} {PUBLISH}", RIGHT) as publisher:
            publisher.settle()
    for row in SERVERS[name]:
        with stage.run(row, RIGHT) as program:
            program.settle()
            assert not program.has_ended(), f"{program.line}\n{program.output}"
            assert name != "cluster local" or " node " in process_list(program.process.pid), "the children are not seen"
            leaks += program.leaks()
    require_none(leaks)


@pytest.mark.quick("cluster status", "proxy")
@pytest.mark.parametrize("name", MISTAKES)
def test_a_refusal_does_not_repeat_the_secret(stage: Stage, name: str) -> None:
    leaks = []
    for row in MISTAKES[name]:
        with stage.run(row, WRONG) as program:
            assert program.process.wait(60) > 0, f"{program.line}\n{program.output}"
            leaks += program.leaks()
    require_none(leaks)


def test_secrets_in_commands_reach_no_log_or_report(stage: Stage, tmp_path: Path) -> None:
    """As in Redis, an error reply may repeat what that very client has sent. It must not repeat the ACL file."""
    metrics, users, own = free_port(), tmp_path / "users.acl", identity()
    users.write_text("")
    directives = {"metrics-port": metrics, "aclfile": users, "loglevel": "debug", "slowlog-log-slower-than": 0, "slowlog-max-len": 1000,
                  "tls-port": free_port(), **own.directives}
    host, port = stage.node.address
    leaks = []
    with Server(directives=directives) as node, node.connect() as client:
        for line in BAD_USERS:
            users.write_text(line.format(secret=WRONG) + "\n")
            leaks += marked("ACL LOAD", client.ask("ACL", "LOAD"))
        for command in (
            "SET key value", f"AUTH {WRONG}", f"AUTH app {WRONG}", f"AUTH app {WRONG} two", f"HELLO 2 AUTH app {WRONG}",
            f"ACL SETUSER app on >{RIGHT}", *(f"ACL SETUSER {line.partition(' ')[2].format(secret=WRONG)}" for line in BAD_USERS),
            f"CONFIG SET tls-key-file {stage.files['locked_key']} tls-key-file-pass {WRONG}",
            f"CONFIG SET tls-key-file {stage.files['locked_key']} tls-key-file-pass {RIGHT}",
            f"CONFIG SET masterauth {WRONG} maxclients none", f"CONFIG SET MASTERAUTH {WRONG} requirepass {RIGHT}",
            f"MIGRATE {host} {port} key 0 60000 AUTH {WRONG}", f"MIGRATE {host} {port} key 0 60000 AUTH2 app {WRONG}",
            f"REPLICAOF {host} {port}",
        ):
            client.ask(*command.split())
        node.wait_for_log("WRONGPASS")
        leaks += in_reports(client) + on_pages(metrics) + marked("process list", process_list(node.process.pid))
    require_none(leaks + marked("log", node.whole_log()) + marked("the primary's log", stage.node.log.read_text()))


def test_a_region_link_does_not_show_its_refused_password(stage: Stage) -> None:
    metrics = free_port()
    directives = {"region": "east", "region-peer": ["west", *stage.node.address], "masterauth": WRONG, "metrics-port": metrics}
    with Server(directives=directives) as node, node.connect() as client:
        node.wait_for_log("WRONGPASS")
        leaks = in_reports(client) + on_pages(metrics)
    require_none(leaks + marked("log", node.whole_log()))


def programs(command: dict, path: tuple[str, ...] = ()) -> Iterator[tuple[str, list[dict]]]:
    """The name and the arguments of each program in ArgumentParser's description."""
    for subcommand in command.get("subcommands", []):
        yield from programs(subcommand, (*path, subcommand["commandName"]))
    if "subcommands" not in command:
        yield " ".join(path), command.get("arguments", [])


def test_every_program_and_every_way_to_give_it_a_secret_has_a_row() -> None:
    def described(*arguments: str) -> dict:
        return json.loads(subprocess.check_output([settings.CORONET, *arguments], timeout=60))

    is_secret = re.compile(r"pass(word|phrase)?\b|auth$|secret|token|credential|^url$", re.IGNORECASE).search
    missing = []
    for name, arguments in programs(described("--experimental-dump-help")["command"]):
        rows = [row for table in (CLIENTS, SERVERS, MISTAKES) for row in table.get(name, [])]
        words = {word for row in rows for word in re.split(r"[\s=']", row if isinstance(row, str) else row[0])}
        wanted = set()
        for argument in arguments:
            names = [("--" if each["kind"] == "long" else "-") + each["name"] for each in argument.get("names", [])]
            if any(map(is_secret, [*names, argument.get("valueName", "")])):
                wanted.update(names)
            wanted.update(filter(is_secret, re.findall(r"\$([A-Z_]+)", argument.get("abstract", ""))))
        if name == "node":
            directives = described("node", "--describe")["directives"]
            wanted.update(f"--{each}" for directive in directives for each in (directive["name"], directive["alias"] or "")
                          if is_secret(each))
        missing += [f"{name} {word}" for word in sorted(wanted - words)]
        missing += [name] * (not rows and name not in WITHOUT_SECRETS)
    assert missing == []
