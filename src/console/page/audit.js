// The audit trail: who changed what, and who was refused.

import { msk, mskList, url } from './api.js';
import { NONE, sentence, timestamp } from './format.js';
import { parameter, query, setParameters } from './state.js';
import { badge, button, empty, heading, loaded, matchesSearch, pagedTable, searchBox, table } from './ui.js';

const UNCERTAIN = ['UNKNOWN', 'PARTIAL', 'REQUEST_TIMED_OUT', 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'];
const VERDICTS = { good: 'OK', busy: 'Uncertain', bad: 'Failed' };
const SEARCH_RELOAD_MS = 30000;

const toneOf = (result) => (result === 'OK' ? 'good' : UNCERTAIN.includes(result) ? 'busy' : 'bad');
const withoutAccount = (arn) => arn?.replace(/arn:[^:]*:[^:]*:[^:]*:\d*:/, '') ?? NONE;
/** A policy's name for a topic or a group has the cluster's name and id in it. Brokers write Topic:NAME. */
const describeResource = ({ resource }) =>
  withoutAccount(resource).replace(/^(topic|group)\/[^/]+\/[^/]+\//, (_, kind) => `${sentence(kind)}:`);
const describeDetail = ({ detail }) => (typeof detail === 'object' ? JSON.stringify(detail) : String(detail ?? ''));

/** A consumer that uses assign() sends the same request as a tool that resets offsets. Its client id is a hint. */
function explainAction({ action, via }) {
  if (action !== 'OffsetCommit') return '';
  return via === 'kafka' ? 'Commit after assign(), or a reset' : 'Reset offsets';
}

const clusterName = ({ cluster }) => cluster?.split('/')[1];

const breakableAt = (boundary, text) => text.split(boundary).map((part) => [part, m('wbr')]);

/** The names of errors are long, and may break between their words. */
const resultView = (result) => [
  badge(VERDICTS[toneOf(result)], toneOf(result)),
  result !== 'OK' && m('.subtitle.error-name', breakableAt(/(?<=_)|(?<=[a-z])(?=[A-Z])/, result)),
];

/** @returns {Column<any>[]} */
const columns = (namesCluster) => [
  { title: 'Time', cell: ({ time }) => m('time', timestamp(time)) },
  {
    title: 'Principal',
    cell: ({ principal, accessKeyId, address, via, clientId }) => [
      m('div', { title: principal }, principal ? withoutAccount(principal) : (accessKeyId ?? NONE)),
      m('.subtitle', `${address ?? NONE} (${via})`),
      clientId && m('.subtitle.breakable', 'Client id ', m('bdi', clientId)),
    ],
  },
  { title: 'Action', cell: (event) => [event.action ?? NONE, m('.subtitle', explainAction(event))] },
  {
    title: 'Resource',
    wide: true,
    cell: (event) => [
      namesCluster && clusterName(event) && m('div', m('span.chip', { title: 'Cluster' }, clusterName(event))),
      m('div', { title: event.resource }, describeResource(event)),
      event.detail && m('.muted', breakableAt(/(?<=,)/, describeDetail(event))),
    ],
  },
  { title: 'Result', cell: ({ result }) => resultView(result) },
];

/** All that the table shows, and the event's other members. */
const searchText = (event) =>
  [
    timestamp(event.time),
    VERDICTS[toneOf(event.result)],
    explainAction(event),
    describeResource(event),
    describeDetail(event),
    ...Object.values({ ...event, time: '', detail: '' }),
  ].join(' ');

/** Only the page knows the local time and the words that it shows, so it gets all events, some thousand at most. */
function searchView(path, shown) {
  const load = async () => (await mskList(path, 'events')).map((event) => ({ ...event, text: searchText(event) }));
  return loaded(query(['all audit events', path], load, SEARCH_RELOAD_MS), (events) =>
    pagedTable(
      shown,
      events.filter(({ text }) => matchesSearch(text)),
    ),
  );
}

function newestView(path, shown) {
  const token = parameter('page');
  const load = () => msk('GET', path + url`?nextToken=${token}`);
  return loaded(query(['audit', path, token], load), ({ events, nextToken }) => [
    events.length ? table(shown, events) : empty('search', 'No events', 'Changes and refusals appear here.'),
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
  const view = parameter('q') ? searchView : newestView;
  return m('.card.audit', m('.toolbar', searchBox('Search events')), view(path, columns(!cluster)));
}

export const auditPage = () => [heading([], 'Audit trail'), auditView(undefined)];
