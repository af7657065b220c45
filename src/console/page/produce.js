// The dialogs that write records: a new one, and one that is sent again.

import { parsePairs, PRIMITIVES } from './format.js';
import { checkbox, field, input, openDialog, select, textarea } from './forms.js';
import { loadPartitions, loadTopics, produce } from './kafka.js';
import {
  asLetter,
  findLetterGroup,
  loadFailedRecord,
  markAsSent,
  progressQuery,
  refuseDuplicate,
  RESEND_BYTES,
  wasSent,
} from './letters.js';
import { isWhole, loadRecord } from './reader.js';
import { loadTopicDetails, mayLackRecords } from './retention.js';
import { askRegistry, encode, registryQuery, subjectsQuery } from './schemas.js';
import { query } from './state.js';
import { encodingsQuery, placeKey } from './topic-sample.js';

const DEAD_LETTER_SUFFIX = /[._-](dlq|dlt|dead[._-]?letters?)$/i;
const WITHOUT_FAILURE = 'Those that describe the failure are left out.';
const BY_SUBJECT = 'subject:';
const LATEST = 0;
const INTEGER_BITS = { long: 64, int: 32 };

const encodingOf = ({ subject, version = LATEST }) => `${BY_SUBJECT}${version}:${subject}`;

function schemaOf(encoding) {
  const [, version, subject] = /^(\d+):([^]*)/.exec(encoding.slice(BY_SUBJECT.length)) ?? [];
  return { subject, version: Number(version) };
}

/** A topic whose settings are not known may be compacted. */
async function mayBeCompacted(cluster, topic) {
  const details = await loadTopicDetails(cluster, [topic]).catch(() => undefined);
  return mayLackRecords(details?.get(topic)?.retention);
}

async function choosePartition(cluster, topic, partitions, { key, value }) {
  if (!key || partitions === 1) return { partition: Math.floor(Math.random() * partitions) };
  const deletesKey = !value && (await mayBeCompacted(cluster, topic));
  const placement = await placeKey(cluster, topic, partitions, key, deletesKey);
  const { partition, otherPartition, suitsTombstone, isInferred } = placement;
  if (!deletesKey || suitsTombstone) return { partition, isInferred: deletesKey && isInferred };
  if (otherPartition !== undefined)
    throw new Error(`This key has records in partitions ${partition} and ${otherPartition}. Send a tombstone to each.`);
  throw new Error(
    "The topic's records do not show which partition contains this key, and a tombstone in another one would delete " +
      'nothing. Search for the key with "Key equals", and produce the tombstone to its partition.',
  );
}

/** `partition` is '' to choose by the key. */
async function sendRecord(cluster, topic, partition, record) {
  const { length } = await loadPartitions(cluster, [topic]);
  if (length === 0) throw new Error(`The topic ${topic} does not exist.`);
  const chosen =
    partition === ''
      ? await choosePartition(cluster, topic, length, record)
      : { partition: Number(partition), isInferred: false };
  const place = `partition ${chosen.partition} at offset ${await produce(cluster, topic, chosen.partition, record)}`;
  return chosen.isInferred
    ? `${place}. The key was not found in time, so it was hashed like the topic's other keys`
    : place;
}

/** As Kafka's LongSerializer and IntegerSerializer write it. */
function encodeInteger(name, text, bits) {
  const value = /^-?\d+$/.test(text.trim()) ? BigInt(text) : undefined;
  if (value === undefined || BigInt.asIntN(bits, value) !== value)
    throw new Error(`The ${name} must be an integer of ${bits} bits.`);
  const hex = BigInt.asUintN(bits, value).toString(16);
  return { hex: hex.padStart(bits / 4, '0') };
}

async function encodeField(cluster, name, text, encoding, message) {
  if (encoding === 'null') return null;
  if (encoding === 'text') return { text };
  if (encoding in INTEGER_BITS) return encodeInteger(name, text, INTEGER_BITS[encoding]);
  if (encoding.startsWith(BY_SUBJECT)) {
    return encode(cluster, schemaOf(encoding), message.trim(), text).catch((error) => {
      throw new Error(`The ${name} cannot be encoded: ${error.message}`);
    });
  }
  const hex = text.replace(/\s/g, '').toLowerCase();
  if (!/^[0-9a-f]*$/.test(hex) || hex.length % 2) throw new Error(`The ${name} must be pairs of hexadecimal digits.`);
  return { hex };
}

