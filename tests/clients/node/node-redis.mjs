// Counts visits and sessions with node-redis, in both protocols; any surprise is an exception.
import { deepStrictEqual as expect, rejects } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "redis";

const port = Number(process.argv[2]);
const PATIENCE_MS = 20_000 * Number(process.env.HEADCOUNT_TESTS_SLOWNESS ?? 1);
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

// The calls of docs/reference/history.md. Each key is written once, so a minute may end at any point.
async function readHistory(client) {
  await client.configSet("history-prefix", "recorded:");
  const begun = Date.now();
  await client.incrByFloat("recorded:views", 2.5);
  await client.sAdd("recorded:online", ["ann", "bob"]);
  const check = (points, value, bucket, align = 0) => {
    expect(points.map((point) => [point.timestamp % bucket, point.value]), [[align, value]]);
    expect(begun - bucket < points[0].timestamp && points[0].timestamp <= Date.now(), true);
  };
  const sum = (timeBucket) => ({ AGGREGATION: { type: "SUM", timeBucket } });
  check(await client.ts.range("recorded:views", "-", "+", sum(MINUTE)), 2.5, MINUTE);
  check(await client.ts.revRange("recorded:views", "-", "+", { COUNT: 7, ALIGN: 23 * HOUR, ...sum(DAY) }), 2.5, DAY, 23 * HOUR);
  expect(await client.ts.range("recorded:views", 0, new Date(begun - MINUTE), sum(MINUTE)), []);

  const peaks = () => client.ts.range("recorded:online", "-", "+", { AGGREGATION: { type: "MAX", timeBucket: 60_000 } });
  while ((await peaks()).length === 0 && Date.now() < begun + PATIENCE_MS) await sleep(20);
  check((await peaks()).slice(0, 1), 2, MINUTE);
  await client.configSet("history-prefix", "");
}

for (const RESP of [2, 3]) {
  const client = createClient({ socket: { port }, RESP, database: 5, name: "counter" });
  client.on("error", (error) => { throw error; });
  await client.connect();
  await client.flushAll();
  expect(await client.clientGetName(), "counter");

  const counts = await Promise.all(Array.from({ length: 1_000 }, () => client.incr("visits")));
  expect(counts.at(-1), 1_000);
  expect(await client.get("visits"), "1000");
  expect(Number(await client.incrByFloat("price", 1.5)), 1.5);

  expect(await client.set("quota", "1", { EX: 60, NX: true }), "OK");
  expect(await client.set("quota", "1", { EX: 60, NX: true }), null);
  const ttl = await client.ttl("quota");
  expect(ttl > 50 && ttl <= 60, true);
  await rejects(client.sAdd("quota", "x"), /WRONGTYPE/);
  await rejects(client.sendCommand(["NOSUCH", "a"]), /unknown command/);

  expect(await client.sAdd("online", ["ann", "bob", "carl"]), 3);
  expect((await client.sMembers("online")).sort(), ["ann", "bob", "carl"]);
  expect((await client.smIsMember("online", ["ann", "nobody"])).map(Number), [1, 0]);
  expect(await client.sCard("online"), 3);
  expect((await client.sUnion(["online", "none"])).length, 3);

  const [stored, value, removed] = await client.multi().set("page", "1").get("page").del("page").execAsPipeline();
  expect([stored, value, removed], ["OK", "1", 1]);

  await client.mSet(Object.fromEntries(Array.from({ length: 500 }, (_, page) => [`page:${page}`, `${page}`])));
  const seen = new Set();
  for await (const keys of client.scanIterator({ MATCH: "page:*", COUNT: 50 })) [keys].flat().forEach((key) => seen.add(key));
  expect(seen.size, 500);
  const members = new Set();
  for await (const some of client.sScanIterator("online")) [some].flat().forEach((member) => members.add(member));
  expect(members.size, 3);

  const [known] = await client.sendCommand(["COMMAND", "INFO", "SADDEX"]);
  if (known) {
    expect(await client.sendCommand(["SADDEX", "live", "30", "ann", "bob"]), 2);
    expect(await client.sendCommand(["EXPIREMEMBER", "live", "bob", "0"]), 1);
    expect(await client.sMembers("live"), ["ann"]);
    await readHistory(client);
  }
  await client.flushDb();
  await client.close();
  console.log(`  node-redis, RESP${RESP}: passed`);
}
