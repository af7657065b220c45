// A managed cluster's properties, and the dialogs that change them.

import { msk, url } from './api.js';
import { describeBackup, openRestoreDialog } from './backups.js';
import { configurationHref, settingsInForceQuery } from './configurations.js';
import { duration, NONE, number, parsePairs, timestamp } from './format.js';
import { confirmDeletion, field, openDialog, textarea } from './forms.js';
import { may } from './permissions.js';
import { describeSecurity, securityValues } from './security.js';
import { navigate } from './state.js';
import { button, card, copyable, link, loaded } from './ui.js';
import {
  openAutoScalingDialog,
  openBackupDialog,
  openConfigurationDialog,
  openCountDialog,
  openMonitoringDialog,
  openSecurityDialog,
  openStorageDialog,
  openTieringDialog,
  openTypeDialog,
  openVersionDialog,
} from './updates.js';

const NAME_CHARS_MAX = 64;
const ACTIONS = {
  Brokers: 'kafka:UpdateBrokerCount',
  'Broker type': 'kafka:UpdateBrokerType',
  Storage: 'kafka:UpdateStorage',
  'Tiered storage': 'kafka:UpdateStorage',
  Backups: 'moldau:UpdateBackup',
  'Kafka version': 'kafka:UpdateClusterKafkaVersion',
  Configuration: 'kafka:UpdateClusterConfiguration',
  Security: 'kafka:UpdateSecurity',
  'Open monitoring': 'kafka:UpdateMonitoring',
};

function openTagsDialog(cluster) {
  const old = cluster.tags ?? {};
  const values = {
    tags: Object.entries(old)
      .map((tag) => tag.join('='))
      .join('\n'),
  };
  const path = url`/v1/tags/${cluster.clusterArn}`;
  openDialog({
    title: 'Edit tags',
    action: 'Save',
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
  const backup = cluster.moldauBackupStatus;
  const outcome = backup ? `Its backup stays for ${duration(backup.retentionMs)}.` : 'This cannot be undone.';
  const loss = backup?.isBehind ? ' The backup is behind, and the deletion waits until it has caught up.' : '';
  const consequence = `Its brokers are stopped, and all topics and records are deleted. ${outcome}${loss}`;
  confirmDeletion('cluster', cluster.clusterName, consequence, async () => {
    await msk('DELETE', url`/v1/clusters/${cluster.clusterArn}`);
    navigate('/');
  });
}

/** A restored cluster keeps its original's settings, even if that configuration has been deleted. */
function configurationView(cluster) {
  if (cluster.serverless) return 'A serverless cluster has none';
  const { configurationArn: arn, configurationRevision: revision } = cluster.provisioned.currentBrokerSoftwareInfo;
  const name = arn?.split('/')[1];
  if (name) return link(`${configurationHref(name)}?revision=${revision}`, `${name}, revision ${revision}`);
  return loaded(settingsInForceQuery(cluster), (text) => text.match(/.+/g)?.map((l) => m('span.chip', l)) ?? 'Default');
}

const row = (title, value, action) => m('.setting', m('.setting-title', title), m('.setting-value', value), action);

/**
 * It can be changed during an update, which is when a volume may need it most.
 * @param {Cluster} cluster
 */
function autoScalingRow(cluster) {
  const scaling = cluster.moldauAutoScaling;
  const limits = scaling && `At ${scaling.targetPercent} %, up to ${number(scaling.maxVolumeSizeGB)} GiB`;
  const change =
    may('kafka:UpdateBrokerStorage') &&
    button('Change', () => openAutoScalingDialog(cluster), { 'aria-label': 'Change auto-scaling' });
  return row('Auto-scaling', scaling?.suspended ? `${limits}; suspended` : (limits ?? 'Off'), change);
}

/** @param {Cluster} cluster */
function restoreRow({ clusterName, moldauBackupStatus: backup, moldauRestore: restore }) {
  if (restore?.error) {
    const resume = () => openRestoreDialog({ ...restore, clusterName });
    return row('Restore', restore.error, may('moldau:RestoreBackup') && button('Try again', resume));
  }
  if (!backup) return null;
  const { backupId } = backup;
  const cloneName = `${clusterName.slice(0, NAME_CHARS_MAX - '-clone'.length)}-clone`;
  const clone = () => openRestoreDialog({ backupId, clusterName: cloneName, clone: true });
  return row('Backup id', copyable(backupId), may('moldau:RestoreBackup') && button('Clone', clone));
}

/** @param {Cluster} cluster */
export function settingsView(cluster) {
  const spec = cluster.provisioned;
  const group = spec.brokerNodeGroupInfo;
  const tags = Object.entries(cluster.tags ?? {}).map(([name, value]) =>
    m('span.chip', m('bdi', name), '=', m('bdi', value)),
  );
  const monitored = Boolean(spec.openMonitoring?.prometheus?.jmxExporter?.enabledInBroker);
  const busy = cluster.state !== 'ACTIVE';
  const obstacle = cluster.serverless
    ? 'A serverless cluster cannot be changed.'
    : busy && 'The cluster must be active.';
  const changeable = (title, value, open) =>
    row(
      title,
      value,
      may(ACTIONS[title]) &&
        button('Change', () => open(cluster), {
          'aria-label': `Change ${title.toLowerCase()}`,
          disabled: Boolean(obstacle),
          title: obstacle || '',
        }),
    );
  return [
    card('Capacity', [
      changeable('Brokers', `${spec.numberOfBrokerNodes} in ${group.clientSubnets.join(', ')}`, openCountDialog),
      changeable('Broker type', group.instanceType, openTypeDialog),
      changeable(
        'Storage',
        `Up to ${number(group.storageInfo.ebsStorageInfo.volumeSize)} GiB for each broker`,
        openStorageDialog,
      ),
      !cluster.serverless && autoScalingRow(cluster),
      spec.storageMode === 'TIERED'
        ? row('Tiered storage', 'On')
        : changeable('Tiered storage', 'Off', openTieringDialog),
    ]),
    card('Backup', [changeable('Backups', describeBackup(cluster), openBackupDialog), restoreRow(cluster)]),
    card('Software', [
      changeable('Kafka version', spec.currentBrokerSoftwareInfo.kafkaVersion, openVersionDialog),
      changeable('Configuration', configurationView(cluster), openConfigurationDialog),
      changeable('Security', describeSecurity(securityValues(spec)), openSecurityDialog),
      changeable('Open monitoring', monitored ? 'On, at port 11001' : 'Off', () =>
        openMonitoringDialog(cluster, !monitored),
      ),
    ]),
    card('Identity', [
      row('ARN', copyable(cluster.clusterArn)),
      row('Created', timestamp(cluster.creationTime).slice(0, -4)),
      row(
        'Tags',
        tags.length > 0 ? tags : NONE,
        may('kafka:TagResource') && button('Edit', () => openTagsDialog(cluster), { 'aria-label': 'Edit tags' }),
      ),
    ]),
    may('kafka:DeleteCluster') &&
      m(
        'section.card',
        row(
          'Delete this cluster',
          m('span.muted', 'With all of its topics and records.'),
          button('Delete cluster', () => confirmClusterDeletion(cluster), {
            class: 'danger',
            disabled: cluster.state === 'DELETING',
          }),
        ),
      ),
  ];
}
