// A producer and the workers of BullMQ on one node. queues.py explains the variables.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const { NODE, PORT, QUEUES, BURST, PAUSE_MS, JOB_MS } = process.env;
const connection = { host: "127.0.0.1", port: Number(PORT) };

const note = (event, value = "") => appendFileSync("bullmq.events", `${Date.now() / 1000} ${event} ${`${value}`.replace(/\s+/g, " ")}\n`);
const noteError = (error) => note("error", error);
const sleepAbout = (ms) => sleep(Number(ms) * (0.5 + Math.random()));

async function work(job) {
  note("ran", job.data.id);
  note("at", PORT);
  if (!existsSync("stop")) await sleepAbout(JOB_MS);
}

// With the default times, each fault would be followed by a minute of waiting for stalled jobs.
const options = { connection, concurrency: 3, lockDuration: 15000, stalledInterval: 2000 };
for (const name of ["shared", NODE]) new Worker(name, work, options).on("error", noteError);

const queues = QUEUES.split(" ").map((name) => new Queue(name, { connection }).on("error", noteError));
for (let number = 0; !existsSync("stop"); number++) {
  const queue = queues[number % queues.length];
  const id = `${NODE}/${queue.name}/${number}`;
  await queue.add("order", { id }).then(() => note("accepted", id), noteError);
  if (number >= Number(BURST)) await sleepAbout(PAUSE_MS);
}
note("stopped");
