// The dialogs that write records: a new one, and one that is sent again.

import { fromHex, parsePairs, PRIMITIVES } from './format.js';
import { checkbox, field, input, openDialog, select, textarea } from './forms.js';
import { loadPartitions, loadTopics, partitionForKey, produce } from './kafka.js';
import { isWhole, loadRecord } from './reader.js';
import { encode, registryQuery, subjectsQuery } from './schemas.js';
import { query } from './state.js';

const RESEND_BYTES = 256 << 10;
// Where Kafka Connect, Spring and Kafka Streams note the topic of a record that has failed.
const ORIGIN_HEADERS = [
  '__connect.errors.topic',
  'kafka_dlt-original-topic',
  'kafka_original-topic',
  '__streams.errors.topic',
];
const DEAD_LETTER_SUFFIX = /[._-](dlq|dlt|dead[._-]?letters?)$/i;
const BY_SUBJECT = 'subject:';
const INTEGER_BITS = { long: 64, int: 32 };

const bytesOf = (data) => (data.hex === undefined ? new TextEncoder().encode(data.text) : fromHex(data.hex));

/** `partition` is '' to choose by the key. */
async function sendRecord(cluster, topic, partition, record) {
  const { length } = await loadPartitions(cluster, [topic]);
  if (length === 0) throw new Error(`The topic ${topic} does not exist.`);
  const byKey = record.key ? partitionForKey(bytesOf(record.key), length) : Math.floor(Math.random() * length);
  const chosen = partition === '' ? byKey : Number(partition);
  return `partition ${chosen} at offset ${await produce(cluster, topic, chosen, record)}`;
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
    return encode(cluster, encoding.slice(BY_SUBJECT.length), message.trim(), text).catch((error) => {
      throw new Error(`The ${name} cannot be encoded: ${error.message}`);
    });
  }
  const hex = text.replace(/\s/g, '').toLowerCase();
  if (!/^[0-9a-f]*$/.test(hex) || hex.length % 2) throw new Error(`The ${name} must be pairs of hexadecimal digits.`);
  return { hex };
}

/**
 * The registry's subjects; none if the cluster has no registry. `data` is undefined while they are not known.
 * @returns {Query<string[]>}
 */
function findSubjects(cluster) {
  const { data: registry, error } = registryQuery(cluster);
  if (!registry) return { error };
  if (!registry.exists) return { data: [] };
  return registry.mayDescribeCluster ? subjectsQuery(cluster) : { error: new Error('Your access key may not use it.') };
}

const listSubjects = (cluster) => findSubjects(cluster).data ?? [];

export function openProduceDialog(cluster, topic, partitions, onProduced) {
  const values = { key: '', value: '', keyEncoding: '', encoding: '', message: '', headers: '', partition: '' };
  // Until one is chosen, it is the subject that Confluent's serializers would take, if that exists. Without the list of
  // subjects there is no default, because text in a topic with a schema stops its consumers.
  const encodings = () => {
    const { data: subjects, error } = findSubjects(cluster);
    const own = (part) => {
      if (subjects?.includes(`${topic}-${part}`)) return `${BY_SUBJECT}${topic}-${part}`;
      return subjects && !error ? 'text' : '';
    };
    return { keyEncoding: values.keyEncoding || own('key'), encoding: values.encoding || own('value') };
  };
  const obstacle = () => {
    const { keyEncoding, encoding } = encodings();
    if (encoding && (keyEncoding || !values.key)) return undefined;
    const { error } = findSubjects(cluster);
    const reason = error
      ? `The schema registry cannot be read: ${error.message.replace(/\.?$/, '.')}`
      : 'Asking for its schemas…';
    return `It is not known whether this topic has a schema. ${reason} To write anyway, choose the data's encoding.`;
  };
  const chooser = (name, more) =>
    select(
      values,
      name,
      [
        ...(encodings()[name] ? [] : [['', 'Choose…']]),
        ['text', 'Text'],
        ['hex', 'Hexadecimal'],
        ...Object.keys(INTEGER_BITS).map((type) => [type, PRIMITIVES[type]]),
        ...more,
        ...listSubjects(cluster).map((subject) => [BY_SUBJECT + subject, `JSON for ${subject}`]),
      ],
      { value: encodings()[name] },
    );
  openDialog({
    title: 'Produce a record',
    action: 'Produce',
    obstacle,
    body: () => [
      m(
        '.columns',
        field('Key', input(values, 'key', { placeholder: 'No key', class: 'mono' })),
        field('Key is', chooser('keyEncoding', [])),
      ),
      field('Value', textarea(values, 'value', { rows: 7, disabled: values.encoding === 'null' })),
      m(
        '.columns',
        field('Value is', chooser('encoding', [['null', 'Null (tombstone)']])),
        field(
          'Partition',
          select(values, 'partition', [['', 'By key, or any'], ...partitions.map((p) => p.partition)]),
        ),
      ),
      encodings().encoding.startsWith(BY_SUBJECT) &&
        field('Message', input(values, 'message', { class: 'mono' }), 'For Protobuf only. The default is the first.'),
      field('Headers', textarea(values, 'headers', { rows: 2, placeholder: 'name=value' }), 'One on each line.'),
    ],
    submit: async () => {
      const { keyEncoding, encoding } = encodings();
      const record = {
        key: values.key ? await encodeField(cluster, 'key', values.key, keyEncoding, '') : null,
        value: await encodeField(cluster, 'value', values.value, encoding, values.message),
        headers: parsePairs(values.headers).map(([key, text]) => ({ key, value: { text } })),
      };
      return `Produced to ${await sendRecord(cluster, topic, values.partition, record).finally(onProduced)}.`;
    },
  });
}

/** @param {KafkaRecord} record */
export function openResendDialog(cluster, topic, record, onProduced) {
  const origin = record.headers.find(({ key }) => ORIGIN_HEADERS.includes(key))?.value?.text;
  const values = { target: origin ?? topic.replace(DEAD_LETTER_SUFFIX, ''), withHeaders: true };
  const topics = () => query(['topics', cluster], () => loadTopics(cluster), 5000).data ?? [];
  const copy = (data) => data && (data.text === undefined ? { hex: data.hex } : { text: data.text });
  openDialog({
    title: 'Send the record again',
    action: 'Send',
    body: () => [
      field(
        'To the topic',
        input(values, 'target', { required: true, list: 'topics' }),
        'Key and value are sent byte for byte, with the current time. The key chooses the partition.',
      ),
      m(
        'datalist#topics',
        topics()
          .filter(({ name, internal }) => !internal && name.includes(values.target))
          .slice(0, 50)
          .map(({ name }) => m('option', { value: name })),
      ),
      record.headerCount > 0 && checkbox(values, 'withHeaders', 'With its headers'),
    ],
    submit: async () => {
      const whole = await loadRecord(cluster, topic, record, { bytesMax: RESEND_BYTES, raw: true });
      if (!isWhole(values.withHeaders ? whole : { ...whole, headers: [], headersTruncated: false }))
        throw new Error('The console cannot send this record unchanged. Use "moldau consume | moldau produce".');
      const place = await sendRecord(cluster, values.target, '', {
        key: copy(whole.key),
        value: copy(whole.value),
        headers: values.withHeaders ? whole.headers.map(({ key, value }) => ({ key, value: copy(value) })) : [],
      });
      if (values.target === topic) onProduced();
      return `Sent to ${values.target}, ${place}.`;
    },
  });
}
