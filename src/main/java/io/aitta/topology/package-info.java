/**
 * The immutable model of the cluster (nodes, tables, partitions, replicas and moves), and the commands that
 * change it. Start at {@link io.aitta.topology.Topology}.
 *
 * <p>The packages below it decide what the orchestrator does, and are pure too: {@code rules} applies commands,
 * {@code balancer} plans moves, {@code reconciler} executes them, {@code membership} forms the cluster, and
 * {@code legacy} converts the topologies of old releases.
 *
 * <p>The topology is made of the public API's messages ({@code Node}, {@code Table}, {@code Partition},
 * {@code Migration}), each in a record of {@code topology.proto} that adds what only the cluster needs.
 * {@code NodeInfo}, {@code TableInfo}, {@code PartitionInfo} and {@code Move} are typed views of these records. Clients
 * get the same messages, with counts and node states filled in ({@code PublicTopology}).
 *
 * <p>Each partition lists its slot range. A new table's slots are divided evenly, but nodes, clients and the Redis slot
 * map only ever look ranges up ({@code SlotMap}). Partition ids are assigned in order from 0, and say nothing about
 * slots.
 */
package io.aitta.topology;
