"""The systemd.link file that `tune` advises: once it is saved, a boot gives each port its new queues and changes nothing else."""

import shutil

import pytest

from support.fake_machine import knobs
from support.model_hosts import ModelHost, Server
from tuner import link_files
from tuner.machine import Machine
from tuner.plan import Setting

FIRST_PORT = "[Match]\nPermanentMACAddress=02:00:00:00:00:10\n"
TUNED = {"CombinedChannels": "2", "RxBufferSize": "1024"}
NETWORKS = {
    "the default file": {},
    "a file of netplan": {"run/systemd/network/10-netplan-lan.link": f"{FIRST_PORT}[Link]\nName=lan\nMTUBytes=9000"},
    "a file that sorts first": {"etc/systemd/network/00.link": f"{FIRST_PORT}[Link]\nName=lan\nRxBufferSize=64\n[SR-IOV]\nTrust=yes"},
    "a file for the driver": {"etc/systemd/network/50-all.link": "[Match]\nDriver=ixgbe\n[Link]\n# Name=old\nNamePolicy=mac \\\npath"},
    "drop-ins": {"usr/lib/systemd/network/99-default.link.d/a.conf": "[Link]\nMTUBytes=1400",
                 "etc/systemd/network/99-default.link.d/a.conf": "[Link]\nNamePolicy=mac"},
}


@pytest.fixture
def host(tmp_path):
    return ModelHost(tmp_path, Server("ixgbe", 1, 4, False, "cpu", ports=(0, 0), stack=("bond0",)))


def follow_advice(host: ModelHost, wanted=(("channels combined", "2"), ("rings rx", "1024"))) -> str:
    by_address = {knob.address: knob for knob in knobs()}
    settings = [Setting(by_address[address], f"ethtool:{name}:{address.replace(' ', ':')}", wanted=value)
                for name in host.names for address, value in wanted]
    applied = "\n".join(link_files.advice(Machine(host.root), settings)) + "\n"
    host.save_link_files(applied)
    return applied


def link_settings(host: ModelHost) -> list[dict[str, str]]:
    return [host.link_file(name)[1] for name in host.names]


@pytest.mark.parametrize("network", NETWORKS)
def test_a_port_keeps_its_name_and_all_other_settings(host, network):
    for path, text in NETWORKS[network].items():
        host.file(path, text)
    host.start()
    before = link_settings(host)
    follow_advice(host)
    assert link_settings(host) == [settings | TUNED for settings in before]
    assert len({host.link_file(name)[0] for name in host.names}) == 2


def test_later_advice_replaces_the_file_and_keeps_its_other_values(host):
    follow_advice(host)
    host.start()
    before = link_settings(host)
    follow_advice(host, [("channels combined", "3")])
    assert link_settings(host) == [settings | {"CombinedChannels": "3"} for settings in before]
    assert len(list(host.root.glob("etc/systemd/network/*"))) == 2


def test_without_a_record_of_udev_the_file_fixes_the_present_name(host):
    shutil.rmtree(host.root / "run/udev")
    follow_advice(host)
    assert link_settings(host) == [{"Name": name} | TUNED for name in host.names]


def test_a_port_without_a_permanent_address_is_matched_by_its_path_or_gets_no_file(host):
    for nic in host.nics:
        nic.update(address="00:00:00:00:00:00")
    (host.root / "run/udev/data/n3").unlink()
    applied = follow_advice(host)
    assert "Path=pci-0000:81:00.0\n" in applied and "ens1f1: its queues and ring sizes last until the next boot" in applied
    assert ["RxBufferSize" in settings for settings in link_settings(host)] == [True, False]


def test_no_file_is_advised_if_the_present_one_cannot_be_read(host):
    (host.root / "usr/lib/systemd/network/99-default.link").unlink()
    applied = follow_advice(host)
    assert "there is no /usr/lib/systemd/network/99-default.link" in applied and "[Link]" not in applied
