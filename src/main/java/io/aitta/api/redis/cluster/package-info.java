/**
 * What Redis clients see of the cluster. Start with {@link io.aitta.api.redis.cluster.ClusterView}, which presents a
 * table as a Redis Cluster. {@code ReplicationView} presents a table as a master with replicas, and {@code Sentinel}
 * lets clients find that master. {@code RedisQueries} runs a command such as CLIENT LIST on all nodes, and
 * {@code ClusterListener} receives what the other nodes broadcast.
 */
package io.aitta.api.redis.cluster;
