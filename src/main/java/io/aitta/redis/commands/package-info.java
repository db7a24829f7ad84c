/**
 * The Redis commands on keys, each a function over {@link io.aitta.kv.space.KeySpace}. {@code DataCommands}
 * collects them. They know nothing about connections or partitions.
 *
 * <p>This package has what all commands share ({@code Arguments}, {@code Invocation}, {@code Replies}), and the
 * commands on keys of any type. The other commands are in the subpackages:
 *
 * <ul>
 *   <li>{@code strings}: strings, bitmaps and HyperLogLogs.
 *   <li>{@code collections}: hashes, lists, sets, sorted sets, geospatial indexes and arrays.
 *   <li>{@code streams}: streams and consumer groups.
 *   <li>{@code scripts}: Lua scripts.
 * </ul>
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which errors reject a whole transaction or script: {@code RedisException.limit}, {@code TransactionCommands}.
 * </ul>
 */
package io.aitta.redis.commands;
