"""Celery tasks, and as a program their client. REDIS_URL is both the broker and the result backend."""

import os

from celery import Celery, chord

app = Celery("celery_jobs", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
if prefix := os.environ.get("KEY_PREFIX"):
    app.conf.broker_transport_options = {"global_keyprefix": prefix}
    app.conf.result_backend_transport_options = {"global_keyprefix": prefix}


@app.task(name="square")
def square(number: int) -> int:
    return number * number


@app.task(name="total")
def total(numbers: list[int]) -> int:
    return sum(numbers)


if __name__ == "__main__":
    print(square.apply_async((7,), priority=6, countdown=0.2).get(timeout=60))
    print(chord(square.s(number) for number in range(20))(total.s()).get(timeout=60))
    if prefix:
        assert app.control.ping(timeout=60, limit=1), "the worker does not answer remote control"
