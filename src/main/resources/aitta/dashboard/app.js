// The entry point: polls the node, and passes its responses to the views.

import { ask, askReadiness, denies, Feed, hasToken, maySendToken, useToken } from './api.js';
import { followAnchor } from './anchor.js';
import { Balance, ranked } from './balance.js';
import { GAP_MILLIS, LineChart, marksLegend, Samples } from './chart.js';
import { attribute, byId, el, follow, notice, text } from './dom.js';
import { DiskUsage } from './disk.js';
import { tickExpiries } from './elements.js';
import { bytes, clock, count, cpu, latency, millis, number, rate, roundMillis, short, span } from './format.js';
import { freshnessChip, markFreshness } from './freshness.js';
import { Holders } from './holders.js';
import { KeyBrowser } from './keys.js';
import { ClusterMap } from './map.js';
import { attention, expiringCertificates, figureOf, httpEndpointOf, MANY, membersOf, nameOf, sizeOf } from './model.js';
import { nodesTable, runningMoves, showMigrations, showNodes, showTables, SlowLog, tablesTable, TopLists } from './panels.js';

/** The API reports the live state of no more partitions than this at once. */
const MAX_LIVE_PARTITIONS = 4096;
/** The slow log is grouped in the page, from this many requests. */
const SLOW_REQUESTS = 500;
const TOP_ENTRIES = 5;
/** As in `aitta check`. */
const MAX_BACKUP_AGE_MILLIS = 26 * 3_600_000;
const MIB = 1 << 20;
const NODE_COLOURS = 6;

const samples = new Samples();
/** The time of the last sample. The nodes' history fills the gap since then: at the start, and after a pause. */
let sampledAt = 0;
const tables = { nodes: nodesTable(chooseNode), tables: tablesTable() };
const balance = new Balance(chooseNode);
const topLists = new TopLists();
const slowLog = new SlowLog();
const holders = new Holders((failure) => denies(failure) && askForToken('A token is needed to see what clients hold.'));
const keys = new KeyBrowser((table, lease) => holders.showLease(table, lease));
const diskUsage = new DiskUsage();
const map = new ClusterMap(byId('cluster-map'), byId('inspector'), byId('map-table'), () => {
  feeds.partitions.refresh();
  show();
});

const feeds = {
  // This feed decides whether the page says "no connection", so it must not back off.
  nodes: new Feed('nodes', 1000, () => ask('nodes'), toldNodes, { steady: true }),
  ready: new Feed('ready', 2000, askReadiness, told, { steady: true }),
  topology: new Feed('topology', 10_000, () => ask('topology'), toldTopology),
  partitions: new Feed('partitions', 2000, livePartitions, told),
  info: new Feed('info', 1000, () => ofAllTables('info', { history: Date.now() - sampledAt > GAP_MILLIS || undefined, events: true }), toldInfo),
  migrations: new Feed('migrations', 2000, () => ofAllTables('migrations', { ended: true }), told),
  top: new Feed('top', 3000, () => ofAllTables('top', { limit: TOP_ENTRIES, order: byId('top-order').value }), toldTop),
  slowLog: new Feed('slow-log', 3000, () => ofAllTables('slow-log', { limit: SLOW_REQUESTS }), told),
};

/**
 * Which tables the token can read: `all`, `some`, or `unknown` until the topology has told. The page sends no request
 * that it knows to be forbidden, because each rejection is a line in the node's audit log.
 */
let access = 'unknown';

const ofAllTables = (...request) => (access === 'all' ? ask(...request) : null);

function livePartitions() {
  const table = byId('map-table').value;
  const partitions = feeds.topology.data?.partitions?.filter((one) => !table || one.table === table).length ?? 0;
  const isAllowed = access === 'all' || (access === 'some' && table !== '');
  return isAllowed && partitions <= MAX_LIVE_PARTITIONS ? ask('partitions', { live: true, table }) : null;
}

function chooseNode(id) {
  map.choose(id);
  show();
  byId('map').scrollIntoView();
}

// ---- responses ---------------------------------------------------------------------------------------------------------

