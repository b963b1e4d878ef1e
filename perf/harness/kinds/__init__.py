"""How each kind of scenario is measured. Each module has `measure(scenario, cells, servers, run)`, a generator of
`Measurement`s, and `starts_own`, true if it starts and stops its servers by itself."""

from . import (cost, count, defaults, expiry, full, idle, latency, load, loaded, memory, pauses, production, replay, resident, scaling,
               snapshot, steady, waste)

# `generator` is measured as a cost; its table shows the load generator's side.
BY_NAME = {"cost": cost, "count": count, "latency": latency, "memory": memory, "idle": idle, "expiry": expiry, "snapshot": snapshot,
           "load": load, "steady": steady, "generator": cost, "pauses": pauses, "resident": resident, "waste": waste,
           "loaded": loaded, "production": production, "scaling": scaling, "defaults": defaults, "full": full, "replay": replay}
# The others need the server's files, clock or loopback.
REMOTE = ("cost", "latency", "memory", "idle", "steady", "resident", "waste")
