// A cluster's mirrors: what they copy, their lag, and their promotion.

import { amountOf, describeAmount } from './amounts.js';
import { count, number, parsePairs, toHex } from './format.js';
import { checkbox, confirmDeletion, field, input, openDialog, textarea } from './forms.js';
import { call } from './kafka.js';
import { may } from './permissions.js';
import { registryQuery } from './schemas.js';
import { query } from './state.js';
import { inConsoleTerms } from './terms.js';
import {
  badge,
  button,
  card,
  empty,
  facts,
  icon,
  loaded,
  notice,
  pagedTable,
  relativeTime,
  table,
  withCode,
} from './ui.js';

const TONES = { mirroring: 'good', promoted: 'good', copied: 'good', failing: 'bad', failed: 'bad' };
const ROWS_MAX = 50;
const CANCEL = 1;
const PAUSE = 3;
const RESUME = 4;
const NO_TOPICS = 'No topic of the source is selected, so nothing is copied. A pattern must match the entire name.';

const stateOf = ({ state }) => badge(state, TONES[state] ?? 'busy');
const lagOf = ({ lag }) => describeAmount(amountOf(lag));
const stops = ({ severity }) => !['warning', 'accepted'].includes(severity);
const nameColumn = (title) => ({ title, cell: ({ name }) => m('bdi', name), wide: true });
const reasonColumn = { title: 'Reason', cell: ({ reason }) => m('.sentence', reason ?? ''), optional: true };

/** Null if the brokers have no mirrors: they are Kafka's, or of an earlier release. */
async function loadMirrors(cluster) {
  try {
    return (await call(cluster, 'DescribeMirrors', { names: null, with_partitions: true })).mirrors;
  } catch (error) {
    if (error.unsupported) return null;
    throw error;
  }
}

/** The names of the mirrors by the topics that they keep read-only, as far as the access key may know them. */
export function mirroredTopics(cluster) {
  const load = async () => {
    const { mirrors } = await call(cluster, 'DescribeMirrors', { names: null }).catch(() => ({ mirrors: [] }));
    const copying = (mirror) => mirror.topics.filter(({ state }) => state !== 'promoted');
    return new Map(mirrors.flatMap((mirror) => copying(mirror).map(({ name }) => [name, mirror.name])));
  };
  return (
    (registryQuery(cluster).data?.mayDescribeCluster && query(['mirrored', cluster], load, 5000).data) || new Map()
  );
}

/** No name of a topic contains a comma, but a pattern may, as in {1,3}. */
const splitPatterns = (text) =>
  text
    .split(/,(?![^{]*})/)
    .map((pattern) => pattern.trim())
    .filter(Boolean);

/** A pasted certificate or key has line breaks, also between the certificates of a chain. PEM needs none. */
const joinPem = (text) =>
  text.replace(/\s*(-----BEGIN [^]*?-----END [^-]*-----)/g, (_, pem) => `${pem.replace(/\s*\\?\n\s*/g, ' ')} `);

function buildRequest(values) {
  const pairs = [['bootstrap.servers', values.servers], ...parsePairs(joinPem(values.properties))];
  return {
    name: values.name,
    source: pairs.map(([name, value]) => ({ name, value: toHex(new TextEncoder().encode(value)) })),
    include_topics: splitPatterns(values.topics),
    include_groups: splitPatterns(values.groups),
  };
}

/** What `moldau mirror create --dry-run` warns of. */
async function loadWarnings(cluster, request) {
  const { topics, warnings } = await call(cluster, 'CreateMirror', { ...request, validate_only: true });
  const conflicts = topics.filter(({ reason }) => reason).map(({ name, reason }) => `${name} is not copied: ${reason}`);
  return [...(topics.length === 0 ? [NO_TOPICS] : []), ...conflicts.slice(0, ROWS_MAX), ...warnings];
}

