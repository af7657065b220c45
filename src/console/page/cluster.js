// The views below /clusters/NAME.

import { aclsView } from './acls.js';
import { session } from './api.js';
import { attachedView, healthBadge } from './attached.js';
import { auditView } from './audit.js';
import { balanceView } from './balance.js';
import { brokerPage, brokersView } from './brokers.js';
import { channelsView } from './channels.js';
import { latestSample, metricsView } from './charts.js';
import { trafficFindingsView, trafficView } from './clients.js';
import { clusterBadge, clusterHref, clustersQuery } from './fleet.js';
import { groupHref, groupPage, groupsView } from './groups.js';
import { mirrorsView } from './mirrors.js';
import { hasBrokers, overviewView, problemsQuery } from './overview.js';
import { may } from './permissions.js';
import { quotasView } from './quotas.js';
import { schemaPage, schemasView } from './schemas.js';
import { settingsView } from './settings.js';
import { sparesCard } from './spares.js';
import { parameter } from './state.js';
import { healingsView, progressView, timelineView } from './timeline.js';
import { topicPage, topicsView } from './topics.js';
import { transactionsView } from './transactions.js';
import { card, empty, heading, link, loaded, notice, subtabs, tabs, withCode } from './ui.js';
import { usersView } from './users.js';

const activityView = (cluster) =>
  card('Operations and healings', timelineView(cluster, { first: 20, opened: 3, extensible: true }));

const named = (view) => (cluster) => view(cluster.clusterName);
const summaryView = (cluster) => (cluster.attached ? attachedView : overviewView)(cluster);
const accessView = (cluster) => [usersView(cluster), aclsView(cluster)];

/**
 * The first row of tabs has the groups, and the second row the views of the current group. A view's URL contains only
 * its `name`, so links survive a change of the groups.
 *
 * `data` needs brokers; `managed` needs a cluster of the control plane; `own` is not for an attached one;
 * `sampled` needs its metrics; `needs` is an action that the user's role must allow.
 * @type {{ title: string, views: ClusterView[] }[]}
 */
const GROUPS = [
  {
    title: 'Overview',
    views: [
      { name: '', title: 'Summary', view: summaryView },
      { name: 'brokers', title: 'Brokers', view: brokersView },
      { name: 'metrics', title: 'Metrics', view: named(metricsView), data: true, sampled: true },
      { name: 'balance', title: 'Balance', view: balanceView, data: true, managed: true },
      { name: 'activity', title: 'Activity', view: activityView, managed: true },
    ],
  },
  {
    title: 'Topics',
    views: [
      { name: 'topics', title: 'All topics', view: named(topicsView), data: true },
      { name: 'transactions', title: 'Transactions', view: named(transactionsView), data: true },
      { name: 'schemas', title: 'Schemas', view: schemasView },
    ],
  },
  {
    title: 'Consumer groups',
    views: [{ name: 'groups', title: 'Consumer groups', view: named(groupsView), data: true }],
  },
  {
    title: 'Traffic',
    views: [
      { name: 'traffic', title: 'Load and clients', view: named(trafficView), data: true },
      {
        name: 'quotas',
        title: 'Quotas',
        view: named(quotasView),
        data: true,
        needs: 'kafka-cluster:DescribeClusterDynamicConfiguration',
      },
    ],
  },
  {
    title: 'Integrations',
    views: [
      { name: 'mirrors', title: 'Mirrors', view: named(mirrorsView), data: true },
      { name: 'channels', title: 'Channels', view: channelsView, own: true },
    ],
  },
  {
    title: 'Access',
    views: [
      { name: 'access', title: 'Users and ACLs', view: accessView, data: true },
      { name: 'audit', title: 'Audit', view: auditView, managed: true, needs: 'cloudtrail:LookupEvents' },
    ],
  },
  { title: 'Settings', views: [{ name: 'settings', title: 'Settings', view: settingsView, managed: true }] },
];

/** The groups with only those views that the cluster has. */
function offeredGroups(cluster, isSampled) {
  const isOffered = (view) => {
    if (view.managed && !cluster.clusterArn) return false;
    if (view.needs && !may(view.needs)) return false;
    if (view.own && cluster.attached) return false;
    return isSampled || !view.sampled;
  };
  const groups = GROUPS.map(({ title, views }) => ({ title, views: views.filter(isOffered) }));
  return groups.filter(({ views }) => views.length > 0);
}

function navigationView(cluster, groups, currentGroup, section) {
  const href = ({ name }) => clusterHref(cluster) + (name && `/${name}`);
  return [
    tabs(
      groups.map(({ title, views }) => [title, title, href(views[0])]),
      currentGroup.title,
    ),
    currentGroup.views.length > 1 &&
      subtabs(
        currentGroup.views.map((view) => [view.name, view.title, href(view)]),
        section,
      ),
  ];
}

