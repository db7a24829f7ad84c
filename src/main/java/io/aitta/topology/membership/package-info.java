/**
 * The pure rules of cluster membership: how starting nodes join a cluster or bootstrap a new one, what they persist
 * about it, and which unreachable nodes are downed. Start at {@link io.aitta.topology.membership.SeedElection}.
 */
package io.aitta.topology.membership;
