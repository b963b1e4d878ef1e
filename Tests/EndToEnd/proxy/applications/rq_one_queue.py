"""RQ: a worker on one queue, which it pops with LMOVE. The jobs depend on each other, fail and are retried, or are unique."""

import os

import redis
from rq import Queue, Retry
from rq_worker import Worker

client = redis.Redis.from_url(os.environ["REDIS_URL"])
queue = Queue(connection=client)
jobs = [queue.enqueue("operator.mul", number, number) for number in range(6)]
jobs.append(queue.enqueue("operator.add", 40, 5, depends_on=jobs[:3]))
jobs.append(queue.enqueue("operator.add", 1, 1, job_id="once", unique=True))
failing = queue.enqueue("operator.truediv", 1, 0, retry=Retry(max=2))
Worker([queue], connection=client).work(burst=True, logging_level="CRITICAL")
print(sum(job.return_value() for job in jobs), failing.is_failed, queue.finished_job_registry.count)
queue.enqueue("operator.neg", 1)
print(queue.empty())
