// The dead letters of a group, on its page, as share groups (KIP-1191), Spring Kafka and Kafka Connect write them.
// tools/letters/ does the same for the command.

import { NONE, number } from './format.js';
import { checkbox, input, openDialog } from './forms.js';
import {
  call,
  describeGroups,
  isShareGroup,
  listGroups,
  loadPartitions,
  partitionKey,
  produce,
  repeatable,
  retrying,
} from './kafka.js';
import { may } from './permissions.js';
import { isWhole, loadRecord, Reader } from './reader.js';
import { preview } from './records.js';
import { local, parameter, query, setParameters } from './state.js';
import { topicHref } from './topics.js';
import { badge, button, card, link, notice, relativeTime, table } from './ui.js';

const TOPIC_SETTING = 'errors.deadletterqueue.topic.name';
const CONNECT_PREFIX = 'connect-';
const SPRING_SUFFIXES = ['-dlt', '.DLT'];
export const RESEND_BYTES = 256 << 10;
const MARKS_PREFIX = 'resent:';
const CLOCK_SKEW_MS = 60000;
const NONE_OF_SHARE_GROUP = 'A record is dead-lettered when it is rejected or reaches the delivery limit.';
const NONE_OF_APPLICATION = "No record of this topic has Spring's or Kafka Connect's headers for this group.";
const REASONS = new Map([
  ['Offset rejected by client.', 'Rejected'],
  ['Offset delivery count exceeded the threshold.', 'Delivery limit'],
]);

const springNames = (name) => [`kafka_dlt-${name}`, `kafka_${name}`]; // the second is that of @RetryableTopic

/** `prefixes` are those of all headers that the writer adds. Of several `names`, the first that a letter has counts. */
const WRITERS = {
  share: {
    groupHeader: (id) => `__dlq.errors.group=${id}`,
    prefixes: ['__dlq.errors.'],
    names: (name) => [`__dlq.errors.${name}`],
    reasonNames: ['__dlq.errors.message'],
  },
  spring: {
    groupHeader: (id) => `kafka_dlt-original-consumer-group=${id}`,
    prefixes: ['kafka_dlt-', 'kafka_original-', 'kafka_exception-', 'kafka_key-exception-', 'retry_topic-'],
    names: (name) => springNames(`original-${name}`),
    reasonNames: ['exception-cause-fqcn', 'exception-fqcn', 'key-exception-fqcn'].flatMap(springNames),
  },
  connect: {
    groupHeader: (id) => `__connect.errors.connector.name=${id.slice(CONNECT_PREFIX.length)}`,
    prefixes: ['__connect.errors.'],
    names: (name) => [`__connect.errors.${name}`],
    reasonNames: ['__connect.errors.exception.class.name'],
  },
  streams: {
    prefixes: ['__streams.errors.'],
    names: (name) => [`__streams.errors.${name}`],
    reasonNames: ['__streams.errors.exception'],
  },
};

function writerOf(group) {
  if (isShareGroup(group)) return WRITERS.share;
  return group.id.startsWith(CONNECT_PREFIX) ? WRITERS.connect : WRITERS.spring;
}

/** The group whose dead letter the record is, as { id }, or undefined. */
export function findLetterGroup({ headers }) {
  const header = (name) => headers.filter(({ key }) => key === name).at(-1)?.value?.text;
  const connector = header('__connect.errors.connector.name');
  const id = header('__dlq.errors.group') ?? header('kafka_dlt-original-consumer-group');
  return id || connector ? { id: id ?? CONNECT_PREFIX + connector } : undefined;
}

/** Spring writes numbers in binary, and the others as text. @param {Field | undefined} value */
const parseNumber = (value) => (value?.hex === undefined ? Number(value?.text) : parseInt(value.hex, 16));

