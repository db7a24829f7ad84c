/**
 * The Redis commands on keys, each a function over {@link io.aitta.kv.KeySpace}. {@link io.aitta.kv.redis.DataCommands}
 * collects them. They know nothing about connections or partitions.
 */
package io.aitta.kv.redis;
