"""valkey-glide, which puts the requests of all tasks on one connection: 50 tasks serve product pages, and change one in five."""

import asyncio
import os
import sys
from urllib.parse import urlparse

from glide import Batch, GlideClient, GlideClientConfiguration, NodeAddress

TASKS, PRODUCTS = 50, 1000
PAGE = "x" * 1024


async def serve(client: GlideClient, number: int) -> None:
    product = number * 7 % PRODUCTS
    if await client.get(f"page:{product}") is None:
        await client.set(f"page:{product}", PAGE)
    await client.mget([f"{part}:{product}" for part in ("price", "stock", "rating")])
    await client.exec(Batch(is_atomic=True).incr(f"views:{product}").expire(f"views:{product}", 3600), raise_on_error=True)
    if number % 5 == 0:
        await client.mset({f"price:{product}": str(number), f"stock:{product}": str(number)})
        await client.unlink([f"page:{product}", f"teaser:{product}"])
        await client.publish(str(product), "changes")


async def task(client: GlideClient, numbers: range) -> None:
    for number in numbers:
        await serve(client, number)


async def main() -> None:
    url = urlparse(os.environ["REDIS_URL"])
    client = await GlideClient.create(GlideClientConfiguration([NodeAddress(url.hostname, url.port)], request_timeout=10_000))
    for line in sys.stdin:
        await asyncio.gather(*(task(client, range(first, int(line), TASKS)) for first in range(TASKS)))
        print("done", flush=True)


asyncio.run(main())