function listSubjects(cluster) {
  const registry = registryQuery(cluster).data;
  return (registry?.exists && registry.mayDescribeCluster && subjectsQuery(cluster).data) || [];
}

/** The only one among the values, or undefined. */
const findOnly = (values) => (new Set(values).size === 1 ? values[0] : undefined);

/**
 * The encoding of the keys or the values, and its Protobuf message. `form` has the user's choices. The defaults are
 * those of the topic's records. Where those leave a doubt there is none, because a wrong record stops the consumers.
 */
function resolveEncoding(cluster, topic, part, form) {
  const { data, error } = encodingsQuery(cluster, topic);
  const { choices = [], plain = '' } = data?.[part] ?? {};
  const usual = choices[0]?.isMinority ? undefined : findOnly(choices.map(encodingOf));
  const encoding = form.encoding || (choices.length === 0 ? plain : (usual ?? ''));
  const used = choices.filter((choice) => encodingOf(choice) === encoding).map(({ message }) => message);
  const load = async () => (await askRegistry(cluster, 'messages', schemaOf(encoding))).messages;
  const messages = (encoding.startsWith(BY_SUBJECT) && query(['messages', cluster, encoding], load, 15000).data) || [];
  const message = messages.includes(form.message) ? form.message : findOnly(used);
  const result = { encoding, messages, message: message ?? (used.length > 1 ? '' : (messages[0] ?? '')), choices };
  if (!data && !encoding) {
    const reason = error ? `The schema registry cannot be read: ${error.message.replace(/\.?$/, '.')}` : 'Looking…';
    const doubt = `It is not known whether this topic has a schema. ${reason} To write anyway, choose the data's encoding.`;
    return { ...result, doubt };
  }
  if (encoding)
    return { ...result, doubt: used.length > 1 && !message && `The ${part}s are of several messages. Choose one.` };
  const kind = choices.length > 0 ? 'are not all of one schema' : 'are binary, or of several kinds';
  return { ...result, doubt: `The topic's ${part}s ${kind}. Choose the encoding.` };
}

/** The topic's own subjects come first. */
function encodingOptions(cluster, { encoding, choices }, more) {
  const schemas = [...choices, ...listSubjects(cluster).map((subject) => ({ subject }))];
  const titleOf = ({ subject, version }) => `JSON for ${subject}${version ? `, version ${version}` : ''}`;
  return [
    ...(encoding ? [] : [['', 'Choose…']]),
    ['text', 'Text'],
    ['hex', 'Hexadecimal'],
    ...Object.keys(INTEGER_BITS).map((type) => [type, PRIMITIVES[type]]),
    ...more,
    ...new Map(schemas.map((schema) => [encodingOf(schema), titleOf(schema)])),
  ];
}

/** Mithril sets the value of a select before it updates the options, which change with the default. */
const showing = (value) => ({ value, onupdate: ({ dom }) => Object.assign(dom, { value }) });

export function openProduceDialog(cluster, topic, partitions, onProduced) {
  const values = {
    ...{ key: '', keyEncoding: '', keyMessage: '' },
    ...{ value: '', encoding: '', message: '' },
    ...{ headers: '', partition: '' },
  };
  const ofKey = () =>
    resolveEncoding(cluster, topic, 'key', { encoding: values.keyEncoding, message: values.keyMessage });
  const ofValue = () => resolveEncoding(cluster, topic, 'value', values);
  const encodingField = (title, name, resolved, more) =>
    field(title, select(values, name, encodingOptions(cluster, resolved, more), showing(resolved.encoding)));
  const messageField = (title, name, { messages, message }) =>
    messages.length > 1 &&
    field(title, select(values, name, [...(message ? [] : [['', 'Choose…']]), ...messages], showing(message)));
  openDialog({
    title: 'Produce a record',
    action: 'Produce',
    obstacle: () => ofValue().doubt || (values.key && ofKey().doubt),
    body: () => [
      m(
        '.columns',
        field('Key', input(values, 'key', { placeholder: 'No key', class: 'mono' })),
        encodingField('Key is', 'keyEncoding', ofKey(), []),
      ),
      messageField("Key's message", 'keyMessage', ofKey()),
      field('Value', textarea(values, 'value', { rows: 7, disabled: values.encoding === 'null' })),
      m(
        '.columns',
        encodingField('Value is', 'encoding', ofValue(), [['null', 'Null (tombstone)']]),
        field(
          'Partition',
          select(values, 'partition', [['', "The key's, or any"], ...partitions.map((p) => p.partition)]),
        ),
      ),
      messageField("Value's message", 'message', ofValue()),
      field('Headers', textarea(values, 'headers', { rows: 2, placeholder: 'name=value' }), 'One on each line.'),
    ],
    submit: async () => {
      const [key, value] = [ofKey(), ofValue()];
      const record = {
        key: values.key ? await encodeField(cluster, 'key', values.key, key.encoding, key.message) : null,
        value: await encodeField(cluster, 'value', values.value, value.encoding, value.message),
        headers: parsePairs(values.headers).map(([name, text]) => ({ key: name, value: { text } })),
      };
      return `Produced to ${await sendRecord(cluster, topic, values.partition, record).finally(onProduced)}.`;
    },
  });
}

