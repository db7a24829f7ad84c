/**
 * The Redis and Sentinel ports of a node. Start with {@link io.aitta.redis.port.server.RedisServer}, which opens the
 * ports and creates their services. {@code ClusterListener} receives what the other nodes broadcast, and
 * {@code IsolationCheck} disconnects waiting clients when the node is cut off.
 */
package io.aitta.redis.port.server;
