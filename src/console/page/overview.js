// The first page of a cluster: its load, its nodes by zone, and how to connect.

import { msk, session, url } from './api.js';
import { describeBackup } from './backups.js';
import { brokerHref } from './brokers.js';
import { latestSample } from './charts.js';
import { byteRate, bytes, compact, count, number, sum } from './format.js';
import { groupBy, loadProblems } from './kafka.js';
import { diskNote, diskView, nodesQuery } from './nodes.js';
import { may } from './permissions.js';
import { CLIENTS, clientSettings, LISTENERS, securityValues } from './security.js';
import { roleChip } from './spares.js';
import { isOutdated, local, query } from './state.js';
import { timelineView } from './timeline.js';
import { topicsQuery } from './topics.js';
import {
  button,
  card,
  copyable,
  icon,
  iconButton,
  link,
  loaded,
  saveFile,
  segments,
  stateBadge,
  tiles,
  toneOf,
} from './ui.js';
import { openCountDialog, openRebootDialog } from './updates.js';

/** Of a cluster that the control plane does not manage. */
export const problemsQuery = (name) => query(['problems', name], () => loadProblems(name), 5000);

const isChangeable = (cluster) => cluster.state === 'ACTIVE' && !cluster.serverless;

function nodeView(cluster, node, sample) {
  const isBroker = node.brokerId !== undefined;
  const load = sample.brokers.find(({ id }) => id === node.brokerId) ?? {};
  const name = isBroker ? link(brokerHref(cluster.clusterName, node.brokerId), node.name) : node.name;
  const figure = (title, value) => m('div', m('dt', title), m('dd', value));
  return m(
    '.node',
    { class: `${toneOf(node.state)} ${isBroker ? 'broker' : 'quorum'}`, 'data-node': node.name },
    m(
      'header',
      icon(isBroker ? 'cluster' : 'quorum'),
      m(
        'div',
        [m('strong', name), ' ', roleChip(node)],
        m('.address', { title: node.pid ? `Process ${node.pid}` : '' }, node.address),
      ),
      isBroker &&
        isChangeable(cluster) &&
        may('kafka:RebootBroker') &&
        iconButton('reload', `Reboot ${node.name}`, () => openRebootDialog(cluster, node)),
      stateBadge(node.state),
    ),
    isBroker &&
      m(
        'dl',
        figure('Leaders', number(load.leaders)),
        figure('Replicas', number(load.replicas)),
        figure('Stored', bytes(load.diskBytes)),
        figure('In', byteRate(load.bytesIn)),
      ),
    diskView(cluster, load),
  );
}

export function topologyCard(cluster, sample) {
  const nodes = nodesQuery(cluster);
  const serving = nodes.data?.filter(({ state }) => state === 'SERVING').length;
  return card(
    'Nodes',
    loaded(nodes, (all) => [
      m(
        '.zones',
        [...groupBy(all, ({ zone }) => zone)].map(([zone, own]) =>
          m(
            '.zone',
            m('h3', zone),
            own.map((node) => nodeView(cluster, node, sample)),
          ),
        ),
      ),
      diskNote(cluster, sample),
    ]),
    [
      nodes.data && !isOutdated(nodes) && m('span.muted', `${serving} of ${nodes.data.length} serving`),
      isChangeable(cluster) &&
        may('kafka:UpdateBrokerCount') &&
        button('Scale', () => openCountDialog(cluster), { class: 'small' }),
    ],
  );
}

function adviseClient(listener, client) {
  if (client === 'java') {
    return (
      'To wait less for a host that has lost power, add request.timeout.ms=5000 and ' +
      'socket.connection.setup.timeout.ms=5000. Slower requests are then sent again.'
    );
  }
  if (listener === 'bootstrapBrokerStringSaslIam')
    return "The client's OAuth callback must get its token from AWS's MSK IAM signer. kcat cannot do that.";
  return ['Test them with ', m('code', 'kcat -F client.properties -L'), '. confluent-kafka takes the same settings.'];
}

