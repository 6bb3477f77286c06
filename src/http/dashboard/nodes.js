// The cluster as this node sees it: its totals, moves, groups and nodes.

import { $, fact, fill, make, nodeName, table } from './elements.js';
import { ago, bytes, count, percent, span, whole } from './format.js';

const COLUMNS = [
  { title: 'Node' }, { title: 'State', class: 'state' }, { title: 'Keys', class: 'right' }, { title: 'Memory', class: 'right extra' },
  { title: 'Operations', class: 'right extra' }, { title: 'Clients', class: 'right wide' }, { title: 'Lag', class: 'right extra' },
  { title: 'Clock', class: 'right wide' }, { title: 'Version', class: 'right wide' }, { title: 'Last backup', class: 'right wide' },
];
const TONES = { ok: 'good', up: 'good', down: 'bad', 'data-lost': 'bad', 'no-slots': 'soft' };

let known = new Map();
export const knownNodes = () => known.size;
/** The node with this id, for its name. */
export const nodeById = id => known.get(id) || { id };

const shown = (value, format) => value === null ? make('span', 'soft', '?') : format(value);
const state = (name, more) => make('span', TONES[name] || 'doubtful', name.replace('-', ' '), more && make('small', '', more));
const offset = ms => `${ms > 0 ? '+' : ms < 0 ? '−' : '±'}${span(Math.abs(ms)).replace(/^0 s$/, '0 ms')}`;
const backup = ms => ms ? ago(ms) : 'none';
const failovers = number => number ? `${whole(number)} failover${number === 1 ? '' : 's'}` : '';
const rate = value => `${count(value)}/s`;

const groupRow = it => [
  make('span', 'group', make('strong', '', `Group ${it.name}`), ' ', make('small', '', `${whole(it.slots)} slots`)),
  state(it.state, failovers(it.failovers)), shown(it.keys, whole), '', '', '', '', '', '', shown(it.last_backup_ms, backup),
];

function nodeRow(it) {
  const isSilent = ['down', 'stopped', 'silent'].includes(it.state) && it.last_contact_ms !== null;
  const memory = used => bytes(used) + (it.memory_max_bytes ? ` (${percent(Math.round(100 * used / it.memory_max_bytes) / 100)})` : '');
  const remarks = [
    it.is_self ? 'this node' : isSilent && `for ${span(it.last_contact_ms)}`,
    it.state === 'up' && it.data_age_ms > 0 && `data ${span(it.data_age_ms)} old`,
    Number.isInteger(it.loading_percent) && `${it.loading_percent} %`,
    it.loading_seconds_left > 0 && `${span(1000 * it.loading_seconds_left)} left`,
  ];
  const name = nodeName(known.get(it.id));
  if (it.is_primary) name.append(Object.assign(make('span', 'role', 'primary'), { title: 'The primary of its group' }));
  if (it.is_recorder) name.append(Object.assign(make('span', 'role', 'recorder'), { title: 'Records the events and peaks of its group' }));
  return [
    name, state(it.state, remarks.filter(Boolean).join(', ')),
    shown(it.keys, whole), shown(it.memory_bytes, memory), shown(it.commands_per_second, rate), shown(it.clients, whole),
    shown(it.lag_ms, ms => ms ? span(ms) : '0 ms'), it.is_self ? '' : shown(it.clock_offset_ms, offset),
    shown(it.version, String), shown(it.last_backup_ms, backup),
  ];
}

function move(it) {
  const bar = make('progress', it.stalled_on ? 'stalled' : '');
  Object.assign(bar, { max: 100, ariaLabel: `Move from ${it.from} to ${it.to}` }, it.percent !== null && { value: it.percent });
  const parts = [
    it.percent !== null && `${it.percent} % of ${whole(it.keys)} keys`,
    it.stalled_on ? 'stalled' : it.phase.replace('-', ' '), it.seconds_left > 0 && `${span(1000 * it.seconds_left)} left`,
  ];
  return make('div', 'move', make('span', '', make('strong', '', `${it.from} → ${it.to}`), ` ${whole(it.slots)} slots`), bar,
    make('span', it.stalled_on ? 'doubtful' : '', parts.filter(Boolean).join(', ')));
}

function totalFacts([it, isMoving]) {
  const partly = !it.has_all_nodes && 'without the nodes marked ?';
  return [
    fact('Keys', whole(it.keys), !it.has_all_groups ? 'without the groups marked ?' : isMoving && 'estimated while keys move'),
    fact('Nodes up', `${it.nodes_up} of ${it.nodes}`),
    fact('Operations', rate(it.commands_per_second), partly), fact('Memory', bytes(it.memory_bytes), partly),
  ];
}

export function showNodes({ cluster: { totals, groups, nodes, moves } }) {
  known = new Map(nodes.map(it => [it.id ?? '', { id: it.id, address: it.address ?? it.tls_address ?? it.cluster_address ?? location.host }]));
  const own = nodes.find(it => it.is_self);
  fill($('node'), known.get(own.id ?? ''), nodeName);
  $('nodes-section').hidden = nodes.length === 1 && groups.length === 1;
  if ($('nodes-section').hidden) return;
  fill($('totals'), [totals, moves.length > 0], totalFacts);
  fill($('nodes'), [groups, nodes], () => table(COLUMNS,
    groups.flatMap(group => [groupRow(group), ...nodes.filter(it => it.group === group.name).map(nodeRow)])));
  $('moves').hidden = !moves.length;
  fill($('moves'), moves, () => moves.map(move));
}
