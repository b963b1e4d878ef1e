"""`tune export` on a real kernel."""

import subprocess
import sys

from support.settings import ROOT


def test_a_plan_from_the_export_is_the_guests_own(guest, tmp_path):
    text = guest.run("tune export")
    assert guest.run("cat /sys/class/net/eth0/address").strip() not in text
    # The guest's network, as /proc/net/route spells it.
    assert "0200C0" in guest.run("cat /proc/net/route") and "0200C0" not in text
    (tmp_path / "guest.json").write_text(text)
    words = ["plan", "--all", "--mode", "polling", "--cpus", "1-2", "--allow-link-reset"]
    elsewhere = subprocess.check_output([sys.executable, ROOT / "tuning/tune", *words, "--from", tmp_path / "guest.json"], text=True)
    assert "channels combined: 4 -> 2" in elsewhere
    assert elsewhere.partition("To apply")[0] == guest.run(f"tune {' '.join(words)}").partition("To apply")[0]
