// rate-limiter-flexible with LIMIT, as docs/recipes/headcount_limiter.mjs has it.
import { deepStrictEqual as expect, rejects } from "node:assert";
import Redis from "ioredis";
import { HeadcountLimiter } from "./headcount_limiter.mjs";

const redis = new Redis(Number(process.argv[2]), "127.0.0.1", { db: 6 });
await redis.flushdb();
const limiter = new HeadcountLimiter({ storeClient: redis, points: 10, duration: 30 });
const asked = await Promise.allSettled(Array.from({ length: 25 }, () => limiter.consume("ann")));
expect(asked.filter((one) => one.status === "fulfilled").length, 10);
const refused = asked.find((one) => one.status === "rejected").reason;
expect(refused.remainingPoints, 0);
expect(refused.msBeforeNext > 25_000 && refused.msBeforeNext <= 30_000, true);
expect((await limiter.get("ann")).consumedPoints, 10);
expect((await limiter.consume("bob", 3)).remainingPoints, 7);
await rejects(limiter.consume("bob", 8));
expect((await limiter.consume("bob", 7)).remainingPoints, 0);
await limiter.block("carl", 20);
await rejects(limiter.consume("carl"), (refusal) => refusal.msBeforeNext > 15_000);
expect(await limiter.delete("carl"), true);
expect((await limiter.consume("carl")).remainingPoints, 9);
redis.disconnect();
