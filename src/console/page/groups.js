// The list of a cluster's consumer groups, and the page of one group.

import { describeAmount, rankOf } from './amounts.js';
import { url } from './api.js';
import { lagChartView } from './charts.js';
import {
  findCommitObstacle,
  findingBadges,
  findingsView,
  loadHealth,
  openLimitDialog,
  rebalancesCard,
  statusColumns,
} from './findings.js';
import { count, NONE, number } from './format.js';
import { confirmDeletion, field, input, numberInput, openDialog, select, timeField } from './forms.js';
import {
  commitOffsets,
  countRecords,
  deleteGroup,
  describeGroups,
  isShareGroup,
  listGroups,
  listOffsets,
  loadGroups,
  loadPartitions,
  loadTopic,
  partitionKey,
  shiftOffsets,
  sumLag,
} from './kafka.js';
import { lettersCards } from './letters.js';
import { may } from './permissions.js';
import { isOutdated, navigate, parameter, query } from './state.js';
import { topicHref } from './topics.js';
import {
  badge,
  button,
  card,
  clipped,
  empty,
  heading,
  link,
  loaded,
  matchesSearch,
  notice,
  pagedTable,
  pageOf,
  searchBox,
  sortRows,
  stateBadge,
  table,
  tiles,
} from './ui.js';

const GROUPS_IN_REQUEST = 200;
const RESETS = [
  ['start', 'The start'],
  ['end', 'The end'],
  ['time', 'A point in time'],
  ['offset', 'An offset'],
  ['shift', 'Shift by a number of records'],
];

// A group's id may be "..", which a browser would remove from a path.
export const groupHref = (cluster, id) => url`/clusters/${cluster}/group?id=${id}`;

const describeLag = (of) => describeAmount(of?.lag);

/** In requests of a size that the console takes. */
async function describeMany(cluster, groups) {
  const described = [];
  for (let at = 0; at < groups.length; at += GROUPS_IN_REQUEST)
    described.push(...(await describeGroups(cluster, groups.slice(at, at + GROUPS_IN_REQUEST))));
  return new Map(described.map((group) => [group.id, group]));
}

/** The same, each with its `health` if that is known. */
async function describeWithHealth(cluster, groups, withDetails) {
  const described = await describeMany(cluster, groups);
  for (let at = 0; at < groups.length; at += GROUPS_IN_REQUEST) {
    for (const [id, health] of await loadHealth(cluster, groups.slice(at, at + GROUPS_IN_REQUEST), withDetails))
      described.get(id).health = health;
  }
  return described;
}

/** @returns {Column<any>[]} */
const nameColumns = (cluster, healthOf = (_group) => undefined) => [
  { title: 'Group', cell: ({ id }) => link(groupHref(cluster, id), m('bdi', id)), sortBy: ({ id }) => id, wide: true },
  { title: 'State', cell: (group) => [stateBadge(group.state), findingBadges(healthOf(group))] },
];

/** Sorting by lag needs that of all groups, so a long list is sorted that way only on request. */
function groupsTable(cluster, all) {
  const groups = all.filter(({ id }) => matchesSearch(id));
  const byLag = parameter('sort') ? parameter('sort').endsWith('Lag') : all.length <= GROUPS_IN_REQUEST;
  const wanted = byLag ? all : pageOf(sortRows(nameColumns(cluster), groups));
  const key = ['group details', cluster, byLag || wanted.map(({ id }) => id)];
  const details = query(key, () => describeWithHealth(cluster, wanted, false));
  const detail = ({ id }) => details.data?.get(id);
  const lagOf = (group) => rankOf(detail(group)?.lag);
  return [
    !details.data && details.error && notice('bad', details.error.message),
    pagedTable(
      [
        ...nameColumns(cluster, (group) => detail(group)?.health),
        { title: 'Topics', cell: (group) => m('.clipped', detail(group)?.topics.join(', ') || NONE), optional: true },
        { title: 'Members', cell: (group) => number(detail(group)?.members.length), numeric: true },
        { title: 'Lag', cell: (group) => describeLag(detail(group)), sortBy: lagOf, numeric: true },
      ],
      byLag ? groups.sort((a, b) => lagOf(b) - lagOf(a)) : groups,
    ),
  ];
}

const describeSilence = (brokers) => `Groups may be missing, because broker ${brokers[0]} does not list its groups.`;

export const groupsView = (cluster) =>
  m(
    'section.card',
    m('.toolbar', searchBox('Search groups')),
    loaded(
      query(['groups', cluster], () => listGroups(cluster)),
      ({ groups, silent }) => [
        silent.length > 0 && notice('busy', describeSilence(silent)),
        groups.length > 0 && groupsTable(cluster, groups),
        groups.length + silent.length === 0 &&
          empty('group', 'No consumer groups', 'A group appears when a consumer joins it or commits an offset.'),
      ],
    ),
  );

async function loadConsumers(cluster, topic) {
  return [...(await describeMany(cluster, await loadGroups(cluster))).values()]
    .map((group) => ({ ...group, partitions: group.partitions.filter((p) => p.topic === topic) }))
    .filter(({ partitions }) => partitions.length > 0)
    .map((group) => ({ ...group, lag: sumLag(group.partitions) }))
    .sort((a, b) => rankOf(b.lag) - rankOf(a.lag));
}