/** @param {KafkaRecord} record */
export function openResendDialog(cluster, topic, record, onProduced) {
  const letter = asLetter(record);
  const origin = letter?.source.topic;
  const values = { target: origin ?? topic.replace(DEAD_LETTER_SUFFIX, ''), withHeaders: true, sendsDuplicate: false };
  const group = findLetterGroup(record);
  const returnsLetter = () => Boolean(group) && values.target === origin;
  const isRepetition = () => returnsLetter() && wasSent(progressQuery(cluster, group, topic).data, record);
  const topics = () => query(['topics', cluster], () => loadTopics(cluster), 5000).data ?? [];
  const findPartition = (partitions) => {
    if (values.target === topic) return record.partition;
    const failedIn = letter && values.target === origin ? letter.source.partition : NaN;
    return failedIn >= 0 && failedIn < partitions ? failedIn : '';
  };
  const describePartition = () => {
    const partition = findPartition(topics().find(({ name }) => name === values.target)?.partitions ?? Infinity);
    return partition === '' ? 'the partition of its key' : `its original partition, ${partition}`;
  };
  const copy = (data) => data && (data.text === undefined ? { hex: data.hex } : { text: data.text });
  openDialog({
    title: 'Send the record again',
    action: 'Send',
    body: () => [
      field(
        'To the topic',
        input(values, 'target', { required: true, list: 'topics' }),
        `Key and value are sent byte for byte, with the current time. The record goes to ${describePartition()}.`,
      ),
      m(
        'datalist#topics',
        topics()
          .filter(({ name, internal }) => !internal && name.includes(values.target))
          .slice(0, 50)
          .map(({ name }) => m('option', { value: name })),
      ),
      record.headerCount > 0 &&
        checkbox(values, 'withHeaders', 'With its headers', values.target === origin ? WITHOUT_FAILURE : ''),
      isRepetition() && checkbox(values, 'sendsDuplicate', 'Send a duplicate', 'This record was sent again before.'),
    ],
    ready: () => values.sendsDuplicate || !isRepetition(),
    submit: async () => {
      const whole = await (letter && values.target === origin
        ? loadFailedRecord(cluster, topic, letter)
        : loadRecord(cluster, topic, record, { bytesMax: RESEND_BYTES, raw: true }));
      if (!isWhole(values.withHeaders ? whole : { ...whole, headers: [], headersTruncated: false }))
        throw new Error('The console cannot send this record unchanged. Use "moldau consume | moldau produce".');
      if (returnsLetter() && !values.sendsDuplicate) await refuseDuplicate(cluster, group, topic, record);
      const partition = findPartition((await loadPartitions(cluster, [values.target])).length);
      const place = await sendRecord(cluster, values.target, partition, {
        key: copy(whole.key),
        value: copy(whole.value),
        headers: values.withHeaders ? whole.headers.map(({ key, value }) => ({ key, value: copy(value) })) : [],
      });
      if (values.target === topic) onProduced();
      const outcome = `Sent to ${values.target}, ${place}.`;
      return returnsLetter() ? markAsSent(cluster, group, topic, record, outcome) : outcome;
    },
  });
}
