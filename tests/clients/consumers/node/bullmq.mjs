// BullMQ: two workers share a queue, whose jobs wait, fail, repeat and depend on each other. What happens to the jobs is told in a stream.
import { deepStrictEqual as expect, rejects } from "node:assert";
import { once } from "node:events";
import { FlowProducer, Queue, QueueEvents, UnrecoverableError, Worker } from "bullmq";
import Redis from "ioredis";

const connection = { host: "127.0.0.1", port: Number(process.argv[2]), db: 12, maxRetriesPerRequest: null };
// With groups, the scripts of a queue need its keys in one slot.
const settings = JSON.parse(process.env.SETTINGS);
const prefix = settings.prefix ?? "bull";
const redis = new Redis(connection);
await redis.flushdb();

const queue = new Queue("orders", { connection, ...settings });
// Each job that somebody waits for has its listener.
queue.setMaxListeners(100);
const events = new QueueEvents("orders", { connection, ...settings });
await events.waitUntilReady();

// All workers look as often for jobs whose worker is gone.
const worker = { connection, ...settings, stalledInterval: 300 };
const ran = [];
async function work(job) {
  ran.push({ name: job.name, at: Date.now() });
  switch (job.name) {
    case "add": return job.data.left + job.data.right;
    case "third-time":
      if (job.attemptsMade < 2) throw new Error(`attempt ${job.attemptsMade}`);
      return job.attemptsMade;
    case "hopeless": throw new UnrecoverableError("as it should");
    case "steps":
      await job.updateProgress(50);
      await job.log("half of it");
      return "done";
    case "sum": return Object.values(await job.getChildrenValues()).reduce((left, right) => left + right);
  }
}
const workers = [1, 2].map(() => new Worker("orders", work, { ...worker, concurrency: 4 }));
const times = (name) => ran.filter((one) => one.name === name).map(({ at }) => at);
const finished = (job) => job.waitUntilFinished(events, 20_000);

// Many jobs at once, each done once.
const jobs = await queue.addBulk(Array.from({ length: 50 }, (_, number) => ({ name: "add", data: { left: number, right: 1 } })));
expect(await Promise.all(jobs.map(finished)), jobs.map((_, number) => number + 1));
expect(times("add").length, 50);
expect((await queue.getJobCounts("completed", "failed", "waiting", "active")), { completed: 50, failed: 0, waiting: 0, active: 0 });

// Delays, retries with a pause between them, and failures.
const added_at = Date.now();
expect(await finished(await queue.add("later", {}, { delay: 300 })), null);
expect(times("later")[0] - added_at >= 300, true);
const retried = await queue.add("third-time", {}, { attempts: 5, backoff: { type: "fixed", delay: 100 } });
expect(await finished(retried), 2);
const attempts = times("third-time");
expect(attempts.length, 3);
expect(attempts[2] - attempts[0] >= 200, true);
const hopeless = await queue.add("hopeless", {}, { attempts: 5 });
await rejects(finished(hopeless), /as it should/);
expect(times("hopeless").length, 1);
expect((await queue.getFailed()).map((job) => job.failedReason), ["as it should"]);
await hopeless.retry();
await rejects(finished(hopeless), /as it should/);
expect(times("hopeless").length, 2);

// A job that is added twice under one id runs once; progress and logs are kept.
const progress = once(events, "progress");
const steps = await queue.add("steps", {}, { jobId: "only-one" });
expect((await queue.add("steps", {}, { jobId: "only-one" })).id, steps.id);
expect(await finished(steps), "done");
expect((await progress)[0].data, 50);
expect((await queue.getJobLogs(steps.id)).logs, ["half of it"]);
expect(times("steps").length, 1);

// A schedule, until its limit.
await queue.upsertJobScheduler("tick", { every: 100, limit: 3 }, { name: "tick" });
while (times("tick").length < 3) await new Promise((done) => setTimeout(done, 20));
expect((await queue.getJobSchedulers()).map(({ key, every }) => [key, Number(every)]), [["tick", 100]]);
expect(await queue.removeJobScheduler("tick"), true);

// A job that needs the results of others.
const flow = new FlowProducer({ connection, ...settings });
const children = [1, 2, 3].map((number) => ({ name: "add", queueName: "orders", data: { left: number, right: 10 } }));
const { job: sum } = await flow.add({ name: "sum", queueName: "orders", children });
expect(await finished(sum), 36);

// While a queue is paused nobody works. Then urgent jobs come first.
await queue.pause();
for (const priority of [3, 1, 2]) await queue.add(`priority-${priority}`, {}, { priority });
expect(await queue.getCountsPerPriority([1, 2, 3]), { 1: 1, 2: 1, 3: 1 });
await Promise.all(workers.map((one) => one.close()));
expect(ran.some(({ name }) => name.startsWith("priority")), false);
const single = new Worker("orders", work, worker);
const drained = once(single, "drained");
await queue.resume();
await drained;
expect(ran.slice(-3).map(({ name }) => name), ["priority-1", "priority-2", "priority-3"]);
await single.close();

// At most three jobs in 400 ms, whoever does them.
const limiter = { max: 3, duration: 400 };
const limited = [1, 2].map(() => new Worker("orders", work, { ...worker, limiter }));
const slow = await queue.addBulk(Array.from({ length: 7 }, () => ({ name: "limited", data: {} })));
await Promise.all(slow.map(finished));
expect(times("limited")[6] - times("limited")[0] >= 700, true);
await Promise.all(limited.map((one) => one.close()));

// A job whose worker is gone goes to another one.
const gone = new Worker("orders", null, { ...worker, lockDuration: 200 });
const left = await queue.add("add", { left: 40, right: 2 });
expect((await gone.getNextJob("gone")).id, left.id);
const heir = new Worker("orders", work, worker);
const [stalled] = await once(heir, "stalled");
expect(stalled, left.id);
expect(await finished(left), 42);

// The stream has told everything, and can be cut.
const told = await redis.xrange(`${prefix}:orders:events`, "-", "+");
expect(told.filter(([, fields]) => fields[1] === "completed").length, await queue.getCompletedCount());
await queue.trimEvents(10);
expect(await redis.xlen(`${prefix}:orders:events`) < told.length, true);

await Promise.all([gone, heir].map((one) => one.close()));
await queue.obliterate();
// Only the limit stays, until its time has passed.
// A script with a key of the queue runs in the group that has them all.
const remaining = await redis.eval("return redis.call('KEYS', KEYS[1])", 1, `${prefix}:orders:*`);
expect(remaining.filter((key) => !key.endsWith(":limiter")), []);
await Promise.all([events.close(), flow.close(), queue.close()]);
redis.disconnect();