/** A record that has failed twice may have two sets of headers. The last one counts. @param {KafkaRecord} record */
function parseLetter(writer, record) {
  const headers = new Map(record.headers.map(({ key, value }) => [key, value]));
  const find = (names) => names.map((name) => headers.get(name)).find(Boolean);
  const header = (name) => find(writer.names(name));
  const isOwnHeader = ({ key }) => !writer.prefixes.some((prefix) => key.startsWith(prefix));
  const reason = find(writer.reasonNames)?.text;
  const isOfShareGroup = writer === WRITERS.share;
  return {
    record,
    isOwnHeader,
    id: `${record.partition}:${record.offset}`,
    source: {
      topic: header('topic')?.text,
      partition: parseNumber(header('partition')),
      offset: parseNumber(header('offset')),
    },
    topicId: header('topic.id')?.text,
    deliveries: header('delivery.count')?.text,
    reason: (isOfShareGroup ? REASONS.get(reason) : reason) ?? NONE,
    omitted: header('copy.omitted')?.text,
    hasCopy: !isOfShareGroup || Boolean(record.key || record.value || record.headers.some(isOwnHeader)),
  };
}

/** The record as a dead letter of whoever has added its last headers, or undefined. @param {KafkaRecord} record */
export function asLetter(record) {
  const findWriter = ({ key }) => Object.values(WRITERS).find((writer) => writer.names('topic').includes(key));
  const writer = record.headers.map(findWriter).filter(Boolean).at(-1);
  return writer && parseLetter(writer, record);
}

/** Only a share group has a setting for it. For others it is the user's choice, or Spring's default for each topic. */
async function findLetterTopics(cluster, group, chosen) {
  if (isShareGroup(group)) {
    const resources = [{ resource_name: group.id, configuration_keys: [TOPIC_SETTING] }];
    chosen = (await call(cluster, 'DescribeGroupConfigs', { resources })).results[0].configs[0]?.value;
    if (!chosen) return [];
  }
  const names = chosen ? [chosen] : group.topics.flatMap((topic) => SPRING_SUFFIXES.map((suffix) => topic + suffix));
  const existing = new Set((await loadPartitions(cluster, names)).map(({ topic }) => topic));
  return names.filter((name) => chosen || existing.has(name)).map((name) => ({ name, exists: existing.has(name) }));
}

// ---- which letters were sent again, as tools/letters/resent_marks.c stores it

const progressGroup = (group) => `${group.id}.resent`;

/** By partition: all letters before its `position` were sent again, and so were those at its `marks`. */
async function loadProgress(cluster, group, topic) {
  const { groups, silent } = await listGroups(cluster);
  const listed = groups.filter(({ id }) => id === progressGroup(group));
  if (listed.length === 0 && silent.length > 0) throw new Error(`Broker ${silent[0]} does not list its groups.`);
  const partitions = (await describeGroups(cluster, listed)).flatMap((described) => described.partitions);
  const marksOf = (text) => (text?.startsWith(MARKS_PREFIX) ? text.slice(MARKS_PREFIX.length).split(',') : []);
  const progressOf = (p) => ({ position: p.committed ?? 0, marks: marksOf(p.metadata).map(Number) });
  return new Map(partitions.filter((p) => p.topic === topic).map((p) => [p.partition, progressOf(p)]));
}

export const progressQuery = (cluster, group, topic) =>
  query(['letter progress', cluster, group.id, topic], () => loadProgress(cluster, group, topic));

export function wasSent(progress, { partition, offset }) {
  const { position = 0, marks = [] } = progress?.get(partition) ?? {};
  return offset < position || marks.includes(offset);
}

const storeMark = (cluster, group, topic, record) =>
  retrying(async () => {
    const progress = await repeatable(loadProgress(cluster, group, topic));
    if (wasSent(progress, record)) return;
    const { position = 0, marks = [] } = progress.get(record.partition) ?? {};
    const committed_metadata = MARKS_PREFIX + [...marks, record.offset].join();
    const partitions = [{ partition_index: record.partition, committed_offset: position, committed_metadata }];
    const group_id = progressGroup(group);
    const { node_id: broker } = await repeatable(call(cluster, 'FindGroupCoordinator', { key: group_id }));
    await repeatable(call(cluster, 'MarkAsResent', { group_id, topics: [{ name: topic, partitions }] }, broker));
  });

