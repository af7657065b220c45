// A managed cluster's properties, and the dialogs that change them.

import { msk, url } from './api.js';
import { NONE, number, parsePairs, timestamp } from './format.js';
import { confirmDeletion, field, openDialog, textarea } from './forms.js';
import { navigate } from './state.js';
import { button, card, copyable } from './ui.js';

function openTagsDialog(cluster) {
  const old = cluster.tags ?? {};
  const values = { tags: Object.entries(old).map((tag) => tag.join('=')).join('\n') };
  const path = url`/v1/tags/${cluster.clusterArn}`;
  openDialog({
    title: 'Edit tags', action: 'Save',
    body: () => field('Tags', textarea(values, 'tags', { rows: 6, placeholder: 'team=payments' }), 'One on each line.'),
    submit: async () => {
      // A tag whose line is unchanged stays as it is, also if its name holds "=" or its value ends in a space.
      const lines = new Set(values.tags.split('\n'));
      const removed = Object.keys(old).filter((name) => !lines.delete(`${name}=${old[name]}`));
      const tags = Object.fromEntries(parsePairs([...lines].join('\n')));
      const names = removed.filter((name) => !Object.hasOwn(tags, name)).map((name) => url`tagKeys=${name}`);
      if (Object.keys(tags).length > 0) await msk('POST', path, { tags });
      if (names.length > 0) await msk('DELETE', `${path}?${names.join('&')}`);
      return 'Saved the tags.';
    },
  });
}

function confirmClusterDeletion(cluster) {
  const consequence = 'Its brokers are stopped, and all topics and records are deleted. This cannot be undone.';
  confirmDeletion('cluster', cluster.clusterName, consequence, async () => {
    await msk('DELETE', url`/v1/clusters/${cluster.clusterArn}`);
    navigate('/');
  });
}

const row = (title, value, action) => m('.setting', m('.setting-title', title), m('.setting-value', value), action);

/** @param {Cluster} cluster */
export function settingsView(cluster) {
  const spec = cluster.provisioned;
  const group = spec.brokerNodeGroupInfo;
  const tags = Object.entries(cluster.tags ?? {}).map(([name, value]) => m('span.chip', m('bdi', name), '=', m('bdi', value)));
  return [
    card('Capacity', [
      row('Brokers', `${spec.numberOfBrokerNodes} in ${group.clientSubnets.join(', ')}`),
      row('Broker type', group.instanceType),
      row('Storage', `${number(group.storageInfo.ebsStorageInfo.volumeSize)} GiB for each broker`),
    ]),
    card('Software', [
      row('Kafka version', spec.currentBrokerSoftwareInfo.kafkaVersion),
      row('Open monitoring', spec.openMonitoring?.prometheus?.jmxExporter?.enabledInBroker ? 'On, at port 11001' : 'Off'),
    ]),
    card('Identity', [
      row('ARN', copyable(cluster.clusterArn)),
      row('Created', timestamp(cluster.creationTime).slice(0, -4)),
      row('Tags', tags.length > 0 ? tags : NONE, button('Edit', () => openTagsDialog(cluster), { 'aria-label': 'Edit tags' })),
    ]),
    m('section.card', row('Delete this cluster', m('span.muted', 'With all of its topics and records.'),
      button('Delete cluster', () => confirmClusterDeletion(cluster),
        { class: 'danger', disabled: cluster.state === 'DELETING' }))),
  ];
}
