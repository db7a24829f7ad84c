/**
 * What Redis clients see of the cluster. Start with {@link io.aitta.api.redis.cluster.ClusterView}, which presents a
 * table as a Redis Cluster. {@code ReplicationView} presents a table as a master with replicas. The views know nothing
 * about requests.
 */
package io.aitta.api.redis.cluster;
