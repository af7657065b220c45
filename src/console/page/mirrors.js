// A cluster's mirrors: what they copy, their lag, and their promotion.

import { count, number, parsePairs, toHex } from './format.js';
import { checkbox, confirmDeletion, field, input, openDialog, textarea } from './forms.js';
import { call } from './kafka.js';
import { registryQuery } from './schemas.js';
import { query } from './state.js';
import { inConsoleTerms } from './terms.js';
import { badge, button, card, empty, facts, icon, loaded, notice, pagedTable, table, withCode } from './ui.js';

const TONES = { mirroring: 'good', promoted: 'good', copied: 'good', moved: 'good', failing: 'bad', failed: 'bad' };
const ROWS_MAX = 50;
const CANCEL = 1;
const PAUSE = 3;
const RESUME = 4;
const NO_TOPICS = 'No topic of the source is selected, so nothing is copied. A pattern must match the entire name.';

const stateOf = ({ state }) => badge(state, TONES[state] ?? 'busy');
const lagOf = ({ lag }) => number(lag < 0 ? undefined : lag);
const hidesLag = (topic) => topic.lag < 0 && topic.failed_partitions === 0;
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

function buildRequest(values) {
  const pairs = [['bootstrap.servers', values.servers], ...parsePairs(values.properties)];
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
          'For certificates, use the command moldau mirror create.',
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

const findingView = ({ severity, name, message }) =>
  m(
    'li',
    [badge(severity, severity === 'warning' ? 'busy' : 'bad'), ' ', m('strong', m('bdi', name))],
    m('p', withCode(inConsoleTerms(message))),
  );

/** @type {Column<any>[]} */
const totalColumns = [
  { title: 'The source has', cell: ({ kind }) => kind.replace('_', ' ') },
  { title: 'Copied', cell: ({ copied }) => String(copied) },
  { title: 'Left out', cell: ({ left_out }) => String(left_out) },
  { title: 'Not carried over', cell: ({ not_carried_over }) => String(not_carried_over) },
];

function totalsOf(totals) {
  const rows = totals.filter((total) => total.copied + total.left_out + total.not_carried_over > 0);
  return rows.length > 0 && table(totalColumns, rows);
}

const findingsOf = (findings) => findings.length > 0 && m('ul.findings', findings.slice(0, ROWS_MAX).map(findingView));

/** The rehearsal takes some seconds. It is repeated after a refusal, and when the user asks for it. */
function checkView(cluster, { name }, values) {
  const load = () => call(cluster, 'CheckMirror', { name, topics: null });
  const check = query(['mirror check', cluster, name, values.checks], load, Infinity);
  if (!check.data && !check.error) return m('p', 'Checking the source…');
  return [
    loaded(check, ({ findings, totals = [] }) => [
      findingsOf(findings) || m('p', 'Nothing would block a promotion, or be lost.'),
      totalsOf(totals),
    ]),
    m(
      'div',
      button('Check again', () => values.checks++, { class: 'small' }),
    ),
  ];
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
      checkView(cluster, mirror, values),
      checkbox(values, 'accepts', 'Accept what is not carried over', 'The warnings above name those items.'),
      checkbox(values, 'force', 'Do not wait for the source', 'Records that were not copied yet will be missing.'),
    ],
    submit: async () => {
      await call(cluster, 'PromoteMirror', {
        name: mirror.name,
        topics: null,
        force: values.force,
        checks: true,
        needs_all_carried_over: !values.accepts,
      });
      return 'The promotion has begun.';
    },
  });
}

const confirmMirrorDeletion = (cluster, { name }) =>
  confirmDeletion('mirror', name, 'Copying stops at once. Its topics stay, and become writable.', async () => {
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
    stateColumn,
    { title: 'Partitions', cell: (topic) => number(topic.partition_count), numeric: true, optional: true },
    { title: 'Lag', cell: lagOf, sortBy: ({ lag }) => lag, numeric: true },
    reasonColumn,
  ];
  return card(
    [m('bdi', mirror.name), ' ', stateOf(mirror.state === 'mirroring' && !hasTopics ? { state: 'no topics' } : mirror)],
    [
      mirror.last_error && notice('bad', mirror.last_error),
      isIdle && notice('busy', NO_TOPICS),
      mirror.warnings.map((warning) => notice('busy', withCode(warning))),
      factsBody([
        ['Source', m('span.mono.breakable', mirror.bootstrap_servers)],
        ['Topics', patternsView(mirror.include_topics, mirror.exclude_topics)],
        ['Lag', mirror.topics.some(hidesLag) ? 'Unknown' : count(mirror.lag, 'offset')],
        ['Behind by', mirror.lag_ms >= 0 ? count(Math.floor(mirror.lag_ms / 1000), 'second') : 'Unknown'],
        ['Promotion', mirror.promotion || 'None'],
        ['Failed partitions', number(mirror.failed_partitions)],
        ['Groups', number(mirror.groups.length)],
      ]),
      mirror.findings?.length > 0 && m('.card-body', findingsOf(mirror.findings)),
      problems.length > 0 && table(problemColumns, problems.slice(0, ROWS_MAX)),
      mirror.topics.length > 0 && pagedTable(topicColumns, mirror.topics),
    ],
    [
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
  const create = button([icon('plus'), 'Create mirror'], () => openCreateDialog(cluster));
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
