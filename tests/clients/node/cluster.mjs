// Counts on three nodes with the cluster clients of ioredis and node-redis while the primary is killed, and then while
// half of the keys move to a second group of nodes. Every count is exact, and the primaries together count each key once.
import { deepStrictEqual as expect } from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";
import { createCluster } from "redis";

const program = resolve(process.argv[2]);
const [PAGES, ROUNDS, KILLED_IN, BACK_IN] = [90, 6, 2, 4];
const PATIENCE_MS = 20_000 * Number(process.env.HEADCOUNT_TESTS_SLOWNESS ?? 1);
const folder = mkdtempSync(join(tmpdir(), "headcount-"));

async function eventually(what, isTrue) {
  const end = Date.now() + PATIENCE_MS;
  while (!(await isTrue())) {
    if (Date.now() > end) throw new Error(`it never came true that ${what}`);
    await sleep(20);
  }
}

class Node {
  constructor(number, port, clusterPorts, group = "main") {
    this.port = port;
    const peers = clusterPorts.filter((_, other) => other !== number).map((peer) => `127.0.0.1:${peer}`);
    this.flags = ["--port", port, "--cluster-port", clusterPorts[number], "--cluster-peer", ...peers]
      .concat(["--dir", join(folder, `${number}`), "--appendfsync", "always"])
      .concat(["--cluster-node-timeout", 1000, "--logfile", join(folder, `${number}.log`)])
      .concat(["--cluster-group", group, "--cluster-enabled", number === 0 ? "no" : "yes"]).map(String);
    this.start();
  }

  start() {
    this.process = spawn(program, this.flags, { stdio: "ignore" });
    this.ended = once(this.process, "exit");
  }

  // SIGKILL, between two requests of the only client: so none is in doubt.
  async kill() {
    this.process.kill("SIGKILL");
    await this.ended;
  }

  async ask(...words) {
    const client = new Redis(this.port, "127.0.0.1", { lazyConnect: true, retryStrategy: null });
    client.on("error", () => {});
    try {
      await client.connect();
      return await client.call(...words);
    } catch {
      return [];
    } finally {
      client.disconnect();
    }
  }

  // The ports of the nodes that it sends cluster clients to, the primary's first.
  async shown() {
    const [range] = await this.ask("CLUSTER", "SLOTS");
    return (range ?? []).slice(2).map(([, port]) => port);
  }
}