function toldNodes(feed) {
  if (feed.data && feeds.topology.data && feed.data.epoch !== feeds.topology.data.epoch) {
    feeds.topology.refresh();
  }
  told(feed);
}

function toldTopology(feed) {
  const before = access;
  access = feed.data?.filtered ? 'some' : 'all';
  if (access !== before) {
    [feeds.partitions, feeds.info, feeds.migrations, feeds.top, feeds.slowLog].forEach((other) => other.refresh());
  }
  told(feed);
}

function toldInfo(feed) {
  const now = Date.now();
  if (feed.error) {
    samples.add(now, {});
  } else if (feed.data) {
    const { traffic, nodes = [], history = [], events = [] } = feed.data;
    samples.setEvents(now, events);
    if (history.length > 0) {
      const past = (one) => ({ at: now - number(one.age_millis), values: chartValues(one.traffic, number(one.max_lag), Object.entries(one.nodes)) });
      samples.backfill(sampledAt, history.map(past));
      showGaps(history, nodes);
    }
    samples.add(now, chartValues(traffic, maxLag(feed.data), nodes.filter((status) => status.process).map((status) => [status.node, status.process])));
    sampledAt = now;
  }
  told(feed);
}

function toldTop(feed) {
  if (feed.data && !feed.error) {
    topLists.remember(feed.data, feed.at);
  }
  told(feed);
}

const maxLag = (info) => Math.max(0, ...(info.tables ?? []).map((table) => number(table.max_lag)));

/** @param processes pairs of a node's id and what its process takes */
function chartValues(traffic = {}, lag, processes) {
  const values = {
    reads: number(traffic.reads_per_second),
    writes: number(traffic.writes_per_second),
    failures: number(traffic.failures_per_second),
    'read-p50': number(traffic.read_p50_millis) || null,
    'read-p99': number(traffic.read_p99_millis) || null,
    'write-p50': number(traffic.write_p50_millis) || null,
    'write-p99': number(traffic.write_p99_millis) || null,
    lag,
  };
  for (const [node, process] of processes) {
    values[`cpu ${node}`] = number(process.cpu_cores);
    values[`memory ${node}`] = number(process.resident_bytes) / MIB || null;
  }
  for (const what of Object.keys(nodeCharts)) {
    const sorted = processes.map(([node]) => values[`${what} ${node}`]).filter((value) => value !== null).sort((a, b) => a - b);
    Object.assign(values, { [`highest ${what}`]: sorted.at(-1), [`median ${what}`]: sorted[Math.floor(sorted.length / 2)], [`lowest ${what}`]: sorted[0] });
  }
  return values;
}

/** The sums of the past lack the nodes that have lost their history. Nodes never start in the same second, which is no gap. */
function showGaps(history, nodes) {
  const lacking = nodes.filter(({ node, responded }) => !responded || history.filter((one) => !Object.hasOwn(one.nodes, node)).length > 6);
  const names = lacking.length > MANY ? `${lacking.length} nodes` : lacking.map((status) => status.node).join(', ');
  text(byId('traffic-gaps'), names ? `; the earlier part lacks ${names} (down or started since)` : '');
}

let drawing = false;

function told() {
  if (!drawing) {
    drawing = true;
    requestAnimationFrame(() => {
      drawing = false;
      show();
    });
  }
}

// ---- charts ------------------------------------------------------------------------------------------------------------

byId('marks-legend').append(...marksLegend());

const charts = [
  new LineChart(byId('chart-throughput'), {
    title: 'Requests a second',
    samples,
    format: rate,
    tick: short,
    series: [
      { id: 'reads', label: 'reads' },
      { id: 'writes', label: 'writes' },
      { id: 'failures', label: 'failures' },
    ],
  }),
  new LineChart(byId('chart-latency'), {
    title: 'Latency',
    samples,
    format: millis,
    tick: roundMillis,
    series: [
      { id: 'read-p99', label: 'read p99' },
      { id: 'write-p99', label: 'write p99' },
      { id: 'read-p50', label: 'read p50', dashed: true },
      { id: 'write-p50', label: 'write p50', dashed: true },
    ],
  }),
  new LineChart(byId('chart-lag'), {
    title: 'Lag of the last replica, log entries',
    samples,
    format: count,
    tick: short,
    series: [{ id: 'lag', label: 'lag' }],
  }),
];

