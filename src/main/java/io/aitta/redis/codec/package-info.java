/**
 * Translates the values and changes of any type for watches, export, import and restore.
 * {@link io.aitta.redis.codec.ElementCodec} converts between stored rows and elements, and {@code RedisEdits} turns the
 * changes in the binlog into Redis commands. These classes know all data types, and no data type knows them.
 */
package io.aitta.redis.codec;
