"""The chaos test: its processes (`machine`, `sites`), its clients (`ledger`), its checks (`run`), and what goes wrong (`faults`)."""
