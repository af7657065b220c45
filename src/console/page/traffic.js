// Who uses a cluster, and how much. The server adds up the brokers and finds what is wrong (console/traffic.h).

import { groupBy, loadBrokers, send } from './kafka.js';
import { loadNewestRecords } from './reader.js';

const SAMPLE_RECORDS = 100;
const SAMPLE_RECORDS_MIN = 5;
const SAMPLE_LIFE_MS = 30000;

const greatest = (rows, valueOf) => rows.reduce((a, b) => (valueOf(b) > valueOf(a) ? b : a));
export const byteLoad = ({ rates }) => rates.bytes_in + rates.bytes_out;

function withRates(row, windowMs) {
  const rates = Object.entries(row.counts).map(([name, count]) => [name, (1000 * count) / windowMs]);
  return { ...row, rates: Object.fromEntries(rates) };
}

const withUses = (client) => ({
  ...client,
  writes: client.topics.filter((use) => use.writes).map((use) => use.name),
  reads: client.topics.filter((use) => !use.writes).map((use) => use.name),
  groups: client.groups.map((group) => group.name),
});

/** `request` is that of proto/traffic.wire. Without `onlyBroker`, all brokers that run are asked. */
export async function loadTraffic(cluster, request, onlyBroker) {
  const ids = onlyBroker === undefined ? (await loadBrokers(cluster)).map(({ broker_id: id }) => id) : [onlyBroker];
  const traffic = await send(cluster, 'DescribeTraffic', request, undefined, { brokers: ids });
  const rowsOf = (name) => traffic[name].map((row) => withRates(row, traffic.window_ms));
  return {
    ...traffic,
    hidesClients: traffic.clients_error_code !== 0,
    omitsClients: traffic.omitted_clients > 0,
    omitsTopics: traffic.omitted_topics > 0,
    brokers: traffic.brokers.map((broker) => withRates(broker, broker.window_ms)),
    topics: rowsOf('topics'),
    partitions: rowsOf('partitions'),
    clients: rowsOf('clients').map(withUses),
  };
}

/** @param {Field} key */
function quoteKey(key) {
  if (!key) return undefined;
  const more = (key.decoded === undefined ? key.truncated : key.decodedTruncated) ? '…' : '';
  return (key.decoded ?? (key.text === undefined ? `0x${key.hex}` : `"${key.text}"`)) + more;
}

/** The key that half of the partition's newest records have, if there is one and the user may read it. */
async function findHotKey(cluster, topic, partition) {
  const records = await loadNewestRecords(cluster, topic, partition, SAMPLE_RECORDS).catch(() => []);
  if (records.length < SAMPLE_RECORDS_MIN) return undefined;
  const [key, own] = greatest([...groupBy(records, (record) => quoteKey(record.key))], (entry) => entry[1].length);
  return key && 2 * own.length >= records.length
    ? { key, percent: Math.floor((100 * own.length) / records.length) }
    : undefined;
}

const samples = new Map();

/** Reading the keys is traffic too, so it is not repeated at each look. */
function recallHotKey(cluster, topic, partition) {
  const id = JSON.stringify([cluster, topic, partition]);
  if (!samples.has(id)) {
    samples.set(id, findHotKey(cluster, topic, partition));
    setTimeout(() => samples.delete(id), SAMPLE_LIFE_MS);
  }
  return samples.get(id);
}

async function describeHotPartition(cluster, { topic, partition, share, writer, is_hot_without_key: isHotWithoutKey }) {
  const hot = await recallHotKey(cluster, topic, partition);
  if (!hot && !isHotWithoutKey) return [];
  const ofKey = hot ? `, and ${hot.percent}% of its newest records have the key ${hot.key}` : '';
  return {
    kind: hot ? 'hot_key' : 'hot_partition',
    topic,
    partition,
    summary: `${share}${ofKey}.${writer}`,
    advice: hot
      ? 'A key always goes to one partition, so more partitions or brokers do not help. Give these records a finer key.'
      : "Check its keys and the producers' partitioner.",
  };
}

/** Hot keys, and then the refusals. */
export async function loadFindings(cluster, { hot, refusals }) {
  const described = await Promise.all(hot.map((partition) => describeHotPartition(cluster, partition)));
  return [...described.flat(), ...refusals];
}
