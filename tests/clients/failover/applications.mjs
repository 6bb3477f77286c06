// The applications in JavaScript: `applications.mjs NAME ROLE PORT SENTINEL_PORT...`. journal.py explains what they report.
import { once } from "node:events";
import { appendFileSync, existsSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";

const name = process.argv[2];
const [port, ...sentinelPorts] = process.argv.slice(4).map(Number);
const host = "127.0.0.1";
const sentinels = sentinelPorts.map((port) => ({ host, port }));
const connection = { host, port, maxRetriesPerRequest: null };
// How long a job stays locked, and how long socket.io waits for other servers.
const leaseMs = Number(process.env.LEASE_MS);

const note = (event, value = "") => appendFileSync(`${name}.events`, `${Date.now() / 1000} ${event} ${`${value}`.replace(/\s+/g, " ")}\n`);
const noteError = (error) => note("error", error);
const connect = () => new Redis(connection).on("error", noteError);
// socket.io's adapter does not await its PUBLISH.
process.on("unhandledRejection", noteError);

let steps = 0;
async function repeat(step, pauseMs) {
  while (!existsSync("stop")) {
    await step(steps++).catch(noteError);
    await sleep(pauseMs * Number(process.env.SLOWDOWN));
  }
}

async function useBullMq() {
  const { Queue, Worker } = await import("bullmq");
  const work = async (job) => {
    note("ran", job.data.number);
    await sleep(20);
  };
  const options = { connection, concurrency: 2, lockDuration: leaseMs, stalledInterval: 2000, maxStalledCount: 10 };
  for (let count = 0; count < 3; count++) new Worker("orders", work, options).on("error", noteError);
  await Promise.all([connect(), connect(), connect()].map((client) => {
    const queue = new Queue("orders", { connection: client }).on("error", noteError);
    return repeat(async (number) => {
      const { stream } = client;
      await queue.add("order", { number });
      note("accepted", number);
      // WAIT covers the job only if the library has not reconnected in between.
      if (number % 2 && (await client.wait(1, 1000)) >= 1 && client.stream === stream) note("confirmed", number);
    }, 100);
  }));
}

async function useRedlock() {
  const { default: Redlock } = await import("redlock");
  const held = new Set();
  await Promise.all([connect(), connect(), connect()].map((client) => {
    const redlock = new Redlock([client], { retryCount: -1, retryDelay: 40, retryJitter: 20 }).on("clientError", noteError);
    return repeat(async (number) => {
      const lock = await redlock.lock("stock", leaseMs);
      held.add(lock);
      if ([...held].filter(({ expiration }) => expiration > Date.now()).length > 1) note("twice", number);
      await sleep(50);
      held.delete(lock);
      await lock.unlock();
      note("ran", number);
    }, 50);
  }));
}

// Three servers have one user each. A step succeeds if one of them finds all users, and its broadcast reaches them all.
async function useSocketIo() {
  const [{ createAdapter }, { Server }, { io }] =
    await Promise.all([import("@socket.io/redis-adapter"), import("socket.io"), import("socket.io-client")]);
  const servers = [];
  const inboxes = [new Set(), new Set(), new Set()];
  for (const inbox of inboxes) {
    const [http, subscriber] = [createServer(), connect()];
    servers.push(new Server(http, { adapter: createAdapter(connect(), subscriber, { requestsTimeout: leaseMs }) }));
    await once(http.listen(0, host), "listening");
    const user = io(`http://${host}:${http.address().port}`, { transports: ["websocket"] });
    user.on("said", (number) => {
      if (inbox.has(number)) return note("twice", number);
      inbox.add(number);
      if (inboxes.every((each) => each.has(number))) note("ran", number);
    });
    await Promise.all([once(user, "connect"), subscriber.ping()]);
  }
  await repeat(async (number) => {
    const server = servers[number % 3];
    const online = await server.fetchSockets();
    if (online.length !== 3) throw new Error(`${online.length} of 3 users are online`);
    server.emit("said", number);
    note("accepted", number);
  }, 100);
}

function countOn(master) {
  return repeat(async (number) => {
    await master.incr(name);
    note("ran", number);
    note("at", /tcp_port:(\d+)/.exec(await master.info("server"))[1]);
  }, 100);
}

function useIoredisSentinel(options) {
  return countOn(new Redis({ name: "shop", sentinels, sentinelCommandTimeout: 2000, ...options }).on("error", noteError));
}

async function useNodeRedisSentinel() {
  const { createSentinel } = await import("redis");
  const sentinelClientOptions = { pingInterval: 500, socket: { socketTimeout: 2000 } };
  // Commands wait during a scan, which a frozen Sentinel prolongs. With a short interval the scans would never end.
  const master = createSentinel({ name: "shop", sentinelRootNodes: sentinels, sentinelClientOptions, scanInterval: 20000 });
  await countOn(await master.on("error", noteError).connect());
}

await {
  bullmq: useBullMq,
  redlock: useRedlock,
  "socket.io": useSocketIo,
  "sentinel-ioredis": () => useIoredisSentinel({ socketTimeout: 2000 }),
  "sentinel-ioredis-detector": () => useIoredisSentinel({ failoverDetector: true }),
  "sentinel-node-redis": useNodeRedisSentinel,
}[name]();
note("stopped");
