// Polls the server, and says so when it does not answer.

import { $, command, fill, make } from './elements.js';
import { ago, clock, followClock, now } from './format.js';
import { lastSample, showStatistics } from './figures.js';
import { openFirstKey, pause, resume } from './live.js';
import { showNodes } from './nodes.js';
import { showRegions } from './regions.js';
import { explain, isSignedIn, load, signIn, signOut } from './server.js';
import { loadKeys, loadSlow, showErrors } from './tables.js';
import { showVerdict } from './verdict.js';

const INTERVAL_MS = 2000, OLD_MS = 10000, SLOW_MS = 10000, KEYS_MS = 300000;

let updatedMs = 0, slowAt = 0, keysAt = 0, version = null, timer = null, isAsking = false;

/** Shows parts of the page: the login, or the state of the server. */
function show(isIn) {
  $('sign-in').hidden = isIn;
  $('verdict').hidden = $('state').hidden = !isIn;
  $('sign-out').hidden = !isIn || !isSignedIn();
}

function showOverview(overview) {
  followClock(overview.time_ms);
  // After an upgrade, this page is older than the server.
  if (version && version !== overview.version) location.reload();
  version = overview.version;
  updatedMs = now();
  show(true);
  showVerdict(overview);
  showNodes(overview);
  showRegions(overview.cluster);
  showStatistics(overview);
  showErrors(overview.errors);
  resume();
  if (now() - slowAt > SLOW_MS) {
    slowAt = now();
    loadSlow(overview.limits.slower_than_us);
  }
  if (now() - keysAt > KEYS_MS) {
    keysAt = now();
    loadKeys();
  }
}

/** Says that the server is silent, or refuses, and how old all else on the page is. */
function showSilence(error) {
  const { text, command: rule } = error.status ? explain(error) : { text: 'This server does not answer.' };
  document.title = 'No answer – Headcount';
  $('verdict').hidden = false;
  $('state').classList.toggle('old', updatedMs > 0);
  fill($('silence'), [text, rule, updatedMs], () => [
    make('strong', '', text), rule && command(rule),
    updatedMs ? make('span', '', ' All below is from ', clock(updatedMs, true), ', ', ago(updatedMs), '.') : '',
    ' This page tries again by itself.',
  ]);
  $('silence').hidden = false;
}

function hear() {
  $('silence').hidden = true;
  $('state').classList.remove('old');
}

async function ask() {
  clearTimeout(timer);
  if (isAsking) return;
  isAsking = true;
  try {
    const overview = await load(`overview?after_ms=${lastSample()}`);
    hear();
    showOverview(overview);
  } catch (error) {
    if (error.status === 401 || error.status === 403 && !updatedMs) return askForLogin(error);
    showSilence(error);
    if (!error.status && !(error instanceof TypeError) && error.name !== 'TimeoutError') console.error(error);
  } finally {
    isAsking = false;
  }
  if (!document.hidden) timer = setTimeout(ask, INTERVAL_MS);
}

/** The form stays as it is until somebody sends it, whatever the server does meanwhile. */
function askForLogin(error) {
  const { text, command: rule } = explain(error);
  pause();
  show(false);
  $('silence').hidden = true;
  fill($('sign-in-reason'), [text, rule], () => [text, rule ? command(rule) : '']);
  $('freshness').textContent = '';
  document.title = 'Sign in – Headcount';
  const form = $('sign-in');
  form.password.value = '';
  form[form.user.value ? 'password' : 'user'].focus();
}

$('sign-in').onsubmit = event => {
  event.preventDefault();
  signIn(event.target.user.value, event.target.password.value);
  ask();
};

$('sign-out').onclick = () => {
  signOut();
  location.reload();
};

document.onvisibilitychange = () => {
  if (document.hidden) pause();
  else if ($('sign-in').hidden) ask();
};

setInterval(() => {
  if (!updatedMs || !$('sign-in').hidden) return;
  const isOld = now() - updatedMs > OLD_MS;
  fill($('freshness'), isOld && updatedMs, ms => ms ? make('span', 'bad', 'Old: from ', ago(ms)) : make('span', 'good', 'Live'));
}, 1000);

openFirstKey();
ask();