// Again until it is answered: requests to a node that was killed fail until the library has asked another one.
async function persist(call) {
  for (const end = Date.now() + PATIENCE_MS; ; await sleep(20)) {
    try {
      return await call();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

// Whether all nodes are shown by all, in one order.
async function agree() {
  const shown = await Promise.all(nodes.map((node) => node.shown()));
  return shown.every((ports) => ports.length === nodes.length && `${ports}` === `${shown[0]}`);
}

// How the two libraries do the same.
const ioredis = {
  async connect(port) {
    // Without this it may not ask for the new primary: the other nodes take its writes, so nothing fails.
    const cluster = new Redis.Cluster([{ host: "127.0.0.1", port }], { slotsRefreshInterval: 1000 });
    cluster.on("error", () => {});
    await eventually("it knows three nodes", () => cluster.nodes("all").length === 3);
    return cluster;
  },
  incr: (cluster, key) => cluster.incr(key),
  add: (cluster, key, member) => cluster.sadd(key, member),
  async keys(cluster, pattern) {
    const primaries = cluster.nodes("master");
    if (primaries.length === 0) throw new Error("ioredis is looking for the new primary");
    return (await Promise.all(primaries.map((node) => node.keys(pattern)))).flat();
  },
  close: (cluster) => cluster.disconnect(),
};
const nodeRedis = {
  async connect() {
    const cluster = createCluster({ rootNodes: nodes.map(({ port }) => ({ socket: { host: "127.0.0.1", port } })) });
    cluster.on("error", () => {});
    await cluster.connect();
    return cluster;
  },
  incr: (cluster, key) => cluster.incr(key),
  add: (cluster, key, member) => cluster.sAdd(key, `${member}`),
  async keys(cluster, pattern) {
    if (cluster.masters.length === 0) throw new Error("node-redis is looking for the new primary");
    const clients = await Promise.all(cluster.masters.map((node) => cluster.nodeClient(node)));
    return (await Promise.all(clients.map((client) => client.keys(pattern)))).flat();
  },
  close: (cluster) => cluster.destroy(),
};

async function count(library, name) {
  const cluster = await library.connect(nodes[0].port);
  const pages = Array.from({ length: PAGES }, (_, page) => `page:${name}:${page}`);
  let killed;
  for (let turn = 0; turn < ROUNDS; turn++) {
    if (turn === KILLED_IN) {
      const [primary] = await nodes[0].shown();
      killed = nodes.find((node) => node.port === primary);
      await killed.kill();
    }
    if (turn === BACK_IN) {
      killed.start();
      await eventually("all show the same", agree);
    }
    for (const [page, key] of pages.entries()) {
      await persist(() => library.incr(cluster, key));
      await persist(() => library.add(cluster, `visitors:${name}:${page % 7}`, turn * PAGES + page));
    }
    expect((await persist(() => library.keys(cluster, `page:${name}:*`))).sort(), [...pages].sort());
  }
  library.close(cluster);
  // By a client that knows nothing of slots, many keys at once.
  const expected = pages.map(() => `${ROUNDS}`).join();
  for (const node of nodes) {
    await eventually("every node has every count", async () => (await node.ask("MGET", ...pages)).join() === expected);
    const visitors = await Promise.all(Array.from({ length: 7 }, (_, number) => node.ask("SCARD", `visitors:${name}:${number}`)));
    expect(visitors.reduce((sum, part) => sum + part), PAGES * ROUNDS);
  }
  console.log(`  ${name}: passed`);
}

// With clients from before the move. The first node forwards commands; the others redirect cluster clients.
async function countThroughAMove() {
  // A restart makes the first node a replica. As the primary it would give node-redis no reason to read the slots again.
  await nodes[0].kill();
  nodes[0].start();
  for (const node of nodes) {
    await eventually("the first node is a replica", async () => (await node.shown()).indexOf(nodes[0].port) > 0);
  }
  const libraries = [ioredis, nodeRedis];
  const clusters = await Promise.all(libraries.map((library) => library.connect(nodes[0].port)));
  const pages = Array.from({ length: PAGES }, (_, page) => `moved:${page}`);
  const rebalance = spawn(program, ["rebalance", "-p", `${nodes[0].port}`], { stdio: "ignore" });
  const ended = once(rebalance, "exit");
  let turns = 0;
  // The last turn begins after the move, so that each library is redirected.
  for (let hasMoved = false; !hasMoved || turns < ROUNDS; turns++) {
    hasMoved = rebalance.exitCode !== null;
    for (const key of pages) await Promise.all(libraries.map((library, at) => library.incr(clusters[at], key)));
  }
  expect(await ended, [0, null]);
  const expected = pages.map(() => `${turns * libraries.length}`).join();
  for (const node of nodes) {
    await eventually("every node has every count", async () => (await node.ask("MGET", ...pages)).join() === expected);
  }
  for (const [at, library] of libraries.entries()) {
    await eventually("the primaries have each key once",
      async () => `${(await library.keys(clusters[at], "moved:*")).sort()}` === `${[...pages].sort()}`);
    library.close(clusters[at]);
  }
  console.log("  both, while keys move: passed");
}

// The caller has reserved eight ports.
const ports = process.argv[3].split(" ").map(Number);
const nodes = [0, 1, 2].map((number) => new Node(number, ports[number], ports.slice(3, 6)));
try {
  await eventually("they hear each other", agree);
  await count(ioredis, "ioredis");
  await count(nodeRedis, "node-redis");
  nodes.push(new Node(3, ports[6], [...ports.slice(3, 6), ports[7]], "b"));
  await eventually("the new node answers", async () => (await nodes[0].ask("CLUSTER", "SHARDS")).length === 2);
  await countThroughAMove();
} finally {
  await Promise.all(nodes.map((node) => node.kill()));
  rmSync(folder, { recursive: true });
}
// A cluster client that is closed while it asks for the slots can leave a timer behind, which would keep this process alive.
process.exit();
