// Says whether anything is wrong, since when, and what to do.

import { $, command, fill, make, svg } from './elements.js';
import { ago, clock } from './format.js';

const MARKS = {
  ok: 'M5 12.5l4.5 4.5L19 7.5',
  warning: 'M12 6v7.5M12 17.5v.5',
  critical: 'M7 7l10 10M17 7L7 17',
  hint: 'M12 11v6.5M12 6.5v.5',
};

const mark = severity => svg('svg', { viewBox: '0 0 24 24', class: `mark ${severity}`, 'aria-hidden': 'true' },
  svg('circle', { cx: 12, cy: 12, r: 12 }), svg('path', { d: MARKS[severity] }));

const since = ms => make('span', 'since', 'since ', clock(ms), ' (', ago(ms, age => age), ')');

/** Formats the parts between backticks as code. */
const prose = text => text.split('`').map((part, at) => at % 2 ? make('code', '', part) : part);

const meaning = it => [it.effect && make('p', '', it.effect), make('div', 'advice', make('span', '', ...prose(it.advice)),
  it.command && command(it.command), it.docs && make('small', '', 'docs/' + it.docs))];

const further = it => make('article', `problem ${it.severity}`, mark(it.severity),
  make('div', '', make('h3', '', it.title, ' ', since(it.since_ms)), ...meaning(it)));

const wellness = ({ nodes, nodes_up: up }) => up < nodes ? `${up} of ${nodes} nodes are up`
  : nodes > 1 ? `All is well: ${nodes} nodes are connected` : 'All is well';

export function showVerdict({ status, since_ms: sinceMs, problems, cluster }) {
  const [worst, others] = status === 'ok' ? [null, problems] : [problems[0], problems.slice(1)];
  $('verdict').dataset.status = status;
  fill($('headline'), [status, worst?.title ?? wellness(cluster.totals)], ([status, title]) => [mark(status), make('strong', '', title)]);
  fill($('problems'), [worst, others, !worst && sinceMs], () => [
    make('div', 'worst', worst ? make('p', '', since(worst.since_ms)) : make('p', 'soft', 'No problem ', since(sinceMs)), ...worst ? meaning(worst) : []),
    ...others.map(further),
  ]);
  document.title = `${worst ? `${worst.title} – ` : ''}Headcount`;
  const colour = { ok: '%2316834c', warning: '%23b97900', critical: '%23c62d21' }[status];
  document.querySelector('link[rel=icon]').href =
    `data:image/svg+xml,<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 10 10"><circle cx="5" cy="5" r="5" fill="${colour}"/></svg>`;
}
