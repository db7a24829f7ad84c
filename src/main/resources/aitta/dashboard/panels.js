// The panels that are lists: nodes, tables, migrations, the top lists, the slow log.

import { attribute, byId, el, follow, ListTable, text } from './dom.js';
import { bytes, clock, count, cpu, latency, millis, number, plural, rate, roundMillis, short, span, visible, words } from './format.js';
import { COORDINATOR, figureOf, isLive, isSplitting, isTroubled, labelOf, MANY, nameOf, replicasOf, sizeOf, slotsOf, stateOf } from './model.js';

const UNKNOWN = '–';

const known = (value, format) => (value === undefined || value === null ? UNKNOWN : format(value));

export const nodeButton = (node, choose) => el('button', { type: 'button', class: 'key', title: 'Show its replicas', onclick: () => choose(node.id) }, node.id);

// ---- nodes -------------------------------------------------------------------------------------------------------------

/** A usage bar, with a text beside it. */
function usage(label, used, whole, said) {
  if (!(used > 0 && whole > 0)) {
    return UNKNOWN;
  }
  const meter = el('meter', { min: 0, max: 100, high: 85, low: 70, optimum: 0, value: Math.round((100 * used) / whole), 'aria-label': label });
  return el('span', { class: 'usage', title: `${bytes(used)} of ${bytes(whole)}` }, meter, ` ${said}`);
}

const memory = (process) => usage('memory used', process?.resident_bytes, process?.memory_limit_bytes, bytes(process?.resident_bytes));

const disk = ({ diskBytes, diskFreeBytes }) => usage('disk used', diskBytes - diskFreeBytes, diskBytes, `${bytes(diskFreeBytes)} free`);

function state(node) {
  const fault = node.fault && isTroubled(node) ? el('span', { class: 'state', 'data-fault': true, title: node.fault_message }, node.fault.replaceAll('_', ' ')) : null;
  const chip = el('span', { class: 'state', 'data-state': node.state, 'data-planned': Boolean(node.maintenance) }, stateOf(node));
  return el('span', { class: 'usage' }, chip, fault);
}

/** @param choose is called with the id of a node that the user wants to see */
export function nodesTable(choose) {
  return new ListTable(
    byId('nodes-table'),
    [
      { label: 'Node', head: true, make: ({ node }) => nodeButton(node, choose) },
      { label: 'State', of: ({ node }) => state(node) },
      { label: 'Version', of: ({ node }) => node.release || UNKNOWN },
      { label: 'Zone', of: ({ node }) => node.zone || UNKNOWN },
      { label: 'Primaries', number: true, of: ({ node }) => `${count(node.primaries)} of ${count(replicasOf(node))}` },
      { label: 'Reads', number: true, allTables: true, of: ({ load }) => known(load?.reads, rate) },
      { label: 'Writes', number: true, allTables: true, of: ({ load }) => known(load?.writes, rate) },
      { label: 'Write p99', number: true, allTables: true, of: ({ load }) => latency(load?.writeP99) },
      { label: 'Lag', number: true, allTables: true, of: ({ load }) => known(load?.maxLag, count) },
      { label: 'CPU', number: true, allTables: true, of: ({ load }) => known(load?.process?.cpu_cores, cpu) },
      { label: 'Memory', allTables: true, of: ({ load }) => memory(load?.process) },
      { label: 'Store', number: true, allTables: true, of: ({ load }) => known(load?.storeBytes, bytes) },
      { label: 'Binlogs', number: true, allTables: true, of: ({ load }) => known(load?.journalBytes, bytes) },
      { label: 'Disk', allTables: true, of: ({ load }) => known(load, disk) },
      { label: 'Up for', number: true, allTables: true, of: ({ load }) => known(load?.uptimeMillis, span) },
    ],
    { caption: 'Nodes', keyOf: ({ node }) => node.id, empty: 'No node is known yet.', limit: MANY },
  );
}

export function showNodes(table, nodes, loads) {
  table.show(
    nodes.map((node) => ({ node, load: loads.get(node.id) })),
    (row, { node }) => attribute(row, 'data-live', String(isLive(node))),
  );
}

// ---- tables ------------------------------------------------------------------------------------------------------------

