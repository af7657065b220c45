// The page of one broker: its traffic, its leaders and its settings.

import { url } from './api.js';
import { brokerLeadersView, brokerTrafficView } from './clients.js';
import { NONE } from './format.js';
import { checkbox } from './forms.js';
import { call } from './kafka.js';
import { local, query } from './state.js';
import { explainValue } from './topics.js';
import { heading, loaded, matchesSearch, pagedTable, searchBox, tabs } from './ui.js';

const SOURCE_DEFAULT = 5;
const SOURCES = { 2: 'This broker, at run time', 3: 'All brokers, at run time', 4: 'At the start' };

export const brokerHref = (cluster, id) => url`/clusters/${cluster}/brokers/${id}`;

async function loadSettings(cluster, id) {
  const message = { resources: [{ resource_name: id, configuration_keys: null }], include_documentation: true };
  const { configs } = (await call(cluster, 'DescribeBrokerConfigs', message, Number(id))).results[0];
  return configs.sort((a, b) => a.config_source - b.config_source || a.name.localeCompare(b.name));
}

/** @type {Column<any>[]} */
const COLUMNS = [
  {
    title: 'Setting',
    cell: (s) => m('span.mono.breakable.setting-name', { title: s.documentation ?? '' }, s.name),
    sortBy: (s) => s.name,
  },
  {
    title: 'Value',
    cell: (s) =>
      s.is_sensitive
        ? m('span.muted', 'hidden')
        : [m('span.mono', s.value || NONE), m('span.explained', ` ${explainValue(s)}`)],
    wide: true,
  },
  {
    title: 'Source',
    cell: (s) =>
      SOURCES[s.config_source] ? m('span.chip.accent', SOURCES[s.config_source]) : m('span.muted', 'Default'),
    optional: true,
  },
];

function settingsView(cluster, id) {
  const options = local('broker', () => ({ changed: false }));
  const isShown = (s) => matchesSearch(s.name) && !(options.changed && s.config_source === SOURCE_DEFAULT);
  return m(
    'section.card',
    m('.toolbar', searchBox('Search settings'), checkbox(options, 'changed', 'Only what is set')),
    loaded(
      query(['broker settings', cluster, id], () => loadSettings(cluster, id), 10000),
      (all) => pagedTable(COLUMNS, all.filter(isShown)),
    ),
  );
}

const TABS = [
  { name: '', title: 'Traffic', view: (cluster, id) => brokerTrafficView(cluster, id) },
  { name: 'leaders', title: 'Leaders', view: (cluster, id) => brokerLeadersView(cluster, id) },
  { name: 'settings', title: 'Settings', view: settingsView },
];

export function brokerPage(cluster, crumbs, id, tabName) {
  const current = TABS.find(({ name }) => name === tabName) ?? TABS[0];
  return [
    heading(crumbs, `Broker ${id}`),
    tabs(
      TABS.map(({ name, title }) => [name, title, brokerHref(cluster, id) + (name && `/${name}`)]),
      current.name,
    ),
    current.view(cluster, id),
  ];
}
