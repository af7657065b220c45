// The list of a cluster's consumer groups, and the page of one group.

import { url } from './api.js';
import { count, NONE, number, sum } from './format.js';
import { confirmDeletion, field, input, numberInput, openDialog, select } from './forms.js';
import {
  commitOffsets,
  deleteGroup,
  describeGroups,
  isShareGroup,
  listOffsets,
  loadGroups,
  loadTopic,
  partitionKey,
} from './kafka.js';
import { navigate, query } from './state.js';
import { topicHref } from './topics.js';
import {
  button,
  card,
  empty,
  heading,
  link,
  loaded,
  matchesSearch,
  notice,
  pagedTable,
  pageOf,
  searchBox,
  stateBadge,
  table,
  tiles,
} from './ui.js';

const RESETS = [
  ['start', 'The start'],
  ['end', 'The end'],
  ['time', 'A point in time'],
  ['offset', 'An offset'],
  ['shift', 'Shift by a number of records'],
];

// A group's id may be "..", which a browser would remove from a path.
const groupHref = (cluster, id) => url`/clusters/${cluster}/group?id=${id}`;

export function groupsView(cluster) {
  const listed = query(['groups', cluster], () => loadGroups(cluster));
  return m(
    'section.card',
    m('.toolbar', searchBox('Search groups')),
    loaded(listed, (all) => {
      if (all.length === 0) {
        return empty('group', 'No consumer groups', 'A group appears when a consumer joins it or commits an offset.');
      }
      const groups = all.filter(({ id }) => matchesSearch(id));
      const shown = pageOf(groups);
      const details = query(['group details', cluster, shown.map(({ id }) => id)], () =>
        describeGroups(cluster, shown),
      );
      const detail = ({ id }) => details.data?.find((group) => group.id === id);
      return [
        details.error && notice('bad', details.error.message),
        pagedTable(
          [
            { title: 'Group', cell: ({ id }) => link(groupHref(cluster, id), m('bdi', id)), wide: true },
            { title: 'State', cell: ({ state }) => stateBadge(state) },
            {
              title: 'Topics',
              cell: (group) => m('.clipped', detail(group)?.topics.join(', ') || NONE),
              optional: true,
            },
            { title: 'Members', cell: (group) => number(detail(group)?.members.length), numeric: true },
            { title: 'Lag', cell: (group) => number(detail(group)?.lag), numeric: true },
          ],
          groups,
        ),
      ];
    }),
  );
}

/** The topic's partitions, each with the offset that the group has `committed` and the `target` of the reset. */
async function planReset(cluster, group, { topic, to, at }) {
  const partitions = await loadTopic(cluster, topic);
  const byTime = to === 'time' ? await listOffsets(cluster, partitions, Math.max(0, Date.parse(at))) : new Map();
  return partitions.map((p) => {
    const committed = group.partitions.find((own) => partitionKey(own) === partitionKey(p))?.committed;
    const timed = byTime.get(partitionKey(p));
    const wanted = {
      start: p.start,
      end: p.end,
      time: timed === -1 ? p.end : timed,
      offset: Number(at),
      shift: (committed ?? p.start) + Number(at),
    }[to];
    const target = Math.min(Math.max(wanted, p.start), p.end);
    if (Number.isNaN(target)) throw new Error(`The leader of partition ${p.partition} does not respond.`);
    return { ...p, committed, target };
  });
}

function openResetDialog(cluster, group) {
  const values = { topic: group.topics[0], to: 'start', at: '' };
  const isComplete = () => values.to === 'start' || values.to === 'end' || values.at !== '';
  const plan = () => query(['reset', cluster, group.id, values], () => planReset(cluster, group, values), Infinity);
  const onchange = (event) => Object.assign(values, { to: event.target.value, at: '' });
  openDialog({
    title: 'Reset offsets',
    action: 'Reset offsets',
    danger: true,
    body: () => [
      m(
        '.columns',
        field('Topic', select(values, 'topic', group.topics)),
        field('Reset to', select(values, 'to', RESETS, { onchange })),
      ),
      values.to === 'time' && field('Time', input(values, 'at', { type: 'datetime-local', step: 1, required: true })),
      values.to === 'offset' && field('Offset', numberInput(values, 'at', { min: 0 })),
      values.to === 'shift' &&
        field('Records', input(values, 'at', { type: 'number', required: true }), 'A negative number goes back.'),
      isComplete() &&
        m(
          '.preview',
          loaded(plan(), (partitions) =>
            table(
              [
                { title: 'Partition', cell: (p) => p.partition },
                { title: 'Now', cell: (p) => number(p.committed), numeric: true },
                { title: 'After', cell: (p) => m('strong', number(p.target)), numeric: true },
                { title: 'Lag after', cell: (p) => number(p.end - p.target), numeric: true },
              ],
              partitions,
            ),
          ),
        ),
    ],
    ready: () => isComplete() && Boolean(plan().data?.length),
    submit: async () => {
      const partitions = plan().data;
      await commitOffsets(cluster, group, partitions);
      return `Reset the offsets of ${count(partitions.length, 'partition')}.`;
    },
  });
}