export function tablesTable() {
  return new ListTable(
    byId('tables-table'),
    [
      { label: 'Table', head: true, of: ({ table }) => table.name },
      { label: 'Partitions', number: true, of: ({ table, counts }) => known(counts?.partitions, figureOf) + (table.partitions_wanted ? ` → ${table.partitions_wanted}` : '') },
      { label: 'Replicas', number: true, of: ({ table }) => count(table.replicas) },
      { label: 'Under-replicated', number: true, of: ({ counts }) => (counts ? figureOf(counts.under_replicated) : UNKNOWN) },
      { label: 'Size', number: true, allTables: true, of: ({ status }) => known(status?.store_bytes, bytes) },
      { label: 'Reads', number: true, allTables: true, of: ({ status }) => known(status?.traffic?.reads_per_second, rate) },
      { label: 'Writes', number: true, allTables: true, of: ({ status }) => known(status?.traffic?.writes_per_second, rate) },
      { label: 'Read p99', number: true, allTables: true, of: ({ status }) => latency(status?.traffic?.read_p99_millis) },
      { label: 'Write p99', number: true, allTables: true, of: ({ status }) => latency(status?.traffic?.write_p99_millis) },
      { label: 'Max lag', number: true, allTables: true, of: ({ status }) => known(status?.max_lag, count) },
      { label: 'Time to live', number: true, of: ({ table }) => timeToLive(table) },
      { label: 'Splits', of: ({ table }) => (table.sharded ? 'auto' : 'manual') },
      { label: 'Cross partitions', number: true, allTables: true, of: ({ status }) => crossing(status?.cross_partition) },
      { label: 'Slots', of: ({ own }) => slotBar(own) },
    ],
    { caption: 'Tables', keyOf: ({ table }) => table.name, empty: 'There is no table.', limit: MANY },
  );
}

/** The share of a table's requests that its coordinator has run. The tooltip has the turns, lock waits and causes. */
function crossing(traffic) {
  if (!traffic || number(traffic.requests) === 0) {
    return '–';
  }
  const share = (requests) => `${((100 * number(requests)) / number(traffic.requests)).toFixed(1)} %`;
  const turns = number(traffic.turns);
  const lines = [
    `${plural(turns, 'turn')}${turns > 0 ? ` of ${millis(number(traffic.turn_micros) / 1000 / turns)}` : ''}, ${plural(number(traffic.lock_waits), 'lock wait')}`,
    ...(traffic.causes ?? []).map((cause) => `${cause.name}: ${share(cause.requests)}`),
  ];
  return el('span', { title: lines.join('\n') }, share(traffic.crossing));
}

/** A table's slots, with a segment for each partition. */
function slotBar(partitions) {
  const segments = partitions.sort((a, b) => a.first_slot - b.first_slot).map((partition) => {
    const size = partition.load ? `, ${bytes(partition.load.store_bytes)}` : '';
    const segment = el('span', { title: `${nameOf(partition)}: slots ${slotsOf(partition)}${size}`, 'data-splitting': isSplitting(partition) ? 'true' : null });
    segment.style.setProperty('flex-grow', partition.last_slot - partition.first_slot + 1);
    return segment;
  });
  return el('span', { class: 'slots', role: 'img', 'aria-label': plural(partitions.length, 'slot range') }, ...segments);
}

function timeToLive(table) {
  const value = number(table.options?.default_time_to_live_millis);
  return value > 0 ? span(value) : 'none';
}

export function showTables(list, tables, info, partitions, counts) {
  const byTable = new Map(tables.map((table) => [table.name, []]));
  partitions.filter((one) => one.partition !== COORDINATOR).forEach((partition) => byTable.get(partition.table)?.push(partition));
  const statuses = new Map((info?.tables ?? []).map((status) => [status.table, status]));
  const countsOf = new Map(Object.entries(counts?.tables ?? {}));
  const rows = tables.map((table) => ({ table, status: statuses.get(table.name), own: byTable.get(table.name), counts: countsOf.get(table.name) }));
  const flag = (row) => (sizeOf(row.counts?.without_quorum) + number(row.status?.without_primary) > 0 ? 'bad' : sizeOf(row.counts?.under_replicated) > 0 ? 'warn' : null);
  if (rows.length > MANY) {
    const urgency = (row) => [null, 'warn', 'bad'].indexOf(flag(row));
    rows.sort((a, b) => urgency(b) - urgency(a) || b.table.partitions - a.table.partitions);
  }
  list.show(rows, (element, row) => attribute(element, 'data-flag', flag(row)));
}

