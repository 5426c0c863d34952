// ioredis. Arguments and output: ../test_watch_libraries.py.
const { existsSync } = require("fs");
const { Cluster } = require("ioredis");

const [host, port, key] = process.argv.slice(2);
const client = new Cluster([{ host, port: Number(port) }]);
client.on("error", (error) => console.log(`error ${error}`));

async function increment() {
  await client.watch(key);
  const value = Number(await client.get(key));
  const replies = await client.multi().set(key, value + 1).exec();
  if (replies === null) return "failed";
  const [[error]] = replies;
  if (error) throw error;
  return "ok";
}

async function run() {
  console.log(`version ${require("ioredis/package.json").version}`);
  while (!existsSync("stop")) console.log(await increment().catch((error) => `error ${error}`));
  client.disconnect();
}
run();
