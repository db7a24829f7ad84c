// The elements of one collection, as a table with a page at a time.

import { ask, ApiError } from './api.js';
import { attribute, el, ListTable, text } from './dom.js';
import { bytes, count, number, plural, span, verbatim } from './format.js';

const PAGE = 50;

const timeLeft = (at) => (at > Date.now() ? `in ${span(at - Date.now())}` : 'expired');

/** A time to live that counts down. @param at in Unix milliseconds; undefined: never */
export const expiry = (at) => (at === undefined ? 'never' : el('span', { role: 'timer', 'data-expires': at }, timeLeft(number(at))));

export function tickExpiries() {
  document.querySelectorAll('[data-expires]').forEach((timer) => text(timer, timeLeft(number(timer.dataset.expires))));
}

/** An item as text. A shortened one says how large it is. */
function item(one) {
  const rest = one.shortened ? el('span', { class: 'quiet' }, `… (${bytes(one.size)})`) : null;
  return number(one.size) === 0 ? el('span', { class: 'quiet' }, '(empty)') : el('code', {}, verbatim(one.text), rest);
}

function fields({ items, items_left_out }) {
  const pairs = items.slice(1).map((one, i) => el(i % 2 === 0 ? 'dt' : 'dd', {}, item(one)));
  const rest = items_left_out > 0 ? el('p', { class: 'quiet' }, `and ${plural(items_left_out / 2, 'more field')}`) : null;
  return el('div', {}, el('dl', {}, ...pairs), rest);
}

const column = (label, at, more = { wide: true }) => ({ label, ...more, of: (one) => item(one.items[at]) });
const position = (label) => ({ label, number: true, of: (one) => count(one.position) });
const expires = (one) => expiry(one.expires_at_millis);

const COLUMNS = {
  hash: [column('Field', 0), column('Value', 1), { label: 'Expires', number: true, of: expires }],
  list: [position('Index'), column('Value', 0)],
  set: [column('Member', 0)],
  zset: [position('Rank'), column('Member', 0), column('Score', 1, { number: true })],
  array: [column('Index', 0, { number: true }), column('Value', 1)],
  'ReJSON-RL': [column('Document', 0)],
  stream: [column('ID', 0, {}), { label: 'Fields', wide: true, of: fields }],
};

export class ElementPages {
  /** @param key as the scan has returned it; @param told is called with a failure */
  constructor(table, key, told) {
    Object.assign(this, { query: { table, key: key.key, limit: PAGE }, size: number(key.fields), told, next: null });
    /** Where the pages up to the shown one begin. Cursors only lead forward. */
    this.trail = [];
    this.range = el('span', { class: 'quiet', id: 'elements-range', role: 'status' }, 'reading…');
    this.back = el('button', { type: 'button', id: 'elements-previous', onclick: () => this.#go(this.trail.slice(0, -1)) }, 'Previous');
    this.forth = el('button', { type: 'button', id: 'elements-next', onclick: () => this.#go([...this.trail, this.next]) }, 'Next');
    this.problem = el('p', { class: 'notice', 'data-kind': 'bad', hidden: true });
    this.rows = el('div');
    this.element = el('div', { class: 'elements' }, el('div', { class: 'pager' }, this.range, this.back, this.forth), this.problem, this.rows);
    this.#enable();
    this.#go([{ after: '', position: 0 }]);
  }

  async #go(trail) {
    if (this.reading) {
      return;
    }
    this.reading = true;
    try {
      const { after, position } = trail.at(-1);
      const page = await ask('elements', { ...this.query, after });
      this.problem.hidden = true;
      this.next = page.next ? { after: page.next, position: position + page.elements.length } : null;
      // An empty page does not replace the one before it.
      if (page.elements.length > 0 || this.trail.length === 0) {
        this.trail = trail;
        this.#show(page, position);
      }
    } catch (failure) {
      if (!(failure instanceof ApiError)) {
        throw failure;
      }
      this.problem.hidden = false;
      text(this.problem, failure.message);
      if (this.trail.length === 0) {
        text(this.range, '');
      }
      this.told(failure);
    } finally {
      this.reading = false;
      this.#enable();
    }
  }

  #enable() {
    const focused = document.activeElement;
    attribute(this.back, 'disabled', this.trail.length <= 1);
    attribute(this.forth, 'disabled', !this.next);
    // A disabled button would drop the keyboard's focus.
    if (focused?.disabled && this.element.contains(focused)) {
      (focused === this.forth ? this.back : this.forth).focus();
    }
  }

  #show({ type, elements }, first) {
    const table = el('table', { id: 'elements-table' });
    this.rows.replaceChildren(el('div', { class: 'rows', tabindex: 0, role: 'group', 'aria-label': 'Elements' }, table));
    new ListTable(table, COLUMNS[type], { caption: 'Elements', keyOf: (one) => one.position, empty: 'It has no elements.' }).show(
      elements.map((one, i) => ({ ...one, position: first + i })),
    );
    const last = first + elements.length;
    // The size is from the time of the search.
    text(this.range, elements.length > 0 ? `${count(first + 1)}–${count(last)} of ${count(Math.max(last, this.size))}` : '');
  }
}
