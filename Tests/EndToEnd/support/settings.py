"""Which server is under test and how long to test it: everything that comes from the environment."""

import os
import random
import shutil
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def _default_binary() -> str:
    for build in (".build/release/coronet", ".build/debug/coronet"):
        candidate = ROOT / build
        if candidate.exists():
            return str(candidate)
    return str(ROOT / ".build/release/coronet")


# The server under test. A path that ends in `redis-server` runs the tests against Redis itself:
# that is how the tests are tested, since Redis against Redis must be equal everywhere.
CORONET = os.environ.get("CORONET") or _default_binary()
REDIS = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "/usr/bin/redis-server"
REDIS_CLI = shutil.which("redis-cli") or "/usr/bin/redis-cli"
REDIS_BENCHMARK = shutil.which("redis-benchmark") or "/usr/bin/redis-benchmark"

# CORONET_LONG=1 runs the long forms: more commands, longer races, every size.
LONG = os.environ.get("CORONET_LONG", "") not in ("", "0")

# CORONET_TIMED=1 also asserts wall-clock and CPU figures. They hold only if one test runs at a time on an idle machine.
TIMED = os.environ.get("CORONET_TIMED", "") not in ("", "0")

# CORONET_FULL=1 uses the full sizes, as each of those two does.
FULL = LONG or TIMED or os.environ.get("CORONET_FULL", "") not in ("", "0")

# CORONET_SANITIZED=1 says that the server under test is built with a sanitizer, which makes a command some hundred times slower.
SANITIZED = os.environ.get("CORONET_SANITIZED", "") not in ("", "0")

# CORONET_COMPRESS=1 has every node compress each string as soon as it is stored.
COMPRESS = os.environ.get("CORONET_COMPRESS", "") not in ("", "0")

# CORONET_PAUSES=SEED pauses each test before its lines; see pausing.py.
PAUSES = os.environ.get("CORONET_PAUSES", "")

# Servers take ports from this range. It and its cluster bus ports (+ 10000) are below the kernel's ephemeral ports.
PORTS = os.environ.get("CORONET_TEST_PORTS", "12000-21999")

# A seed makes a random test repeat itself; it is printed by every test that uses one.
SEED = int(os.environ.get("CORONET_SEED", "0")) or None

# Where `tuning/setup peers` installs Redis 8 and Valkey 9, once for all checkouts.
PEERS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "coronet"
REDIS8 = os.environ.get("REDIS8_SERVER") or str(PEERS / "redis-server-8.8.0/bin/redis-server")
VALKEY = os.environ.get("VALKEY_SERVER") or shutil.which("valkey-server") or str(PEERS / "valkey-server-9.1.0/bin/valkey-server")
# PostgreSQL does not run as root, so it cannot live in root's home.
POSTGRES18 = str((Path("/var/cache/coronet") if os.geteuid() == 0 else PEERS) / "postgresql-18/bin/postgres")
# A folder with PostgreSQL's programs, which then take the place of Debian's.
POSTGRES_BIN = os.environ.get("POSTGRES_BIN")
# CORONET_PEERS=1 fails the tests that miss one of these, instead of skipping them. CORONET_PEERS=0 treats all three as missing.
NEEDS_PEERS = os.environ.get("CORONET_PEERS", "") == "1"
HIDES_PEERS = os.environ.get("CORONET_PEERS", "") == "0"
# The Redis that replies are compared with: Redis 8 where it is installed. See oracle.py.
ORACLE = REDIS8 if NEEDS_PEERS or (not HIDES_PEERS and os.access(REDIS8, os.X_OK)) else REDIS


def is_redis(binary: str) -> bool:
    """True when a server is Redis, or takes its command line."""
    return os.path.basename(binary).startswith(("redis-server", "valkey-server"))


def seed() -> int:
    """CORONET_SEED, or else a new seed for the long forms and a fixed one for the quick ones."""
    return SEED or (random.SystemRandom().randrange(1, 1 << 30) if LONG else 1)


def scaled(short, long):
    """The quick figure, or the long one when CORONET_LONG is set."""
    return long if LONG else short


def by_tier(quick, full):
    """A size for the quick tier, or the full one for the long tier."""
    return full if FULL else quick
