// A topic's records: browsing, searching, tailing and producing.

import { bytes, count, fromHex, number, parsePairs, timestamp, toHex } from './format.js';
import { field, input, openDialog, select, textarea } from './forms.js';
import { loadPartitions, partitionForKey, produce } from './kafka.js';
import { loadRecord, Reader } from './reader.js';
import { local, parameter, query, setParameters } from './state.js';
import {
  badge,
  button,
  columnClass,
  copyButton,
  empty,
  icon,
  iconButton,
  loaded,
  notice,
  saveFile,
  toast,
} from './ui.js';

const TAIL_INTERVAL_MS = 700;
const DETAIL_BYTES = 64 << 10;
const DOWNLOAD_BYTES = 16 << 20;
const DUMP_BYTES = 4096;
const JSON_TOKEN = /"(?:[^"\\]|\\.)*"(?:\s*:)?|\{\s*\}|\[\s*\]|[{}[\],]|[^\s{}[\],"]+/g;

const browser = () =>
  local('records', () => ({
    form: Object.fromEntries(['from', 'at', 'partition', 'match', 'q'].map((name) => [name, parameter(name)])),
    reader: /** @type {Reader | undefined} */ (undefined),
    tailing: false,
    expanded: '',
  }));

/** Indents without parsing numbers, which would round large ones. Undefined unless the text is JSON. */
function highlightJson(text) {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const newline = (change) => `\n${'  '.repeat(Math.min((depth += change), 32))}`;
  return text.match(JSON_TOKEN).map((token) => {
    if (token === '{' || token === '[') return token + newline(1);
    if (token === '}' || token === ']') return newline(-1) + token;
    if (token === ',') return token + newline(0);
    if (token.endsWith(':')) return m('span.json-name', `${token} `);
    return m(token.startsWith('"') ? 'span.json-string' : 'span.json-literal', token);
  });
}

