/**
 * The Redis commands on hashes, lists, sets, sorted sets, geospatial indexes and arrays. Start with
 * {@link io.aitta.redis.commands.collections.HashCommands} or {@link io.aitta.redis.commands.collections.SetCommands}. The types
 * themselves are in {@code kv.types}.
 */
package io.aitta.redis.commands.collections;
