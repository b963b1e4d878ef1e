"""Celery: one producer and one worker, with the server as broker and result backend."""

import os
import subprocess
import sys

from celery import Celery

app = Celery("celery_tasks", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


def square(number: int) -> int:
    return number * number


task = app.task(square, name="square")

if __name__ == "__main__":
    arguments = ["-A", "celery_tasks", "worker", "--pool", "solo", "--without-mingle", "--loglevel", "error"]
    worker = subprocess.Popen([sys.executable, "-m", "celery", *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    for line in sys.stdin:
        results = [task.delay(number) for number in range(int(line))]
        assert [result.get(timeout=60) for result in results] == [square(number) for number in range(int(line))]
        print("done", flush=True)
    worker.kill()
