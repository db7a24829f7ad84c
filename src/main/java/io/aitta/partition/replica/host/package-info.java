/**
 * Runs the replicas of a node. Start with {@link io.aitta.partition.replica.host.ReplicaHost}, which starts and removes
 * replicas as the topology demands. {@code ReplicaEntities} makes them entities of Cluster Sharding, and
 * {@code AbsentReplica} stands in for a replica that is not running. {@code ExpirySweeper} removes expired keys at the
 * node's primaries, and {@code PrimaryTransfer} moves these primaries away if the node stops or is unhealthy.
 */
package io.aitta.partition.replica.host;
