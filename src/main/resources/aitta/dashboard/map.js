// The cluster map: a card for each node, a cell for each replica, and a details panel for the hovered item.

import { attribute, byId, el, follow, text } from './dom.js';
import { bytes, count, cpu, plural, rate, span, words } from './format.js';
import { COORDINATOR, flagOf, httpEndpointOf, isLive, lacksQuorum, MANY, nameOf, replicasOf, slotsOf, stateOf } from './model.js';

/** More cells than this help nobody, and slow the page down. */
const MAX_CELLS = 6000;
/** The number of replicas per table and node from which cells are drawn small and unlabeled. */
const MANY_CELLS = 120;
/** The number of cards in a large cluster. */
const CARDS = 3;

export class ClusterMap {
  /** @param select the table that is shown; @param told when another is chosen */
  constructor(place, inspector, select, told) {
    Object.assign(this, { place, inspector, select, pointed: null, held: null, chosen: null, view: { nodes: [], partitions: [], loads: new Map() } });
    place.addEventListener('pointerover', (event) => this.#point(subjectOf(event.target)));
    place.addEventListener('pointerleave', () => this.#point(null));
    place.addEventListener('focusin', (event) => {
      this.#rove(event.target);
      this.#point(subjectOf(event.target));
    });
    place.addEventListener('focusout', (event) => this.#leave(event));
    inspector.addEventListener('focusout', (event) => this.#leave(event));
    place.addEventListener('click', (event) => this.#hold(subjectOf(event.target)));
    place.addEventListener('keydown', (event) => this.#key(event));
    select.addEventListener('change', told);
    this.#inspect();
  }

  /** Puts a node's card first, and shows its details. */
  choose(id) {
    this.chosen = id;
    this.held = `node ${id}`;
  }

  /** @param nodes the most notable first, if there are many; @param loads by node id; what is known of each */
  show({ nodes, partitions, tables, orchestrator, loads }) {
    this.view = { nodes, partitions, orchestrator, loads, byId: new Map(nodes.map((node) => [node.id, node])) };
    this.#showTables(tables);
    const wanted = partitions.filter((partition) => !this.select.value || partition.table === this.select.value);
    const shown = this.#shown(nodes, wanted);
    const isCut = shown.length < nodes.length;
    attribute(this.place, 'data-cut', isCut);
    text(byId('map-summary'), isCut ? `${shown.length} of ${nodes.length} nodes, the outliers first; click a node in a list to see it` : '');
    const onNode = new Map(shown.map((node) => [node.id, new Map()]));
    let cells = 0;
    for (const partition of wanted) {
      for (const replica of partition.replicas) {
        if ((!isCut || onNode.has(replica.node)) && cells++ < MAX_CELLS) {
          const byTable = onNode.get(replica.node) ?? onNode.set(replica.node, new Map()).get(replica.node);
          byTable.get(partition.table)?.push({ partition, replica }) ?? byTable.set(partition.table, [{ partition, replica }]);
        }
      }
    }
    this.leftOut = Math.max(0, cells - MAX_CELLS);
    const cards = [...onNode].map(([id, byTable]) => ({ node: this.view.byId.get(id) ?? { id, state: 'NODE_STATE_REMOVED' }, byTable }));
    follow(this.place, cards, (card) => card.node.id, newCard, (element, card) => this.#updateCard(element, card));
    const first = this.place.querySelector('button');
    if (first && !this.place.querySelector('[tabindex="0"]')) {
      attribute(first, 'tabindex', 0);
    }
    this.#highlight();
    this.#inspect();
  }

  /** In a large cluster: the chosen node, and the first of those that hold a replica of these partitions. */
  #shown(nodes, partitions) {
    if (nodes.length <= MANY) {
      return nodes;
    }
    const holders = new Set(partitions.flatMap((partition) => partition.replicas.map((replica) => replica.node)));
    const others = nodes.filter((node) => node.id !== this.chosen && holders.has(node.id));
    return [...nodes.filter((node) => node.id === this.chosen), ...others].slice(0, CARDS);
  }

  #showTables(tables) {
    const options = [{ value: '', label: 'all' }, ...tables.map((table) => ({ value: table.name, label: table.name }))];
    follow(this.select, options, (one) => one.value, (one) => el('option', { value: one.value }, one.label), () => {});
  }

  #updateCard(element, { node, byTable }) {
    attribute(element, 'data-state', node.state);
    attribute(element, 'data-live', String(isLive(node)));
    attribute(element, 'data-planned', Boolean(node.maintenance));
    const [name, state, star, facts] = element.querySelectorAll('.node-name, .state, .star, .facts');
    text(name, node.id);
    attribute(name, 'aria-label', `Node ${node.id}, ${stateOf(node)}`);
    text(state, stateOf(node));
    attribute(state, 'data-state', node.state);
    attribute(state, 'data-planned', Boolean(node.maintenance));
    star.hidden = this.view.orchestrator !== node.id;
    const load = this.view.loads.get(node.id);
    const traffic = load ? ` · ${rate(load.writes)} writes · ${rate(load.reads)} reads` : '';
    text(facts, `${plural(node.primaries ?? 0, 'primary', 'primaries')} of ${plural(replicasOf(node), 'replica')}${traffic}`);
    const groups = [...byTable].map(([table, list]) => ({ table, list }));
    follow(element.lastChild, groups, (group) => group.table, newGroup, (place, group) => this.#updateGroup(place, group));
  }

  #updateGroup(place, { table, list }) {
    text(place.firstChild, table);
    attribute(place, 'data-many', list.length > MANY_CELLS);
    const sorted = list.sort((a, b) => a.partition.partition - b.partition.partition);
    follow(place.lastChild, sorted, (one) => nameOf(one.partition), newCell, (cell, { partition, replica }) => {
      const [flag, why] = flagOf(replica, partition, this.view.byId);
      attribute(cell, 'data-role', replica.role);
      attribute(cell, 'data-flag', flag || null);
      attribute(cell, 'aria-label', `${nameOf(partition)}, ${words(replica.role)} on ${replica.node}${why ? `: ${why}` : ''}`);
    });
  }

  // ---- pointing and holding ------------------------------------------------------------------------------------------

  #point(subject) {
    if (this.pointed !== subject) {
      this.pointed = subject;
      this.#highlight();
      this.#inspect();
    }
  }

  /** Keeps the details open when focus moves into them from a node or replica. */
  #leave(event) {
    if (!this.inspector.contains(event.relatedTarget)) {
      this.#point(null);
    }
  }

  #hold(subject) {
    this.held = this.held === subject ? null : subject;
    this.#highlight();
    this.#inspect();
  }

  #highlight() {
    const subject = this.pointed ?? this.held;
    for (const element of this.place.querySelectorAll('[data-subject]')) {
      attribute(element, 'data-lit', element.dataset.subject === subject);
      attribute(element, 'aria-pressed', String(element.dataset.subject === this.held));
    }
  }

