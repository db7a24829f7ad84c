// The key browser. It reads from the nearest replicas, and shows what it gets as text only.

import { ask, ApiError, denies, remember, remembered } from './api.js';
import { attribute, byId, closeButton, el, ListTable, notice, offerTables, text } from './dom.js';
import { ElementPages, expiry } from './elements.js';
import { bytes, clock, count, isBinary, number, typed, verbatim, visible } from './format.js';
import { facts } from './map.js';

const PAGE = 50;
/** To see more, search by prefix. */
const MAX_KEYS = 1000;
/** The last search is kept in the tab's storage, and not in the address, because a prefix may be confidential. */
const SEARCH = 'aitta-key-search';

const isString = (one) => one.type === 'string';
const shown = (one) => (isString(one) ? [one.value] : (one.elements ?? [])).map(verbatim).map(visible).join(', ');
const isPartial = (one) => one.fields > (one.elements ?? []).length;
const length = (one) => `${count(one.fields)} ${Number(one.fields) === 1 ? 'element' : 'elements'}`;

/** A key vanishes with its lease or after its time to live, whichever ends first. */
function expires(one) {
  if (!one.lease) {
    return expiry(one.expiresAt);
  }
  return one.expiresAt === undefined ? 'with its lease' : el('span', {}, expiry(one.expiresAt), ', or with its lease');
}

export class KeyBrowser {
  /** @param showLease is called with a table and the id of a lease */
  constructor(showLease) {
    this.showLease = showLease;
    this.table = byId('keys-table');
    this.prefix = byId('keys-prefix');
    this.more = byId('keys-more');
    this.detail = byId('keys-detail');
    this.list = new ListTable(
      byId('keys-list'),
      [
        { label: 'Key', head: true, wide: true, make: (one) => this.#button(one) },
        { label: 'Value', wide: true, of: (one) => el('code', { class: 'cut' }, shown(one) + (one.shortened || isPartial(one) ? '…' : '')) },
        { label: 'Type', of: (one) => one.type },
        { label: 'Size', number: true, of: (one) => (isString(one) ? bytes(one.value_size) : length(one)) },
        { label: 'Expires', number: true, of: expires },
      ],
      { caption: 'Keys', keyOf: (one) => one.key, empty: 'No keys with this prefix.' },
    );
    this.asked = 0;
    this.toRestore = new URLSearchParams(remembered(SEARCH));
    byId('keys-form').addEventListener('submit', (event) => {
      event.preventDefault();
      this.#look();
    });
    this.table.addEventListener('change', () => this.#clear());
    this.more.addEventListener('click', () => this.#page());
    this.#clear();
  }

  /** The tables that there are to choose from. */
  offer(tables) {
    offerTables(this.table, tables);
    if (this.toRestore && tables.length > 0) {
      const { table, prefix } = Object.fromEntries(this.toRestore);
      this.toRestore = null;
      if (tables.some(({ name }) => name === table)) {
        this.table.value = table;
        this.prefix.value = prefix;
        this.#look();
      }
    }
  }

  /** Removes the results, and ignores those that are still on their way. */
  #clear() {
    this.asked++;
    this.keys = [];
    this.next = '';
    this.list.show([]);
    this.list.empty.hidden = true;
    this.more.hidden = true;
    notice('keys', '', null);
    text(byId('keys-summary'), 'read only');
    this.#show(null);
  }

  #look() {
    this.#clear();
    remember(SEARCH, String(new URLSearchParams({ table: this.table.value, prefix: this.prefix.value })));
    this.query = { table: this.table.value, prefix: typed(this.prefix.value), limit: PAGE };
    text(byId('keys-summary'), 'searching…');
    this.#page();
  }

  async #page() {
    const sequence = ++this.asked;
    // A response is dropped if something else was asked meanwhile.
    try {
      const response = await ask('scan', { ...this.query, ordered: true, after: this.next });
      if (sequence === this.asked) {
        this.#add(response);
      }
    } catch (failure) {
      if (!(failure instanceof ApiError)) {
        throw failure;
      }
      if (sequence === this.asked) {
        this.#fail(failure);
      }
    }
  }

  #add({ keys = [], next = '' }) {
    const now = Date.now();
    const first = this.keys.length;
    const hadFocus = document.activeElement === this.more;
    if (!this.next) {
      text(byId('keys-summary'), `${this.query.table}, as of ${clock(now)}`);
    }
    this.keys.push(...keys.map((one) => ({ ...one, expiresAt: one.remaining_millis === undefined ? undefined : now + number(one.remaining_millis) })));
    this.next = next;
    this.list.show(this.keys);
    const full = this.keys.length >= MAX_KEYS;
    this.more.hidden = !next || full;
    notice('keys', 'quiet', full && next ? `Only the first ${count(MAX_KEYS)} keys are shown; enter a longer prefix to see others.` : null);
    if (hadFocus) {
      const buttons = this.list.body.querySelectorAll('.key');
      buttons[Math.min(first, buttons.length - 1)]?.focus();
    }
  }

  #fail(failure) {
    const missing = failure.kind === 'missing';
    notice('keys', missing ? 'quiet' : 'bad', missing ? 'This node has no key browser (aitta/v1/scan).' : failure.message);
    if (this.keys.length === 0) {
      text(byId('keys-summary'), 'the search has failed');
    }
    if (denies(failure)) {
      remember(SEARCH, ''); // Otherwise each reload would ask for a token.
    }
    this.told?.(failure);
  }

  #button(one) {
    return el('button', { type: 'button', class: 'key', onclick: (event) => this.#show(one, event.currentTarget) }, visible(one.key) || '(empty)');
  }

  #show(one, opener) {
    attribute(this.detail, 'data-empty', !one);
    if (!one) {
      this.detail.replaceChildren(el('p', { class: 'quiet' }, 'Choose a key to see more of it.'));
      return;
    }
    const cut = one.shortened ? [el('p', { class: 'quiet' }, `Only the beginning of ${bytes(one.value_size)} is shown; “aitta get” shows the whole value.`)] : [];
    const binary = isString(one) && isBinary(one.value) ? [el('p', { class: 'quiet' }, 'The value is not plain text: \\xff stands for a byte, and \\\\ for a backslash.')] : [];
    this.detail.replaceChildren(
      closeButton(() => this.#show(null), opener),
      el('h3', {}, 'Key'),
      el('pre', {}, visible(one.key)),
      facts([
        ['Table', this.query.table],
        ['Version', one.version],
        ['Type', one.type],
        ['Size', isString(one) ? `${count(one.value_size)} bytes` : length(one)],
        ['Lease', one.lease && el('button', { type: 'button', class: 'key', onclick: () => this.showLease(this.query.table, one.lease) }, one.lease)],
        ['Expires', expires(one)],
      ]),
      el('h3', {}, isString(one) ? 'Value' : 'Elements'),
      isString(one) ? el('pre', {}, verbatim(one.value)) : new ElementPages(this.query.table, one, (failure) => this.told?.(failure)).element,
      ...cut,
      ...binary,
    );
    this.detail.scrollTop = 0;
    this.detail.scrollIntoView({ block: 'nearest', behavior: 'instant' });
  }
}
