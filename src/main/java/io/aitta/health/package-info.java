/**
 * A node's one view of the health of all nodes. Start with {@link io.aitta.health.ClusterHealth}, which routing,
 * elections, the orchestrator, {@code check} and {@code /ready} read. {@link io.aitta.health.HealthMonitor}
 * computes it from heartbeats, Pekko Cluster's membership and the local disks.
 */
package io.aitta.health;
