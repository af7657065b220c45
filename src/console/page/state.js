// The state behind the views: the URL, data that is reloaded while it is on screen, and what a view remembers.

const TICK_MS = 200;
const OVERDUE_MS = 10000;
const queries = new Map();
const locals = new Map();
let frame = 0;

async function reload(entry) {
  Object.assign(entry, { loading: true, isWanted: false, startedAt: Date.now() });
  try {
    Object.assign(entry, { data: await entry.load(entry.data), error: undefined, succeededAt: Date.now() });
  } catch (error) {
    if (error.name !== 'Error') reportError(error); // a defect of the page
    entry.error = error;
  }
  Object.assign(entry, { loading: false, isOverdue: false, loadedAt: Date.now() });
  m.redraw();
}

function reloadWhatIsDue() {
  for (const entry of queries.values()) {
    const due = entry.isWanted || Date.now() - entry.loadedAt >= entry.everyMs;
    if (due && entry.frame === frame && !entry.loading && !document.hidden) reload(entry);
    if (!entry.loading || entry.isOverdue || Date.now() - entry.startedAt < OVERDUE_MS) continue;
    entry.isOverdue = true;
    m.redraw();
  }
}

setInterval(reloadWhatIsDue, TICK_MS);

/** Call before each rendering. Drops the data that the previous one did not ask for. */
export function beginFrame() {
  for (const [key, entry] of queries) if (entry.frame < frame) queries.delete(key);
  frame++;
}

/**
 * The latest result of `load`, which runs again every `everyMs` for as long as views ask for this key.
 * @template T
 * @param {unknown[]} key
 * @param {(previous: any) => Promise<T>} load
 * @returns {Query<T>}
 */
export function query(key, load, everyMs = 3000) {
  const id = JSON.stringify(key);
  const entry = Object.assign(queries.get(id) ?? {}, { load, everyMs, frame });
  if (!queries.has(id)) reload(entry);
  queries.set(id, entry);
  return entry;
}

/** Whether the query has data that could not be renewed. @param {Query<unknown>} result */
export const isOutdated = (result) => result.data !== undefined && Boolean(result.error || result.isOverdue);

/** Of all outdated data on the screen: the time of the oldest, and the reasons. Undefined if all is current. */
export function describeOutdated() {
  const outdated = [...queries.values()].filter(isOutdated);
  if (outdated.length === 0) return undefined;
  return {
    since: Math.min(...outdated.map(({ succeededAt }) => succeededAt)),
    reasons: [...new Set(outdated.map(({ error }) => error?.message ?? 'A response is overdue.'))],
  };
}

/** After a change. */
export function refresh() {
  for (const entry of queries.values()) entry.isWanted = true;
  reloadWhatIsDue();
}

/**
 * State that lasts until the URL's path changes.
 * @template T
 * @param {string} key
 * @param {() => T} create
 * @returns {T}
 */
export function local(key, create) {
  if (!locals.has(key)) locals.set(key, create());
  return locals.get(key);
}

export function navigate(href) {
  history.pushState(null, '', href);
  locals.clear();
  scrollTo(0, 0);
  m.redraw();
}

addEventListener('popstate', () => {
  locals.clear();
  m.redraw();
});

export const parameter = (name) => new URLSearchParams(location.search).get(name) ?? '';

/** Changes the URL's query in place. An empty value removes its parameter. */
export function setParameters(values) {
  const target = new URL(location.href);
  for (const [name, value] of Object.entries(values)) {
    if (value === '') target.searchParams.delete(name);
    else target.searchParams.set(name, value);
  }
  history.replaceState(null, '', target);
}
