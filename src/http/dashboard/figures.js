// The load of this node, and what it has on disk.

import { Chart } from './chart.js';
import { $, fact, fill } from './elements.js';
import { ago, bytes, count, micros, percent, whole } from './format.js';

const one = (of, name) => ({ of, name });
const rate = value => `${count(value)}/s`;
const CHARTS = {
  commands: new Chart('Operations', { lines: [one(it => it.commands)], format: rate }),
  latency: new Chart('Latency in the server', {
    lines: [one(it => it.p99_us, 'p99'), one(it => it.p50_us, 'p50')], format: micros,
  }),
  errors: new Chart('Errors', { lines: [one(it => it.errors)], format: rate }),
  memory: new Chart('Memory', { lines: [one(it => it.memory)], format: bytes, base: 1024 }),
  clients: new Chart('Clients', { lines: [one(it => it.clients)], format: count }),
  cpu: new Chart('CPU', { lines: [one(it => it.cpu)], format: cores => percent(cores) }),
};
const DURABILITY = {
  always: 'on disk before the reply', everysec: 'on disk every second', no: 'on disk now and then',
  snapshots: 'snapshots only', 'memory-only': 'in memory only',
};
const HOUR_MS = 3600000;

let samples = [];
/** The time of the last sample, after which new ones are needed. */
export const lastSample = () => samples.at(-1)?.time_ms ?? 0;

$('charts').append(...Object.values(CHARTS).map(chart => chart.element));

const memoryNote = (load, limit) => limit
  ? `${percent(load.memory / limit)} of maxmemory, ${bytes(limit)}` : 'no limit (maxmemory)';

export function showStatistics({ history, load, limits, disk, cluster, started_ms: started, version }) {
  samples = [...samples, ...history].filter(sample => sample.time_ms > load.time_ms - HOUR_MS);
  const all = [...samples, load];
  CHARTS.commands.update(all);
  CHARTS.latency.update(all);
  CHARTS.errors.update(all);
  CHARTS.memory.update(all, limits.memory, memoryNote(load, limits.memory));
  CHARTS.clients.update(all, limits.clients, `of ${whole(limits.clients)} (maxclients)`);
  CHARTS.cpu.update(all, 0, '100 % is one core');
  const hits = all.reduce((sum, it) => sum + it.hits, 0), misses = all.reduce((sum, it) => sum + it.misses, 0);
  // In a cluster, the number of keys is shown among the totals.
  const keys = $('nodes-section').hidden ? cluster.totals.keys : null;
  fill($('facts'), { disk, keys, hits, misses, started, version }, facts);
}

function facts({ disk, keys, hits, misses, started, version }) {
  const never = disk.backup_interval_s ? 'none yet' : 'not scheduled';
  return [
    keys !== null && fact('Keys', whole(keys)),
    fact('Hit rate', hits + misses ? percent(hits / (hits + misses)) : '–'),
    fact('Writes are', DURABILITY[disk.durability] || disk.durability),
    disk.free_bytes !== null && fact('Free disk', bytes(disk.free_bytes), `data ${bytes(disk.log_bytes + disk.snapshot_bytes)}`),
    fact('Last backup', disk.backup_ms ? ago(disk.backup_ms) : never, disk.backup_interval_s ? '' : 'backup-interval is 0'),
    fact('Running for', ago(started, age => age), `version ${version}`),
  ];
}
