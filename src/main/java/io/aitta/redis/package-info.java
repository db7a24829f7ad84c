/**
 * All of Redis: its commands and data types, its port, pub/sub, scripts, JSON, search and its file format. The store below knows
 * none of these classes, so a reader who cares only for the replicated store can ignore this folder. Start with
 * {@link io.aitta.redis.DataCommands}, which collects the commands on keys, or with {@link io.aitta.redis.port}.
 *
 * <p>These packages are pure, like {@code kv}. They run inside a partition's evaluator or on a replica's snapshot:
 *
 * <ul>
 *   <li>{@code types} and {@code json}: the data types beyond strings and hashes.
 *   <li>{@code rdb}: Redis's serialization format.
 *   <li>{@code codec}: values and changes of any type, for watches, export and import.
 *   <li>{@code commands}: the commands on keys. Scripts run in {@code lua}, the native interpreter.
 * </ul>
 *
 * <p>These packages use the node's services:
 *
 * <ul>
 *   <li>{@code port}: the Redis port.
 *   <li>{@code grpc}: commands and scripts for the clients of the gRPC and HTTP ports.
 *   <li>{@code pubsub} and {@code scripts}: the delivery of messages to all nodes, and the stored scripts.
 *   <li>{@code search}: search indexes and their queries.
 * </ul>
 *
 * <p>The package {@code node} hands Redis to the store through these interfaces:
 *
 * <ul>
 *   <li>{@code CommandTable} ({@code StoreCommands}): partitions and lanes ask it for a command's keys, and to run the command.
 *   <li>{@code CollectionCodec} ({@code ElementCodec}): scans, watches and loads translate between rows and elements.
 *   <li>{@code CommandService} ({@code RedisCalls}) and {@code ElementBrowser} ({@code DumpedElements}): for gRPC and HTTP.
 *   <li>{@code SplitVeto} ({@code IndexSplitVeto}): the orchestrator asks before it splits a table for the first time.
 *   <li>{@code IndexFollower} and {@code PublicationHandler}: a replica reports its applied entries and published messages.
 * </ul>
 */
package io.aitta.redis;
