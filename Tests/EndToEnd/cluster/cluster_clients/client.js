// Usage: node client.js PORT PREFIX. Prints what it read back, as JSON.
const { createCluster } = require("redis");

async function main(port, prefix) {
  const cluster = createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }] });
  await cluster.connect();
  const keys = Array.from({ length: 100 }, (_, n) => `${prefix}:${n}`);
  await Promise.all(keys.map((key, n) => cluster.set(key, `value ${n}`, { EX: 600 })));
  const values = await Promise.all(keys.map((key) => cluster.get(key)));
  const transaction = await cluster.multi().incr(`{${prefix}}:a`).incrBy(`{${prefix}}:b`, 2).exec();
  console.log(JSON.stringify({ values, transaction }));
  await cluster.disconnect();
}

main(...process.argv.slice(2));
