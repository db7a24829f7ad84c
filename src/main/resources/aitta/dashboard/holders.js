// What clients hold in a table: locks, leases, snapshots and watches. A listing reads all partitions, so this panel never polls.

import { ApiError, ask, query } from './api.js';
import { attribute, byId, closeButton, el, ListTable, notice, offerTables, text } from './dom.js';
import { base64Of, clock, count, keyText, millis, number, printable, span } from './format.js';
import { facts } from './map.js';

/**
 * The messages of the .proto files in JSON, where 64-bit numbers are strings, and bytes are base64.
 * @typedef {{user?: string, address?: string, process?: string}} Owner
 * @typedef {{claim: {id: string, holder: string}, owner?: Owner, since_millis: string}} Claimant
 * @typedef {{owner?: Owner, since_millis: string}} Open
 * @typedef {{remaining_millis: string}} Timed
 * @typedef {Timed & {key: string, holder: Claimant, token: string, waiters: number, is_ending: boolean}} Lock
 * @typedef {Open & Timed & {lease: string, holder: string, lease_millis: number, max_keys: number}} Lease
 * @typedef {Open & Timed & {id: string, for_watch: boolean}} Snapshot
 * @typedef {Open & {node: string, key?: string, prefix?: string, starting: boolean, lag_entries?: string, lag_millis?: string}} Watch
 * @typedef {'locks' | 'leases' | 'snapshots' | 'watches'} Kind
 * @typedef {{cursor: string, paused_millis?: string, silent_nodes?: string[]}} Page
 * @typedef {Page & Record<Kind, object[]>} ListPage
 * @typedef {Page & {lock?: Lock, waiters: Claimant[], lease?: Lease, keys?: string[]}} DetailPage
 * @typedef {{limit: number, cursor: string}} PageRequest
 * @typedef {(label: string, path: string, request?: object) => Element} Opener makes a button for the details
 */

/**
 * @template T
 * @typedef {{label: string, head?: boolean, wide?: boolean, number?: boolean, of?: (one: T) => string | Node, make?: (one: T) => Node}} Column
 */

const PAGE = 100;
/** The command line lists all. */
const MAX_ROWS = 1000;

/** @param {string} at */
const since = (at) => (number(at) === 0 ? '–' : new Date(number(at)).toLocaleString('en-GB'));
/** @param {string} remaining */
const ends = (remaining) => (number(remaining) === 0 ? 'now' : `in ${span(remaining)}`);
/** @param {Owner} owner */
const ownerOf = (owner = {}) => [owner.user, owner.address, owner.process].filter(Boolean).map(printable).join(', ');

/**
 * A holder without a name is known by its user, host and process.
 * @param {string} name
 * @param {Owner} [owner]
 */
function holderOf(name, owner) {
  const who = ownerOf(owner);
  return name && who ? `${printable(name)} (${who})` : printable(name) || who || 'unknown';
}

/** @param {Claimant} one */
const claimant = ({ claim, owner }) => holderOf(claim.holder, owner);
/** @param {Watch} one */
const watched = (one) => (one.key !== undefined ? keyText(one.key) : one.prefix ? `${keyText(one.prefix)}…` : 'all keys');
/** @type {(value: string | undefined, format: (value: string) => string) => string} */
const known = (value, format) => (value === undefined ? 'unknown' : format(value));
/** @type {Column<Open>} */
const OWNER = { label: 'Owner', wide: true, of: (one) => ownerOf(one.owner) || '–' };
/** @type {Column<Open>} */
const SINCE = { label: 'Since', of: (one) => since(one.since_millis) };
/** @type {Column<Timed>} */
const ENDS = { label: 'Ends', number: true, of: (one) => ends(one.remaining_millis) };

/**
 * Why locks are not granted, and which nodes a listing lacks; empty if there is nothing to say.
 * @param {Page} page
 */
function caveats({ paused_millis, silent_nodes = [] }) {
  const paused = `Locks that a drop, a restore or a forced recovery has destroyed are paused for up to ${span(paused_millis)} from that event.`;
  return [number(paused_millis) > 0 && paused, silent_nodes.length > 0 && `The list may be incomplete: no response from ${silent_nodes.join(', ')}.`].filter(Boolean).join(' ');
}

/**
 * The name of a kind is also that of its path, and of the list in its response.
 * @param {Opener} opener
 * @returns {{locks: Column<Lock>[], leases: Column<Lease>[], snapshots: Column<Snapshot>[], watches: Column<Watch>[]}}
 */
