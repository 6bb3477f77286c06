// Counts over TLS: node ioredis.mjs PORT FOLDER, where FOLDER has the certificates.
import Redis from 'ioredis';
import { readFileSync } from 'node:fs';

const [port, folder] = process.argv.slice(2);
const read = name => readFileSync(`${folder}/${name}`);
const tls = { ca: read('ca.crt'), cert: read('client.crt'), key: read('client.key') };
const client = new Redis({ host: 'localhost', port: Number(port), tls });
const counts = await Promise.all(Array.from({ length: 1000 }, () => client.incr('visits')));
if (Math.max(...counts) !== 11_001) throw new Error(`counted to ${Math.max(...counts)}`);
await client.quit();
// The server names the port by which a client of Redis Cluster reaches it.
const cluster = new Redis.Cluster([{ host: 'localhost', port: Number(port) }], { redisOptions: { tls } });
if (await cluster.incr('by-cluster-client') !== 2) throw new Error('the cluster client counted elsewhere');
await cluster.quit();
console.log('ioredis counts');
// A cluster client can leave a timer behind, which would keep this process alive.
process.exit();