export const notFoundPage = (what) => [
  heading([], 'Not found'),
  m(
    '.card',
    empty('search', `No such ${what}`, 'It may have been deleted.', link('/', 'All clusters', { class: 'button' })),
  ),
];

const isFailing = ({ state, stateInfo }) =>
  state === 'FAILED' || ['PARTITIONS_OFFLINE', 'RESTORE_FAILED'].includes(stateInfo?.code);

/** As problem_is_of_application() decides it. */
const isOfApplication = ({ subject = '', code }) =>
  ['group', 'client'].includes(subject) || ['transaction_stuck', 'client_on_kept_topic'].includes(code);

/** The list of `moldau health`, after what the control plane has to say. @param {Cluster} cluster */
function problemsView(cluster) {
  const { clusterArn, clusterName, stateInfo } = cluster;
  const asked = !clusterArn && problemsQuery(clusterName);
  const problems = (asked ? asked.data : cluster.moldauProblems) ?? [];
  const isListed = problems.some(({ message }) => stateInfo?.message.includes(message));
  const applications = problems.filter(isOfApplication);
  const subjectLink = (subject, name) => {
    if (subject === 'client') return ['. ', link(`${clusterHref(cluster)}/traffic`, 'See why')];
    return subject === 'group' && name && ['. ', link(groupHref(clusterName, name), 'See why')];
  };
  // Without a key, a link that has the focus would lead to another group when the list changes.
  const entry = ({ code, message, advice, subject, name }, index) =>
    m(
      'li',
      { key: `${index} ${code} ${name}`, 'data-problem': code },
      withCode(message.replace(/^1 partitions have/, '1 partition has')),
      subjectLink(subject, name),
      m('.subtitle', withCode(advice), ` (${code})`),
    );
  const group = (tone, own) => own.length > 0 && notice(tone, m('ul.problems', own.map(entry)));
  return [
    stateInfo && !isListed && notice(isFailing(cluster) ? 'bad' : 'busy', stateInfo.message),
    group(
      'bad',
      problems.filter(({ severity }) => severity !== 'warning'),
    ),
    group(
      'busy',
      problems.filter((problem) => problem.severity === 'warning' && !isOfApplication(problem)),
    ),
    applications.length > 0 &&
      notice('busy', m('.applications', m('strong', 'Applications'), m('ul.problems', applications.map(entry)))),
  ];
}

function render(cluster, [section = '', name, topicTab]) {
  const isSampled = !cluster.attached || latestSample(cluster.clusterName).sampled || section === 'metrics';
  const above = session.user?.onlyCluster ? [] : [['/', 'Clusters']];
  const crumbs = [...above, [clusterHref(cluster), cluster.title]];
  if (section === 'topics' && name) return topicPage(cluster.clusterName, crumbs, name, topicTab, isSampled);
  if (section === 'group') return groupPage(cluster.clusterName, crumbs, parameter('id'), isSampled);
  if (section === 'schema') return schemaPage(cluster.clusterName, crumbs);
  if (section === 'brokers' && /^\d+$/.test(name)) return brokerPage(cluster, crumbs, name, topicTab);
  const groups = offeredGroups(cluster, isSampled);
  const group = groups.find(({ views }) => views.some((view) => view.name === section));
  const current = group?.views.find((view) => view.name === section);
  if (!current) return notFoundPage('page');
  return [
    heading(above, cluster.title, cluster.attached ? healthBadge(cluster) : clusterBadge(cluster)),
    navigationView(cluster, groups, group, section),
    problemsView(cluster),
    section === '' && hasBrokers(cluster) && trafficFindingsView(cluster.clusterName),
    cluster.moldauWarning && notice('bad', cluster.moldauWarning),
    cluster.activeOperationArn && cluster.state !== 'DELETING' && progressView(cluster),
    cluster.clusterArn && ['', 'brokers'].includes(section) && healingsView(cluster),
    cluster.attached && ['', 'brokers'].includes(section) && sparesCard(cluster.clusterName),
    current.data && !hasBrokers(cluster)
      ? m('.card', empty('cluster', 'No brokers are serving', 'This view is available while the cluster is active.'))
      : current.view(cluster),
  ];
}

export const clusterPage = (name, rest) =>
  loaded(clustersQuery(), (clusters) => {
    const cluster = clusters.find(({ clusterName }) => clusterName === name);
    return cluster ? render(cluster, rest) : notFoundPage('cluster');
  });
