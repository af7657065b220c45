// The lines in which two versions of a schema differ.

import { indentJson } from './highlight.js';

const CONTEXT_LINES = 3;
const TABLE_CELLS_MAX = 4000000;

const linesOf = (text) => (indentJson(text) ?? text).trimEnd().split(/\r?\n/);
// A field that is appended gives the line before it a comma, which is no change.
const isSame = (a, b) => a.replace(/,$/, '') === b.replace(/,$/, '');

/** By the longest common subsequence. Texts that are too long for its table count as replaced. */
function align(before, after) {
  const width = after.length + 1;
  if ((before.length + 1) * width > TABLE_CELLS_MAX) {
    return [...before.map((line) => ['-', line]), ...after.map((line) => ['+', line])];
  }
  const common = new Uint16Array((before.length + 1) * width);
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      const at = i * width + j;
      common[at] = isSame(before[i], after[j])
        ? common[at + width + 1] + 1
        : Math.max(common[at + width], common[at + 1]);
    }
  }
  const rows = [];
  let [i, j] = [0, 0];
  while (i < before.length || j < after.length) {
    const at = i * width + j;
    if (i < before.length && j < after.length && isSame(before[i], after[j])) {
      rows.push([' ', after[j++]]);
      i++;
    } else if (j === after.length || (i < before.length && common[at + width] >= common[at + 1])) {
      rows.push(['-', before[i++]]);
    } else {
      rows.push(['+', after[j++]]);
    }
  }
  return rows;
}

/** Rows of [sign, line], where the sign is '+', '-' or a space. */
function compare(before, after) {
  const shorter = Math.min(before.length, after.length);
  let [start, end] = [0, 0];
  while (start < shorter && isSame(before[start], after[start])) start++;
  while (start + end < shorter && isSame(before.at(-1 - end), after.at(-1 - end))) end++;
  const unchanged = (lines) => lines.map((line) => [' ', line]);
  return [
    ...unchanged(after.slice(0, start)),
    ...align(before.slice(start, before.length - end), after.slice(start, after.length - end)),
    ...unchanged(after.slice(after.length - end)),
  ];
}

function render(before, after) {
  const rows = compare(linesOf(before), linesOf(after));
  const isShown = (i) =>
    rows.slice(Math.max(i - CONTEXT_LINES, 0), i + CONTEXT_LINES + 1).some(([sign]) => sign !== ' ');
  if (rows.every(([sign]) => sign === ' ')) return m('p.hint', 'The text is the same.');
  return m(
    'pre.schema.diff',
    rows.map(([sign, line], i) => {
      if (isShown(i)) return m({ '+': 'ins', '-': 'del', ' ': 'div' }[sign], `${sign} ${line}`);
      return (i === 0 || isShown(i - 1)) && m('.muted', '  …');
    }),
  );
}

const Difference = {
  onbeforeupdate: ({ attrs }, old) => attrs.before !== old.attrs.before || attrs.after !== old.attrs.after,
  view: ({ attrs }) => render(attrs.before, attrs.after),
};

/** It is computed again only when one of the texts changes. */
export const schemaDifference = (before, after) => m(Difference, { before, after });
