"""Asks a running cluster node for its peers, its users and their connections, and prints them as a JSON object.

    ask_node.py ADDRESS PORT [OPTION ...]

Runs on the control machine. The options are redis-cli's. Exits with 75 while the node loads its data, and with 1 if it cannot be asked.
"""

import json
import os
import re
import subprocess
import sys
from collections import Counter

ANSWER_SECONDS = 20


def main(address: str, port: str, *options: str) -> None:
    def ask(*command: str) -> str:
        try:
            result = subprocess.run(["redis-cli", "-e", "-h", address, "-p", port, *options, *command], stdin=subprocess.DEVNULL,
                                    capture_output=True, text=True, errors="replace", timeout=ANSWER_SECONDS)
        except subprocess.TimeoutExpired:
            reason = f"no answer in {ANSWER_SECONDS} seconds"
        else:
            if result.returncode == 0:
                return result.stdout
            reason = " ".join((result.stderr + result.stdout).split())
        print(f"A cluster node runs on this host, but {' '.join(command)} fails at {address}:{port}: {reason}\n"
              "The playbook cannot tell whether the node may be restarted, so it stops. Check coronet_address, ca.crt and the first line "
              "of admin.password. If the node serves nobody, stop its service and run the playbook again.", file=sys.stderr)
        sys.exit(os.EX_TEMPFAIL if reason.startswith("LOADING") else 1)

    unsaved = re.search(r"^condition_unsaved_settings:.*would change ([^;]*)", ask("INFO", "health"), re.MULTILINE)
    json.dump({"users": ask("ACL", "USERS").split(), "connections": Counter(re.findall(r" user=(\S+)", ask("CLIENT", "LIST"))),
               "default_is_on": bool(re.search(r"^user default (\S+ )*on\b", ask("ACL", "LIST"), re.MULTILINE)),
               "unsaved": unsaved[1].strip() if unsaved else "", "nodes": ask("CLUSTER", "NODES")}, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