const nodeCharts = {
  cpu: new LineChart(byId('chart-cpu'), { title: 'CPU, 100 % is one core', samples, format: cpu, tick: (cores) => `${short(Number((100 * cores).toPrecision(3)))} %`, series: [] }),
  memory: new LineChart(byId('chart-memory'), { title: 'Resident memory, MiB', samples, format: (mib) => bytes(mib * MIB), tick: short, series: [] }),
};

function drawCharts(nodes) {
  for (const [what, chart] of Object.entries(nodeCharts)) {
    const lines = nodes.length > MANY ? ['highest', 'median', 'lowest'].map((label) => [`${label} ${what}`, label]) : nodes.map(({ id }) => [`${what} ${id}`, id]);
    chart.setSeries(lines.map(([id, label], i) => ({ id, label, colour: `node-${i % NODE_COLOURS}`, unfilled: true })));
  }
  [...charts, ...Object.values(nodeCharts)].forEach((chart) => chart.draw());
}

// ---- rendering ---------------------------------------------------------------------------------------------------------

function show() {
  const topology = feeds.topology.data;
  const listed = listedNodes();
  const nodes = membersOf(listed);
  const partitions = partitionsNow();
  const loads = loadsByNode();
  const rows = ranked(nodes, loads);
  const isLarge = nodes.length > MANY;
  const ordered = isLarge ? rows.map((row) => row.node) : nodes;
  attribute(document.body, 'data-some-tables', access === 'some');
  byId('some-tables').hidden = access !== 'some';
  showState();
  placeBalance(isLarge ? byId('map') : byId('migrations'));
  balance.show(rows, runningMoves(feeds.migrations.data), feeds.migrations.data);
  // The map omits stale statistics, so that it does not fade on an overloaded cluster while its replicas are current.
  const mapLoads = feeds.info.freshness === 'stale' ? new Map() : loads;
  map.show({ nodes: ordered, partitions, tables: topology?.tables ?? [], orchestrator: topology?.orchestrator_node, loads: mapLoads });
  drawCharts(nodes);
  showNodes(tables.nodes, [...ordered, ...listed.filter((node) => !nodes.includes(node))], loads);
  showTables(tables.tables, topology?.tables ?? [], feeds.info.data, partitions, counts());
  text(byId('cluster-version'), topology?.cluster_version ? `cluster version ${topology.cluster_version}, epoch ${topology.epoch}` : '');
  keys.offer(topology?.tables ?? []);
  holders.offer(topology?.tables ?? []);
  diskUsage.offer(topology?.tables ?? []);
  if (feeds.migrations.data) {
    showMigrations(feeds.migrations.data);
  }
  if (feeds.top.data) {
    topLists.show(feeds.top.data, byId('top-order').value, byId('top-when').value === 'peak');
  }
  if (feeds.slowLog.data) {
    slowLog.show(feeds.slowLog.data);
  }
  showProblems();
}

/** Shows all that depends on the time, and not only on the responses. */
function showState() {
  showConnection();
  showTiles();
  showAttention();
  for (const panel of document.querySelectorAll('[data-feeds]')) {
    markFreshness(panel, panel.dataset.feeds.split(' ').map((name) => feeds[name]));
  }
  tickExpiries();
}

/** The map shows a small cluster best, and the balance a large one. */
function placeBalance(next) {
  if (byId('balance').nextElementSibling !== next) {
    next.before(byId('balance'));
  }
}

/** The placement in the newest topology received, with the replicas' live state where it is known. */
function partitionsNow() {
  const topology = feeds.topology.data;
  const live = feeds.partitions.data;
  const placed = [...(topology?.partitions ?? []), ...(topology?.tables ?? []).flatMap((table) => table.coordinator ?? [])];
  if (!live) {
    return placed;
  }
  const told = new Map([...(live.partitions ?? []), ...(live.coordinators ?? [])].map((partition) => [nameOf(partition), partition]));
  if (!topology) {
    return [...told.values()];
  }
  const isNewer = BigInt(live.epoch) >= BigInt(topology.epoch);
  return placed.map((partition) => {
    const known = told.get(nameOf(partition));
    return !known ? partition : isNewer ? known : withStates(partition, known);
  });
}

