// socket.io's streams adapter: what one server sends is in a stream, from which the other reads it. A client that lost its connection
// gets from there what it has missed, whichever server it comes back to.
import { deepStrictEqual as expect } from "node:assert";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect, createServer as createRelay } from "node:net";
import { createAdapter } from "@socket.io/redis-streams-adapter";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";

const url = `redis://127.0.0.1:${process.argv[2]}/13`;

async function startServer() {
  const redis = createClient({ url });
  await redis.connect();
  const http = createServer();
  const adapter = createAdapter(redis, { blockTimeInMs: 200, heartbeatInterval: 200 });
  const server = new Server(http, { adapter, connectionStateRecovery: { maxDisconnectionDuration: 60_000 } });
  server.on("connection", (socket) => {
    socket.on("join", (room, done) => { socket.join(room); done(); });
    socket.on("say", (room, text) => server.to(room).emit("said", text));
  });
  http.listen(0, "127.0.0.1");
  await once(http, "listening");
  return { server, redis, port: http.address().port };
}

const redis = createClient({ url });
await redis.connect();
await redis.flushDb();
const servers = [await startServer(), await startServer()];
while ((await Promise.all(servers.map(({ server }) => server.of("/").adapter.serverCount()))).some((count) => count < 2));

// A balancer, which sends connections to the server of its choice.
let chosen = servers[0];
const balancer = createRelay((client) => {
  const server = connect(chosen.port, "127.0.0.1");
  client.pipe(server).pipe(client);
  for (const end of [client, server]) end.on("error", () => { client.destroy(); server.destroy(); });
});
balancer.listen(0, "127.0.0.1");
await once(balancer, "listening");

const open = (port) => io(`http://127.0.0.1:${port}`, { transports: ["websocket"], reconnectionDelay: 300, randomizationFactor: 0 });
const [ann, bob] = [open(balancer.address().port), open(servers[1].port)];
await Promise.all([ann, bob].map((client) => client.connected || once(client, "connect")));
for (const client of [ann, bob]) await new Promise((done) => client.emit("join", "lobby", done));
const heard = { ann: [], bob: [] };
ann.on("said", (text) => heard.ann.push(text));
bob.on("said", (text) => heard.bob.push(text));
async function until(list, length) {
  while (list.length < length) await new Promise((done) => setTimeout(done, 10));
}

// Until it has read an entry, the adapter polls with `$`, and so misses what is added between two polls.
const greetings = setInterval(() => servers.forEach(({ server }, at) => server.emit(`from ${at}`)), 100);
await Promise.all([once(ann, "from 1"), once(bob, "from 0")]);
clearInterval(greetings);
const entriesBefore = await redis.xLen("socket.io");

// Each hears both, in one order, texts and bytes.
for (let number = 0; number < 20; number++) (number % 2 ? ann : bob).emit("say", "lobby", number);
await Promise.all([until(heard.ann, 20), until(heard.bob, 20)]);
expect(heard.ann.toSorted((left, right) => left - right), Array.from({ length: 20 }, (_, number) => number));
expect(heard.bob.toSorted((left, right) => left - right), Array.from({ length: 20 }, (_, number) => number));
servers[0].server.emit("said", Buffer.from([0, 255]));
await Promise.all([until(heard.ann, 21), until(heard.bob, 21)]);
expect([heard.ann[20], heard.bob[20]].map((bytes) => [...bytes]), [[0, 255], [0, 255]]);

// The connection breaks, and comes back to the other server with what was said meanwhile.
const id = ann.id;
chosen = servers[1];
const broken = once(ann, "disconnect");
ann.io.engine.close();
await broken;
for (const text of ["one", "two", "three"]) bob.emit("say", "lobby", text);
await until(heard.ann, 24);
expect([ann.recovered, ann.id], [true, id]);
expect(heard.ann.slice(21), ["one", "two", "three"]);
bob.emit("say", "lobby", "four");
await until(heard.ann, 25);

// Servers find each other's clients, and ask each other.
expect((await servers[0].server.in("lobby").fetchSockets()).length, 2);
servers[1].server.on("ping", (number, answer) => answer(number + 1));
expect(await servers[0].server.serverSideEmitWithAck("ping", 41), [42]);
const gone = [ann, bob].map((client) => once(client, "disconnect"));
servers[0].server.in("lobby").disconnectSockets();
await Promise.all(gone);

expect(await redis.xLen("socket.io") > entriesBefore + 25, true);
for (const client of [ann, bob]) client.close();
balancer.close();
for (const { server, redis } of servers) {
  await server.close();
  await redis.close();
}
await redis.close();
