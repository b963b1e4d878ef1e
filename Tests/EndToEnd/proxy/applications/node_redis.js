// node-redis without cluster support: automatic pipelines, MULTI, SCAN, messages and a blocking pop.
const { createClient } = require("redis");

async function main() {
  const client = createClient({ url: process.env.REDIS_URL, name: "shop" });
  const [subscriber, worker] = [client.duplicate(), client.duplicate()];
  await Promise.all([client, subscriber, worker].map((each) => each.connect()));
  const keys = Array.from({ length: 100 }, (_, n) => `cart:${n}`);
  await Promise.all(keys.flatMap((key, n) => [client.hSet(key, "items", n), client.expire(key, 600)]));
  console.log(...(await client.multi().hIncrBy(keys[1], "items", 1).hGet(keys[2], "items").del(keys.slice(90)).exec()));
  const found = new Set();
  for await (const key of client.scanIterator({ MATCH: "cart:*" })) found.add(key);
  console.log(found.size);

  let received;
  const message = new Promise((resolve) => (received = resolve));
  await subscriber.subscribe("news", (text) => received(text));
  const job = worker.brPop(["urgent", "default"], 0);
  await client.multi().lPush("default", "mail").set("last", "mail").publish("news", "queued").exec();
  console.log(await message, (await job).element);
  await Promise.all([client, subscriber, worker].map((each) => each.disconnect()));
}

main();