/** The groups that have offsets or members in a topic. */
export function consumersView(cluster, topic) {
  /** @type {Column<any>[]} */
  const columns = [
    ...nameColumns(cluster),
    { title: 'Members', cell: ({ members }) => number(members.length), numeric: true },
    { title: 'Partitions', cell: ({ partitions }) => number(partitions.length), numeric: true, optional: true },
    { title: 'Lag', cell: describeLag, sortBy: ({ lag }) => rankOf(lag), numeric: true },
  ];
  return m(
    'section.card.headless',
    loaded(
      query(['consumers', cluster, topic], () => loadConsumers(cluster, topic), 5000),
      (groups) =>
        groups.length > 0
          ? pagedTable(columns, groups)
          : empty('group', 'No consumers', 'No group reads this topic, or has committed an offset in it.'),
    ),
  );
}

/** The topic's partitions, each with the offset that the group has `committed` and the `target` of the reset. */
async function planReset(cluster, group, { topic, partition, to, at }) {
  const partitions = (await loadTopic(cluster, topic)).filter(
    (p) => partition === '' || p.partition === Number(partition),
  );
  const byTime = to === 'time' ? await listOffsets(cluster, partitions, Math.max(0, Date.parse(at))) : new Map();
  const commits = new Map(group.partitions.map((own) => [partitionKey(own), own.committed]));
  const toShift = (p) => ({ ...p, from: commits.get(partitionKey(p)), count: Number(at) });
  const shifted = to === 'shift' ? await shiftOffsets(cluster, partitions.map(toShift)) : [];
  const plan = partitions.map((p, i) => {
    const committed = commits.get(partitionKey(p));
    const timed = byTime.get(partitionKey(p));
    const wanted = {
      start: p.start,
      end: p.end,
      time: timed === -1 ? p.end : timed,
      offset: Number(at),
      shift: shifted[i],
    }[to];
    const target = Math.min(Math.max(wanted, p.start), p.end);
    if (Number.isNaN(target)) throw new Error(`The leader of partition ${p.partition} does not respond.`);
    return { ...p, committed, target, from: target };
  });
  return (await countRecords(cluster, plan)).map((lag, i) => ({ ...plan[i], lag }));
}

/** `currentGroup` gives the group as it is now, or undefined if it was deleted. */
function openResetDialog(cluster, currentGroup) {
  const group = currentGroup();
  const values = { topic: group.topics[0], partition: '', to: 'start', at: '' };
  const isComplete = () => values.to === 'start' || values.to === 'end' || values.at !== '';
  const load = () => planReset(cluster, currentGroup() ?? group, values);
  const plan = () => query(['reset', cluster, group.id, values], load, 1000);
  const onchange = (event) => Object.assign(values, { to: event.target.value, at: '' });
  const chooseTopic = (event) => Object.assign(values, { topic: event.target.value, partition: '' });
  const partitions = () => query(['partitions', cluster, values.topic], () => loadPartitions(cluster, [values.topic]));
  const isTopicGone = () => partitions().data?.length === 0;
  const partitionOptions = () =>
    (partitions().data ?? []).map(({ partition }) => [partition, `Partition ${partition}`]);
  openDialog({
    title: 'Reset offsets',
    action: 'Reset offsets',
    danger: true,
    obstacle: () =>
      findCommitObstacle(currentGroup()) ?? (isTopicGone() && `The topic ${values.topic} does not exist any more.`),
    body: () => [
      m(
        '.columns',
        field('Topic', select(values, 'topic', group.topics, { onchange: chooseTopic })),
        field('Partitions', select(values, 'partition', [['', 'All partitions'], ...partitionOptions()])),
      ),
      field('Reset to', select(values, 'to', RESETS, { onchange })),
      values.to === 'time' && timeField('Time', values, 'at', { required: true }),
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
                { title: 'Lag after', cell: describeLag, numeric: true },
              ],
              partitions,
            ),
          ),
        ),
    ],
    ready: () => isComplete() && Boolean(plan().data?.length) && !isOutdated(plan()),
    submit: async () => {
      const planned = plan().data ?? [];
      await commitOffsets(cluster, group, planned);
      return `Reset the offsets of ${count(planned.length, 'partition')}.`;
    },
  });
}

function groupActions(cluster, currentGroup) {
  const group = currentGroup();
  const inUse = {
    disabled: group.members.length > 0,
    title: group.members.length > 0 ? 'Stop its consumers first.' : '',
  };
  const mayOnGroup = (action) => may(`kafka-cluster:${action}`, { group: group.id });
  const remove = async () => {
    await deleteGroup(cluster, group);
    navigate(url`/clusters/${cluster}/groups`);
  };
  return [
    mayOnGroup('DeleteGroup') &&
      button('Delete', () => confirmDeletion('group', group.id, 'Its committed offsets are deleted.', remove), {
        class: 'danger',
        ...inUse,
      }),
    mayOnGroup('AlterGroupDynamicConfiguration') && button('Delay limit', () => openLimitDialog(cluster, group.id)),
    mayOnGroup('AlterGroup') &&
      group.topics.length > 0 &&
      !isShareGroup(group) &&
      button('Reset offsets', () => openResetDialog(cluster, currentGroup), inUse),
  ];
}

