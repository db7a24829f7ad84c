/** Redis's serialization format for one value, as DUMP and RESTORE use it. Start at {@link io.aitta.redis.rdb.Rdb}. */
package io.aitta.redis.rdb;
