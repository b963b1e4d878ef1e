"""Each core's memory lies on the NUMA node of its CPU."""

import json

import pytest
from machine import NODES, node_of

# Executes its arguments under set_mempolicy(MPOL_INTERLEAVE) on both nodes, as `numactl --interleave all` does.
INTERLEAVED = """python3 -Sc 'import ctypes, os, sys
assert ctypes.CDLL(None).syscall(238, 3, ctypes.byref(ctypes.c_ulong(3)), 64) == 0
os.execv(sys.argv[1], sys.argv[1:])'"""


@pytest.mark.parametrize("wrapper", ["", INTERLEAVED], ids=["default", "interleaved"])
def test_a_cores_memory_is_on_its_node(guest, start, wrapper):
    guest.run("python3 -S /pages.py start")
    node = start(wrapper=wrapper)
    node.serve_verified_load("64:60,3000:35,40000:5", 1500)
    mappings = json.loads(guest.run(f"python3 -S /pages.py {node.pid}"))
    [buffer_bytes] = node.client.config_get("receive-buffer-size").values()
    [buffers] = node.client.config_get("receive-buffers").values()
    for mapping in mappings:
        if mapping["kind"] == "reserved" and mapping["bytes"] >= 128 << 20:
            mapping["kind"] = "arena"
        elif mapping["kind"] == "reserved" and mapping["bytes"] == (int(buffers) + 32) * int(buffer_bytes):
            mapping["kind"] = "receive buffers"
    resident = [mapping for mapping in mappings if mapping["pages"]]
    # Large buffers travel between cores, and a stack is that of a helper thread.
    own = [each for each in resident if each["kind"] not in ("large buffer", "stack")]
    remote = [each for each in own if set(each["pages"]) != {str(node_of(each["core"]))}]
    cores = {kind: {each["core"] for each in resident if each["kind"] == kind} for kind in ("arena", "ring", "heap", "receive buffers")}
    assert not remote, "\n".join(map(str, remote))
    # Debian sets transparent huge pages to `always`. No buffer here is used enough to fill one.
    pages = [sum(each["pages"].values()) for each in resident if each["kind"] == "large buffer"]
    assert max(pages) < 128, pages
    # A core without a heap of its own shares one, and its lock, with another thread.
    assert cores["arena"] == cores["ring"] == cores["heap"] == set(range(NODES[-1].stop))
    # Only a core that got a connection has received anything.
    assert {node_of(core) for core in cores["receive buffers"]} == {0, 1}
