"""NIC drivers as models: what each shows in /sys and /proc, and how it answers ethtool. A model host has `ethtool_script` as that program.

Interrupt names and RSS limits follow Linux's drivers and Seastar's perftune.py; queue and ring sizes are typical values. Every link
reset is the worst case: the driver forgets all interrupt affinities and steering masks.
"""

import json
import shlex
import shutil
import sys
from pathlib import Path

#: queue: a queue's interrupt. others: interrupts of no queue. queues, ring: (default, most). rss: most queues in the RSS table.
#: adaptive: None if there is no switch. locks_usecs: rx-usecs is refused while adaptive. keeps_vectors: unused queues keep interrupts.
DRIVERS = {
    "ixgbe": dict(queue="{port}-TxRx-{queue}", others=["{port}"], queues=(63, 63), rss=16, ring=(512, 4096), adaptive=None, usecs=1),
    "i40e": dict(queue="i40e-{port}-TxRx-{queue}", others=["i40e-0000:81:00.0:misc", "i40e-0000:81:00.0:fdir-TxRx-0"],
                 queues=(64, 64), rss=64, ring=(512, 4096), adaptive="on", usecs=50, locks_usecs=True),
    "ice": dict(queue="ice-{port}-TxRx-{queue}", others=["ice-0000:81:00.0:misc", "ice-0000:81:00.0:ctrl-TxRx-0", "irdma-ceq-1"],
                queues=(64, 64), rss=64, ring=(2048, 8160), adaptive="on", usecs=50, locks_usecs=True),
    "mlx5_core": dict(queue="mlx5_comp{queue}@pci:0000:81:00.0", others=["mlx5_async0@pci:0000:81:00.0"],
                      queues=(63, 63), rss=63, ring=(1024, 8192), adaptive="on", usecs=8, keeps_vectors=True),
    "bnxt_en": dict(queue="{port}-TxRx-{queue}", others=[], queues=(8, 37), rss=37, ring=(511, 2047), adaptive="off", usecs=10),
    "ena": dict(queue="{port}-Tx-Rx-{queue}", others=["ena-mgmnt@pci:0000:00:05.0"],
                queues=(8, 8), rss=8, ring=(1024, 1024), adaptive="off", usecs=0),
}


