/**
 * Moves data between Aitta and Redis. Start with {@link io.aitta.tools.transfer.redis.RedisRows} for a single copy from
 * Redis.
 *
 * <p>{@link io.aitta.tools.transfer.redis.LiveImport} acts as a replica of Redis ({@code import --follow}). It does not
 * use a {@code Pump}: its writes are not idempotent, so each partition stores its own position, in the same operation
 * as the changes. {@code ImportLoop} follows the streams, {@code Coverage} says which keys they keep current, and
 * {@code Snapshots} reads the others, at the start into a {@code FirstLoad}. All input and output goes through
 * {@code ImportHost} and the import's target, so the import runs in a
 * simulator.
 *
 * <p>In the other direction, {@link io.aitta.tools.transfer.redis.RedisExporter} uses a {@code Pump} for the
 * first copy and then follows the binlogs, and Redis stores the position.
 *
 * <p>{@link io.aitta.tools.transfer.redis.Comparison} compares the two sides of a migration in either direction.
 */
package io.aitta.tools.transfer.redis;