function connectCard(cluster) {
  const choice = local('connect', () => ({ listener: '', client: 'java' }));
  const strings = query(
    ['bootstrap', cluster.clusterName, cluster.state],
    async () =>
      cluster.clusterArn
        ? msk('GET', url`/v1/clusters/${cluster.clusterArn}/bootstrap-brokers`)
        : { bootstrapBrokerString: session.user?.devBrokers },
    10000,
  );
  const offered = Object.keys(LISTENERS).filter((name) => strings.data?.[name]);
  const chosen = offered.includes(choice.listener) ? choice.listener : offered[0];
  const zookeeper = cluster.provisioned?.zookeeperConnectString ?? cluster.provisioned?.zookeeperConnectStringTls;
  const needsCertificate = chosen === 'bootstrapBrokerStringTls' && !securityValues(cluster.provisioned).anonymous;
  const clients = Object.entries(CLIENTS).map(([name, { title }]) => [name, title]);
  const chooseClient = (client) => Object.assign(choice, { client });
  const entry = (title, text) => m('.field.unwrapped', m('span.field-title', title), copyable(text));
  return card(
    'Connect',
    loaded(
      strings,
      (all) =>
        chosen &&
        m(
          '.card-body.stack',
          entry('Bootstrap servers', all[chosen]),
          m('.toolbar.bare', m('span.field-title', 'Client'), segments(clients, choice.client, chooseClient)),
          entry('client.properties', clientSettings(all[chosen], chosen, choice.client, needsCertificate)),
          needsCertificate && m('p.hint', "client.pem contains the client's private key and its certificate."),
          m('p.hint', adviseClient(chosen, choice.client)),
          chosen !== 'bootstrapBrokerString' &&
            m(
              'div',
              button('Download ca.pem', () => saveFile('ca.pem', all.moldau.caCertificate), { class: 'small' }),
            ),
          zookeeper && entry('ZooKeeper', zookeeper),
        ),
    ),
    offered.length > 1 &&
      segments(
        offered.map((name) => [name, LISTENERS[name].title]),
        chosen,
        (name) => {
          choice.listener = name;
        },
      ),
  );
}

/** For all topics, which may not be loaded yet. */
export function replicationTile(all) {
  const [offline, behind] = ['offline', 'underReplicated'].map((name) => all && sum(all.map((topic) => topic[name])));
  return offline
    ? ['Offline', number(offline), `${offline === 1 ? 'partition' : 'partitions'} without a leader`, 'bad']
    : [
        'Under-replicated',
        number(behind),
        behind === 0
          ? 'all partitions are in sync'
          : `of ${count(all && sum(all.map((topic) => topic.partitions)), 'partition')}`,
        behind && 'busy',
      ];
}

/** The nodes' figures count internal topics too. */
function describePartitions(all) {
  const total = (topics) => sum(topics.map((topic) => topic.partitions));
  const internal = total(all.filter((topic) => topic.internal));
  const own = `with ${count(total(all) - internal, 'partition')}`;
  return internal > 0 ? `${own}; internal topics have ${number(internal)} more` : own;
}

export function loadTiles(cluster, sample) {
  const all = topicsQuery(cluster.clusterName).data;
  const topics = all?.filter(({ internal }) => !internal);
  return tiles([
    ['Produced', byteRate(sample.bytesIn), `${compact(sample.recordsIn)} records/s`],
    ['Consumed', byteRate(sample.bytesOut), `lag of ${compact(sample.lag)} record${sample.lag === 1 ? '' : 's'}`],
    ['Topics', number(topics?.length), all && describePartitions(all)],
    ['Stored data', bytes(sample.diskBytes), 'with all replicas'],
    replicationTile(all),
  ]);
}

/** Whether its brokers take requests. @param {Cluster} cluster */
export const hasBrokers = (cluster) => !['CREATING', 'DELETING', 'FAILED'].includes(cluster.state);

/** @param {Cluster} cluster */
export function overviewView(cluster) {
  const sample = latestSample(cluster.clusterName);
  return [
    hasBrokers(cluster) && loadTiles(cluster, sample),
    cluster.moldauBackupStatus &&
      m(
        'section.card.backup',
        m('.setting', m('.setting-title', 'Backup'), m('.setting-value', describeBackup(cluster))),
      ),
    topologyCard(cluster, sample),
    m(
      '.halves',
      hasBrokers(cluster) && connectCard(cluster),
      cluster.clusterArn &&
        card(
          'Recent activity',
          timelineView(cluster, { first: 4, opened: 1, extensible: false }),
          link(url`/clusters/${cluster.clusterName}/activity`, 'View all'),
        ),
    ),
  ];
}
