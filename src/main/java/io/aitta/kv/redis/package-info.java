/**
 * The Redis commands on keys, each a function over {@link io.aitta.kv.KeySpace}. {@link io.aitta.kv.redis.DataCommands}
 * collects them. They know nothing about connections or partitions.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which errors reject a whole transaction or script: {@code RedisException.limit}, {@code TransactionCommands}.
 * </ul>
 */
package io.aitta.kv.redis;
