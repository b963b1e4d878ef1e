"""BullMQ: one producer, and a worker that runs eight jobs at a time. The last 100 completed jobs are kept."""

import asyncio
import os
import sys

from bullmq import Queue, Worker


async def main() -> None:
    options = {"connection": os.environ["REDIS_URL"]}
    completed: asyncio.Queue[None] = asyncio.Queue()

    async def process(job: object, token: str) -> str:
        return "sent"

    queue, worker = Queue("mail", options), Worker("mail", process, {**options, "concurrency": 8})
    worker.on("completed", lambda *_: completed.put_nowait(None))
    while line := await asyncio.to_thread(sys.stdin.readline):
        for number in range(int(line)):
            await queue.add("welcome", {"user": number, "address": f"user{number}@example.com"}, {"removeOnComplete": 100})
        for _ in range(int(line)):
            await completed.get()
        print("done", flush=True)


asyncio.run(main())
