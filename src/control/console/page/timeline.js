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

const stepView = (step) => m('li', marker(step.status),
  m('div', sentence(step.name), step.detail && m('span.muted', ` · ${step.detail}`)),
  m('span.muted', step.startTime && elapsed(step.startTime, step.endTime)));

function operationView(operation, open) {
  const { cause, steps, storageReused } = operation.moldau;
  const { tone, title } = outcome(operation.operationState);
  const done = steps.filter((step) => step.status === 'COMPLETED').length;
  const storage = storageReused === undefined ? '' : storageReused ? ' Its storage was reused.' : ' It got new storage.';
  return m('li', marker(operation.operationState), m('details', { open: open || tone === 'busy' },
    m('summary',
      m('div', m('strong', titleOf(operation)), ' ', badge(title, tone),
        cause && m('p.muted', cause.message.replace(/\.?$/, '.'), storage)),
      m('span.muted', relativeTime(operation.creationTime), ` · ${elapsed(operation.creationTime, operation.endTime)}`)),
    tone === 'busy' && m('progress', { max: steps.length, value: done, 'aria-label': 'Steps done' }),
    m('ol.steps', steps.map(stepView)),
    operation.errorInfo && notice('bad', operation.errorInfo.errorString)));
}

/** The newest `first` operations, of which `opened` show their steps. With `extensible`, older ones can be added. */
export function timelineView(cluster, { first, opened, extensible }) {
  const state = local('timeline', () => ({ shown: first }));
  const load = async () => {
    const operations = [];
    for (let token = ''; token !== undefined && operations.length <= state.shown;) {
      const page = await msk('GET', url`/v1/clusters/${cluster.clusterArn}/operations?maxResults=${first + 1}&nextToken=${token}`);
      operations.push(...page.clusterOperationInfoList);
      token = page.nextToken;
    }
    return operations;
  };
  return loaded(query(['operations', cluster.clusterArn, first], load, 1000), (operations) => [
    m('ol.timeline', operations.slice(0, state.shown).map((operation, i) => operationView(operation, i < opened))),
    extensible && operations.length > state.shown &&
      m('footer.pager', m('.actions', button('Show older', () => { state.shown += first; }))),
  ]);
}