const TASK_COLUMNS = [
  { title: 'Active tasks', cell: (member) => m('span.mono', member.activeTasks.join(' ') || NONE) },
  { title: 'Standby tasks', cell: (member) => m('span.mono', member.standbyTasks.join(' ') || NONE) },
];

/** The bar has no track, because a full track would look like finished work. */
function lagShareView(lag, total) {
  if (total.kind !== 'exact' || !(lag.value > 0)) return null;
  const percent = (100 * lag.value) / total.value;
  const text = percent < 1 ? '< 1%' : `${Math.round(percent)}%`;
  return m('.lag-share', m('span', text), m('div', m('.bar', { style: { width: `${percent}%` } })));
}

const topicLink = (cluster, topic) => link(topicHref(cluster, topic), topic, { class: 'shrinks', title: topic });

function committedView({ committed, end }) {
  if (committed === undefined) return m('span.muted', 'No commit');
  return [number(committed), committed > end && m('div', badge('Beyond the end', 'bad'))];
}

/** @returns {Column<any>[]} */
const offsetColumns = (cluster, group) => [
  { title: 'Topic', cell: (p) => topicLink(cluster, p.topic), sortBy: (p) => p.topic },
  { title: 'Partition', cell: (p) => p.partition, numeric: true },
  {
    title: 'Member',
    cell: ({ member }) => (member ? m('.shrinks', { title: member.client_id }, member.client_id) : NONE),
    optional: true,
  },
  { title: 'Committed', cell: committedView, numeric: true },
  { title: 'End offset', cell: (p) => number(p.end), numeric: true, optional: true },
  { title: 'Lag', cell: describeLag, sortBy: (p) => rankOf(p.lag), numeric: true },
  ...(group.health && !isShareGroup(group) ? statusColumns(group.health) : []),
  { title: 'Share of the lag', cell: (p) => lagShareView(p.lag, group.lag), optional: true },
];

/** The chart has only the partitions with a commit, so the tile says how the two figures belong together. */
function explainLag({ lag, partitions }) {
  if (lag.kind === 'unknown') return 'a partition has no leader that responds';
  if (lag.kind === 'exact') return 'records not yet committed';
  const committed = sumLag(partitions.filter((p) => p.committed !== undefined));
  return `${describeAmount(committed)} in partitions with a commit, the rest in those without`;
}

function groupContent(cluster, group, isSampled) {
  const partitions = [...group.partitions].sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  return [
    tiles([
      ['Lag', describeLag(group), explainLag(group)],
      ['Members', number(group.members.length), group.members.length > 0 && 'stop them to reset offsets'],
      ['Partitions', number(partitions.length), `of ${count(group.topics.length, 'topic')}`],
      ['Coordinator', `Broker ${group.broker}`, `${group.type} protocol`],
    ]),
    isSampled && !isShareGroup(group) && lagChartView(cluster, group.id),
    partitions.length > 0 && card('Offsets', m('.dense', pagedTable(offsetColumns(cluster, group), partitions))),
    group.members.length > 0 &&
      card(
        'Members',
        table(
          [
            { title: 'Client', cell: (member) => clipped(member.client_id) },
            { title: 'Host', cell: (member) => member.client_host },
            { title: 'Member id', cell: (member) => m('span.mono', member.member_id), wide: true, optional: true },
            { title: 'Partitions', cell: (member) => number(member.partitions.length), numeric: true },
            ...(group.members[0].activeTasks ? TASK_COLUMNS : []),
            {
              title: 'Lag',
              cell: (member) => describeAmount(sumLag(partitions.filter((p) => p.member === member))),
              numeric: true,
            },
          ],
          group.members,
        ),
      ),
    !isShareGroup(group) && rebalancesCard(group.health),
    lettersCards(cluster, group),
  ];
}

export function groupPage(cluster, crumbs, id, isSampled) {
  const found = query(
    ['group', cluster, id],
    async () => {
      const { groups, silent } = await listGroups(cluster);
      const listed = groups.filter((group) => group.id === id);
      if (listed.length === 0 && silent.length > 0) throw new Error(describeSilence(silent));
      return describeWithHealth(cluster, listed, true);
    },
    2000,
  );
  const currentGroup = () => found.data?.get(id);
  const group = currentGroup();
  return [
    heading(
      [...crumbs, [url`/clusters/${cluster}/groups`, 'Consumer groups']],
      id,
      group && [stateBadge(group.state), findingBadges(group.health)],
      group && groupActions(cluster, currentGroup),
    ),
    group?.health && findingsView(cluster, group.health, currentGroup),
    loaded(found, () =>
      group
        ? groupContent(cluster, group, isSampled)
        : m('.card', empty('search', 'No such group', 'It does not exist, or you may not describe it.')),
    ),
  ];
}
