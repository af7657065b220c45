// A cluster's operations and healings, with their causes and steps.

import { msk, url } from './api.js';
import { duration, sentence } from './format.js';
import { local, query } from './state.js';
import { badge, button, icon, loaded, notice, relativeTime } from './ui.js';

const elapsed = (start, end) => duration(Math.max(0, (end ? Date.parse(end) : Date.now()) - Date.parse(start)));

function outcome(status) {
  if (/COMPLETED?$/.test(status)) return { tone: 'good', title: 'Completed', mark: icon('check') };
  if (status.endsWith('FAILED')) return { tone: 'bad', title: 'Failed', mark: icon('cross') };
  return status === 'PENDING' ? { tone: 'idle', title: 'Pending' } : { tone: 'busy', title: 'In progress' };
}

function marker(status) {
  const { tone, title, mark } = outcome(status);
  return m('span.marker', { class: tone, role: 'img', 'aria-label': title }, mark);
}

function titleOf({ operationType, moldau }) {
  if (moldau.cause && moldau.node) return `Heal ${moldau.node}`;
  return operationType.includes('_') ? sentence(operationType) : `${sentence(operationType)} cluster`;
}

const stepView = (step) =>
  m(
    'li',
    marker(step.status),
    m('div', sentence(step.name), step.detail && m('span.muted', ` · ${step.detail}`)),
    m('span.muted', step.startTime && elapsed(step.startTime, step.endTime)),
  );

/** What the operation changes, as "3 → 6". */
function describeChange({ sourceClusterInfo: source, targetClusterInfo: target }) {
  const summarize = (info = {}) =>
    info.numberOfBrokerNodes ??
    info.instanceType ??
    info.kafkaVersion ??
    (info.brokerEBSVolumeInfo && `${info.brokerEBSVolumeInfo[0].volumeSizeGB} GiB`) ??
    (info.configurationInfo &&
      `${info.configurationInfo.arn.split('/')[1]}, revision ${info.configurationInfo.revision}`);
  return summarize(target) && m('p.muted', `${summarize(source) ?? 'default'} → ${summarize(target)}`);
}

function operationView(operation, open) {
  const { cause, steps, storageReused } = operation.moldau;
  const { tone, title } = outcome(operation.operationState);
  const done = steps.filter((step) => step.status === 'COMPLETED').length;
  const storage =
    storageReused === undefined ? '' : storageReused ? ' Its storage was reused.' : ' It got new storage.';
  return m(
    'li',
    marker(operation.operationState),
    m(
      'details',
      { open: open || tone === 'busy' },
      m(
        'summary',
        m(
          'div',
          m('strong', titleOf(operation)),
          ' ',
          badge(title, tone),
          cause ? m('p.muted', cause.message.replace(/\.?$/, '.'), storage) : describeChange(operation),
        ),
        m(
          'span.muted',
          relativeTime(operation.creationTime),
          ` · ${elapsed(operation.creationTime, operation.endTime)}`,
        ),
      ),
      tone === 'busy' && m('progress', { max: steps.length, value: done, 'aria-label': 'Steps done' }),
      m('ol.steps', steps.map(stepView)),
      operation.errorInfo && notice('bad', operation.errorInfo.errorString),
    ),
  );
}

const loadOperations = (cluster, maxResults, token) =>
  msk('GET', url`/v1/clusters/${cluster.clusterArn}/operations?maxResults=${maxResults}&nextToken=${token}`);

/** One line about the operation that is running, for the top of every view of the cluster. */
export function progressView(cluster) {
  const { data } = query(['running', cluster.clusterArn], () => loadOperations(cluster, 10, ''), 700);
  const operation = data?.clusterOperationInfoList.find(({ endTime }) => !endTime);
  const steps = operation?.moldau.steps ?? [];
  const at = steps.findIndex(({ status }) => status === 'IN_PROGRESS');
  return (
    at >= 0 &&
    m(
      '.notice.busy',
      { role: 'status' },
      marker('IN_PROGRESS'),
      m(
        'div',
        m('strong', titleOf(operation)),
        `: step ${at + 1} of ${steps.length}, ${sentence(steps[at].name).toLowerCase()}`,
        steps[at].detail && ` (${steps[at].detail})`,
      ),
    )
  );
}

/** The newest `first` operations, of which `opened` show their steps. With `extensible`, older ones can be added. */
export function timelineView(cluster, { first, opened, extensible }) {
  const state = local('timeline', () => ({ shown: first }));
  const load = async () => {
    const operations = [];
    for (let token = ''; token !== undefined && operations.length <= state.shown;) {
      const page = await loadOperations(cluster, first + 1, token);
      operations.push(...page.clusterOperationInfoList);
      token = page.nextToken;
    }
    return operations;
  };
  return loaded(query(['operations', cluster.clusterArn, first], load, 1000), (operations) => [
    m(
      'ol.timeline',
      operations.slice(0, state.shown).map((operation, i) => operationView(operation, i < opened)),
    ),
    extensible &&
      operations.length > state.shown &&
      m(
        'footer.pager',
        m(
          '.actions',
          button('Show older', () => {
            state.shown += first;
          }),
        ),
      ),
  ]);
}
