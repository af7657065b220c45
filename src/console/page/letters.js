// The dead letters of a group, on its page, as share groups (KIP-1191), Spring Kafka and Kafka Connect write them.
// tools/letters/ does the same for the command.

import { NONE, number } from './format.js';
import { input, openDialog } from './forms.js';
import { call, describeGroups, isShareGroup, loadGroups, loadPartitions, partitionKey, produce } from './kafka.js';
import { isWhole, loadRecord, Reader } from './reader.js';
import { preview } from './records.js';
import { local, parameter, query, setParameters } from './state.js';
import { topicHref } from './topics.js';
import { badge, button, card, empty, link, notice, relativeTime, table } from './ui.js';

const TOPIC_SETTING = 'errors.deadletterqueue.topic.name';
const CONNECT_PREFIX = 'connect-';
const SPRING_SUFFIXES = ['-dlt', '.DLT'];
const RESEND_BYTES = 256 << 10;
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
};

function writerOf(group) {
  if (isShareGroup(group)) return WRITERS.share;
  return group.id.startsWith(CONNECT_PREFIX) ? WRITERS.connect : WRITERS.spring;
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

/** Only a share group has a setting for it. For others it is the user's choice, or Spring's default. */
async function findLetterTopic(cluster, group, chosen) {
  if (isShareGroup(group)) {
    const resources = [{ resource_name: group.id, configuration_keys: [TOPIC_SETTING] }];
    return (await call(cluster, 'DescribeGroupConfigs', { resources })).results[0].configs[0]?.value;
  }
  const usual = group.topics.flatMap((topic) => SPRING_SUFFIXES.map((suffix) => topic + suffix));
  return chosen || (await loadPartitions(cluster, usual))[0]?.topic;
}

/** The group's dead-letter topic, whether it exists, and up to which offsets `moldau groups resend` has sent it. */
async function loadLetterTopic(cluster, group, chosen) {
  const name = await findLetterTopic(cluster, group, chosen);
  if (!name) return undefined;
  const resent = (await loadGroups(cluster)).filter(({ id }) => id === `${group.id}.resent`);
  const offsets = (await describeGroups(cluster, resent)).flatMap(({ partitions }) => partitions);
  return {
    name,
    exists: (await loadPartitions(cluster, [name])).length > 0,
    positions: new Map(offsets.filter(({ topic }) => topic === name).map((p) => [p.partition, p.committed])),
  };
}

/** The letter's copy, or else the record that it names. */
async function loadFailedRecord(cluster, topic, { record, source, topicId, hasCopy, isOwnHeader }) {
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

function openLetterDialog(cluster, group, topic, letter, onSent) {
  const { source } = letter;
  const isPlaced = Boolean(source.topic) && source.partition >= 0;
  const copy = (data) => data && (data.text === undefined ? { hex: data.hex } : { text: data.text });
  openDialog({
    title: 'Send the record again',
    action: 'Send',
    obstacle: () => !isPlaced && 'The dead letter names no source partition. Send it from the dead-letter topic.',
    body: () =>
      isPlaced &&
      m(
        'p',
        ['The record is written to partition ', source.partition, ' of ', m('strong', source.topic), ' again. '],
        'Every group that reads this topic will get it. The dead letter stays.',
      ),
    submit: async () => {
      // Whoever may write to the dead-letter topic could otherwise have this user write to any topic.
      if (!group.partitions.some((p) => partitionKey(p) === partitionKey(source)))
        throw new Error('The dead letter names a partition that the group does not read.');
      const whole = await loadFailedRecord(cluster, topic, letter);
      if (!isWhole(whole))
        throw new Error('The console cannot send this record unchanged. Use "moldau groups resend".');
      const offset = await produce(cluster, source.topic, source.partition, {
        key: copy(whole.key),
        value: copy(whole.value),
        headers: whole.headers.map(({ key, value }) => ({ key, value: copy(value) })),
      });
      onSent();
      return `Sent to ${source.topic}, partition ${source.partition} at offset ${offset}.`;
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

function lettersTable(cluster, group, topic, { reader, sent }) {
  const wasSent = ({ id, record }) => sent.has(id) || record.offset < (topic.positions.get(record.partition) ?? 0);
  const send = (letter) => () => openLetterDialog(cluster, group, topic.name, letter, () => sent.add(letter.id));
  return table(
    [
      { title: 'Dead letter', cell: ({ id }) => id, optional: true },
      { title: 'Time', cell: ({ record }) => relativeTime(record.timestamp) },
      { title: 'Record', cell: sourceCell },
      { title: 'Deliveries', cell: ({ deliveries }) => deliveries ?? NONE, numeric: true, optional: true },
      { title: 'Reason', cell: ({ reason }) => m('.wrapped', reason) },
      { title: 'Value', cell: valueCell, wide: true, optional: true },
      { title: '', cell: (letter) => wasSent(letter) && badge('Sent again', 'good') },
      { title: '', cell: (letter) => button('Send again', send(letter), { class: 'small' }) },
    ],
    reader.records.map((record) => parseLetter(writerOf(group), record)),
  );
}

function lettersContent(cluster, group, topic) {
  const selection = { from: 'newest', at: 0, filter: { header: writerOf(group).groupHeader(group.id) } };
  const view = local(JSON.stringify(['letters', cluster, group.id, topic.name]), () => ({
    reader: new Reader(cluster, topic.name, selection),
    sent: new Set(),
  }));
  const { reader } = view;
  query(['letters', cluster, group.id, topic.name], () => (reader.cursors ? reader.loadNew() : reader.loadPage()));
  return [
    [...reader.problems].map((text) => notice('bad', text)),
    reader.records.length > 0 && m('.dense', lettersTable(cluster, group, topic, view)),
    reader.records.length === 0 &&
      reader.finished &&
      empty('group', 'No dead letters', isShareGroup(group) ? NONE_OF_SHARE_GROUP : NONE_OF_APPLICATION),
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
export function lettersCard(cluster, group) {
  const chosen = parameter('letters');
  const load = () => loadLetterTopic(cluster, group, chosen);
  const topic = query(['letter topic', cluster, group.id, chosen], load, 5000).data;
  const chooser = !isShareGroup(group) && topicChooser();
  const note = (text) => card('Dead letters', m('p.card-body.muted', text), [false, chooser]);
  if (!topic) return chooser && note('To see dead letters of Spring Kafka or Kafka Connect, enter their topic.');
  if (!topic.exists) return note(`No dead letters: ${topic.name} does not exist yet.`);
  const topicLink = link(topicHref(cluster, topic.name), topic.name, { class: 'breakable' });
  return card('Dead letters', lettersContent(cluster, group, topic), [topicLink, chooser]);
}
