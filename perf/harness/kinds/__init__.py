"""How each kind of scenario is measured. Each module has `measure(scenario, cells, servers, run)`, a generator of
`Measurement`s, and `starts_own`, true if it starts and stops its servers by itself."""

from . import cost, count, defaults, full, latency, loaded, memory, production, replay, scaling

BY_NAME = {"cost": cost, "count": count, "latency": latency, "memory": memory, "loaded": loaded, "production": production,
           "scaling": scaling, "defaults": defaults, "full": full, "replay": replay}
# The others need the server's files, clock or loopback.
REMOTE = ("cost", "latency", "memory")