const columns = (opener) => ({
  locks: [
    { label: 'Lock', head: true, wide: true, make: (one) => opener(keyText(one.key), 'locks/describe', { key: one.key }) },
    { label: 'Holder', wide: true, of: (one) => claimant(one.holder) + (one.is_ending ? ', ending' : '') },
    { label: 'Since', of: (one) => since(one.holder.since_millis) },
    ENDS,
    { label: 'Waiters', number: true, of: (one) => count(one.waiters) },
  ],
  leases: [
    { label: 'Lease', head: true, wide: true, make: (one) => opener(one.lease, `leases/${one.lease}/describe`) },
    { label: 'Holder', wide: true, of: (one) => holderOf(one.holder, one.owner) },
    SINCE,
    ENDS,
    { label: 'Keys, at most', number: true, of: (one) => count(one.max_keys) },
  ],
  snapshots: [{ label: 'Snapshot', head: true, wide: true, of: (one) => one.id + (one.for_watch ? ' (for a watch)' : '') }, OWNER, SINCE, ENDS],
  watches: [
    { label: 'Keys', head: true, wide: true, of: (one) => el('code', {}, watched(one)) },
    OWNER,
    { label: 'Node', of: (one) => one.node },
    SINCE,
    { label: 'Lag entries', number: true, of: (one) => (one.starting ? 'starting' : known(one.lag_entries, count)) },
    { label: 'Lag', number: true, of: (one) => known(one.lag_millis, millis) },
  ],
});

/** @param {Lock} [lock] */
function lockDetails(lock) {
  if (!lock) {
    return [el('p', {}, 'Nobody holds this lock now.')];
  }
  const { holder } = lock;
  return [
    el('h3', {}, 'Lock'),
    el('pre', {}, keyText(lock.key)),
    facts([
      ['Holder', claimant(holder)],
      ['Claim', printable(holder.claim.id)],
      ['Token', lock.token],
      ['Since', since(holder.since_millis)],
      ['Ends', `${ends(lock.remaining_millis)}${lock.is_ending ? '; it can no longer be renewed' : ', unless it is renewed'}`],
    ]),
    el('h3', {}, `Waiters: ${count(lock.waiters)}`),
  ];
}

/** @param {Lease} lease */
const leaseDetails = (lease) => [
  el('h3', {}, 'Lease'),
  el('pre', {}, lease.lease),
  facts([
    ['Holder', holderOf(lease.holder, lease.owner)],
    ['Duration', span(lease.lease_millis)],
    ['Since', since(lease.since_millis)],
    ['Ends', ends(lease.remaining_millis) + (number(lease.remaining_millis) > 0 ? ', unless it is renewed' : '')],
  ]),
  el('h3', {}, 'Keys'),
];

/**
 * The pages of one listing. After `drop`, it shows nothing more.
 * @template {Page} P
 */
class Pages {
  /**
   * @param {(request: PageRequest) => Promise<P>} read
   * @param {(page: P) => number} show returns how many rows are shown now
   * @param {(failure: ApiError) => void} fail
   */
  constructor(read, show, fail) {
    this.read = read;
    this.show = show;
    this.fail = fail;
    this.cursor = '';
    this.more = el('button', { type: 'button', class: 'more', hidden: true, onclick: () => this.next() }, 'More');
    this.full = el('p', { class: 'quiet', hidden: true }, `Only the first ${count(MAX_ROWS)} are shown; the command line lists all.`);
    this.element = el('div', {}, this.more, this.full);
    this.next();
  }

  drop() {
    this.isDropped = true;
    this.element.remove();
  }

  async next() {
    if (this.isReading) {
      return;
    }
    this.isReading = true;
    try {
      const page = await this.read({ limit: PAGE, cursor: this.cursor });
      if (!this.isDropped) {
        const isFull = this.show(page) >= MAX_ROWS;
        this.cursor = page.cursor;
        this.more.hidden = !page.cursor || isFull;
        this.full.hidden = !page.cursor || !isFull;
      }
    } catch (failure) {
      if (!(failure instanceof ApiError)) {
        throw failure;
      }
      if (!this.isDropped) {
        this.fail(failure);
      }
    } finally {
      this.isReading = false;
    }
  }
}

