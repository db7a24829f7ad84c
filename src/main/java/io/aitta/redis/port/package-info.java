/**
 * The Redis port, which serves the same tables with the Redis protocol. docs/reference/redis-commands.md lists the commands.
 *
 * <p>Start reading at {@link io.aitta.redis.port.server.RedisServer}, then
 * {@link io.aitta.redis.port.commands.PortCommands}.
 *
 * <p>Each package uses only those that follow it in this list:
 *
 * <ul>
 *   <li>{@code server}: opens the ports, and connects the parts to each other and to the node.
 *   <li>{@code commands}: the table of all commands, and the commands about the server, the cluster or a whole table,
 *       such as INFO, SENTINEL and SCAN.
 *   <li>This package: the state of a connection ({@code Client}), its {@code Pipeline}, the planning of commands, and
 *       the commands that change the connection's state.
 *   <li>{@code push}: subscriptions, keyspace notifications and client-side caching.
 *   <li>{@code cluster}: a table presented as a Redis Cluster, or as a master with replicas.
 *   <li>{@code socket}: the listening sockets, TLS and the event loops.
 *   <li>{@code resp}: the parser of requests and the encoder of replies.
 * </ul>
 *
 * <p><b>Connections</b> run on Netty. {@code Sockets} assigns each to a
 * {@code RoundEventLoop}, whose thread alternates between the I/O of all its sockets and a round of their commands. So
 * a read that is in memory never changes threads. Netty's handlers only move bytes ({@code ClientSocket}); commands run
 * outside of Netty ({@code Connection}), so that another thread can take over the loop if one of them is slow.
 *
 * <p><b>Redis commands</b> are sent to the partition as the client's arguments, and their outcome is the reply. Each
 * command on keys is one function over {@code KeySpace}, collected in {@code DataCommands}. A write runs on
 * the primary; a read runs on any replica that may serve it, over a read-only view ({@code Queries}). In the port,
 * {@code CommandPlanner} makes a command a {@code Fragment} for its keys' partition, or for the coordinator if they have several, and
 * {@code FragmentQueues} keeps the fragments of a connection in order. {@code MULTI} is one operation with several
 * commands. {@code PortCommands} adds the commands about connections,
 * scans and the node. gRPC's {@code Execute} sends one command on keys as one operation, in the client's write session
 * ({@code RedisCalls}).
 *
 * <p><b>A large reply</b> is read from one snapshot, and is held in memory as a whole, but in serialized form
 * ({@code ReplyPacker}). The port decodes it a chunk at a time as the client reads ({@code PackedReply}).
 * {@code WorkMemory} limits how many large replies are built at once.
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
 * <p><b>The Sentinel port</b> is the same server with fewer commands ({@code PortCommands.ofSentinel}), and with
 * {@code Subscriptions} of its own, to which only {@code Sentinel} delivers.
 *
 * <p><b>Client-side caching.</b> {@code Tracking} follows the changes of tables at their primaries ({@code TableFeed}).
 * If it cannot confirm for 2 s that it has seen all changes of a table, it invalidates the caches of that table's
 * clients.
 *
 * <p><b>Scripts</b> are Redis commands that call other commands over the same {@code KeySpace} ({@code ScriptCall}).
 * The client's node looks up the script's source, among the scripts of the client's token, in its cache or in
 * {@code _meta} ({@code ScriptRegistry}). It sends the source compressed with each call, so partitions store no
 * scripts. A script runs in a pooled {@code Sandbox} that keeps it compiled: first as a read ({@code ReadAttempts}), unless it has
 * written lately ({@code WritingScripts}), and on the primary's thread if it writes.
 * Once the scripts of a log entry have run for 50 ms, the entry takes no further commands, and the rest of the client's
 * pipeline goes to the back of its lane.
 */
package io.aitta.redis.port;
