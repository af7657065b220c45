// A cluster's channels: where they deliver, how far they have got, and what is wrong.

import { msk, mskList, url } from './api.js';
import { duration, number } from './format.js';
import { query } from './state.js';
import { card, empty, loaded, stateBadge, table } from './ui.js';

/** @param {Cluster} cluster */
async function loadChannels(cluster) {
  const arn = cluster.clusterArn ?? (await msk('GET', '/moldau/v1/dev-cluster')).clusterArn;
  return mskList(url`/v1/clusters/${arn}/channels`, 'channels');
}

/** A figure of the channel's status, which is unknown while its process does not report. */
function figureColumn(title, name, format) {
  const cell = ({ moldau }) => {
    const value = moldau.status?.[name];
    return format(typeof value === 'number' && value >= 0 ? value : undefined);
  };
  return { title, cell, numeric: true };
}

const problemView = ({ code, message, hint }) =>
  m('.breakable', { 'data-problem': code }, message, hint && m('.subtitle', hint));

/** @type {Column<any>[]} */
const COLUMNS = [
  {
    title: 'Channel',
    cell: ({ channelName, moldau }) => [
      m('bdi.breakable', channelName),
      m('.subtitle.breakable', `${moldau.topic} → ${moldau.destination}`),
      moldau.problem && problemView(moldau.problem),
    ],
    wide: true,
  },
  { title: 'State', cell: ({ status }) => stateBadge(status) },
  figureColumn('Lag', 'lag', number),
  figureColumn('Freshness', 'freshness_ms', duration),
  figureColumn('Rows', 'rows', number),
  figureColumn('Dead letters', 'dead_letters', number),
];

const noChannels = () =>
  empty(
    'cluster',
    'No channels',
    'A channel copies a topic to an Iceberg table or to S3. Create one with the command moldau channels create.',
  );

/** @param {Cluster} cluster */
export const channelsView = (cluster) =>
  loaded(
    query(['channels', cluster.clusterName], () => loadChannels(cluster)),
    (channels) => card('Channels', channels.length > 0 ? table(COLUMNS, channels) : noChannels()),
  );