function openCreateDialog(cluster) {
  const values = { name: '', servers: '', properties: '', topics: '.*', groups: '.*' };
  let shownWarnings = '';
  openDialog({
    title: 'Create a mirror',
    action: 'Create',
    body: () => [
      field('Name', input(values, 'name', { required: true })),
      field('Brokers of the source', input(values, 'servers', { required: true }), 'HOST:PORT, separated by commas.'),
      field(
        'Further client properties',
        textarea(values, 'properties'),
        'NAME=VALUE on each line, such as security.protocol, sasl.mechanism, sasl.username and sasl.password. ' +
          'Paste certificates and keys as PEM text, as in ssl.truststore.certificates=-----BEGIN CERTIFICATE-----.',
      ),
      m(
        '.columns',
        field(
          'Topics',
          input(values, 'topics', { required: true }),
          'Names or regular expressions, separated by commas.',
        ),
        field('Groups', input(values, 'groups'), 'Their committed offsets are copied.'),
      ),
    ],
    submit: async () => {
      const request = buildRequest(values);
      const warnings = (await loadWarnings(cluster, request)).join('\n');
      if (warnings && warnings !== shownWarnings) {
        shownWarnings = warnings;
        throw new Error(`${warnings}\nTo create the mirror anyway, click Create again.`);
      }
      await call(cluster, 'CreateMirror', request);
      return `Created the mirror ${values.name}.`;
    },
  });
}

const findingView = (finding) =>
  m(
    'li',
    [badge(finding.severity, stops(finding) ? 'bad' : 'busy'), ' ', m('strong', m('bdi', finding.name))],
    m('span.muted', ` ${finding.kind.replaceAll('_', ' ')}`),
    m('p', withCode(inConsoleTerms(finding.message))),
  );

/** @type {Column<any>[]} */
const totalColumns = [
  { title: 'The source has', cell: ({ kind }) => kind.replace('_', ' ') },
  { title: 'Copied', cell: ({ copied }) => String(copied) },
  { title: 'Left out', cell: ({ left_out }) => String(left_out) },
  { title: 'Not carried over', cell: ({ not_carried_over }) => String(not_carried_over) },
  { title: 'Unknown', cell: ({ unknown }) => String(unknown) },
];

function totalsOf(totals) {
  const rows = totals.filter((total) => total.copied + total.left_out + total.not_carried_over + total.unknown > 0);
  return rows.length > 0 && m('.preview.dense', table(totalColumns, rows));
}

const findingsOf = (findings) => findings.length > 0 && m('ul.findings', findings.map(findingView));

/** The rehearsal takes some seconds. It is repeated after a refusal, and when the user asks for it. */
function checkOf(cluster, { name }, values) {
  const load = () => call(cluster, 'CheckMirror', { name, topics: null });
  return query(['mirror check', cluster, name, values.checks], load, Infinity);
}

const isAcceptable = ({ severity, kind }) =>
  ['different', 'unknown'].includes(severity) || (severity === 'loss' && kind === 'partition');

/** Only the items that the user has seen are accepted. A finding without a name stands for the rest of its kind. */
const acceptableOf = (check) =>
  (check.data?.findings ?? []).filter(isAcceptable).map(({ kind, name }) => (name ? `${kind}:${name}` : kind));

function checkView(check, values) {
  if (!check.data && !check.error) return m('p', 'Checking the source…');
  return [
    loaded(check, ({ findings, totals = [] }) => [
      findingsOf(findings) || m('p', 'Nothing would block a promotion, and nothing selected would be lost.'),
      totalsOf(totals),
    ]),
    m(
      'div',
      button('Check again', () => checkAgain(values), { class: 'small' }),
    ),
  ];
}

function checkAgain(values) {
  values.accepts = false;
  values.checks++;
}

const openControlDialog = (cluster, { name }, verb, action, text) =>
  openDialog({
    title: `${verb} ${name}`,
    action: verb,
    body: () => m('p', text),
    submit: async () => {
      await call(cluster, 'ControlMirror', { name, action });
      return `${verb}d the mirror ${name}.`;
    },
  });

function pauseButton(cluster, mirror) {
  const control = (verb, action, text) => button(verb, () => openControlDialog(cluster, mirror, verb, action, text));
  if (mirror.state === 'paused') return control('Resume', RESUME, 'Copying continues where it stopped.');
  if (!['mirroring', 'failing'].includes(mirror.state)) return null;
  return control('Pause', PAUSE, "Copying stops. Resume it before the source's retention deletes further records.");
}

