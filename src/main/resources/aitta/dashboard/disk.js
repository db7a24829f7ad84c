// What fills the disk. Sampling keeps a thread of each node busy for two seconds, so this panel never polls.

import { ask } from './api.js';
import { byId, el, follow, ListTable, notice, text } from './dom.js';
import { bytes, clock, count, number, plural, visible, words } from './format.js';

const ENTRIES = 10;
const NAMED_PARTITIONS = 3;

const size = (label, field) => ({ label, number: true, of: (one) => bytes(one[field]) });
const SPACE = [size('Store', 'store_bytes'), size('Binlogs', 'binlog_bytes'), size('Indexes', 'index_bytes')];

const percent = (part, whole) => `${count((100 * number(part)) / number(whole))} %`;
const free = (disk) => `${bytes(disk.free_bytes)} of ${bytes(disk.total_bytes)}${disk.full ? ' (full)' : ''}`;
const inTable = (one, name) => el('span', {}, name, el('span', { class: 'quiet' }, ` in ${one.table}`));
const expiry = (millis) => (number(millis) === 0 ? 'never' : new Date(number(millis)).toLocaleString('en-GB'));

function list(name, caption, keyOf, columns) {
  const table = el('table', { id: `disk-${name}` });
  byId('disk-lists').append(el('div', {}, el('div', { class: 'scroller' }, table)));
  return new ListTable(table, columns, { caption, keyOf, empty: `No ${name}.` });
}

function summary(data) {
  const keys = `${plural(number(data.total?.keys), 'key')} with ${bytes(data.total?.bytes)} before compression`;
  return data.exact ? `${keys}, all read` : `about ${keys}, estimated from a sample of ${plural(number(data.rows_read), 'row')}`;
}

function gaps(data) {
  const silent = data.silent_nodes?.length > 0 ? `The disks of ${data.silent_nodes.join(', ')} are missing: no response. ` : '';
  const unsampled = number(data.unsampled_partition_count);
  const named = Object.entries(data.unsampled_partitions ?? {})
    .slice(0, NAMED_PARTITIONS)
    .map(([partition, reason]) => `${partition}: ${reason}`);
  return silent + (unsampled > 0 ? `The keys of ${plural(unsampled, 'partition')} are missing (${named.join('; ')}${unsampled > named.length ? '; …' : ''}).` : '');
}

export class DiskUsage {
  constructor() {
    this.nodes = list('nodes', 'The disk space of each node', (one) => one.node, [
      { label: 'Node', head: true, of: (one) => one.node },
      ...SPACE,
      { label: 'Free', number: true, of: (one) => (one.disks ?? []).map(free).join(', ') },
    ]);
    this.tables = list('tables', 'The disk space of the largest tables, in all replicas', (one) => one.table, [
      { label: 'Table', head: true, of: (one) => one.table },
      ...SPACE,
    ]);
    this.prefixes = list('prefixes', 'The largest key prefixes', (one) => `${one.table} ${one.prefix}`, [
      { label: 'Prefix', head: true, wide: true, make: (one) => inTable(one, one.prefix ? this.opener(one) : 'all keys') },
      size('Size', 'bytes'),
      { label: 'Share', number: true, of: (one) => one.share },
      { label: 'Keys', number: true, of: (one) => count(one.keys) },
      { label: 'Never expires', number: true, of: (one) => percent(one.never_expiring_bytes, one.bytes) },
    ]);
    // Long keys are shortened, so two may look the same.
    this.keys = list('keys', 'The largest keys that were read', (one) => one.rank, [
      { label: 'Largest key', head: true, wide: true, of: (one) => inTable(one, el('code', {}, visible(one.key))) },
      { label: 'Type', of: (one) => words(one.type.replace('VALUE_TYPE_', '')) },
      size('Size', 'bytes'),
      { label: 'Expires', of: (one) => expiry(one.expires_at_millis) },
    ]);
    byId('disk-table').addEventListener('change', () => this.select(byId('disk-table').value, ''));
    byId('disk-form').addEventListener('submit', (event) => {
      event.preventDefault();
      this.measure();
    });
  }

  offer(tables) {
    const option = (name) => el('option', { value: name }, name || 'all tables');
    follow(byId('disk-table'), ['', ...tables.map((table) => table.name)], (name) => name, option, () => {});
  }

  select(table, prefix) {
    byId('disk-table').value = table;
    byId('disk-prefix').value = prefix;
    byId('disk-prefix').disabled = table === '';
  }

  opener({ table, prefix }) {
    const onclick = () => {
      this.select(table, prefix);
      this.measure();
    };
    return el('button', { type: 'button', class: 'key', title: 'Measure only the keys with this prefix', onclick }, prefix);
  }

  async measure() {
    const button = byId('disk-measure');
    if (button.ariaDisabled === 'true') {
      return;
    }
    // A disabled button would lose the focus.
    button.ariaDisabled = 'true';
    text(byId('disk-summary'), 'measuring…');
    try {
      this.show(await ask('disk-usage', { table: byId('disk-table').value, prefix: byId('disk-prefix').value, limit: ENTRIES }));
    } catch (failure) {
      const isDenied = failure.kind === 'denied' || failure.kind === 'forbidden';
      byId('disk-lists').hidden = true;
      text(byId('disk-summary'), '');
      notice('disk', isDenied ? 'quiet' : 'bad', isDenied ? `Only administrators of all tables may see this (${failure.message}).` : failure.message);
    } finally {
      button.ariaDisabled = null;
    }
  }

  show(data) {
    text(byId('disk-summary'), `as of ${clock(Date.now())}: ${summary(data)}`);
    notice('disk', 'bad', gaps(data));
    byId('disk-lists').hidden = false;
    this.nodes.show(data.nodes ?? []);
    this.tables.show((data.tables ?? []).slice(0, ENTRIES));
    this.prefixes.show((data.prefixes ?? []).map((one) => ({ ...one, share: percent(one.bytes, data.total.bytes) })));
    this.keys.show((data.largest_keys ?? []).map((one, rank) => ({ ...one, rank })));
  }
}
