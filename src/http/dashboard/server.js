// Requests to the server, with the login of this page.

const LOGIN = 'headcount-login';
const TIMEOUT_MS = 10000;
// Relative, because a proxy may serve this page below a path. The address bar may contain a password,
// with which no request can be made.
const BASE = new URL('.', location.origin + location.pathname);

/** Why the server did not do what it was asked for. */
export class Refused extends Error {
  constructor(status, reason, isFromProxy) {
    super(reason);
    this.isTemporary = isFromProxy || status === 408 || status >= 500;
    this.status = status;
  }
}

/** Parses JSON. Integers that a number cannot hold exactly become strings. */
export function parse(text) {
  const token = /"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?/g;
  return JSON.parse(text.replace(token, found =>
    /^-?\d{16,}$/.test(found) && !Number.isSafeInteger(Number(found)) ? `"${found}"` : found));
}

export const isSignedIn = () => sessionStorage.getItem(LOGIN) !== null;
export const signOut = () => sessionStorage.removeItem(LOGIN);

export function signIn(user, password) {
  const bytes = new TextEncoder().encode(`${user || 'default'}:${password}`);
  sessionStorage.setItem(LOGIN, 'Basic ' + btoa(String.fromCharCode(...bytes)));
}

const headers = () => ({ 'X-Requested-With': 'dashboard', ...isSignedIn() && { Authorization: sessionStorage.getItem(LOGIN) } });

/**
 * Loads data before the page counts as complete, so that tools which read the page find it. Returns
 * null if it fails.
 */
export function loadAtOnce(path) {
  const request = new XMLHttpRequest();
  try {
    request.open('GET', new URL(path, BASE), false);
    Object.entries(headers()).forEach(([name, value]) => request.setRequestHeader(name, value));
    request.send();
    return request.status === 200 ? parse(request.responseText) : null;
  } catch {
    return null;
  }
}

/** Sends a request. The server then leaves it to this page to ask for a password. */
export async function open(path, options = {}) {
  const response = await fetch(new URL(path, BASE), { headers: headers(), ...options });
  if (response.ok) return response;
  const text = await response.text();
  let reason;
  try {
    reason = JSON.parse(text).error;
  } catch {
    // A proxy has answered, and not the server.
  }
  throw new Refused(response.status, reason || `the answer was ${response.status} ${response.statusText}`, !reason);
}

export async function load(path, options) {
  const response = await open(path, { signal: AbortSignal.timeout(TIMEOUT_MS), ...options });
  return parse(await response.text());
}

/** Explains a refusal, with the rule of the ACL that would allow the request. */
export function explain(error) {
  const [, user, name] = /User (\S+) has no permissions to run the '([^']+)' command/.exec(error.message) || [];
  if (user) return { text: `${user} may not run ${name.toUpperCase().replace('|', ' ')}. This allows it:`, command: `ACL SETUSER ${user} +${name}` };
  if (/permissions to access/.test(error.message)) return { text: 'This user may not read the key. A rule such as this allows it:', command: 'ACL SETUSER name %R~prefix*' };
  if (error.status === 401) return { text: error.message.startsWith('WRONGPASS') ? 'The name or the password is wrong, or the user is disabled.' : 'This server needs a password.' };
  if (error.message.startsWith('BUSY')) return { text: 'A script blocks the server. End the script:', command: 'SCRIPT KILL' };
  return { text: error.message.replace(/^(ERR|WRONGTYPE) /, '') };
}
