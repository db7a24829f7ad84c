/**
 * The Redis commands on streams and consumer groups. Start with {@link io.aitta.redis.commands.streams.StreamCommands}, which
 * registers them all. The type itself is in {@code redis.types.stream}.
 */
package io.aitta.redis.commands.streams;
