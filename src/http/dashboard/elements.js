// Builds elements.

export const $ = id => document.getElementById(id);

/** Creates an element: `make('p', 'soft', 'text', child)`. Texts are never read as HTML. */
export function make(name, className, ...children) {
  const element = document.createElement(name);
  if (className) element.className = className;
  element.append(...children.filter(child => child || child === 0));
  return element;
}

export function svg(name, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/**
 * Fills an element if its data has changed. Otherwise it stays as it is, with the focus and the
 * selection of its reader.
 */
export function fill(element, data, build) {
  const text = JSON.stringify(data);
  if (element.shown === text) return;
  element.shown = text;
  element.replaceChildren(...[build(data)].flat().filter(Boolean));
}

/**
 * A long text on one line. If there is no room, its middle is left out, up to the last `tail`
 * characters. Selecting the text copies all of it.
 */
export function shortened(text, name = 'span', tail = 12) {
  const shown = text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, found => JSON.stringify(found).slice(1, -1));
  const letters = [...shown];
  const cut = letters.length > 2 * tail ? letters.length - tail : letters.length;
  const element = make(name, 'short', make('span', '', letters.slice(0, cut).join('')));
  if (cut < letters.length) element.append(make('span', '', letters.slice(cut).join('')));
  element.title = shown;
  return element;
}

/** The name of a key, which opens the key. */
export function keyLink(key) {
  const link = shortened(key, 'a');
  link.href = '#' + encodeURIComponent(key);
  return link;
}

/** A name with its value, and perhaps a remark, for a list of facts. */
export const fact = (name, value, more) => make('div', '', make('dt', '', name), make('dd', '', value, more && make('small', '', more)));

/** A node's name: its address, then its short id. */
export function nodeName(node) {
  return make('span', 'node', node.address && shortened(node.address, 'span', 6), node.id && make('small', '', node.id));
}

/**
 * A table. Each column has a `title`, and may be `right` (for numbers), `narrow`, `extra` (left out on
 * phones), or `wide` (shown on large screens only).
 */
export function table(columns, rows) {
  const row = (cells, name) => make('tr', '', ...cells.map((cell, at) => make(name, columns[at].class || '', cell)));
  const head = row(columns.map(column => column.title), 'th');
  head.querySelectorAll('th').forEach(cell => { cell.scope = 'col'; });
  return make('table', '', make('thead', '', head), make('tbody', '', ...rows.map(cells => row(cells, 'td'))));
}

/** A command with a button that copies it. */
export function command(text) {
  const button = make('button', '', 'Copy');
  button.onclick = async () => {
    // Browsers allow the clipboard only to pages that came by HTTPS or from this machine.
    if (navigator.clipboard) await navigator.clipboard.writeText(text);
    else getSelection().selectAllChildren(button.previousElementSibling);
    button.textContent = navigator.clipboard ? 'Copied' : 'Selected';
    setTimeout(() => { button.textContent = 'Copy'; }, 2000);
  };
  return make('span', 'command', make('code', '', text), button);
}
