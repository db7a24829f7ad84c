/**
 * The Redis port, which serves the same tables with the Redis protocol. docs/REDIS.md lists the commands.
 *
 * <p>Begin reading at {@link io.aitta.redis.RedisServer}, then {@link io.aitta.redis.CommandTable}.
 */
package io.aitta.redis;