  #rove(element) {
    if (element.dataset.subject) {
      this.place.querySelectorAll('[tabindex="0"]').forEach((other) => attribute(other, 'tabindex', -1));
      attribute(element, 'tabindex', 0);
    }
  }

  #key(event) {
    const stops = [...this.place.querySelectorAll('[data-subject]')];
    const at = stops.indexOf(document.activeElement);
    if (event.key === 'Escape') {
      this.#hold(null);
      return;
    }
    if (at < 0) {
      return;
    }
    const next = {
      ArrowRight: () => stops[at + 1],
      ArrowLeft: () => stops[at - 1],
      ArrowDown: () => nearest(stops, stops[at], 1),
      ArrowUp: () => nearest(stops, stops[at], -1),
      Home: () => stops[0],
      End: () => stops[stops.length - 1],
    }[event.key];
    if (next) {
      event.preventDefault();
      next()?.focus();
    }
  }

  // ---- the details ---------------------------------------------------------------------------------------------------

  #inspect() {
    if (this.inspector.contains(document.activeElement)) {
      return; // Somebody is at a link in it.
    }
    const subject = this.pointed ?? this.held;
    const [kind, name] = subject ? subject.split(' ') : [];
    const node = kind === 'node' ? this.view.byId.get(name) : null;
    const partition = kind === 'partition' ? this.view.partitions.find((one) => nameOf(one) === name) : null;
    const rest = this.leftOut > 0 ? `${count(this.leftOut)} replicas are not drawn: choose a table. ` : '';
    const content = node
      ? this.#nodeDetails(node)
      : partition
        ? this.#partitionDetails(partition)
        : [el('p', { class: 'quiet' }, `${rest}Point at a node or a replica, or select it with Tab and the arrow keys, to see its details. Click it or press Enter to keep them open.`)];
    attribute(this.inspector, 'data-empty', !node && !partition);
    this.inspector.replaceChildren(...content);
  }

  #nodeDetails(node) {
    const http = httpEndpointOf(node, this.view.nodes);
    const load = this.view.loads.get(node.id);
    return [
      el('h3', {}, `Node ${node.id}`),
      facts([
        ['State', node.lost ? `${words(node.state)}, permanently lost` : stateOf(node)],
        ['Version', node.release],
        ['Zone', node.zone],
        ['Weight', node.weight],
        ['Orchestrator', this.view.orchestrator === node.id ? 'runs here' : null],
        ['Clients', node.grpc_endpoint],
        ['External clients', node.external?.grpc_endpoint],
        ['Other nodes', node.cluster_endpoint],
        ['HTTP', http ? el('a', { href: `${location.protocol}//${http}/` }, http) : null],
        ['Holds', `${count(node.primaries)} primary, ${count(node.secondaries)} secondary, ${count(node.learners)} learner`],
        ['Replaced by', node.replaced_by],
        ['CPU', load?.process ? `${cpu(load.process.cpu_cores)}, ${plural(load.process.available_cores, 'core')}` : null],
        ['Memory', load?.process?.resident_bytes > 0 ? `${bytes(load.process.resident_bytes)} of ${bytes(load.process.memory_limit_bytes)}` : null],
        ['Heap', load?.process ? `${bytes(load.process.heap_used_bytes)} of ${bytes(load.process.heap_max_bytes)}` : null],
        ['Store', load?.storeBytes !== undefined ? bytes(load.storeBytes) : null],
        ['Binlogs', load?.journalBytes !== undefined ? bytes(load.journalBytes) : null],
        ['Up for', load?.uptimeMillis ? span(load.uptimeMillis) : null],
      ]),
    ];
  }

  #partitionDetails(partition) {
    const rows = partition.replicas.map((replica) => {
      const [flag, why] = flagOf(replica, partition, this.view.byId);
      const state = replica.state?.known ? replica.state : null;
      return el(
        'tr',
        { 'data-flag': flag || null },
        el('th', { scope: 'row' }, replica.node),
        el('td', {}, words(replica.role)),
        el('td', { class: 'number' }, state ? count(state.applied_index) : '–'),
        el('td', { class: 'number' }, state ? count(state.lag) : '–'),
        why ? el('td', { class: 'why' }, why) : null,
      );
    });
    const reported = partition.state && !partition.state.endsWith('UNSPECIFIED') ? words(partition.state) : null;
    const heads = ['Node', 'Role', 'Applied', 'Lag'].map((label, i) => el('th', { scope: 'col', class: i > 1 ? 'number' : null }, label));
    return [
      el('h3', {}, `Partition ${nameOf(partition)}`),
      facts([
        ['State', lacksQuorum(partition, this.view.byId) ? 'no quorum' : reported],
        ['Slots', partition.partition === COORDINATOR ? null : slotsOf(partition)],
        ['Split from', partition.parent],
        ['Size', partition.load ? bytes(partition.load.store_bytes) : null],
        ['Busy', partition.load ? `${partition.load.busy_percent} %` : null],
        ['Term', count(partition.term)],
        ['Voters wanted', partition.replicas_wanted],
        ['Migration', partition.migration && partition.migration !== '0' ? `#${partition.migration}` : null],
      ]),
      el('table', { class: 'replicas' }, el('thead', {}, el('tr', {}, ...heads)), el('tbody', {}, ...rows)),
    ];
  }
}

