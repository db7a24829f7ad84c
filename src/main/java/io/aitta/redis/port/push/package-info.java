/**
 * The messages that a Redis client gets without a request: published messages ({@code Subscriptions}), keyspace
 * notifications ({@code KeyspaceNotifications}), and the invalidations of client-side caching ({@code Tracking}). Start
 * with {@link io.aitta.redis.port.push.Outbox}, through which they all reach a connection. Notifications and
 * invalidations come from the binlogs, which {@code TableFeed} follows. Of a connection, these classes know only its
 * {@code Recipient}.
 */
package io.aitta.redis.port.push;
