/**
 * Carries published messages and requests between the Redis ports of all nodes. Start with
 * {@link io.aitta.redis.pubsub.PubSub}, which wires the parts: {@code Broadcaster} sends to every node,
 * {@code Gaps} decides whether a node has missed messages,
 * {@code CommittedMessages} delivers the messages of scripts and transactions after their commit, and
 * {@code SubscriberCounts} knows how many subscribers each node has. The subscriptions themselves are in
 * {@code redis.port.push}.
 */
package io.aitta.redis.pubsub;