/** The topology's placement, with live states that were reported for another epoch. */
function withStates(partition, known) {
  const states = new Map(known.replicas.map((replica) => [replica.node, replica.state]));
  return { ...partition, replicas: partition.replicas.map((replica) => ({ ...replica, state: states.get(replica.node) })) };
}

function loadsByNode() {
  const loads = new Map();
  for (const status of feeds.info.data?.nodes ?? []) {
    if (status.responded) {
      loads.set(status.node, {
        reads: number(status.traffic?.reads_per_second),
        writes: number(status.traffic?.writes_per_second),
        writeP99: number(status.traffic?.write_p99_millis),
        maxLag: number(status.max_lag),
        storeBytes: number(status.store_bytes),
        journalBytes: number(status.journal_bytes),
        diskBytes: number(status.disk_bytes),
        diskFreeBytes: number(status.disk_free_bytes),
        uptimeMillis: number(status.uptime_millis),
        process: status.process,
        loadShare: status.load_share,
        bytesShare: status.bytes_share,
      });
    }
  }
  return loads;
}

const listedNodes = () => feeds.nodes.data?.nodes ?? feeds.topology.data?.nodes ?? [];

const minorityWarning = () => feeds.nodes.data?.minority_warning;

const counts = () => feeds.nodes.data?.counts;

