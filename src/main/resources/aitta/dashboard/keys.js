// The key browser. It reads from the nearest replicas, and shows what it gets as text only.

import { ask, ApiError } from './api.js';
import { attribute, byId, el, follow, ListTable, notice } from './dom.js';
import { ElementPages } from './elements.js';
import { bytes, count, span, visible } from './format.js';
import { facts } from './map.js';

const PAGE = 50;
/** To see more, search by prefix. */
const MAX_KEYS = 1000;

const isString = (one) => one.type === 'string';
const shown = (one) => (isString(one) ? [one.value] : (one.elements ?? [])).map((text) => visible(text)).join(', ');
const isPartial = (one) => one.fields > (one.elements ?? []).length;
const length = (one) => `${count(one.fields)} ${Number(one.fields) === 1 ? 'element' : 'elements'}`;

export class KeyBrowser {
  constructor() {
    this.table = byId('keys-table');
    this.prefix = byId('keys-prefix');
    this.more = byId('keys-more');
    this.detail = byId('keys-detail');
    this.list = new ListTable(
      byId('keys-list'),
      [
        { label: 'Key', head: true, wide: true, of: (one) => this.#button(one) },
        { label: 'Value', wide: true, of: (one) => el('code', { class: 'cut' }, shown(one) + (one.shortened || isPartial(one) ? '…' : '')) },
        { label: 'Type', of: (one) => one.type },
        { label: 'Size', number: true, of: (one) => (isString(one) ? bytes(one.value_size) : length(one)) },
        { label: 'Expires', number: true, of: (one) => (one.remaining_millis === undefined ? 'never' : `in ${span(one.remaining_millis)}`) },
      ],
      { caption: 'Keys', keyOf: (one) => one.key, empty: 'No keys with this prefix.' },
    );
    this.list.empty.hidden = true;
    this.list.table.hidden = true;
    this.asked = 0;
    byId('keys-form').addEventListener('submit', (event) => {
      event.preventDefault();
      this.#look();
    });
    this.more.addEventListener('click', () => this.#page());
    this.#show(null);
  }

  /** The tables that there are to choose from. The first is preselected, so the system tables come last. */
  offer(tables) {
    const isSystem = (table) => Number(table.name.startsWith('_'));
    follow(this.table, [...tables].sort((a, b) => isSystem(a) - isSystem(b)), (table) => table.name, (table) => el('option', { value: table.name }, table.name), () => {});
  }

  #look() {
    this.keys = [];
    this.next = '';
    this.query = { table: this.table.value, prefix: this.prefix.value, limit: PAGE };
    this.#show(null);
    this.#page();
  }

  async #page() {
    const sequence = ++this.asked;
    notice('keys', '', null);
    attribute(this.more, 'disabled', true);
    try {
      const response = await ask('scan', { ...this.query, ordered: true, after: this.next });
      if (sequence !== this.asked) {
        return; // Something else was asked meanwhile.
      }
      this.keys.push(...(response.keys ?? []));
      this.next = response.next ?? '';
      this.list.show(this.keys);
    } catch (failure) {
      if (!(failure instanceof ApiError)) {
        throw failure;
      }
      const missing = failure.kind === 'missing';
      notice('keys', missing ? 'quiet' : 'bad', missing ? 'This node has no key browser (aitta/v1/scan).' : failure.message);
      this.told?.(failure);
    }
    const full = this.keys.length >= MAX_KEYS;
    this.more.hidden = !this.next || full;
    attribute(this.more, 'disabled', null);
    if (full && this.next) {
      notice('keys', 'quiet', `Only the first ${count(MAX_KEYS)} keys are shown; enter a longer prefix to see others.`);
    }
  }

  #button(one) {
    return el('button', { type: 'button', class: 'key', onclick: () => this.#show(one) }, visible(one.key) || '(empty)');
  }

  #show(one) {
    if (!one) {
      this.detail.replaceChildren(el('p', { class: 'quiet' }, 'Choose a key to see more of it.'));
      return;
    }
    const cut = one.shortened ? [el('p', { class: 'quiet' }, `Only the beginning of ${bytes(one.value_size)} is shown; “aitta get” shows the whole value.`)] : [];
    this.detail.replaceChildren(
      el('h3', {}, 'Key'),
      el('pre', {}, visible(one.key)),
      facts([
        ['Table', this.query.table],
        ['Version', one.version],
        ['Type', one.type],
        ['Size', isString(one) ? `${count(one.value_size)} bytes` : length(one)],
        ['Expires', one.remaining_millis === undefined ? 'never' : `in ${span(one.remaining_millis)}`],
      ]),
      el('h3', {}, isString(one) ? 'Value' : 'Elements'),
      isString(one) ? el('pre', {}, shown(one)) : new ElementPages(this.query.table, one, (failure) => this.told?.(failure)).element,
      ...cut,
    );
    // On a narrow screen, the details are below the list.
    this.detail.scrollIntoView({ block: 'nearest', behavior: 'instant' });
  }
}
