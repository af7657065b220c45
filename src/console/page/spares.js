// The spare brokers of a cluster on hosts, and the takeover of a lost broker's replicas. See proto/health.wire.

import { count, number } from './format.js';
import { call } from './kafka.js';
import { isOutdated, query } from './state.js';
import { badge, card, table } from './ui.js';

/** By enum broker_role. An active broker has no title. */
const ROLES = [undefined, 'Spare', 'Being replaced'];
const ROLE_REPLACED = 2;

/** For a broker of DescribeCluster. */
export const roleChip = ({ role }) => ROLES[role] && m('span.chip.accent', ROLES[role]);

function stateView({ role, obstacle }) {
  if (role === ROLE_REPLACED) return badge('Being replaced', 'busy');
  return obstacle ? badge('Not ready', 'bad') : badge('Ready', 'good');
}

function detailView({ role, obstacle, successor, partitions, partitions_left: left, partitions_offline: offline }) {
  if (role !== ROLE_REPLACED)
    return obstacle ? `It cannot take over, because ${obstacle}.` : 'It can replace a lost broker.';
  const taken = Math.max(0, partitions - left);
  return [
    m('div', `Broker ${successor} has ${number(taken)} of its ${count(partitions, 'partition')}.`),
    offline > 0 && m('.subtitle', `${count(offline, 'offline partition')} cannot be copied.`),
    m('progress', { max: Math.max(partitions, 1), value: taken, 'aria-label': 'Partitions taken over' }),
  ];
}

/** Nothing for a cluster without spares. */
export function sparesCard(cluster) {
  const load = async () => (await call(cluster, 'DescribeProblems', { with_cluster: true })).spares;
  const spares = query(['spares', cluster], load);
  /** @type {Column<any>[]} */
  const columns = [
    { title: 'Broker', cell: ({ broker }) => `broker-${broker}` },
    { title: 'State', cell: (spare) => (isOutdated(spares) ? badge('Unknown', 'idle') : stateView(spare)) },
    { title: 'Detail', cell: detailView, wide: true },
  ];
  return spares.data?.length > 0 && m('.spares', card('Spares', table(columns, spares.data)));
}
