/**
 * The Redis commands on streams and consumer groups. Start with {@link io.aitta.kv.redis.streams.StreamCommands}, which
 * registers them all. The type itself is in {@code kv.stream}.
 */
package io.aitta.kv.redis.streams;