const subjectOf = (element) => element.closest?.('[data-subject]')?.dataset.subject ?? null;

function newCard({ node }) {
  return el(
    'article',
    { class: 'node', id: `node-${node.id}`, 'data-node': node.id },
    el(
      'header',
      {},
      el('button', { class: 'node-name', type: 'button', tabindex: -1, 'data-subject': `node ${node.id}` }),
      el('span', { class: 'state' }),
      el('span', { class: 'star', title: 'The orchestrator runs here', hidden: true }, '★ orchestrator'),
    ),
    el('p', { class: 'facts quiet' }),
    el('div', { class: 'groups' }),
  );
}

function newGroup() {
  return el('div', { class: 'group' }, el('span', { class: 'group-name' }), el('div', { class: 'cells' }));
}

function newCell({ partition }) {
  const subject = `partition ${nameOf(partition)}`;
  return el('button', { class: 'cell', type: 'button', tabindex: -1, 'data-subject': subject }, partition.partition === COORDINATOR ? 'C' : String(partition.partition));
}

/** The nearest focusable element in the row above or below. */
function nearest(stops, from, direction) {
  const here = from.getBoundingClientRect();
  let best = null;
  let shortest = Infinity;
  for (const stop of stops) {
    const there = stop.getBoundingClientRect();
    const down = (there.top - here.top) * direction;
    const distance = down * 4 + Math.abs(there.left + there.width / 2 - here.left - here.width / 2);
    if (down > 4 && distance < shortest) {
      best = stop;
      shortest = distance;
    }
  }
  return best;
}

/** A list of names and values; what is null or empty is left out. */
export function facts(pairs) {
  const known = pairs.filter(([, value]) => value !== null && value !== undefined && value !== '');
  return el('dl', {}, ...known.flatMap(([name, value]) => [el('dt', {}, name), el('dd', {}, value instanceof Node ? value : String(value))]));
}
