// Sessions with node-redis, whose SCAN cursor is a JavaScript number. Its usage is that of common.php.
const { once } = require("events");
const { createClient, createCluster } = require("redis");

async function visit(client, isCluster) {
  let visits = 0;
  for (let user = 0; user < 300; user++) {
    const [count] = await client.multi().hIncrBy(`node:${user}`, "visits", 1).expire(`node:${user}`, 3600).exec();
    visits += count;
  }
  const found = new Set();
  for (const server of isCluster ? client.getMasters().map((master) => master.client) : [client]) {
    for await (const key of server.scanIterator({ MATCH: "node:*" })) found.add(key);
  }
  console.log(JSON.stringify([visits, found.size]));
}

async function main(port, kind) {
  const options = { url: `redis://127.0.0.1:${port}`, socket: { connectTimeout: 60000 } };
  const isCluster = kind === "cluster";
  const client = isCluster ? createCluster({ rootNodes: [options], defaults: { socket: options.socket } }) : createClient(options);
  await client.connect();
  await visit(client, isCluster);
  await once(process.stdin, "data");
  // Its multi() follows no MOVED, so a plain command must renew the slot map first.
  await client.get("absent");
  await visit(client, isCluster);
  await client.disconnect();
}

main(...process.argv.slice(2));