// ---- migrations --------------------------------------------------------------------------------------------------------

const OVER = new Set(['MIGRATION_PHASE_DONE', 'MIGRATION_PHASE_CANCELLED', 'MIGRATION_PHASE_FAILED']);

/** A large cluster moves hundreds of replicas at once. */
const LISTED_MOVES = 6;

export const runningMoves = (data) => (data?.migrations ?? []).filter((one) => !OVER.has(one.phase));

export function showMigrations(data) {
  const running = runningMoves(data).sort((a, b) => number(a.id) - number(b.id));
  const ended = (data.migrations ?? []).filter((one) => OVER.has(one.phase)).sort((a, b) => number(b.ended_millis) - number(a.ended_millis));
  const rest = running.length > LISTED_MOVES ? `; these are the oldest, and “aitta migrations” lists all` : '';
  text(byId('migrations-summary'), `${running.length} in progress${rest}`);
  follow(byId('migrations-list'), running.slice(0, LISTED_MOVES), (one) => one.id, newMigration, updateMigration);
  byId('migrations-ended').hidden = ended.length === 0;
  text(byId('migrations-ended').firstElementChild, `${plural(ended.length, 'migration')} finished`);
  follow(byId('migrations-ended-list'), ended, (one) => one.id, newMigration, updateMigration);
}

function newMigration(one) {
  return el(
    'li',
    { 'data-migration': one.id },
    el('b', { class: 'what' }),
    el('span', { class: 'state phase' }),
    el('progress', { max: 100, 'aria-label': `Progress of migration ${one.id}` }),
    el('span', { class: 'percent number' }),
    el('p', { class: 'quiet how' }),
  );
}

function updateMigration(element, one) {
  const [what, phase, progress, percent, how] = element.children;
  text(what, `${nameOf(one)}  ${way(one)}`);
  text(phase, words(one.phase));
  attribute(phase, 'data-phase', one.phase);
  const done = one.phase === 'MIGRATION_PHASE_DONE' ? 100 : (one.percent ?? 0);
  progress.value = done;
  progress.hidden = OVER.has(one.phase);
  percent.hidden = OVER.has(one.phase);
  text(percent, `${done} %`);
  const copied = number(one.snapshot_bytes) > 0 ? `${bytes(one.received_bytes)} of ${bytes(one.snapshot_bytes)} copied` : null;
  const lag = number(one.lag) > 0 ? `lacks ${plural(number(one.lag), 'entry', 'entries')}` : null;
  const time = OVER.has(one.phase)
    ? `finished ${clock(one.ended_millis)}, took ${span(number(one.ended_millis) - number(one.started_millis))}`
    : `begun ${clock(one.started_millis)}`;
  text(how, [`#${one.id}`, words(one.cause), one.learner ? 'learner' : null, copied, lag, time, one.message].filter(Boolean).join(' · '));
}

function way({ from, to }) {
  return from && to ? `${from} → ${to}` : to ? `new on ${to}` : `away from ${from}`;
}

// ---- top ---------------------------------------------------------------------------------------------------------------

const TOP_LISTS = { keys: 'Key', commands: 'Command', scripts: 'Script', clients: 'Client', users: 'User' };
const TOP_MEASURES = {
  TOP_ORDER_REQUESTS: 'requests_per_second',
  TOP_ORDER_BYTES: 'bytes_per_second',
  TOP_ORDER_TIME: 'execution_millis_per_second',
};

/** As far back as the charts reach. */
const TOP_MEMORY_MILLIS = 15 * 60_000;

