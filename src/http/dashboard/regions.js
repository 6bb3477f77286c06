// The regions with their nodes, the links between regions, and the tunnels round broken links.

import { $, fill, make, nodeName, shortened, table } from './elements.js';
import { bytes, span } from './format.js';
import { nodeById } from './nodes.js';

/**
 * @typedef {{ name: string, nodes: string[] }} Region
 * @typedef {{ from: string, to: string, round_trip_ms: number?, lag_ms: number?, bytes_per_second: number? }} Link
 * @typedef {{ from: string, to: string, relay: string }} Tunnel
 */

const LINK_COLUMNS = [
  { title: 'From → to' }, { title: 'Round trip', class: 'right' }, { title: 'Lag', class: 'right' }, { title: 'Traffic', class: 'right' },
];

const unknown = () => make('span', 'soft', '?');
/** @param {number?} ms */
const time = ms => ms === null ? unknown() : ms ? span(ms) : '0 ms';
/** @param {string} id */
const name = id => nodeName(nodeById(id));

/** @param {Link} link */
const linkRow = link => [
  make('span', '', shortened(link.from), ' ', shortened(`→ ${link.to}`)),
  time(link.round_trip_ms), time(link.lag_ms),
  link.bytes_per_second === null ? unknown() : `${bytes(link.bytes_per_second)}/s`,
];

/**
 * Shows the parts of the overview that it has. It has to follow `showNodes`, which learns the names of the nodes.
 * @param {{ regions?: Region[], region_links?: Link[], tunnels?: Tunnel[] }} cluster
 */
export function showRegions({ regions = [], region_links: links = [], tunnels = [] }) {
  $('regions-section')?.toggleAttribute('hidden', !regions.length);
  $('region-links')?.toggleAttribute('hidden', !links.length);
  $('tunnels')?.toggleAttribute('hidden', !tunnels.length);
  // A table is drawn again when the address of one of its nodes changes, too.
  const names = regions.flatMap(it => it.nodes.map(nodeById));
  fill($('regions'), [regions, names], () => table([{ title: 'Region' }, { title: 'Nodes' }],
    regions.map(it => [make('strong', '', it.name), make('div', '', ...it.nodes.map(name))])));
  fill($('region-links'), links, () => table(LINK_COLUMNS, links.map(linkRow)));
  fill($('tunnels'), tunnels, () => table([{ title: 'Tunnel from' }, { title: 'To' }, { title: 'Through' }],
    tunnels.map(it => [it.from, it.to, it.relay].map(name))));
}
