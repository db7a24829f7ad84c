// What the page shows, put together from the API's responses.

import { number, span, words } from './format.js';

/** Log entries by which a replica may be behind without being shown as lagging: those that are normally in flight. */
export const LAG_WORTH_TELLING = 1000;

const LIVE = new Set(['NODE_STATE_UP', 'NODE_STATE_DRAINING', 'NODE_STATE_JOINING']);

export const isLive = (node) => LIVE.has(node.state);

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
export const labelOf = (partition) => (partition === 256 ? 'coordinator' : partition);

/** Whether the partition is the child of a split in progress. Its replicas are only just starting. */
export const isSplitting = (partition) => partition.parent !== undefined && number(partition.term) === 0;

export const slotsOf = (partition) => `${number(partition.first_slot)}–${number(partition.last_slot)}`;

/** Returns a replica's flag (`bad`, `busy`, `lag`, or empty if it is healthy) and a description. */
export function flagOf(replica, partition, nodes) {
  const node = nodes.get(replica.node);
  const state = replica.state;
  if (node?.maintenance && partition.state !== 'PARTITION_STATE_NO_PRIMARY') {
    return ['busy', 'its node is in maintenance'];
  }
  if (node && !isLive(node)) {
    return ['bad', `its node is ${words(node.state)}`];
  }
  if (isSplitting(partition)) {
    return ['busy', `is being split from partition ${partition.parent}`];
  }
  if (state?.failed) {
    return ['bad', 'not recovered, or its binlog has failed'];
  }
  if (state && !state.known) {
    return ['bad', 'its node does not report its state'];
  }
  if (partition.state === 'PARTITION_STATE_NO_PRIMARY') {
    return ['bad', 'its partition has no primary'];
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

/** Whether the partition has no primary, or its primary's node is down. */
export function lacksPrimary(partition, nodes) {
  if (!isSplitting(partition) && partition.state && partition.state !== 'PARTITION_STATE_UNSPECIFIED') {
    return partition.state === 'PARTITION_STATE_NO_PRIMARY';
  }
  const primary = partition.replicas.find((replica) => replica.role === 'ROLE_PRIMARY');
  return !primary || !isLive(nodes.get(primary.node) ?? {});
}

const endOf = (maintenance) => new Date(number(maintenance.end_millis)).toLocaleString();

/** The number of voters on live nodes. */
export function liveVoters(partition, nodes) {
  return partition.replicas.filter((replica) => replica.role !== 'ROLE_LEARNER' && isLive(nodes.get(replica.node) ?? {})).length;
}

/** The alerts to show: `[{kind: bad | warn, key, text}]`. */
export function attention(nodes, partitions, topology, since, minorityWarning) {
  if (minorityWarning) {
    // This node may be cut off, and then everything else that it could report is wrong.
    return [{ kind: 'bad', key: 'minority', text: minorityWarning }];
  }
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const found = [];
  const tell = (kind, key, text) => found.push({ kind, key, text });
  for (const node of nodes) {
    if (node.maintenance && (!node.fault || node.fault === 'stopping')) {
      tell('warn', `node ${node.id}`, `${node.id} is in planned maintenance until ${endOf(node.maintenance)}`);
    } else if (node.fault) {
      tell('bad', `node ${node.id}`, node.fault_message);
    } else if (!isLive(node)) {
      tell('bad', `node ${node.id}`, `${node.id} is ${words(node.state)}${since(node.id)}`);
    } else if (node.state === 'NODE_STATE_DRAINING' || node.draining) {
      tell('warn', `node ${node.id}`, `${node.id} is being drained`);
    }
  }
  const orphans = partitions.filter((partition) => lacksPrimary(partition, byId));
  if (orphans.length > 0) {
    tell('bad', 'primary', `${some(orphans)} without a primary`);
  }
  // A planned absence has its own line above.
  const isPlanned = (replica) => Boolean(byId.get(replica.node)?.maintenance);
  const plannedAway = (partition) =>
    partition.replicas.filter((replica) => replica.role !== 'ROLE_LEARNER' && isPlanned(replica) && !isLive(byId.get(replica.node))).length;
  const thin = partitions.filter((partition) => liveVoters(partition, byId) + plannedAway(partition) < number(partition.replicas_wanted));
  if (thin.length > 0) {
    tell('warn', 'thin', `${some(thin)} with fewer live replicas than wanted`);
  }
  const failed = partitions.filter((partition) => !isSplitting(partition) && partition.replicas.some((replica) => replica.state?.failed && !(replica.state.starting && isPlanned(replica))));
  if (failed.length > 0) {
    tell('bad', 'failed', `${some(failed)} with a failed replica`);
  }
  const late = partitions.filter((partition) => maxLag(partition) > LAG_WORTH_TELLING);
  if (late.length > 0) {
    tell('warn', 'late', `${some(late)} with a replica more than ${LAG_WORTH_TELLING} entries behind`);
  }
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

function some(partitions) {
  const names = partitions.slice(0, 4).map(nameOf).join(', ');
  const more = partitions.length > 4 ? ` and ${partitions.length - 4} more` : '';
  return `${partitions.length} ${partitions.length === 1 ? 'partition' : 'partitions'} (${names}${more})`;
}

export function maxLag(partition) {
  return Math.max(0, ...partition.replicas.map((replica) => number(replica.state?.lag)));
}
