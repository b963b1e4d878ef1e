// Follows the manual's recipe in one file. Arguments: PORT DATABASE KEY REQUESTS.
async function main(port, database, key, requests) {
  const client = require("redis").createClient({ url: `redis://127.0.0.1:${port}` });
  await client.connect();
  async function query() {
    const response = await fetch(database);
    if (!response.ok) throw new RangeError("the query failed");
    return response.text();
  }
  const page = () => cached(client, key, query).catch((error) => (error instanceof RangeError ? "failed" : error));
  console.log((await Promise.all(Array.from({ length: Number(requests) }, page))).join(" "));
  await client.disconnect();
}

main(...process.argv.slice(2));
