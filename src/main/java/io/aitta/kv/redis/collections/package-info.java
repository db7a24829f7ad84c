/**
 * The Redis commands on hashes, lists, sets, sorted sets, geospatial indexes and arrays. Start with
 * {@link io.aitta.kv.redis.collections.HashCommands} or {@link io.aitta.kv.redis.collections.SetCommands}. The types
 * themselves are in {@code kv.types}.
 */
package io.aitta.kv.redis.collections;
