// Calls to the control plane, and the session. See console.h.

import { inConsoleTerms } from './terms.js';

const CSRF_ITEM = 'moldau-csrf';
const DEADLINE_MS = 45000; // above the gateway's own timeouts

/**
 * @typedef {{ accessKeyId: string, region: string, version: string, devBrokers?: string, onlyCluster?: string,
 *   person?: string, role?: string, roles?: string[] }} User
 * @type {{ known: boolean, user?: User, provider?: { consoleUrl: string }, hasExpired?: boolean,
 *   isChangingRole?: boolean }}
 */
export const session = { known: false };

/** The token of the harms that the user has accepted, while a dialog sends its change. */
export const consent = { token: 'none' };

/** Aborted by signing out, so that no request goes on with a session that has ended. */
let sessionRequests = new AbortController();

function resumeRequests() {
  if (sessionRequests.signal.aborted) sessionRequests = new AbortController();
}

/** The response and its text. `isUnanswered` marks the error of a request that may have been carried out. */
async function exchange(path, options, sessionSignal) {
  const deadline = new AbortController();
  const abort = () => deadline.abort();
  const timer = setTimeout(abort, DEADLINE_MS);
  sessionSignal?.addEventListener('abort', abort);
  try {
    sessionSignal?.throwIfAborted();
    const response = await fetch(`/console${path}`, { ...options, signal: deadline.signal });
    return { response, text: await response.text() };
  } catch {
    sessionSignal?.throwIfAborted();
    throw Object.assign(new Error('The control plane does not respond.'), { isUnanswered: true });
  } finally {
    clearTimeout(timer);
    sessionSignal?.removeEventListener('abort', abort);
  }
}

/** A proxy may respond with HTML. */
function parseOutput(text) {
  try {
    return JSON.parse(text);
  } catch {
    return {};
  }
}

/** @returns {Promise<any>} */
export async function request(method, path, input) {
  const headers = { 'Content-Type': 'application/json', 'X-Moldau-CSRF': localStorage.getItem(CSRF_ITEM) ?? '' };
  const signal = ['/session', '/sign-in'].includes(path) ? undefined : sessionRequests.signal;
  const { response, text } = await exchange(path, { method, headers, body: input && JSON.stringify(input) }, signal);
  if (response.status === 401 && session.user) Object.assign(session, { user: undefined, hasExpired: true });
  if (response.status === 413) throw new Error('The console sends at most 256 KiB in one request.');
  const output = parseOutput(text);
  signal?.throwIfAborted();
  if (response.ok && !output.failure) return output;
  const error = new Error(inConsoleTerms(output.failure ?? output.message ?? `HTTP ${response.status}`));
  const { noResponse, unsupported } = output;
  const isUnanswered = noResponse || [502, 504].includes(response.status);
  const impact = output.moldauImpact && { ...output.moldauImpact, cluster: input?.cluster };
  throw Object.assign(error, { noResponse, unsupported, isUnanswered, impact });
}

export async function loadSession() {
  const { provider, ...user } = await request('GET', '/session');
  Object.assign(session, { provider, user: user.version ? user : undefined });
  if (session.user) resumeRequests();
}

export async function signIn(credentials) {
  const { csrf, ...user } = await request('POST', '/session', credentials);
  localStorage.setItem(CSRF_ITEM, csrf);
  Object.assign(session, { user, hasExpired: false, isChangingRole: false });
  resumeRequests();
}

export const chooseRole = (role) => request('PUT', '/session', { role });

export async function signOut() {
  sessionRequests.abort(new Error('You are signing out.'));
  try {
    await request('DELETE', '/session');
  } catch (error) {
    resumeRequests();
    throw error;
  }
  localStorage.removeItem(CSRF_ITEM);
  session.user = undefined;
}

/** A template tag that percent-encodes the values. */
export const url = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

export const msk = (method, path, input) => request(method, `/msk${path}`, input);

/** An update of a managed cluster, which the server stops if it does harm. */
export const mskUpdate = (method, path, input) => msk(method, `${path}?moldauImpact=${consent.token}`, input);

/** All pages of an MSK list. */
export async function mskList(path, member) {
  const items = [];
  let token = '';
  do {
    const separator = path.includes('?') ? '&' : '?';
    const page = await msk('GET', token ? path + separator + url`nextToken=${token}` : path);
    items.push(...page[member]);
    token = page.nextToken;
  } while (token);
  return items;
}