export class Holders {
  /** @param {(failure: ApiError) => void} told */
  constructor(told) {
    this.told = told;
    this.table = /** @type {HTMLSelectElement} */ (byId('holders-table'));
    this.kind = /** @type {HTMLSelectElement} */ (byId('holders-kind'));
    this.prefix = /** @type {HTMLInputElement} */ (byId('holders-prefix'));
    this.detail = /** @type {HTMLElement} */ (byId('holders-detail'));
    this.rows = /** @type {HTMLElement} */ (byId('holders-rows'));
    const form = /** @type {HTMLFormElement} */ (byId('holders-form'));
    form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.#list();
    });
    [this.table, this.kind].forEach((choice) => choice.addEventListener('change', () => this.#clear()));
    this.#clear();
  }

  /** @param {{name: string}[]} tables */
  offer(tables) {
    offerTables(this.table, tables);
  }

  /**
   * Shows the lease of a key. It lists no leases, which needs a grant for the whole table.
   * @param {string} table
   * @param {string} lease
   */
  showLease(table, lease) {
    this.table.value = table;
    this.kind.value = 'leases';
    this.#clear();
    this.#describe(`leases/${lease}/describe`);
    this.detail.focus();
  }

  /** @param {string} rest */
  #path(rest) {
    return `tables/${encodeURIComponent(this.table.value)}/${rest}`;
  }

  #clear() {
    this.listing?.drop();
    this.description?.drop();
    this.rows.replaceChildren();
    this.detail.hidden = true;
    attribute(this.prefix, 'disabled', this.kind.value !== 'locks');
    notice('holders', '', null);
    text(byId('holders-summary'), 'read on request');
  }

  #list() {
    this.#clear();
    const kind = /** @type {Kind} */ (this.kind.value);
    const table = el('table', { id: 'holders-list' });
    this.rows.append(el('div', { class: 'scroller' }, table));
    /** @type {Opener} */
    const opener = (label, path, request) => el('button', { type: 'button', class: 'key', onclick: () => this.#describe(path, request) }, label);
    const list = new ListTable(table, columns(opener)[kind], { caption: `The table's ${kind}`, keyOf: (/** @type {object} */ one) => one, empty: `No ${kind}.` });
    /** @type {object[]} */
    const rows = [];
    /** @param {ListPage} page */
    const show = (page) => {
      rows.push(...page[kind]);
      list.show(rows);
      list.empty.hidden ||= Boolean(page.cursor);
      notice('holders', 'quiet', caveats(page));
      text(byId('holders-summary'), `${this.table.value}, as of ${clock(Date.now())}`);
      return rows.length;
    };
    /** @param {ApiError} failure */
    const fail = (failure) => {
      notice('holders', 'bad', failure.message);
      text(byId('holders-summary'), 'the listing has failed');
      this.told(failure);
    };
    text(byId('holders-summary'), 'reading…');
    const path = this.#path(kind);
    const filter = kind === 'locks' ? { prefix: base64Of(this.prefix.value) } : {};
    /** @param {PageRequest} page */
    const read = (page) => (kind === 'locks' || kind === 'leases' ? query(`${path}/list`, { ...filter, ...page }) : ask(path, page));
    this.listing = new Pages(read, show, fail);
    this.rows.append(this.listing.element);
  }

  /**
   * Shows a lock with its waiters, or a lease with its keys.
   * @param {string} path
   * @param {object} request
   */
  #describe(path, request = {}) {
    this.description?.drop();
    const head = el('div', {}, el('p', { class: 'quiet' }, 'reading…'));
    const items = el('ol');
    const problem = el('p', { class: 'notice', 'data-kind': 'bad', hidden: true });
    /** @param {DetailPage} page */
    const show = (page) => {
      problem.hidden = true;
      head.replaceChildren(...(page.lease ? leaseDetails(page.lease) : lockDetails(page.lock)), el('p', { class: 'quiet' }, caveats(page)));
      const lines = page.keys?.map((key) => el('code', {}, keyText(key))) ?? page.waiters.map((one) => `${claimant(one)}, since ${since(one.since_millis)}`);
      items.append(...lines.map((line) => el('li', {}, line)));
      if (page.lease && !page.cursor && items.children.length === 0) {
        head.append(el('p', { class: 'quiet' }, 'It has no keys that you may read.'));
      }
      return items.children.length;
    };
    /** @param {ApiError} failure */
    const fail = (failure) => {
      if (items.children.length === 0) {
        head.replaceChildren();
      }
      problem.hidden = false;
      text(problem, failure.message);
      this.told(failure);
    };
    this.description = new Pages((page) => query(this.#path(path), { ...request, ...page }), show, fail);
    const close = () => {
      this.description?.drop();
      this.detail.hidden = true;
    };
    this.detail.replaceChildren(closeButton(close, document.activeElement), head, items, problem, this.description.element);
    this.detail.hidden = false;
    this.detail.scrollTop = 0;
    this.detail.scrollIntoView({ block: 'nearest', behavior: 'instant' });
  }
}
