// JSON as indented, colored text.

const JSON_TOKEN = /"(?:[^"\\]|\\.)*"(?:\s*:)?|\{\s*\}|\[\s*\]|[{}[\],]|[^\s{}[\],"]+/g;

/** Indents without parsing numbers, which would round large ones. Undefined unless the text is JSON. */
function layOut(text, mark) {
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
    if (token.endsWith(':')) return mark('span.json-name', `${token} `);
    return mark(token.startsWith('"') ? 'span.json-string' : 'span.json-literal', token);
  });
}

export const highlightJson = (text) => layOut(text, m);
export const indentJson = (text) => layOut(text, (_, token) => token)?.join('');