/** A colleague may have sent it since the dialog last looked. */
export async function refuseDuplicate(cluster, group, topic, record) {
  const progress = await loadProgress(cluster, group, topic).catch(() => undefined);
  if (wasSent(progress, record)) throw new Error('Somebody else has just sent this record again.');
}

/** Resolves to the `outcome` of sending it. */
export async function markAsSent(cluster, group, topic, record, outcome) {
  await storeMark(cluster, group, topic, record).catch((error) => {
    const message = `${outcome} But it is not marked as sent, so a colleague may send it too. ${error.message}`;
    throw Object.assign(new Error(message), { mayDuplicate: true });
  });
  return outcome;
}

// ---- sending and listing

/** The letter's copy, or else the record that it names. */
export async function loadFailedRecord(cluster, topic, { record, source, topicId, hasCopy, isOwnHeader }) {
  const options = { bytesMax: RESEND_BYTES, raw: true };
  if (hasCopy) {
    const copy = await loadRecord(cluster, topic, record, options);
    return { ...copy, headers: copy.headers.filter(isOwnHeader) };
  }
  const original = await loadRecord(cluster, source.topic, source, options);
  const { topics } = await call(cluster, 'TopicIds', { topics: [{ name: source.topic }] });
  // For a letter without its topic's id, the time is the only sign that the topic was created again.
  const isOfOtherTopic = topicId
    ? topics[0]?.topic_id !== topicId
    : original.timestamp > record.timestamp + CLOCK_SKEW_MS;
  if (isOfOtherTopic) throw new Error('The dead letter comes from an earlier topic of this name.');
  return original;
}

function openLetterDialog(cluster, group, topic, letter) {
  const { source } = letter;
  const values = { sendsDuplicate: false };
  const progress = () => progressQuery(cluster, group, topic);
  const isRepetition = () => wasSent(progress().data, letter.record);
  const isPlaced = Boolean(source.topic) && source.partition >= 0;
  const copy = (data) => data && (data.text === undefined ? { hex: data.hex } : { text: data.text });
  openDialog({
    title: 'Send the record again',
    action: 'Send',
    obstacle: () => !isPlaced && 'The dead letter names no source partition. Send it from the dead-letter topic.',
    body: () => [
      isPlaced &&
        m(
          'p',
          ['The record is written to partition ', source.partition, ' of ', m('strong', source.topic), ' again. '],
          'Every group that reads this topic will get it. The dead letter stays, and is marked as sent.',
        ),
      progress().error && notice('busy', `It is not known whether it was sent before. ${progress().error?.message}`),
      isRepetition() && checkbox(values, 'sendsDuplicate', 'Send a duplicate', 'This record was sent again before.'),
    ],
    ready: () => Boolean(progress().data || progress().error) && (values.sendsDuplicate || !isRepetition()),
    submit: async () => {
      // Whoever may write to the dead-letter topic could otherwise have this user write to any topic.
      if (!group.partitions.some((p) => partitionKey(p) === partitionKey(source)))
        throw new Error('The dead letter names a partition that the group does not read.');
      const whole = await loadFailedRecord(cluster, topic, letter);
      if (!isWhole(whole))
        throw new Error('The console cannot send this record unchanged. Use "moldau groups resend".');
      if (!values.sendsDuplicate) await refuseDuplicate(cluster, group, topic, letter.record);
      const offset = await produce(cluster, source.topic, source.partition, {
        key: copy(whole.key),
        value: copy(whole.value),
        headers: whole.headers.map(({ key, value }) => ({ key, value: copy(value) })),
      });
      const outcome = `Sent to ${source.topic}, partition ${source.partition} at offset ${offset}.`;
      return markAsSent(cluster, group, topic, letter.record, outcome);
    },
  });
}

const sourceCell = ({ source: { topic, partition, offset } }) =>
  m('.wrapped', m('bdi', topic), partition >= 0 && `-${partition}`, offset >= 0 && ` at ${number(offset)}`);

