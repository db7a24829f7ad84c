// DOM helpers. Keys and messages are untrusted, so data from the cluster becomes a text node or an attribute value,
// never markup.

const SVG = 'http://www.w3.org/2000/svg';

/** An element with attributes (`onclick`: a listener) and children (strings become text). */
export function el(name, attributes = {}, ...children) {
  return fill(document.createElement(name), attributes, children);
}

/** The same for SVG. */
export function svg(name, attributes = {}, ...children) {
  return fill(document.createElementNS(SVG, name), attributes, children);
}

function fill(element, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith('on')) {
      element.addEventListener(key.slice(2), value);
    } else {
      attribute(element, key, value);
    }
  }
  element.append(...children.filter((child) => child !== null && child !== undefined));
  return element;
}

/** Sets an attribute if it differs; null and false remove it. */
export function attribute(element, key, value) {
  if (value === null || value === undefined || value === false) {
    element.removeAttribute(key);
  } else {
    const text = value === true ? '' : String(value);
    if (element.getAttribute(key) !== text) {
      element.setAttribute(key, text);
    }
  }
}

/** Sets the text only if it differs, so that screen readers do not repeat it and the selection is kept. */
export function text(element, value) {
  const wanted = String(value);
  if (element.textContent !== wanted) {
    element.textContent = wanted;
  }
}

export const byId = (id) => document.getElementById(id);

const rows = new WeakMap();

/**
 * Reconciles an element's children with a list, by key. Children are updated in place, so focus, selection and scroll
 * position survive a refresh.
 */
export function follow(parent, items, keyOf, make, update) {
  const before = rows.get(parent) ?? new Map();
  const now = new Map();
  for (const item of items) {
    const key = keyOf(item);
    const child = before.get(key) ?? make(item);
    before.delete(key);
    now.set(key, child);
    update(child, item);
  }
  before.forEach((child) => child.remove());
  let place = parent.firstChild;
  for (const child of now.values()) {
    if (child === place) {
      place = place.nextSibling;
    } else {
      parent.insertBefore(child, place);
    }
  }
  rows.set(parent, now);
}

/** Closes the details of a row, which cover their list on a narrow screen, and returns the focus to what has opened them. */
export function closeButton(close, opener) {
  const onclick = () => {
    close();
    opener?.focus();
  };
  return el('button', { type: 'button', class: 'close', onclick }, 'Close');
}

/** Fills a choice of tables. The first is preselected, so the system tables come last. */
export function offerTables(select, tables) {
  const isSystem = (table) => Number(table.name.startsWith('_'));
  follow(select, [...tables].sort((a, b) => isSystem(a) - isSystem(b)), (table) => table.name, (table) => el('option', { value: table.name }, table.name), () => {});
}

/**
 * A table that follows a list. A column: `{label, of(item) -> string | Node, number?, wide?}`; on a narrow screen each row is
 * shown as a card, its cells under their labels. With `make(item) -> Node` instead of `of`, a cell is filled only once, so that a
 * button in it keeps the focus. A column with `allTables` is hidden from a token that can read only some tables. With a `limit`,
 * only the first rows are shown until the user asks for all.
 */
export class ListTable {
  constructor(table, columns, { caption, keyOf, empty, limit = Infinity }) {
    this.limit = limit;
    this.isOpen = false;
    this.more = el('button', { type: 'button', class: 'more', hidden: true, onclick: () => this.#toggle() });
    this.columns = columns;
    this.keyOf = keyOf;
    this.body = el('tbody');
    this.empty = el('p', { class: 'empty', hidden: true }, empty);
    const heads = columns.map((column) => el('th', { scope: 'col', class: classOf(column) }, column.label));
    table.append(el('caption', { class: 'hidden' }, caption), el('thead', {}, el('tr', {}, ...heads)), this.body);
    table.parentNode.after(this.empty, this.more);
    this.table = table;
  }

  #toggle() {
    this.isOpen = !this.isOpen;
    this.show(...this.last);
  }

  show(items, decorate = () => {}) {
    this.last = [items, decorate];
    this.more.hidden = items.length <= this.limit;
    text(this.more, this.isOpen ? `Show the first ${this.limit}` : `Show all ${items.length}`);
    this.table.hidden = items.length === 0;
    this.empty.hidden = items.length > 0;
    follow(
      this.body,
      this.isOpen ? items : items.slice(0, this.limit),
      this.keyOf,
      (item) => el('tr', {}, ...this.columns.map((column) => cell(column, column.make?.(item)))),
      (row, item) => {
        this.columns.forEach((column, i) => column.of && put(row.children[i], column.of(item)));
        decorate(row, item);
      },
    );
  }
}

const classOf = (column) => [column.number && 'number', column.wide && 'wide', column.allTables && 'all-tables'].filter(Boolean).join(' ') || null;

function cell(column, content) {
  const attributes = {
    scope: column.head ? 'row' : null,
    class: classOf(column),
    'data-label': column.label,
  };
  return el(column.head ? 'th' : 'td', attributes, content);
}

function put(place, content) {
  if (content instanceof Node) {
    place.replaceChildren(content);
  } else {
    text(place, content);
  }
}

/** Shows why a panel is empty or stale; null clears the message. */
export function notice(name, kind, message) {
  for (const place of document.querySelectorAll(`[data-for="${name}"]`)) {
    place.hidden = !message;
    if (message) {
      place.dataset.kind = kind;
      text(place, message);
    }
  }
}
