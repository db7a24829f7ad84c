/**
 * The Redis port, which serves the same tables with the Redis protocol. docs/REDIS.md lists the commands.
 *
 * <p>Start reading at {@link io.aitta.api.redis.RedisServer}, then {@link io.aitta.api.redis.CommandTable}.
 *
 * <p><b>Connections</b> use the Netty that is part of gRPC's Java client. {@code Sockets} assigns each to a
 * {@code RoundEventLoop}, whose thread alternates between the I/O of all its sockets and a round of their commands. So
 * a read that is in memory never changes threads. Netty's handlers only move bytes ({@code ClientSocket}); commands run
 * outside of Netty ({@code Connection}), so that another thread can take over the loop if one of them is slow.
 *
 * <p><b>Redis commands</b> travel as the client's arguments, and their outcome is the reply. Each command on keys is
 * one function over {@code KeySpace}, collected in {@code kv.redis.DataCommands}. A write runs on the primary; a read
 * runs on any replica that may serve it, over a read-only view ({@code Queries}). In the port, {@code CommandPlanner}
 * divides a command into steps only if its keys have several slots of a sharded table, and {@code PartitionQueue} keeps
 * the steps of a connection in order. {@code MULTI} is one operation with several commands, so {@code SlotRule} applies
 * to all its keys. {@code CommandTable} adds the commands about connections, scans and the node. gRPC's {@code Execute}
 * sends one command on keys as one operation, under the client's session ({@code RedisCalls}).
 *
 * <p><b>A large reply</b> comes from one snapshot, and is held whole, but serialized ({@code ReplyPacker}). The port
 * decodes it a chunk at a time as the client reads ({@code PackedReply}). {@code WorkMemory} limits how many are built
 * at once.
 *
 * <p><b>Redis subscribers</b> get messages from their own node. Every message goes to every node ({@code Broadcaster}),
 * which matches it against its {@code Subscriptions}. The messages of a script or transaction are in its log entry: the
 * primary broadcasts them after the commit, and a new primary repeats those not known to be delivered
 * ({@code CommittedMessages}). Nodes announce how many subscribers they have, so that a script gets a count without
 * waiting ({@code SubscriberCounts}). Keyspace notifications read the binlog as watches do ({@code PartitionFeed}); a
 * gap disconnects the subscribers.
 *
 * <p><b>Commands about all nodes</b>, such as {@code CLIENT LIST} and {@code PUBSUB CHANNELS}, are broadcast too, and
 * each node's acknowledgement carries its response ({@code RedisQueries}). {@code WaitCommand} polls the replicas that way.
 *
 * <p><b>The Sentinel port</b> is the same server with fewer commands ({@code CommandTable.ofSentinel}), and with
 * {@code Subscriptions} of its own, to which only {@code Sentinel} delivers.
 *
 * <p><b>Client-side caching.</b> {@code Tracking} follows tables at their primaries ({@code TableFeed}), and invalidates
 * everything when it cannot show for 2 s that it is current.
 *
 * <p><b>Scripts</b> are Redis commands that call others over the same {@code KeySpace} ({@code ScriptCall}). The
 * client's node finds the token's source in {@code _meta} or in its cache ({@code ScriptRegistry}), and sends it
 * compressed with each call, so partitions store no scripts. The primary runs it on the replica's thread, in a pooled
 * {@code Sandbox} that keeps it compiled. Scripts end a log entry after 50 ms. The rest of the pipeline then goes to
 * the back of its lane.
 */
package io.aitta.api.redis;