function groupActions(cluster, group) {
  const inUse = {
    disabled: group.members.length > 0,
    title: group.members.length > 0 ? 'Stop its consumers first.' : '',
  };
  const remove = async () => {
    await deleteGroup(cluster, group);
    navigate(url`/clusters/${cluster}/groups`);
  };
  return [
    button('Delete', () => confirmDeletion('group', group.id, 'Its committed offsets are deleted.', remove), {
      class: 'danger',
      ...inUse,
    }),
    group.topics.length > 0 &&
      !isShareGroup(group) &&
      button('Reset offsets', () => openResetDialog(cluster, group), inUse),
  ];
}

function groupContent(cluster, group) {
  const longest = group.partitions.reduce((max, p) => Math.max(max, p.lag || 0), 1);
  const lagBar = (p) => m('.meter', m('div', { style: { width: `${(100 * (p.lag || 0)) / longest}%` } }));
  const partitions = [...group.partitions].sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  return [
    tiles([
      ['Lag', number(group.lag), 'records not yet committed'],
      ['Members', number(group.members.length), group.members.length > 0 && 'stop them to reset offsets'],
      ['Partitions', number(partitions.length), `of ${count(group.topics.length, 'topic')}`],
      ['Coordinator', `Broker ${group.broker}`, `${group.type} protocol`],
    ]),
    partitions.length > 0 &&
      card(
        'Offsets',
        pagedTable(
          [
            { title: 'Topic', cell: (p) => link(topicHref(cluster, p.topic), p.topic), sortBy: (p) => p.topic },
            { title: 'Partition', cell: (p) => p.partition, numeric: true },
            { title: 'Member', cell: (p) => m('.clipped', p.member?.client_id ?? NONE), optional: true },
            { title: 'Committed', cell: (p) => number(p.committed), numeric: true },
            { title: 'End offset', cell: (p) => number(p.end), numeric: true, optional: true },
            { title: 'Lag', cell: (p) => number(p.lag), sortBy: (p) => p.lag || 0, numeric: true },
            { title: '', cell: lagBar, wide: true, optional: true },
          ],
          partitions,
        ),
      ),
    group.members.length > 0 &&
      card(
        'Members',
        table(
          [
            { title: 'Client', cell: (member) => m('.clipped', member.client_id) },
            { title: 'Host', cell: (member) => member.client_host },
            { title: 'Member id', cell: (member) => m('span.mono', member.member_id), wide: true, optional: true },
            { title: 'Partitions', cell: (member) => number(member.partitions.length), numeric: true },
            {
              title: 'Lag',
              cell: (member) => number(sum(partitions.map((p) => (p.member === member && p.lag) || 0))),
              numeric: true,
            },
          ],
          group.members,
        ),
      ),
  ];
}

export function groupPage(cluster, crumbs, id) {
  const found = query(
    ['group', cluster, id],
    async () =>
      describeGroups(
        cluster,
        (await loadGroups(cluster)).filter((group) => group.id === id),
      ),
    2000,
  );
  const group = found.data?.[0];
  return [
    heading(
      [...crumbs, [url`/clusters/${cluster}/groups`, 'Consumer groups']],
      id,
      group && stateBadge(group.state),
      group && groupActions(cluster, group),
    ),
    loaded(found, () =>
      group
        ? groupContent(cluster, group)
        : m('.card', empty('search', 'No such group', 'It does not exist, or your access key may not describe it.')),
    ),
  ];
}
