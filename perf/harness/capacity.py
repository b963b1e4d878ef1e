"""The formula of docs/capacity.md, and its worked example."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

REQUESTS_PER_SECOND = 100e6
DATA_GB = 1000
KEY_BYTES = 16
WRITE_SHARE = 0.05
CORES_PER_NODE, GB_PER_NODE, REPLICAS = 32, 128, 1
NIC_GBPS = (10, 25, 100)
UTILISATION, MEMORY_SHARE = 0.6, 0.75
REPLY_BYTES, PACKET_HEADER_BYTES, PACKET_BYTES = 10, 90, 1448


@dataclass(frozen=True)
class Inputs:
    """One load, and what was measured of it."""

    value_bytes: int
    pipeline: int
    request_micros: float
    replicated_set_micros: float
    key_overhead_bytes: float
    # The rate up to which a core keeps a latency goal.
    core_rate: float = math.inf

    @property
    def cores(self) -> float:
        seconds = max((self.request_micros + WRITE_SHARE * self.replicated_set_micros) / 1e6, 1 / self.core_rate)
        return REQUESTS_PER_SECOND * seconds / UTILISATION

    @property
    def gbps(self) -> float:
        reply = self.value_bytes + REPLY_BYTES
        packets = math.ceil(self.pipeline * reply / PACKET_BYTES) / self.pipeline
        return REQUESTS_PER_SECOND * (reply + PACKET_HEADER_BYTES * packets) * 8 / 1e9 / UTILISATION

    @property
    def memory_gb(self) -> float:
        data = KEY_BYTES + self.value_bytes
        return DATA_GB * (data + self.key_overhead_bytes) / data / MEMORY_SHARE

    def primaries(self, nic_gbps: int) -> dict[str, int]:
        """By the resource that needs them."""
        shares = {"cores": self.cores / CORES_PER_NODE, "memory": self.memory_gb / GB_PER_NODE, "NIC": self.gbps / nic_gbps}
        return {resource: math.ceil(share) for resource, share in shares.items()}

    def nodes(self, nic_gbps: int) -> str:
        resource, count = max(self.primaries(nic_gbps).items(), key=lambda pair: pair[1])
        return f"{count * (1 + REPLICAS)} ({resource})"


def example(loads: Sequence[Inputs]) -> list[list[str]]:
    """Table rows, with a column for each load."""
    return [
        ["Cores of all primaries", *(f"{load.cores:,.0f}" for load in loads)],
        ["Outgoing Gbps", *(f"{load.gbps:,.0f}" for load in loads)],
        ["Memory, GB", *(f"{load.memory_gb:,.0f}" for load in loads)],
        *([f"Nodes, each with one NIC of {gbps} Gbps", *(load.nodes(gbps) for load in loads)] for gbps in NIC_GBPS),
    ]
