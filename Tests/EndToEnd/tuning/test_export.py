"""`tune export`, and plans from its file."""

import json
import random
import runpy
import sys
from pathlib import Path

import pytest

from support.fake_machine import TUNE, FakeMachine
from support.model_hosts import SERVERS, ModelHost
from support.random_hosts import MODES, random_host
from tuner import exported, profile

main = runpy.run_path(str(TUNE))["main"]
# The program turns bytecode off for its process.
sys.dont_write_bytecode = False


@pytest.fixture
def tune(capsys):
    """Runs `tune` in this process. Gives the exit status and the output, without the hint how to apply."""

    def run(*words):
        status = main(list(map(str, words)))
        return status, "".join(capsys.readouterr()).partition("To apply this plan")[0]

    return run


@pytest.fixture
def file(tmp_path_factory):
    return tmp_path_factory.mktemp("elsewhere") / "host.json"


@pytest.fixture
def export(machine, file):
    file.write_text(machine.run("export"))
    return json.loads(file.read_text())


@pytest.mark.parametrize("seed", range(12))
def test_a_plan_from_the_file_is_the_plan_on_the_host(tmp_path, file, tune, seed):
    host, options = random_host(tmp_path, seed)
    if seed % 3 == 0:
        host.nics[0].update(refuses={"combined": "netlink error: Device or resource busy"})
        host.run("confirm", status=0 if "undone in" in host.tune("apply", "--persist", *options) else 1)
        host.boot_options = "isolcpus=managed_irq,domain,1 nohz_full=1 rcu_nocbs=1"
        host.file("proc/cmdline", f"ro {host.boot_options}")
    before = host.tree(times=True)
    file.write_text(host.run("export"))
    assert host.tree(times=True) == before
    pick = random.Random(seed)
    for verb in (["plan", "--all", "--persist"], ["plan"], ["check"], ["config"], ["explain", "nic.xps"]):
        cpus = ",".join(map(str, pick.sample(host.cpus, pick.randint(1, len(host.cpus)))))
        others = ["--mode", pick.choice(MODES), "--cpus", cpus, "--nic", pick.choice(host.names), "--siblings", "shards"]
        for words in (host.options + options, others):
            on_host = tune(*verb, *words, "--root", host.root)
            assert not on_host[1].startswith("tune:")
            assert tune(*verb, *words, "--from", file) == on_host


def test_a_cgroup_must_be_named_at_the_export(machine, file, tune, export):
    machine.file("sys/fs/cgroup/cache/cpuset.cpus.effective", "2-3")
    status, told = tune("config", "--cgroup", "cache", "--from", file)
    assert status == 1 and "export again" in told
    file.write_text(machine.run("export", "--cgroup", "cache"))
    assert "cpus 2-3\n" in tune("config", "--cgroup", "cache", "--from", file)[1]


def test_a_plan_that_fails_on_the_host_fails_from_the_file(machine, file, tune):
    machine.program("ethtool", "#!/bin/sh\necho 'the firmware does not answer' >&2; exit 1")
    status, text = tune("export", "--root", machine.root)
    assert status == 0 and "a plan fails on this host" in text
    file.write_text(text.partition("\ntune:")[0])
    assert tune("plan", "--from", file) == (1, "tune: ethtool -l eth0: the firmware does not answer\n")


def test_the_file_has_no_address_key_or_serial_number(tmp_path, file, tune):
    host = ModelHost(tmp_path, SERVERS["ixgbe-1x8-smt-bond"])
    host.card("enx0c42a1b2c3d4", first_irq=9000)
    for option in "lgck":
        host.file(f"model/enx0c42a1b2c3d4-{option}", "")
    host.file("sys/class/net/ens1f0/address", "0c:42:a1:00:00:01")
    host.file("proc/cmdline", "root=UUID=5f3c9a1e ip=198.51.100.7 serial=7734019 nohz_full=1-7")
    host.file("proc/self/status", "Name:\tsecret-agent\nCpus_allowed_list:\t0-15")
    host.file("boot/config-6.1.0", 'CONFIG_DEFAULT_HOSTNAME="cache-17"')
    host.file("proc/net/route", "Iface\tDestination\tGateway\nbond0\t006433C6\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0")
    zero, router = "0" * 32, "20010db8000000000000000000000001"
    host.file("proc/net/ipv6_route", f"{zero} 00 {zero} 00 {router} 00000400 00000001 00000000 00000003 enx0c42a1b2c3d4")
    file.write_text(host.run("export"))
    secrets = ("0c42a1", "0c:42", "02:00:00", "12:34:56", "5f3c9a1e", "198.51", "7734019", "secret", "cache-17", "6433C6", "20010db8")
    assert [secret for secret in secrets if secret in file.read_text()] == []
    on_host = host.run("plan", "--all").replace("0c42a1b2c3d4", "000000000001")
    assert "enx000000000001/queues" in on_host and "default route" not in on_host
    assert tune("plan", "--all", "--from", file) == (0, on_host.partition("To apply this plan")[0])