class ModelNIC:
    """One port of the model host under `root`. Its settings are in a file, by ethtool's names."""

    def __init__(self, root: Path, name: str):
        self.root, self.name, self.folder = root, name, root / "sys/class/net" / name
        self.file = root / "model" / f"{name}.json"
        self.state = json.loads(self.file.read_text())
        self.driver = DRIVERS[self.state["driver"]]

    @classmethod
    def probe(cls, root: Path, name: str, driver: str, first_irq: int, link_file: dict) -> "ModelNIC":
        """The port after a boot: the driver's defaults, and over them what its systemd.link file sets."""
        facts = DRIVERS[driver]
        cpus = len(list(root.glob("sys/devices/system/cpu/cpu[0-9]*")))
        state = {"driver": driver, "first_irq": first_irq, "most": min(cpus, facts["queues"][1]),
                 "combined": int(link_file.get("CombinedChannels", min(cpus, facts["queues"][0]))),
                 "rx": int(link_file.get("RxBufferSize", facts["ring"][0])), "tx": int(link_file.get("TxBufferSize", facts["ring"][0])),
                 "adaptive-rx": facts["adaptive"], "rx-usecs": facts["usecs"], "gro": "on", "lro": "off", "refuses": {},
                 "address": permanent_address(name)}
        _put(root / "model" / f"{name}.json", json.dumps(state))
        nic = cls(root, name)
        nic.update()
        nic.reset_link()
        return nic

    @property
    def rss_queues(self) -> range:
        return range(min(self.state["combined"], self.driver["rss"]))

    def irq(self, queue: int) -> int:
        return self.state["first_irq"] + len(self.driver["others"]) + queue

    def reset_link(self):
        vectors = self.folder / "device/msi_irqs"
        for folder in [*(self.root / "proc/irq" / path.name for path in vectors.glob("*")), vectors, self.folder / "queues"]:
            if folder.exists():
                shutil.rmtree(folder)
        for queue in range(self.state["combined"]):
            for file in (f"rx-{queue}/rps_cpus", f"rx-{queue}/rps_flow_cnt", f"tx-{queue}/xps_cpus"):
                _put(self.folder / "queues" / file, "0")
        count = self.state["most" if self.driver.get("keeps_vectors") else "combined"]
        labels = [*self.driver["others"], *(self.driver["queue"].replace("{queue}", str(queue)) for queue in range(count))]
        online, lines = (self.root / "sys/devices/system/cpu/online").read_text().strip(), []
        for irq, label in enumerate(labels, self.state["first_irq"]):
            _put(vectors / str(irq), "msix")
            _put(self.root / f"proc/irq/{irq}/smp_affinity_list", online)
            lines.append(f" {irq}: 0 0 IR-PCI-MSI {irq}-edge {label.format(port=self.name)}")
        _put(self.root / "model" / f"{self.name}.interrupts", "\n".join(lines))
        _put(self.root / "proc/interrupts", "".join(path.read_text() for path in sorted(self.root.glob("model/*.interrupts"))))

    def answers(self) -> dict[str, str]:
        state, ring = self.state, self.driver["ring"][1]
        rows = [f"{row:5}: " + "".join(f"{entry % len(self.rss_queues):6}" for entry in range(row, row + 8)) for row in range(0, 128, 8)]
        return {
            "-l": f"Pre-set maximums:\nRX:\tn/a\nCombined:\t{state['most']}\nCurrent hardware settings:\nCombined:\t{state['combined']}",
            "-g": f"Pre-set maximums:\nRX:\t{ring}\nTX:\t{ring}\nCurrent hardware settings:\nRX:\t{state['rx']}\nTX:\t{state['tx']}",
            "-c": f"Adaptive RX: {state['adaptive-rx'] or 'n/a'}  TX: n/a\nrx-usecs: {state['rx-usecs']}",
            "-k": f"generic-receive-offload: {state['gro']}\nlarge-receive-offload: {state['lro']}",
            "-P": f"Permanent address: {state['address']}",
            "-x": "\n".join([f"RX flow hash indirection table for {self.name}:", *rows, "RSS hash key:", "12:34:56:78"]),
        }

    def update(self, **state):
        """`refuses` has ethtool's complaint for each setting that the driver does not change."""
        self.state |= state
        _put(self.file, json.dumps(self.state))
        for option, answer in self.answers().items():
            _put(self.root / "model" / f"{self.name}{option}", answer)

    def change(self, name: str, value: str):
        if name == "combined" and self.state["driver"] == "ice" and any(self.folder.glob("device/infiniband/*")):
            sys.exit("netlink error: Device or resource busy")
        if name in self.state["refuses"]:
            sys.exit(self.state["refuses"][name])
        if name == "rx-usecs" and self.driver.get("locks_usecs") and self.state["adaptive-rx"] == "on":
            sys.exit("netlink error: Invalid argument")
        self.update(**{name: int(value) if value.isdigit() else value})
        if name in ("combined", "rx", "tx"):
            self.reset_link()


def permanent_address(name: str) -> str:
    return f"02:00:00:00:00:1{name[-1]}"


def ethtool_script(root: Path) -> str:
    """Queries are many, so they are answered from files. Only a change starts Python."""
    change = shlex.join([sys.executable, "-IS", __file__, str(root)])
    return f'#!/bin/sh\n[ "$#" -gt 2 ] || exec /bin/cat {shlex.quote(str(root))}/model/"$2$1"\nshift\nexec {change} "$@"\n'


def _put(path: Path, text: str):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"{text}\n")


if __name__ == "__main__":
    ModelNIC(Path(sys.argv[1]), sys.argv[2]).change(*sys.argv[3:])
