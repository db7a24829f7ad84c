// What the page shows, put together from the API's responses. The page counts nothing that the command line or the
// metrics also show: those numbers come from the node (ClusterCounts).

import { count, number, plural, span, words } from './format.js';

/** Log entries by which a replica may be behind without being shown as lagging: those that are normally in flight. */
export const LAG_WORTH_TELLING = 1000;

/** With more nodes or tables than this, the page shows the most notable ones first, and the others on request. */
export const MANY = 12;
/** A line of the alerts names this many nodes, tables or partitions. */
const NAMED = 4;

const LIVE = new Set(['NODE_STATE_UP', 'NODE_STATE_DRAINING', 'NODE_STATE_JOINING']);

export const isLive = (node) => LIVE.has(node.state);

/** Whether the node is down or has a fault, and that was not announced. */
export const isTroubled = (node) => (node.maintenance ? Boolean(node.fault) && node.fault !== 'stopping' : Boolean(node.fault) || !isLive(node));

/** The state in words. A node that is away for maintenance is neither up nor down. */
export const stateOf = (node) => (!node.maintenance ? words(node.state) : isLive(node) ? `${words(node.state)}, in maintenance` : 'in maintenance');

/** The size of a PartitionCount. */
export const sizeOf = (some) => number(some?.data) + number(some?.internal);

/** A PartitionCount in the words of the command line: 8, 8 + 2 internal, 2 internal. */
export function figureOf(some) {
  const data = number(some?.data);
  return some?.internal > 0 ? `${data > 0 ? `${count(data)} + ` : ''}${count(some.internal)} internal` : count(data);
}

/** The current members. The API also lists recently removed nodes, which must not raise a warning. */
export const membersOf = (nodes) => nodes.filter((node) => node.state !== 'NODE_STATE_REMOVED');

/** The address of a node's dashboard: the external one, unless this page was opened at an internal address. */
export function httpEndpointOf(node, nodes) {
  const isInside = nodes.some((one) => one.http_endpoint === location.host && one.external?.http_endpoint !== location.host);
  return (!isInside && node.external?.http_endpoint) || node.http_endpoint;
}

export const replicasOf = (node) => (node.primaries ?? 0) + (node.secondaries ?? 0) + (node.learners ?? 0);

export const nameOf = (partition) => `${partition.table}/${labelOf(partition.partition)}`;

/** The API gives a table's coordinator the number 256. */
export const COORDINATOR = 256;

export const labelOf = (partition) => (partition === COORDINATOR ? 'coordinator' : partition);

/** Whether the partition is the child of a split in progress. Its replicas are only just starting. */
export const isSplitting = (partition) => partition.parent !== undefined && number(partition.term) === 0;

export const slotsOf = (partition) => `${number(partition.first_slot)}–${number(partition.last_slot)}`;

/** As in the node's counts. The live state cannot tell this: a node in a minority does not know whether there is a primary. */
export function lacksQuorum(partition, nodes) {
  const voters = partition.replicas.filter((replica) => replica.role !== 'ROLE_LEARNER');
  const up = voters.filter((replica) => ['NODE_STATE_UP', 'NODE_STATE_DRAINING'].includes(nodes.get(replica.node)?.state));
  return 2 * up.length <= voters.length;
}

/** The API also reports a replica as failed while it starts, and while its node stops. */
function hasFailed(replica, nodes) {
  const node = nodes.get(replica.node);
  return Boolean(replica.state?.failed) && !replica.state.starting && (!node || (isLive(node) && node.fault !== 'stopping'));
}

/** Returns a replica's flag (`bad`, `busy`, `lag`, or empty if it is healthy) and a description. */
export function flagOf(replica, partition, nodes) {
  const node = nodes.get(replica.node);
  const state = replica.state;
  if (node && !isLive(node) && !node.maintenance) {
    return ['bad', `its node is ${words(node.state)}`];
  }
  if (lacksQuorum(partition, nodes)) {
    return ['bad', 'its partition has no quorum'];
  }
  if (isSplitting(partition)) {
    return ['busy', `is being split from partition ${partition.parent}`];
  }
  if (hasFailed(replica, nodes)) {
    return ['bad', 'not recovered, or its binlog has failed'];
  }
  if (partition.state === 'PARTITION_STATE_NO_PRIMARY') {
    return ['bad', 'its partition has no primary'];
  }
  if (node?.maintenance) {
    return ['busy', 'its node is in maintenance'];
  }
  if (state?.failed) {
    return ['busy', node?.fault === 'stopping' ? 'its node is stopping' : 'is starting'];
  }
  if (state && !state.known) {
    return ['bad', 'its node does not report its state'];
  }
  if (state?.restored) {
    return ['bad', 'its disk was restored to an earlier state: it has no vote until it has installed a snapshot'];
  }
  if (state?.receiving_snapshot) {
    const total = Number(state.snapshot_bytes ?? 0);
    const progress = total > 0 ? `: ${Math.floor((100 * Number(state.received_bytes ?? 0)) / total)} %` : '';
    return ['busy', `is receiving a snapshot${progress}`];
  }
  if (partition.state === 'PARTITION_STATE_STUCK') {
    return ['busy', "the primary role is being transferred"];
  }
  if (partition.state === 'PARTITION_STATE_SLOWDOWN') {
    return ['busy', 'writers are throttled while a replica catches up'];
  }
  if (number(state?.lag) > LAG_WORTH_TELLING) {
    return ['lag', `lacks ${number(state.lag)} log entries`];
  }
  return ['', ''];
}