@pytest.mark.parametrize("words", ["apply", "apply --again=", "revert", "confirm", "status", "export", "check --persist"])
def test_only_verbs_that_plan_take_a_file(machine, file, export, words):
    before = machine.tree(times=True)
    assert "needs the host itself" in machine.run(*words.split(), "--from", file, status=2)
    assert machine.tree(times=True) == before


def test_the_export_goes_to_standard_output_only(machine):
    assert "tune export > FILE" in machine.run("export", "host.json", status=2)


def with_answer(question, answer):
    return lambda export: json.dumps(export | {"answers": export["answers"] | {question: answer}})


@pytest.mark.parametrize(("damage", "complaint"), [
    (lambda export: "", "is cut short"),
    (lambda export: json.dumps(export)[:-9], "is cut short"),
    (lambda export: "[" * 100000, "is not from `tune export`"),
    (lambda export: "[]", "is not from `tune export`"),
    (lambda export: json.dumps(export | {"answers": []}), "is not from `tune export`"),
    (lambda export: json.dumps(export) + " " * exported.BYTES_MAX, "larger than 16 MiB"),
    (lambda export: json.dumps(export | {"version": 2}), "format version 2"),
    (lambda export: json.dumps(export | {"answers": {}}), "has no answer to `names /sys/devices/system/cpu`"),
    (with_answer("names /sys/class/net", "eth0"), "invalid answer to 'names /sys/class/net'"),
    (with_answer("names /sys/class/net", ["eth0\nrequirepass x"]), "invalid answer"),
    (with_answer("read /proc/sys/vm/swappiness", "\x1b[2J"), "invalid answer"),
    (with_answer("read /proc/sys/vm/swappiness", {"lost": ""}), "invalid answer"),
    (with_answer("write /proc/sys/vm/swappiness", "1"), "invalid answer"),
    (with_answer("read /sys/devices/system/cpu/online", "0-99999999"), "is not a CPU list"),
])
def test_a_bad_file_is_named_with_its_fault(file, tune, export, damage, complaint):
    file.write_text(damage(export))
    status, told = tune("plan", "--from", file)
    assert status == 1 and told.startswith(f"tune: {file}") and complaint in told and told.count("\n") == 1


def test_a_missing_file_is_named(file, tune):
    assert tune("plan", "--from", file) == (1, f"tune: [Errno 2] No such file or directory: '{file}'\n")


def test_interfaces_that_are_stacked_in_a_circle_end(file, tune, export):
    file.write_text(with_answer("names /sys/class/net/eth0", ["lower_eth0"])(export))
    status, told = tune("plan", "--nic", "eth0", "--from", file)
    assert status == 0 and "eth0/queues" in told


def test_changed_answers_give_a_plan_or_one_line(file, tune, export):
    pick = random.Random(1)
    values = {str: ["", "0", "-1", "x", "3-1", "8191", "9" * 30, "[", "{}", "Combined: 99999999999", "Combined: x"], bool: [True, False],
              list: [[], ["x"], ["cpu9", "node9", "rx-9", "9"], ["../.."]]}
    statuses = set()
    for question, answer in export["answers"].items():
        kind = str if isinstance(answer, dict) else type(answer)
        for value in pick.sample(values[kind], 2):
            file.write_text(with_answer(question, value)(export))
            status, told = tune("plan", "--mode", pick.choice(MODES), "--from", file)
            assert "Nothing was changed" in told if status == 0 else told.startswith(f"tune: {file}"), (question, value)
            statuses.add(status)
    assert statuses == {0, 1}


def test_paths_in_a_file_are_neither_opened_nor_run(tmp_path, file, tune, export):
    outside = FakeMachine(tmp_path / "outside").file("value", "kept outside")
    export["answers"] |= {"glob /sys/devices/system/cpu/cpu*/cpufreq/scaling_governor": [str(outside)], f"read {outside}": "in the file"}
    file.write_text(json.dumps(export))
    touched, is_watching = [], True

    def watch(event, arguments):
        if is_watching and event.startswith(("open", "os.", "subprocess.", "pathlib.")):
            touched.append(str(arguments[0]))

    # Imports that happen at first use are not the file's doing.
    tune("plan", "--from", file)
    sys.addaudithook(watch)
    try:
        status, told = tune("plan", "--from", file)
    finally:
        is_watching = False
    assert status == 0 and "scaling_governor: in the file -> performance" in told
    assert {path for path in touched if not path.startswith(str(profile.FOLDER))} == {str(file)}


@pytest.mark.parametrize(("name", "words", "lines"), [
    ("qemu-virtio-6.12", "config --cpus 1,2,5,6 --mode polling", ["connection-steering cpu", "prefer-busy-poll yes"]),
    ("qemu-virtio-6.12", "plan", ["eth0/queues/rx-3/rps_cpus: 0 -> ff", "irq/31/smp_affinity_list: 6-7 -> 5"]),
])
def test_plans_for_exports_of_real_hosts(tune, name, words, lines):
    """For a report of a wrong plan, put its export into exports/ and add the lines that it should have."""
    status, told = tune(*words.split(), "--from", Path(__file__).with_name("exports") / f"{name}.json")
    assert status == 0 and [line for line in lines if f"{line}\n" not in told] == []
