// The servers word their messages for the MSK API and the command. These are the console's words for the same things.

import { duration, timestamp } from './format.js';

/** @type {[RegExp, any][]} */
const TERMS = [
  [/^This server does not host this topic.*/, 'The topic or partition was not found. It may have been deleted.'],
  [/^currentVersion is not .*/, 'Somebody else has just changed the cluster.'],
  [/Each subnet is a zone, so clientSubnets must all differ\./, 'The zones must all differ.'],
  [/Enable sasl\.scram, sasl\.iam, tls or unauthenticated\./, 'Select at least one kind of authentication.'],
  [/TLS authentication needs certificateAuthorityArnList\./, 'For client certificates, select a CA.'],
  [/(set )?clientAuthentication\.unauthenticated\.enabled to true/, 'select "Unauthenticated"'],
  [/\bencryptionInfo\.encryptionInTransit\.clientBroker\b/g, 'the encryption'],
  [/\b(brokerNodeGroupInfo\.)?clientSubnets\b/g, '"Zones"'],
  [/\b(targetN|n)umberOfBrokerNodes\b/g, 'the number of brokers'],
  [/\bmaxVolumeSizeGB\b/g, '"Maximum"'],
  [/\btargetPercent\b/g, '"Target"'],
  [/\bvolumeSize(GB)?\b/g, 'the storage of each broker'],
  [/\bclusterName\b/g, 'the name'],
  [/^serverProperties is\b/, 'The settings are'],
  [/\bserverProperties\b/g, 'the settings'],
  [/\bintervalMs\b/g, 'the interval, in ms,'],
  [/\bretentionMs\b/g, 'the time for which restore points are kept, in ms,'],
  [/\bcopyHours\b/g, '"Hours for copies"'],
  [/\bexcludedTopics\b/g, '"Excluded topics"'],
  [/--force \w[^.]* fences the members.*/, 'Stop the consumers and end the transactions, and then try again.'],
  [/Use --keep-as to give/, 'Use "Keep the current topic as" to give'],
  [/Use --as to give/, 'Use "Name of the copy" to give'],
  [/--at with an earlier time, or --topic, brings it back\./, 'An earlier restore point contains it.'],
  [/ is --at (\d{13})\b/, (_, ms) => ` is that of ${timestamp(Number(ms))}`],
  [/^cannot read the backup: (?=the backup has no )/, ''],
  [/(?<=the earliest is )\d{4}-\S+Z/, (time) => timestamp(Date.parse(time)).slice(0, -4)],
  [/\.? ?`moldau backup points` lists the available restore points\./, '.'],
  [/ with --at\b/g, ''],
  [/use --copy-access/, 'copy all with "moldau mirror alter --copy-access"'],
  [/(?<=older than |after )(\d+) ms\b/, (_, ms) => duration(Number(ms))],
  [/^this command (?=(runs|may be running) as)/, 'the console '],
  [/--accept-loss\b/g, '"Accept the loss"'],
];

/** @param {string} message */
export function inConsoleTerms(message) {
  const worded = TERMS.reduce((text, [pattern, words]) => text.replace(pattern, words), message);
  return worded === message ? message : worded.replace(/^the /, 'The ');
}
