// The diagnostic tables: slow commands, errors, large keys and busy keys.

import { $, command, fill, keyLink, make, shortened, table } from './elements.js';
import { ago, bytes, count, micros, percent, whole } from './format.js';
import { explain, load } from './server.js';

const SHOWN = 8;
const soft = text => make('p', 'soft', text);

const MEANINGS = {
  ERR: 'wrong request', WRONGTYPE: 'the key has another type', OOM: 'memory is full', MISCONF: 'the disk fails', NOAUTH: 'no login',
  WRONGPASS: 'wrong password', NOPERM: 'no permission', BUSY: 'a script did not end', LOADING: 'the node was starting', NOSCRIPT: 'unknown script',
  NOQUORUM: 'too few voters', EXECABORT: 'aborted transaction', DENIED: 'protected mode', READONLY: 'read only', UNKNOWN: 'the result is unknown',
  CLUSTERDOWN: 'a group cannot be reached', UNAVAILABLE: 'a group cannot be reached',
};

/** Fills an element, or says why that is not possible. */
export async function attempt(element, path, build, options) {
  try {
    const data = await load(path, options);
    fill(element, data, build);
  } catch (error) {
    const { text, command: rule } = explain(error);
    fill(element, [text, rule], () => [soft(text), rule && command(rule)]);
  }
}

const shownWord = word => /\s|^$/.test(word) ? JSON.stringify(word) : word;

const showSlow = limit => entries => {
  if (!entries.length) return soft(limit < 0 ? 'None are recorded: slowlog-log-slower-than is negative.' : `None took ${micros(limit) } or more.`);
  const slowest = entries.sort((a, b) => b.duration_us - a.duration_us).slice(0, SHOWN);
  return table([{ title: 'Command' }, { title: 'Took', class: 'right' }, { title: 'When', class: 'right when' }],
    slowest.map(it => [shortened(it.words.map(shownWord).join(' '), 'span', 0), micros(it.duration_us), ago(1000 * it.time_s)]));
};

export const loadSlow = limit => attempt($('slow'), 'slowlog', showSlow(limit));

export const showErrors = errors => fill($('errors'), errors, () => errors.length
  ? table([{ title: 'Error' }, { title: 'Count', class: 'right' }, { title: 'Last', class: 'right when' }], errors.slice(0, SHOWN).map(it => [
    make('span', '', shortened(it.code), MEANINGS[it.code] && make('small', '', MEANINGS[it.code])),
    whole(it.count), it.last_ms ? ago(it.last_ms) : '–']))
  : soft('No command has failed.'));

export const loadKeys = () => attempt($('keys'), 'keys', ({ keys, total }) => keys.length ? [
  table([{ title: 'Key' }, { title: 'Type', class: 'type' }, { title: 'Memory', class: 'right' }],
    keys.slice(0, SHOWN).map(it => [keyLink(it.key), it.type, bytes(it.bytes)])),
  soft(keys.length < total ? `The largest of a random sample of ${count(total)} keys.` : ''),
] : soft('There are no keys.'));

$('find-hot').onclick = async event => {
  event.target.disabled = true;
  fill($('hot'), 'wait', () => soft('Watching all commands …'));
  await attempt($('hot'), 'hotkeys', ({ keys, total_cpu_us: all }) => keys.length
    ? table([{ title: 'Key' }, { title: 'Share of CPU time', class: 'right' }],
      keys.slice(0, SHOWN).map(it => [keyLink(it.key), percent(it.cpu_us / all)]))
    : soft('No key was used.'), { method: 'POST' });
  event.target.disabled = false;
};
