// The balance: the nodes by zone, each with its load and its bytes against the mean of the cluster.

import { attribute, byId, el, follow, ListTable, text } from './dom.js';
import { count, plural, words } from './format.js';
import { isLive, isTroubled } from './model.js';
import { nodeButton } from './panels.js';

/** A node is an outlier if it is this far from the mean. The balancer has the same tolerance. */
const TOLERANCE = 0.15;
/** In a cluster that is nearly idle or empty, a large ratio means nothing. This share of a node's capacity never does. */
const LEAST_TOLERANCE = 0.02;
/** The end of a bar, in tolerances. */
const FULL_BAR = 4;
const ROWS_OF_A_ZONE = 6;

const meanOf = (values) => (values.length > 0 ? values.reduce((sum, value) => sum + value, 0) / values.length : undefined);

const percent = (share) => (share === undefined ? '–' : `${count(100 * share)} %`);

/** The mean of the nodes that have measured their share, and that should carry one. */
const meanShare = (nodes, loads, field) =>
  meanOf(nodes.filter((node) => !node.draining).map((node) => loads.get(node.id)?.[field]).filter((share) => share !== undefined));

/** `off` is the distance from the mean in tolerances. */
function compared(share, mean) {
  const isKnown = share !== undefined && mean !== undefined;
  return { share, mean, off: isKnown ? (share - mean) / Math.max(TOLERANCE * mean, LEAST_TOLERANCE) : 0 };
}

/**
 * Returns `[{node, load, bytes}]`, with the nodes in trouble first, then those in maintenance, and then the outliers. The
 * other nodes keep their order, so that noise does not shuffle the rows under the reader's pointer.
 */
export function ranked(nodes, loads) {
  const means = { load: meanShare(nodes, loads, 'loadShare'), bytes: meanShare(nodes, loads, 'bytesShare') };
  const distance = ({ load, bytes }) => Math.max(1, Math.abs(load.off), Math.abs(bytes.off));
  const urgency = ({ node }) => (isTroubled(node) ? 2 : node.maintenance || node.draining ? 1 : 0);
  return nodes
    .map((node) => ({ node, load: compared(loads.get(node.id)?.loadShare, means.load), bytes: compared(loads.get(node.id)?.bytesShare, means.bytes) }))
    .sort((a, b) => urgency(b) - urgency(a) || distance(b) - distance(a));
}

const isOutlier = ({ load, bytes }) => Math.abs(load.off) > 1 || Math.abs(bytes.off) > 1;

/** A bar that begins at the mean, and the share itself. */
function bar({ share, mean, off }) {
  if (share === undefined) {
    return '–';
  }
  const fill = el('span', { 'data-below': off < 0 });
  fill.style.setProperty('width', `${50 * Math.min(1, Math.abs(off) / FULL_BAR)}%`);
  const title = `${percent(share)}; the mean is ${percent(mean)}`;
  return el('span', { class: 'share', 'data-outlier': Math.abs(off) > 1, title }, el('span', { class: 'deviation' }, fill), el('span', { class: 'number' }, percent(share)));
}

function note({ node }, running) {
  const state = node.maintenance && !isTroubled(node) ? 'maintenance' : node.fault ? words(node.fault) : node.state === 'NODE_STATE_UP' ? null : words(node.state);
  if (state) {
    return el('span', { class: 'state', 'data-fault': isTroubled(node), 'data-planned': !isTroubled(node) }, state);
  }
  const moves = (end, word) => [running.filter((move) => move[end] === node.id).length, word];
  return [moves('to', 'in'), moves('from', 'out')].filter(([moving]) => moving > 0).map((pair) => pair.join(' ')).join(', ');
}

export class Balance {
  /** @param choose is called with the id of a node that the user wants to see */
  constructor(choose) {
    this.choose = choose;
    this.lists = new WeakMap();
  }

  /** @param rows see `ranked`; @param running the moves in progress; @param migrations the API's response, or null */
  show(rows, running, migrations) {
    this.running = running;
    const { load, bytes } = rows[0] ?? {};
    const outliers = plural(rows.filter(isOutlier).length, 'outlier');
    text(byId('balance-summary'), load?.mean === undefined ? 'the nodes are still measuring their load' : `mean load ${percent(load.mean)}, mean full ${percent(bytes.mean)}, ${outliers}`);
    text(byId('balancer'), migrations ? balancer(migrations, running) : '');
    const zones = [...new Set(rows.map(({ node }) => node.zone ?? ''))].sort();
    follow(byId('zones'), zones, (zone) => zone, (zone) => this.#newZone(zone), (place, zone) => {
      const own = rows.filter(({ node }) => (node.zone ?? '') === zone);
      const mean = (field) => percent(meanOf(own.filter(({ node }) => !node.draining).map((row) => row[field].share).filter((share) => share !== undefined)));
      text(place.querySelector('p'), plural(own.length, 'node') + (load.mean === undefined ? '' : ` · load ${mean('load')} · full ${mean('bytes')} · ${plural(own.filter(isOutlier).length, 'outlier')}`));
      this.lists.get(place).show(own, (row, { node }) => attribute(row, 'data-live', String(isLive(node))));
    });
  }

  #newZone(zone) {
    const table = el('table');
    const place = el('div', { class: 'zone', 'data-zone': zone }, el('h3', {}, zone ? `Zone ${zone}` : 'No zone'), el('p', { class: 'quiet' }), el('div', {}, table));
    const columns = [
      { label: 'Node', head: true, make: ({ node }) => nodeButton(node, this.choose) },
      { label: 'Load', of: (row) => bar(row.load) },
      { label: 'Full', of: (row) => bar(row.bytes) },
      { label: 'Note', of: (row) => note(row, this.running) },
    ];
    this.lists.set(place, new ListTable(table, columns, { caption: 'Nodes, the outliers first', keyOf: ({ node }) => node.id, empty: '', limit: ROWS_OF_A_ZONE }));
    return place;
  }
}

function balancer({ planned, balancing_paused: isPaused, balance, space_shortages: shortages = [] }, running) {
  const moves = `${plural(running.length, 'move')} in progress${planned === undefined ? '' : `, ${count(planned)} planned`}`;
  const shortage = shortages.length > 1 ? `${shortages[0]} (and ${shortages.length - 1} more: see “aitta check”)` : shortages[0];
  return `Balancer: ${[isPaused ? 'paused' : (balance ?? 'the orchestrator does not respond'), moves, shortage].filter(Boolean).join('; ')}.`;
}
