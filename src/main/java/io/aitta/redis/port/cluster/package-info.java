/**
 * What Redis clients see of the cluster. Start with {@link io.aitta.redis.port.cluster.ClusterView}, which presents a
 * table as a Redis Cluster. {@code ReplicationView} presents a table as a master with replicas. The views know nothing
 * about requests.
 */
package io.aitta.redis.port.cluster;