function hexDump(hex) {
  return (hex.slice(0, 2 * DUMP_BYTES).match(/.{1,32}/g) ?? [])
    .map((row, i) => {
      const text = Array.from(fromHex(row), (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.'));
      return `${(16 * i).toString(16).padStart(6, '0')}  ${row.replace(/../g, '$& ').padEnd(48)} ${text.join('')}`;
    })
    .join('\n');
}

/** @param {Field} data */
function preview(data) {
  if (!data || data.size === 0) return m('span.muted', data ? 'empty' : 'null');
  if (data.hex !== undefined) return [m('span.chip', 'binary'), ' ', data.hex.slice(0, 128).replace(/../g, '$& ')];
  return m('bdi', data.text, data.truncated && '…');
}

async function download(cluster, topic, record, part) {
  const data = (await loadRecord(cluster, topic, record, DOWNLOAD_BYTES))[part];
  if (data.truncated) throw new Error('The console downloads at most 16 MiB. Use "moldau consume".');
  saveFile(`${topic}-${record.partition}-${record.offset}.${part}`, data.text ?? fromHex(data.hex));
}

function partView(cluster, topic, record, part, title) {
  const data = record[part];
  if (!data) return null;
  const cut = data.truncated || (data.hex !== undefined && data.size > DUMP_BYTES);
  const save = () => download(cluster, topic, record, part).catch((error) => toast(error.message));
  return m(
    '.part',
    m(
      'header',
      m('h3', title),
      m('span.muted', bytes(data.size), cut && ', of which the start is shown'),
      m('.actions', !data.truncated && copyButton(data.text ?? data.hex), button('Download', save, { class: 'small' })),
    ),
    m('pre', data.hex !== undefined ? hexDump(data.hex) : (highlightJson(data.text) ?? data.text)),
  );
}

function detailView(cluster, topic, { partition, offset }) {
  const load = () => loadRecord(cluster, topic, { partition, offset }, DETAIL_BYTES);
  return m(
    '.stack',
    loaded(query(['record', cluster, topic, partition, offset], load, Infinity), (record) => [
      partView(cluster, topic, record, 'key', 'Key'),
      partView(cluster, topic, record, 'value', 'Value') ?? m('p.muted', 'The value is null: this is a tombstone.'),
      record.headerCount > 0 &&
        m(
          '.part',
          m(
            'header',
            m('h3', 'Headers'),
            record.headers.length < record.headerCount &&
              m('span.muted', `the first ${record.headers.length} of ${number(record.headerCount)}`),
          ),
          m(
            'pre',
            record.headers.map(({ key, value }) => [m('bdi.json-name', key), ': ', preview(value), '\n']),
          ),
        ),
      m(
        'p.muted',
        `Compression: ${record.compression}.`,
        record.transactional && ' Written in a transaction, which may have been aborted.',
      ),
    ]),
  );
}

/** @type {Column<KafkaRecord>[]} */
const COLUMNS = [
  { title: 'Time', cell: (record) => timestamp(record.timestamp), optional: true },
  { title: 'Partition', cell: (record) => record.partition, numeric: true, optional: true },
  { title: 'Offset', cell: (record) => number(record.offset), numeric: true },
  { title: 'Key', cell: (record) => m('.record-key', preview(record.key)) },
  { title: 'Value', cell: (record) => m('.record-value', preview(record.value)), wide: true },
  {
    title: 'Size',
    cell: (record) => bytes((record.key?.size ?? 0) + (record.value?.size ?? 0)),
    numeric: true,
    optional: true,
  },
];

function recordRows(cluster, topic, record) {
  const state = browser();
  const id = `${record.partition}/${record.offset}`;
  const expanded = state.expanded === id;
  const onclick = () => Object.assign(state, { expanded: expanded ? '' : id, tailing: false });
  return [
    m(
      'tr.record',
      { onclick, class: expanded ? 'expanded' : '' },
      m(
        'td.toggle',
        m('button.icon-button', { 'aria-label': `Record ${id}`, 'aria-expanded': String(expanded) }, icon('chevron')),
      ),
      COLUMNS.map((column) => m('td', { class: columnClass(column) }, column.cell(record))),
    ),
    expanded && m('tr.detail', m('td', { colspan: COLUMNS.length + 1 }, detailView(cluster, topic, record))),
  ];
}

function restart() {
  const state = browser();
  if (state.reader) state.reader.stopped = true;
  if (state.form.from) state.tailing = false;
  setParameters(state.form);
  state.reader = undefined;
}

function openReader(cluster, topic, form) {
  const reader = new Reader(cluster, topic, {
    from: form.from || 'newest',
    at: Math.max(0, (form.from === 'time' ? Date.parse(form.at) : parseInt(form.at, 10)) || 0),
    partition: form.partition === '' ? undefined : Number(form.partition),
    [form.match === 'key' ? 'key' : 'contains']: form.q || undefined,
  });
  reader.loadPage();
  return reader;
}

function toolbar(partitions) {
  const state = browser();
  const { form } = state;
  const applying = (name, label, also = {}) => ({
    'aria-label': label,
    onchange: (event) => {
      Object.assign(form, { [name]: event.target.value }, also);
      restart();
    },
  });
  const toggleTail = () => {
    state.tailing = !state.tailing;
    if (state.tailing) Object.assign(form, { from: '', at: '' });
    if (state.tailing) restart();
  };
  return m(
    '.toolbar',
    select(
      form,
      'from',
      [
        ['', 'Newest'],
        ['oldest', 'Oldest'],
        ['offset', 'From offset'],
        ['time', 'From time'],
      ],
      applying('from', 'Start', { at: '' }),
    ),
    form.from === 'offset' &&
      input(form, 'at', { type: 'number', min: 0, placeholder: '0', ...applying('at', 'Offset') }),
    form.from === 'time' && input(form, 'at', { type: 'datetime-local', step: 1, ...applying('at', 'Time') }),
    select(
      form,
      'partition',
      [['', 'All partitions'], ...partitions.map((p) => [p.partition, `Partition ${p.partition}`])],
      applying('partition', 'Partition'),
    ),
    select(
      form,
      'match',
      [
        ['', 'Contains'],
        ['key', 'Key equals'],
      ],
      applying('match', 'Kind of search'),
    ),
    m(
      'label.search',
      icon('search'),
      input(form, 'q', { type: 'search', placeholder: 'Search records', ...applying('q', 'Search records') }),
    ),
    m(
      '.actions',
      iconButton('reload', 'Reload', restart),
      button(state.tailing ? [icon('pause'), 'Pause'] : [icon('play'), 'Tail'], toggleTail),
    ),
  );
}

function statusView(reader, tailing) {
  const read = count(reader.records.length, 'record') + (reader.searching ? ` found in ${number(reader.scanned)}` : '');
  if (tailing) {
    return m(
      'footer.pager',
      m(
        'span',
        badge('Live', 'good'),
        ` ${read}`,
        reader.skipped > 0 && `. ${number(reader.skipped)} more arrived too fast to be shown.`,
      ),
    );
  }
  return m(
    'footer.pager',
    m('span', reader.busy ? `Reading… ${read}` : read),
    m(
      '.actions',
      reader.busy
        ? button('Stop', () => {
            reader.stopped = true;
          })
        : !reader.finished && button('Load more', () => reader.loadPage()),
    ),
  );
}

export function recordsView(cluster, topic, partitions) {
  const state = browser();
  const reader = (state.reader ??= openReader(cluster, topic, state.form));
  const { tailing } = state;
  if (tailing) query(['tail', cluster, topic], () => reader.loadNew(), TAIL_INTERVAL_MS);
  const nothing = tailing
    ? ['Waiting for records', 'They appear here as they arrive.']
    : [
        'No records',
        reader.searching || state.form.from
          ? 'No record matches this selection.'
          : 'Produce one, or tail the topic to see records as they arrive.',
      ];
  return m(
    'section.card',
    {
      onremove: () => {
        reader.stopped = true;
      },
    },
    toolbar(partitions),
    [...reader.problems].slice(0, 3).map((problem) => notice('bad', problem)),
    reader.records.length > 0
      ? m(
          '.scroll',
          m(
            'table.records',
            m(
              'thead',
              m(
                'tr',
                m('td'),
                COLUMNS.map((column) => m('th', { class: columnClass(column) }, column.title)),
              ),
            ),
            m(
              'tbody',
              reader.records.map((record) => recordRows(cluster, topic, record)),
            ),
          ),
        )
      : (tailing || !reader.busy) && empty('topic', nothing[0], nothing[1]),
    statusView(reader, tailing),
  );
}

function encodeField(text, encoding) {
  if (encoding === 'null') return null;
  if (encoding === 'text') return { text };
  const hex = text.replace(/\s/g, '').toLowerCase();
  if (!/^[0-9a-f]*$/.test(hex) || hex.length % 2) throw new Error('The value must be pairs of hexadecimal digits.');
  return { hex };
}

async function produceRecord(cluster, topic, values) {
  const partitions = await loadPartitions(cluster, [topic]);
  const key = new TextEncoder().encode(values.key);
  const chosen = key.length ? partitionForKey(key, partitions.length) : Math.floor(Math.random() * partitions.length);
  const target = partitions[values.partition === '' ? chosen : values.partition];
  if (!target) throw new Error('The topic does not exist any more.');
  const offset = await produce(cluster, topic, target.partition, {
    key: key.length ? { hex: toHex(key) } : null,
    value: encodeField(values.value, values.encoding),
    headers: parsePairs(values.headers).map(([name, text]) => ({ key: name, value: { text } })),
  });
  if (!browser().tailing) browser().reader = undefined;
  return `Produced to partition ${target.partition} at offset ${offset}.`;
}

export function openProduceDialog(cluster, topic, partitions) {
  const values = { key: '', value: '', encoding: 'text', headers: '', partition: '' };
  openDialog({
    title: 'Produce a record',
    action: 'Produce',
    body: () => [
      field('Key', input(values, 'key', { placeholder: 'No key', class: 'mono' })),
      field('Value', textarea(values, 'value', { rows: 7, disabled: values.encoding === 'null' })),
      m(
        '.columns',
        field(
          'Value is',
          select(values, 'encoding', [
            ['text', 'Text'],
            ['hex', 'Hexadecimal'],
            ['null', 'Null (tombstone)'],
          ]),
        ),
        field(
          'Partition',
          select(values, 'partition', [['', 'By key, or any'], ...partitions.map((p) => p.partition)]),
        ),
      ),
      field('Headers', textarea(values, 'headers', { rows: 2, placeholder: 'name=value' }), 'One on each line.'),
    ],
    submit: () => produceRecord(cluster, topic, values),
  });
}
