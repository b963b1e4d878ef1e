"""RQ: jobs in two queues, one of which fails, and a worker that runs until they are done."""

import os

import redis
from rq import Queue
from rq_worker import Worker

client = redis.Redis.from_url(os.environ["REDIS_URL"])
queues = [Queue(name, connection=client) for name in ("urgent", "default")]
jobs = [queues[number % 2].enqueue("operator.mul", number, number) for number in range(6)]
failing = queues[1].enqueue("operator.truediv", 1, 0)
Worker(queues, connection=client).work(burst=True, logging_level="CRITICAL")
results = [job.latest_result().return_value for job in jobs]
print(sum(results), failing.is_failed, sum(queue.finished_job_registry.count for queue in queues))
