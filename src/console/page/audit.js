// The audit trail: who changed what, and who was refused.

import { msk, mskList, url } from './api.js';
import { NONE, timestamp } from './format.js';
import { parameter, query, setParameters } from './state.js';
import { badge, button, empty, heading, loaded, matchesSearch, pagedTable, searchBox, table } from './ui.js';

const UNCERTAIN = ['UNKNOWN', 'PARTIAL', 'REQUEST_TIMED_OUT'];
const VERDICTS = { good: 'OK', busy: 'Uncertain', bad: 'Failed' };
// Only those commits are audited that do not come from a member.
const ACTION_NOTES = new Map([['OffsetCommit', 'Reset offsets']]);
const SEARCH_RELOAD_MS = 30000;

const toneOf = (result) => (result === 'OK' ? 'good' : UNCERTAIN.includes(result) ? 'busy' : 'bad');
const withoutAccount = (arn) => arn?.replace(/arn:[^:]*:[^:]*:[^:]*:\d*:/, '') ?? NONE;
const describeDetail = ({ detail }) => (typeof detail === 'object' ? JSON.stringify(detail) : detail);

/** The names of errors are long, and may break between their words. */
const resultView = (result) => [
  badge(VERDICTS[toneOf(result)], toneOf(result)),
  result !== 'OK' &&
    m(
      '.subtitle.error-name',
      result.split(/(?<=_)|(?<=[a-z])(?=[A-Z])/).map((word) => [word, m('wbr')]),
    ),
];

/** @type {Column<any>[]} */
const COLUMNS = [
  { title: 'Time', cell: ({ time }) => m('time', timestamp(time)) },
  {
    title: 'Principal',
    cell: ({ principal, accessKeyId, address, via }) => [
      m('.wrapped', { title: principal }, principal ? withoutAccount(principal) : (accessKeyId ?? NONE)),
      m('.subtitle.wrapped', `${address ?? NONE} (${via})`),
    ],
  },
  { title: 'Action', cell: ({ action }) => m('.wrapped', action ?? NONE, m('.subtitle', ACTION_NOTES.get(action))) },
  {
    title: 'Resource',
    wide: true,
    cell: (event) => [withoutAccount(event.resource), event.detail && m('.muted', describeDetail(event))],
  },
  { title: 'Result', cell: ({ result }) => resultView(result) },
];

/** All that the table shows, and the event's other members. */
const searchText = (event) =>
  [
    timestamp(event.time),
    VERDICTS[toneOf(event.result)],
    ACTION_NOTES.get(event.action),
    describeDetail(event),
    ...Object.values({ ...event, time: '', detail: '' }),
  ].join(' ');

/** Only the page knows the local time and the words that it shows, so it gets all events, some thousand at most. */
function searchView(path) {
  const load = async () => (await mskList(path, 'events')).map((event) => ({ ...event, text: searchText(event) }));
  return loaded(query(['all audit events', path], load, SEARCH_RELOAD_MS), (events) =>
    pagedTable(
      COLUMNS,
      events.filter(({ text }) => matchesSearch(text)),
    ),
  );
}

function newestView(path) {
  const token = parameter('page');
  const load = () => msk('GET', path + url`?nextToken=${token}`);
  return loaded(query(['audit', path, token], load), ({ events, nextToken }) => [
    events.length ? table(COLUMNS, events) : empty('search', 'No events', 'Changes and refusals appear here.'),
    (token || nextToken) &&
      m(
        '.toolbar',
        button('Newest', () => setParameters({ page: '' }), { disabled: !token }),
        button('Older', () => setParameters({ page: nextToken }), { disabled: !nextToken }),
      ),
  ]);
}

/** Without a cluster, the events of the whole installation. */
export function auditView(cluster) {
  const path = `/moldau/v1/audit-events${cluster ? url`/${cluster.clusterArn}` : ''}`;
  return m('.card.audit', m('.toolbar', searchBox('Search events')), (parameter('q') ? searchView : newestView)(path));
}

export const auditPage = () => [heading([], 'Audit trail'), auditView(undefined)];