export class TopLists {
  constructor() {
    /** The nodes count only the last ten seconds, so the page keeps their responses. */
    this.past = [];
    this.lists = Object.entries(TOP_LISTS).map(([field, label]) => {
      const table = el('table', { id: `top-${field}` });
      const place = el('div', { hidden: true }, el('div', { class: 'scroller' }, table));
      byId('top-lists').append(place);
      const nameOfEntry = (one) => [el('code', {}, visible(one.name)), one.table ? el('span', { class: 'quiet' }, ` in ${one.table}`) : ''];
      const list = new ListTable(
        table,
        [
          { label, head: true, wide: true, of: (one) => el('span', {}, ...nameOfEntry(one)) },
          { label: 'Share', number: true, of: (one) => `${count(100 * one.share)} %` },
          { label: 'Requests', number: true, of: (one) => rate(one.requests_per_second) },
          { label: 'Bytes', number: true, of: (one) => `${bytes(Math.round(number(one.bytes_per_second)))}/s` },
          { label: 'Execution', number: true, of: (one) => `${short(one.execution_millis_per_second)} ms/s` },
        ],
        { caption: `The ${field} with the most load`, keyOf: (one) => `${one.table} ${one.name}`, empty: '' },
      );
      return { field, place, list };
    });
  }

  remember(data, at) {
    this.past = [...this.past.filter((one) => at - one.at < TOP_MEMORY_MILLIS), { data, at }];
  }

  /** @param atPeak whether to show the busiest of the remembered responses instead of the newest */
  show(newest, order, atPeak) {
    const measure = TOP_MEASURES[order];
    const loadOf = (one) => number(one.data.total?.[measure]);
    const peak = atPeak ? this.past.toSorted((a, b) => loadOf(b) - loadOf(a))[0] : undefined;
    const data = peak?.data ?? newest;
    const when = peak ? `the ten seconds before ${clock(peak.at)}, the busiest that this page has seen since ${clock(this.past[0].at)}` : 'the last ten seconds';
    const whole = number(data.total?.[measure]);
    const requests = number(data.total?.requests_per_second);
    const silent = data.silent_nodes?.length > 0 ? `, without ${data.silent_nodes.join(', ')}` : '';
    text(byId('top-summary'), `${requests > 0 ? `about ${short(requests)} requests a second` : 'no requests'} in ${when}${silent}`);
    for (const { field, place, list } of this.lists) {
      const entries = (data[field] ?? []).map((one) => ({ ...one, share: whole > 0 ? number(one[measure]) / whole : 0 }));
      place.hidden = entries.length === 0;
      list.show(entries);
    }
  }
}

// ---- slow log ----------------------------------------------------------------------------------------------------------

const STAGES = ['queue', 'execution', 'journal', 'replication', 'apply'];

/** Of a group, this many requests are listed. */
const LISTED = 20;

function requestsTable() {
  return new ListTable(
    byId('slow-log-table'),
    [
      { label: 'When', head: true, of: (one) => clock(one.wall_time_millis) },
      { label: 'Took', number: true, of: (one) => millis(one.millis) },
      { label: 'Parts', wide: true, of: (one) => parts(one) },
      { label: 'Key', wide: true, of: (one) => el('code', {}, visible(one.key ?? '')) },
      { label: 'Partition', number: true, of: (one) => labelOf(one.partition) ?? UNKNOWN },
      { label: 'Outcome', of: (one) => one.outcome },
      { label: 'Client', of: (one) => senderOf(one) },
      { label: 'Node', of: (one) => one.node },
      { label: 'Request', of: (one) => el('code', { class: 'quiet', title: one.trace_id ? `trace ${one.trace_id}` : null }, one.request_id ?? '') },
    ],
    {
      caption: 'The slowest requests of the group',
      keyOf: (one) => `${one.wall_time_millis} ${one.node} ${one.request_id} ${one.operation} ${one.millis} ${one.key}`,
      empty: 'They have left the slow log.',
    },
  );
}

const senderOf = (one) => visible([one.client, one.user && `as ${one.user}`].filter(Boolean).join(' ')) || UNKNOWN;

/** An entry also stands for the further requests that have waited for the same write. */
const withWaiters = (requests) => requests.reduce((sum, one) => sum + 1 + number(one.further_waiters), 0);

/** The stages of a request, and below them the slow write that it has waited for. */
function parts(one) {
  if (!one.waited_for) {
    return stages(one);
  }
  const further = number(one.further_waiters) > 0 ? `, as did ${count(one.further_waiters)} more` : '';
  return el('div', {}, stages(one), el('div', { class: 'quiet waited' }, `waited for ${visible(one.waited_for)}${further}`));
}

