// Shows the members of the set `online`, and is one of them. Every node serves every request, so after a failure the page takes the next.

const KEY = 'online';
const INTERVAL_MS = 2000;
/** @type {string[]} */
const nodes = await (await fetch('nodes.json')).json();
const me = new URLSearchParams(location.search).get('name') || 'guest';
const myPath = `/online/${KEY}/${encodeURIComponent(me)}`;

let current = Math.floor(Math.random() * nodes.length);
/** @type {EventSource | undefined} */
let events;
/** @type {Set<string> | undefined} */
let online;

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const item = (/** @type {string} */ textContent, className = '') => Object.assign(document.createElement('li'), { textContent, className });

/** @param {string} url */
async function request(url, method = 'GET') {
  const response = await fetch(url, { method, signal: AbortSignal.timeout(INTERVAL_MS) });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

/** Connects to the next node, which sends the whole list, and then the joins and leaves. */
function followNextNode() {
  events?.close();
  current = (current + 1) % nodes.length;
  events = new EventSource(`${nodes[current]}/members?key=${KEY}`);
  /** @type {string[]} */
  let list = [];
  events.addEventListener('members', ({ data }) => {
    const { members, first, last } = JSON.parse(data);
    list = first ? members : list.concat(members);
    if (last) show(new Set(list), Date.now());
  });
  for (const type of ['join', 'leave']) {
    events.addEventListener(type, ({ data }) => {
      const { member, at } = JSON.parse(data);
      const members = new Set(online);
      if (type === 'join') members.add(member);
      else members.delete(member);
      show(members, at);
    });
  }
}

/**
 * Shows the members, and logs how they differ from before. That includes who came or left while the page changed nodes.
 * @param {Set<string>} members
 * @param {number} at
 */
function show(members, at) {
  const before = online ?? members;
  const log = element('log');
  for (const name of new Set([...before, ...members])) {
    if (before.has(name) === members.has(name)) continue;
    log.prepend(item(`${new Date(at).toLocaleTimeString()} · ${name} ${members.has(name) ? 'came' : 'left'}`));
    log.children[20]?.remove();
  }
  online = members;
  element('count').textContent = String(members.size);
  element('members').replaceChildren(...[...members].sort().map(name => item(name)));
}

async function showPeak() {
  const { points } = await (await request(`${nodes[current]}/history/${KEY}?step=3600&aggregation=max`)).json();
  element('peak').textContent = points.at(-1)?.[1] ?? '?';
}

async function showNodes() {
  const answers = await Promise.allSettled(nodes.map(node => request(node + myPath)));
  element('nodes').replaceChildren(...answers.map(({ status }, index) => {
    if (status === 'rejected') return item(`Node ${index + 1} is down`, 'down');
    return item(`Node ${index + 1} ${index === current ? 'serves this tab' : 'is up'}`);
  }));
}

async function heartbeat() {
  if (!events || events.readyState === EventSource.CLOSED) followNextNode();
  try {
    // Browsers slow the timers of hidden tabs down to one a minute.
    await request(`${nodes[current]}${myPath}?ttl=90`, 'PUT');
    await showPeak();
  } catch {
    followNextNode();
  }
  setTimeout(heartbeat, INTERVAL_MS);
  await showNodes();
}

// Another tab of this user renews the member in time, unless it is slowed down. To cover those too, wait 75 seconds.
addEventListener('pagehide', () => fetch(`${nodes[current]}${myPath}?after=5`, { method: 'DELETE', keepalive: true }));
element('me').textContent = me;
heartbeat();

export {};