function valueCell(letter) {
  const { record, hasCopy, omitted } = letter;
  if (hasCopy) return m('.clipped.mono', preview(record.value));
  return m('span.muted', omitted ? `no copy: ${omitted.replace('_', ' ')}` : 'no copy');
}

function lettersTable(cluster, group, topic, reader) {
  const { data: progress, error } = progressQuery(cluster, group, topic.name);
  const stateCell = ({ record }) => {
    if (!progress) return error && badge('Maybe sent', 'idle');
    return wasSent(progress, record) && badge('Sent again', 'good');
  };
  const actionCell = (letter) =>
    may('kafka-cluster:WriteData', { topic: letter.source.topic ?? '' }) &&
    button('Send again', () => openLetterDialog(cluster, group, topic.name, letter), { class: 'small' });
  return table(
    [
      { title: 'Dead letter', cell: ({ id }) => id, optional: true },
      { title: 'Time', cell: ({ record }) => relativeTime(record.timestamp) },
      { title: 'Record', cell: sourceCell },
      { title: 'Deliveries', cell: ({ deliveries }) => deliveries ?? NONE, numeric: true, optional: true },
      { title: 'Reason', cell: ({ reason }) => m('.wrapped', reason) },
      { title: 'Value', cell: valueCell, wide: true, optional: true },
      { title: '', cell: stateCell },
      { title: '', cell: actionCell },
    ],
    reader.records.map((record) => parseLetter(writerOf(group), record)),
  );
}

function lettersContent(cluster, group, topic) {
  const selection = { from: 'newest', at: 0, filter: { header: writerOf(group).groupHeader(group.id) } };
  const key = JSON.stringify(['letters', cluster, group.id, topic.name]);
  const reader = local(key, () => new Reader(cluster, topic.name, selection));
  query(['letters', cluster, group.id, topic.name], () => (reader.cursors ? reader.loadNew() : reader.loadPage()));
  return [
    [...reader.problems].map((text) => notice('bad', text)),
    reader.records.length > 0 && m('.dense', lettersTable(cluster, group, topic, reader)),
    reader.records.length === 0 &&
      reader.finished &&
      reader.problems.size === 0 &&
      m('p.card-body.muted', 'No dead letters. ', isShareGroup(group) ? NONE_OF_SHARE_GROUP : NONE_OF_APPLICATION),
    reader.cursors &&
      !reader.finished &&
      m(
        '.toolbar',
        button('Load more', () => reader.loadPage(), { disabled: reader.busy }),
      ),
  ];
}

function topicChooser() {
  const values = local('letter topic', () => ({ letters: parameter('letters') }));
  const onchange = ({ target }) => setParameters({ letters: target.value.trim() });
  return input(values, 'letters', { placeholder: 'Dead-letter topic', 'aria-label': 'Dead-letter topic', onchange });
}

/** Nothing for a share group without a dead-letter topic, or whose settings the user may not see. */
export function lettersCards(cluster, group) {
  const chosen = parameter('letters');
  const load = () => findLetterTopics(cluster, group, chosen);
  const topics = query(['letter topics', cluster, group.id, group.topics, chosen], load, 5000).data ?? [];
  const chooser = !isShareGroup(group) && topicChooser();
  const note = (text) => [card('Dead letters', m('p.card-body.muted', text), [false, chooser])];
  if (topics.length === 0)
    return chooser && note('To see dead letters of Spring Kafka or Kafka Connect, enter their topic.');
  if (!topics[0].exists) return note(`No dead letters: ${topics[0].name} does not exist yet.`);
  return topics.map((topic, i) => {
    const topicLink = link(topicHref(cluster, topic.name), topic.name, { class: 'breakable' });
    const content = may('kafka-cluster:ReadData', { topic: topic.name })
      ? lettersContent(cluster, group, topic)
      : m('p.card-body.muted', 'You may not read this topic.');
    return card('Dead letters', content, [topicLink, i === 0 && chooser]);
  });
}