const endOf = (maintenance) => new Date(number(maintenance.end_millis)).toLocaleString();

/** The alerts to show: `[{kind: bad | warn, key, text, offersOtherNodes?}]`. */
export function attention({ nodes, partitions, topology, counts, liveCounts, minorityWarning }) {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const found = [];
  const tell = (kind, key, text) => found.push({ kind, key, text });
  const aboutPartitions = (kind, from, field, what) => {
    const tables = Object.keys(from?.tables ?? {}).filter((table) => sizeOf(from.tables[table][field]) > 0);
    if (tables.length > 0) {
      tell(kind, field, `Partitions ${what}: ${figureOf(from.total[field])}, in ${listOf(tables.sort())}`);
    }
  };
  if (minorityWarning) {
    // This node may be cut off, and then everything else that it could report is wrong.
    const text = 'This node reaches no majority of the nodes. Either it is cut off from them, or they are down.';
    found.push({ kind: 'bad', key: 'minority', text, offersOtherNodes: true });
    aboutPartitions('bad', counts, 'without_quorum', 'without a quorum, as this node sees it');
    return found;
  }
  const aboutNodes = (kind, which, ofOne, ofMany) => {
    if (which.length > NAMED) {
      tell(kind, ofMany, `${which.length} nodes ${ofMany}: ${listOf(which.map((node) => node.id))}`);
    } else {
      which.forEach((node) => tell(kind, `node ${node.id}`, ofOne(node)));
    }
  };
  const troubled = nodes.filter(isTroubled);
  const others = nodes.filter((node) => !isTroubled(node));
  aboutNodes('bad', troubled.filter((node) => !node.fault), (node) => `${node.id} is ${words(node.state)}`, 'are down');
  aboutNodes('bad', troubled.filter((node) => node.fault), (node) => node.fault_message || `${node.id} has a fault: ${words(node.fault)}`, 'have a fault');
  aboutNodes('warn', others.filter((node) => node.maintenance), (node) => `${node.id} is in planned maintenance until ${endOf(node.maintenance)}`, 'are in planned maintenance');
  aboutNodes('warn', others.filter((node) => node.draining && !node.maintenance), (node) => `${node.id} is being drained`, 'are being drained');
  aboutPartitions('bad', counts, 'without_quorum', 'without a quorum');
  aboutPartitions('bad', liveCounts, 'without_primary', 'without a primary');
  aboutPartitions('warn', counts, 'under_replicated', 'that are under-replicated');
  // A planned absence has its own line above.
  const isPlanned = (replica) => Boolean(byId.get(replica.node)?.maintenance);
  const aboutReplicas = (kind, what, isSo) => {
    const which = partitions.filter((partition) => !isSplitting(partition) && partition.replicas.some(isSo));
    if (which.length > 0) {
      tell(kind, what, `${some(which)} with ${what}`);
    }
  };
  aboutReplicas('bad', 'a failed replica', (replica) => hasFailed(replica, byId));
  aboutReplicas('warn', 'a replica that is starting', (replica) => replica.state?.starting && !isPlanned(replica) && byId.get(replica.node)?.fault !== 'stopping');
  aboutReplicas('warn', `a replica more than ${LAG_WORTH_TELLING} entries behind`, (replica) => number(replica.state?.lag) > LAG_WORTH_TELLING && !isPlanned(replica));
  if (topology?.balancing_paused) {
    tell('warn', 'balancing', 'balancing is paused');
  }
  const releases = [...new Set(nodes.map((node) => node.release).filter(Boolean))];
  if (releases.length > 1) {
    tell('warn', 'upgrade', `the nodes run different versions: ${releases.join(', ')}`);
  } else if (topology?.cluster_version && nodes.every((node) => node.max_cluster_version > topology.cluster_version)) {
    tell('warn', 'upgrade', 'the upgrade has not been finalized: see “aitta upgrade status”');
  }
  return found;
}

/** Alerts as above, one for each file of a node. */
export function expiringCertificates(info) {
  const found = new Map();
  for (const { node, certificates = [] } of info?.nodes ?? []) {
    for (const { file, not_after_millis: until } of certificates.filter((one) => one.renewal_due)) {
      const left = number(until) - number(info.wall_time_millis);
      const key = `certificate ${node} ${file}`;
      found.set(key, { kind: left < 0 ? 'bad' : 'warn', key, text: `the certificate ${file} of ${node} ${left < 0 ? 'has expired' : `expires in ${span(left)}`}` });
    }
  }
  return [...found.values()];
}

const listOf = (names) => names.slice(0, NAMED).join(', ') + (names.length > NAMED ? ` and ${names.length - NAMED} more` : '');

const some = (partitions) => `${plural(partitions.length, 'partition')} (${listOf(partitions.map(nameOf))})`;