/** A stacked bar of a request's latency by stage. Unaccounted time is shown as "other". */
function stages(one) {
  const total = number(one.millis);
  if (!one.stages || total <= 0) {
    return el('span', { class: 'quiet' }, UNKNOWN);
  }
  const parts = STAGES.map((name) => ({ name, millis: number(one.stages[`${name}_millis`]) }));
  const told = parts.reduce((sum, part) => sum + part.millis, 0);
  parts.push({ name: 'other', millis: Math.max(0, total - told) });
  const whole = Math.max(total, told);
  const bars = parts.map((part) => {
    const bar = el('span', { 'data-part': part.name });
    bar.style.setProperty('width', `${(100 * part.millis) / whole}%`);
    return bar;
  });
  const said = parts.map((part) => `${part.name} ${millis(part.millis)}`).join(', ');
  return el('span', { class: 'stages', role: 'img', 'aria-label': said, title: said }, ...bars);
}

/** The requests by operation and table, the largest group first. In a group, the slowest request is the first. */
function grouped(requests) {
  const groups = new Map();
  for (const one of [...requests].sort((a, b) => b.millis - a.millis)) {
    const key = `${one.operation} ${one.table}`;
    if (!groups.has(key)) {
      groups.set(key, { key, worst: one, requests: [] });
    }
    groups.get(key).requests.push(one);
  }
  return [...groups.values()].sort((a, b) => b.requests.length - a.requests.length);
}

const timesOf = (requests) => requests.map((one) => number(one.wall_time_millis));

export class SlowLog {
  constructor() {
    this.chosen = null;
    this.requests = requestsTable();
    this.groups = new ListTable(
      byId('slow-log-groups'),
      [
        { label: 'Operation', head: true, make: (group) => this.#button(group) },
        { label: 'Table', of: ({ worst }) => worst.table || UNKNOWN },
        { label: 'Count', number: true, of: ({ requests }) => count(withWaiters(requests)) },
        { label: 'Failed', number: true, of: ({ requests }) => count(requests.filter((one) => one.outcome !== 'ok').length) },
        { label: 'Median', number: true, of: ({ requests }) => millis(requests[Math.floor(requests.length / 2)].millis) },
        { label: 'Worst', number: true, of: ({ worst }) => millis(worst.millis) },
        { label: 'Parts of the worst', wide: true, of: ({ worst }) => parts(worst) },
        { label: 'Its key', of: ({ worst }) => el('code', {}, visible(worst.key ?? '')) },
        { label: 'Last', number: true, of: ({ requests }) => clock(Math.max(...timesOf(requests))) },
      ],
      { caption: 'Slow requests by operation and table', keyOf: (group) => group.key, empty: 'No request was slow.' },
    );
    this.groups.table.hidden = true;
  }

  #button({ key, worst }) {
    const toggle = () => {
      this.chosen = this.chosen === key ? null : key;
      this.show(this.data);
      if (this.chosen !== null) {
        // The group opens below all the others, which on a phone is several screens away.
        byId('slow-log-group').scrollIntoView({ block: 'nearest', behavior: 'instant' });
      }
    };
    return el('button', { type: 'button', class: 'key', 'aria-controls': 'slow-log-group', onclick: toggle }, worst.operation);
  }

  show(data) {
    this.data = data;
    const requests = data.requests ?? [];
    const since = requests.length > 0 ? `: ${count(withWaiters(requests))} since ${clock(Math.min(...timesOf(requests)))}` : '';
    const silent = data.silent_nodes?.length > 0 ? `, ${data.silent_nodes.join(', ')} did not respond` : '';
    text(byId('slow-log-summary'), `${data.threshold_millis < 0 ? 'turned off' : `requests over ${roundMillis(data.threshold_millis)}`}${since}${silent}`);
    const groups = grouped(requests);
    this.groups.show(groups, (row, group) => attribute(row.querySelector('button'), 'aria-expanded', String(group.key === this.chosen)));
    byId('slow-log-group').hidden = this.chosen === null;
    if (this.chosen !== null) {
      text(byId('slow-log-group').firstElementChild, `The slowest of ${this.chosen.replace(' ', ' in ')}`);
      this.requests.show(groups.find((group) => group.key === this.chosen)?.requests.slice(0, LISTED) ?? []);
    }
  }
}