const cancelPromotion = (cluster, { name }) =>
  openDialog({
    title: `Cancel the promotion of ${name}`,
    action: 'Continue copying',
    dismiss: 'Keep promoting',
    body: () => m('p', 'Copying continues for the topics that are not writable yet.'),
    submit: async () => {
      await call(cluster, 'ControlMirror', { name, action: CANCEL });
      return 'Cancelled the promotion.';
    },
  });

function openPromoteDialog(cluster, mirror) {
  const values = { force: false, accepts: false, checks: 0 };
  openDialog({
    title: `Promote ${mirror.name}`,
    action: 'Promote now',
    danger: true,
    body: () => [
      m(
        'p',
        'Stop the producers and consumers of the source first. Each topic becomes writable once it has no lag, and ' +
          'is not copied any more. This cannot be undone.',
      ),
      acceptableOf(checkOf(cluster, mirror, values)).length > 0 &&
        checkbox(values, 'accepts', 'Accept what is different or unknown', 'Those items are listed below.'),
      checkbox(
        values,
        'force',
        'Do not wait for the source',
        'Records that were not copied yet will be missing. New records begin after a gap in the offsets.',
      ),
      checkView(checkOf(cluster, mirror, values), values),
    ],
    submit: async () => {
      await call(cluster, 'PromoteMirror', {
        name: mirror.name,
        topics: null,
        force: values.force,
        checks: true,
        needs_all_carried_over: true,
        accepted: values.accepts ? acceptableOf(checkOf(cluster, mirror, values)) : [],
      }).catch((error) => {
        checkAgain(values);
        throw error;
      });
      return 'The promotion has begun.';
    },
  });
}

const DELETION =
  'Copying stops at once. Its topics stay, and become writable. ' +
  'In those that were not promoted, new records begin after a gap in the offsets.';

const confirmMirrorDeletion = (cluster, { name }) =>
  confirmDeletion('mirror', name, DELETION, async () => {
    await call(cluster, 'DeleteMirror', { name });
  });

/** What keeps partitions, topics and groups from being copied. */
function problemsOf(mirror) {
  const partitions = mirror.topics.flatMap((topic) =>
    topic.partitions.map((partition) => ({ ...partition, name: `${topic.name}-${partition.partition_index}` })),
  );
  return [
    ...mirror.conflicts.map((conflict) => ({ ...conflict, state: 'not copied' })),
    ...partitions.filter(({ reason }) => reason),
    ...mirror.groups.filter(({ state }) => state === 'failed'),
  ];
}

const patternsView = (included, excluded) =>
  m('span.mono', included.join(', '), excluded.length > 0 && ` except ${excluded.join(', ')}`);

const factsBody = (rows) => m('.card-body.mirror-facts', facts(rows));

/** A topic's own state does not say that its mirror is paused, that it has failed, or that it was cut off. */
function topicStateOf(mirror, topic) {
  if (topic.failed_partitions > 0) return 'failing';
  if (topic.state === 'mirroring' && mirror.state === 'paused') return 'paused';
  return topic.state === 'promoted' && topic.lag < 0 ? 'forced' : topic.state;
}

function mirrorBadge(mirror) {
  if (mirror.state === 'mirroring' && mirror.topics.length === 0) return badge('no topics', 'busy');
  if (mirror.state === 'promoted' && mirror.promotion_forced) return badge('forced', 'busy');
  return mirror.unsettled > 0 && TONES[mirror.state] === 'good' ? badge(mirror.state, 'busy') : stateOf(mirror);
}

function promotionOf({ promotion, promotion_forced, forced_lag }) {
  if (!promotion_forced) return promotion || 'None';
  if (forced_lag < 0) return 'Forced, with an unknown lag';
  return `Forced, with a last known lag of ${count(forced_lag, 'offset')}`;
}

