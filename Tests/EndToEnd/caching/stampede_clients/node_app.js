// Usage: node_app.js URL DATABASE KEY REQUESTS. Ordinary cache-aside, with all requests on one connection.
const { createClient } = require("redis");

async function main(url, database, key, requests) {
  const client = createClient({ url });
  await client.connect();
  async function page() {
    let value = await client.get(key);
    if (value === null) {
      value = await (await fetch(database)).text();
      await client.set(key, value, { EX: 600 });
    }
    return value;
  }
  console.log((await Promise.all(Array.from({ length: Number(requests) }, page))).join(" "));
  await client.disconnect();
}

main(...process.argv.slice(2));
