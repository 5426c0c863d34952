// ioredis, iovalkey, node-redis and BullMQ. Arguments and output: ../library_writers.py.
const { setTimeout: sleep } = require('timers/promises');

const [library, name, host, ...ports] = process.argv.slice(2);
const sentinels = ports.map((port) => ({ host, port: Number(port) }));
const tell = (what, number, ...more) => console.log(what, String(number), String(Date.now() / 1000), ...more);
// These events tell of connections that the library mends by itself. What counts is a call that fails.
const quiet = (emitter) => emitter.on('error', () => {});

function ioredis() {
  const client = quiet(new (require(library))({ sentinels, name }));
  return (number) => client.rpush(library, number);
}

async function nodeRedis() {
  const client = quiet(require('redis').createSentinel({ name, sentinelRootNodes: sentinels }));
  await client.connect();
  return (number) => client.rPush(library, String(number));
}

function bullmq() {
  const { Queue, Worker } = require('bullmq');
  const connection = { sentinels, name, db: 1 };
  // A job that was handed out in a reply that never came is found after seconds, not after a minute.
  const stalled = { lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 100 };
  quiet(new Worker('jobs', async (job) => tell('done', job.data.number), { connection, ...stalled }));
  const queue = quiet(new Queue('jobs', { connection }));
  return (number) => queue.add('job', { number }, { removeOnComplete: true });
}

async function main() {
  const write = await { ioredis, iovalkey: ioredis, 'node-redis': nodeRedis, BullMQ: bullmq }[library]();
  for (let number = 0; ; number++) {
    await write(number).then(() => tell('ok', number), (error) => tell('error', number, JSON.stringify(String(error))));
    await sleep(10);
  }
}

main();