function inventoryOf({ inventory_ms, unsettled }) {
  if (!inventory_ms) return 'Unknown';
  const state = unsettled > 0 ? `${count(unsettled, 'item')} different or unknown` : 'All equal, excluded or accepted';
  return [state, ', ', relativeTime(inventory_ms)];
}

/** They tell how things were then, so they are folded away. */
const pastFindingsOf = ({ findings, promotion_ms }) =>
  findings?.length > 0 &&
  m(
    'details.card-body',
    m('summary', 'Found when the promotion began, ', relativeTime(promotion_ms)),
    findingsOf(findings),
  );

function mirrorCard(cluster, mirror) {
  const problems = problemsOf(mirror);
  const hasTopics = mirror.topics.length > 0;
  const isIdle = mirror.state === 'mirroring' && !hasTopics && mirror.conflicts.length === 0;
  const stateColumn = { title: 'State', cell: stateOf };
  /** @type {Column<any>[]} */
  const problemColumns = [nameColumn('Problem'), stateColumn, reasonColumn];
  /** @type {Column<any>[]} */
  const topicColumns = [
    { ...nameColumn('Topic'), sortBy: ({ name }) => name },
    { title: 'State', cell: (topic) => stateOf({ state: topicStateOf(mirror, topic) }) },
    { title: 'Partitions', cell: (topic) => number(topic.partition_count), numeric: true, optional: true },
    { title: 'Lag', cell: lagOf, sortBy: ({ lag }) => lag, numeric: true },
    reasonColumn,
  ];
  return card(
    [m('bdi', mirror.name), ' ', mirrorBadge(mirror)],
    [
      mirror.last_error && notice('bad', mirror.last_error),
      isIdle && notice('busy', NO_TOPICS),
      mirror.warnings.map((warning) => notice('busy', withCode(warning))),
      factsBody([
        ['Source', m('span.mono.breakable', mirror.bootstrap_servers)],
        ['Topics', patternsView(mirror.include_topics, mirror.exclude_topics)],
        ['Lag', mirror.lag < 0 ? 'Unknown' : count(mirror.lag, 'offset')],
        ['Behind by', mirror.lag_ms >= 0 ? count(Math.floor(mirror.lag_ms / 1000), 'second') : 'Unknown'],
        ['Promotion', promotionOf(mirror)],
        ['Inventory', inventoryOf(mirror)],
        ['Failed partitions', number(mirror.failed_partitions)],
        ['Groups', number(mirror.groups.length)],
      ]),
      mirror.differences?.length > 0 && m('.card-body', findingsOf(mirror.differences.slice(0, ROWS_MAX))),
      pastFindingsOf(mirror),
      problems.length > 0 && table(problemColumns, problems.slice(0, ROWS_MAX)),
      mirror.topics.length > 0 && pagedTable(topicColumns, mirror.topics),
    ],
    may('kafka-cluster:AlterMirror') && [
      pauseButton(cluster, mirror),
      mirror.state !== 'promoted' &&
        button('Promote', () => openPromoteDialog(cluster, mirror), {
          disabled: !hasTopics,
          title: hasTopics ? '' : 'The mirror has no topics, so nothing was copied.',
        }),
      mirror.promotion === 'running' && button('Cancel promotion', () => cancelPromotion(cluster, mirror)),
      button('Delete', () => confirmMirrorDeletion(cluster, mirror)),
    ],
  );
}

export function mirrorsView(cluster) {
  const create =
    may('kafka-cluster:AlterMirror') && button([icon('plus'), 'Create mirror'], () => openCreateDialog(cluster));
  const about = 'A mirror copies the topics of another cluster with their offsets, for a migration or a standby.';
  return loaded(
    query(['mirrors', cluster], () => loadMirrors(cluster)),
    (mirrors) => {
      if (!mirrors) return m('.card', empty('cluster', 'No mirrors', 'The brokers of this cluster cannot mirror.'));
      if (mirrors.length === 0) return m('.card', empty('cluster', 'No mirrors', about, create));
      return [mirrors.map((mirror) => mirrorCard(cluster, mirror)), m('.actions', create)];
    },
  );
}
