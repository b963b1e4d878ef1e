"""Debian's Celery and Sidekiq, unchanged, against a node of two cores."""

import os
import subprocess
from pathlib import Path

import pytest

JOBS = Path(__file__).parent / "job_queues"


def run_jobs(node, folder, worker, client):
    """The words that the client prints while the worker runs."""
    environment = {**os.environ, "REDIS_URL": f"redis://127.0.0.1:{node.port}/0"}
    log = folder / "worker.log"
    with log.open("w") as output, subprocess.Popen(worker, cwd=JOBS, env=environment, stdout=output, stderr=output) as process:
        try:
            result = subprocess.run(client, cwd=JOBS, env=environment, capture_output=True, text=True, timeout=120)
        finally:
            process.kill()
    assert result.returncode == 0, result.stderr + log.read_text()
    assert not [name for name in node.info("errorstats") if name != "errorstat_NOSCRIPT"], log.read_text()
    return result.stdout.split()


def test_celery(start, folder):
    worker = ["/usr/bin/python3", "-m", "celery", "-A", "celery_jobs", "worker", "--pool", "solo", "--without-mingle"]
    assert run_jobs(start(cores=2), folder, worker, ["/usr/bin/python3", "celery_jobs.py"]) == ["49", "2470"]


@pytest.mark.long
def test_sidekiq(start, folder):
    worker = ["sidekiq", "-r", "./sidekiq_jobs.rb", "-c", "4", "-q", "urgent", "-q", "default"]
    assert run_jobs(start(cores=2), folder, worker, ["ruby", "sidekiq_jobs.rb"]) == ["2870", "0"]