function showTiles() {
  const nodes = counts();
  const total = nodes?.total;
  const info = feeds.info.data;
  const partitions = (name, some, title) => ({ name, value: total ? figureOf(some) : '–', title });
  const tiles = [
    { name: 'Nodes up', value: nodes ? `${number(nodes.nodes_up)} of ${nodes.nodes}${nodes.nodes_in_maintenance > 0 ? ` (${nodes.nodes_in_maintenance} in maintenance)` : ''}` : '–', bad: nodes?.nodes_down > 0 },
    partitions('Partitions', total?.partitions, 'Internal are the partition of _meta and the coordinators of tables'),
    { ...partitions('Under-replicated', total?.under_replicated, 'Partitions with too few voters on nodes that are up or in maintenance'), warn: sizeOf(total?.under_replicated) > 0 },
    { ...partitions('Without quorum', total?.without_quorum, 'Partitions without a majority of their voters on nodes that are up'), bad: sizeOf(total?.without_quorum) > 0 },
  ];
  if (access !== 'some') {
    const ofInfo = [
      { name: 'Reads', value: info?.traffic ? rate(info.traffic.reads_per_second) : '–' },
      { name: 'Writes', value: info?.traffic ? rate(info.traffic.writes_per_second) : '–' },
      { name: 'Write p99', value: latency(info?.traffic?.write_p99_millis) },
      { name: 'Max lag', value: info ? count(maxLag(info)) : '–' },
      { name: 'Stored', value: info?.nodes ? bytes(info.nodes.reduce((sum, status) => sum + number(status.store_bytes), 0)) : '–', title: 'The stores of all nodes that respond' },
      lastBackupTile(info),
    ];
    tiles.push(...ofInfo.map((tile) => ({ ...tile, feed: feeds.info })));
  }
  const make = (tile) => el('div', { class: 'tile', 'data-tile': tile.name }, el('span', { class: 'quiet' }, tile.name), el('b', {}, el('span'), el('small')), freshnessChip());
  follow(byId('tiles'), tiles, (tile) => tile.name, make, (element, tile) => {
    // What follows the main number is set in small type, on a line of its own.
    const [, main, rest] = /^(.*?)((?: \+ | \(| internal).*)?$/.exec(tile.value);
    text(element.querySelector('b span'), main);
    text(element.querySelector('small'), rest ?? '');
    markFreshness(element, [tile.feed ?? feeds.nodes], { brief: true });
    attribute(element, 'data-bad', Boolean(tile.bad));
    attribute(element, 'data-warn', Boolean(tile.warn));
    attribute(element, 'title', tile.title);
  });
}

function lastBackupTile(info) {
  const backup = info?.last_backup;
  if (!backup) {
    return { name: 'Last backup', value: info ? 'none' : '–' };
  }
  const age = number(info.wall_time_millis) - number(backup.started_millis);
  const title = `number ${backup.number} in ${backup.location}, begun ${new Date(number(backup.started_millis)).toLocaleString('en-GB')}`;
  return { name: 'Last backup', value: `${span(age).split(' ', 2).join(' ')} ago`, bad: age > MAX_BACKUP_AGE_MILLIS, title };
}

function showAttention() {
  const nodes = membersOf(listedNodes());
  const view = { nodes, partitions: partitionsNow(), topology: feeds.topology.data, counts: counts(), liveCounts: feeds.info.data?.counts, minorityWarning: minorityWarning() };
  const found = [...pageAlerts(), ...(nodes.length > 0 ? attention(view) : []), ...expiringCertificates(feeds.info.data)];
  found.sort((a, b) => (a.kind === b.kind ? 0 : a.kind === 'bad' ? -1 : 1));
  const make = (one) => el('li', {}, el('span'), ...(one.offersOtherNodes ? linksToOtherNodes() : []));
  follow(byId('attention'), found, (one) => one.key, make, (element, one) => {
    attribute(element, 'data-kind', one.kind);
    text(element.firstChild, one.text);
  });
  const bad = found.filter((one) => one.kind === 'bad').length;
  document.title = `${bad > 0 ? `(${bad}) ` : ''}Aitta`;
}

// ---- connection state --------------------------------------------------------------------------------------------------

const isLost = () => feeds.nodes.error?.kind === 'lost';

const readinessProblem = () => (feeds.ready.error ? undefined : feeds.ready.data?.problem);

/** The names of the feeds whose data should be current, and is not. */
const failingFeeds = () => Object.keys(feeds).filter((name) => ['stale', 'unloaded'].includes(feeds[name].freshness) && !isWithheld(feeds[name]));

/** The alerts about this page's own node and data. A lost connection and a missing token have their own messages. */
function pageAlerts() {
  const failing = feeds.nodes.error?.kind === 'denied' || isLost() ? [] : failingFeeds();
  const cause = failing.map((name) => feeds[name].error?.message).find(Boolean) ?? 'this node responds slowly';
  return [
    readinessProblem() && { kind: 'bad', key: 'ready', text: `This node is not ready: ${readinessProblem()}` },
    failing.length > 0 && { kind: 'warn', key: 'stale', text: `Not up to date: ${failing.map((name) => SUBJECTS[name]).join('; ')} (${cause})` },
  ].filter(Boolean);
}

/** Returns the state and the text of the pill if something is wrong with the page's node or data; the worst comes first. */
function connectionProblem() {
  const { error } = feeds.nodes;
  return [
    isLost() && ['lost', 'no connection'],
    error?.kind === 'denied' && ['waiting', 'a token is needed'],
    readinessProblem() && ['degraded', 'not ready'],
    error && ['lost', 'rejected'],
    failingFeeds().length > 0 && ['degraded', 'partly stale'],
  ].find(Boolean);
}

function showConnection() {
  const { data, at, tookMillis } = feeds.nodes;
  const problem = connectionProblem();
  const otherwise = Feed.paused ? ['waiting', 'paused'] : data ? ['live', `live, ${Math.max(1, Math.round(tookMillis))} ms`] : ['waiting', 'connecting'];
  const [state, said] = problem ?? otherwise;
  attribute(byId('connection'), 'data-state', state);
  text(byId('connection-text'), problem && Feed.paused ? `paused, ${said}` : said);
  showLost(isLost(), at);
  const id = feeds.topology.data?.cluster_id;
  byId('cluster-id').hidden = !id;
  text(byId('cluster-id'), id ?? '');
  text(byId('footer-node'), location.host);
}

/** The page talks to one node only, and remembers the addresses of the others. */
function linksToOtherNodes() {
  const nodes = listedNodes();
  const others = membersOf(nodes).map((node) => [node.id, httpEndpointOf(node, nodes)]).filter(([, address]) => address && address !== location.host);
  const links = others.flatMap(([id, address]) => [' ', el('a', { href: `${location.protocol}//${address}/` }, id)]);
  return links.length > 0 ? [' Try another node:', ...links] : [];
}

function showLost(lost, at) {
  const place = byId('lost');
  if (place.hidden !== lost) {
    return;
  }
  place.hidden = !lost;
  if (lost) {
    const seen = at ? ` The data shown is from ${clock(at)}.` : '';
    place.replaceChildren(`${location.host} does not respond.${seen}`, ...linksToOtherNodes());
  }
}

const SUBJECTS = {
  nodes: 'the list of nodes',
  ready: "this node's readiness",
  partitions: 'the live state of partitions',
  info: 'load and latency',
  migrations: 'migrations',
  top: 'the list of who causes the load',
  slowLog: 'the slow log',
  topology: 'the topology',
};

/** Only administrators see it; other users are not asked for a token to see the rest. */
const isForAdmins = (feed) => feed === feeds.slowLog || feed === feeds.top;

const isWithheld = (feed) => isForAdmins(feed) && (feed.error?.kind === 'denied' || feed.error?.kind === 'forbidden');

function showProblems() {
  for (const [name, feed] of Object.entries(feeds)) {
    const { error } = feed;
    if (!error || (error.kind === 'lost' && isLost())) {
      notice(feed.name, '', null);
    } else if (error.kind === 'missing') {
      notice(feed.name, 'quiet', `This node does not provide ${SUBJECTS[name]} (aitta/v1/${feed.name} is missing).`);
    } else if (isWithheld(feed)) {
      notice(feed.name, 'quiet', `Parts of keys are in ${SUBJECTS[name]}: only administrators of all tables may see it (${error.message}).`);
    } else {
      notice(feed.name, 'bad', error.message);
    }
  }
  const denied = Object.values(feeds).find((feed) => denies(feed.error) && !isForAdmins(feed));
  if (denied && !asked) {
    askForToken(hasToken() ? `The token is not accepted: ${denied.error.message}` : 'This node asks for a token.');
  }
}

// ---- the token ---------------------------------------------------------------------------------------------------------

let asked = false;
const dialog = byId('token-dialog');
const WHY = maySendToken
  ? byId('token-why').textContent
  : 'A token would be sent without TLS. Open this page over https, or add ?allow-plaintext-credentials to its address if nobody else can read this network.';
byId('token-input').disabled = !maySendToken;

function askForToken(why) {
  asked = true;
  text(byId('token-why'), `${why ? `${why} ` : ''}${WHY}`);
  byId('token-input').value = '';
  dialog.showModal();
}

function haveToken(token) {
  useToken(token);
  asked = false;
  access = 'unknown';
  dialog.close();
  Object.values(feeds).forEach((feed) => Object.assign(feed, { data: null, error: null }).refresh());
}

keys.told = (failure) => {
  if (denies(failure)) {
    askForToken('A token is needed to see keys.');
  }
};
byId('token').addEventListener('click', () => askForToken(''));
byId('token-cancel').addEventListener('click', () => dialog.close());
byId('token-forget').addEventListener('click', () => haveToken(''));
byId('token-form').addEventListener('submit', (event) => {
  event.preventDefault();
  const token = byId('token-input').value.trim();
  if (/^[ -~]*$/.test(token)) {
    haveToken(token);
  } else {
    askForToken('That is not a token: it has a character outside ASCII. Copy it again.');
  }
});

// ---- begin -------------------------------------------------------------------------------------------------------------

byId('top-order').addEventListener('change', () => feeds.top.refresh());
byId('top-when').addEventListener('change', show);
byId('pause').addEventListener('click', () => {
  Feed.paused = !Feed.paused;
  attribute(byId('pause'), 'aria-pressed', String(Feed.paused));
  text(byId('pause'), Feed.paused ? 'Resume' : 'Pause');
  wake();
});
document.addEventListener('visibilitychange', wake);

function wake() {
  Feed.wokeAt = Date.now();
  Object.values(feeds).forEach((feed) => feed.wake());
  showState();
}

document.querySelectorAll('[data-feeds] h2').forEach((title) => title.after(freshnessChip()));
followAnchor();
setInterval(() => document.hidden || showState(), 1000);
wake();
