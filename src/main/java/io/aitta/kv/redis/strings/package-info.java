/**
 * The Redis commands on strings, and on the bitmaps and HyperLogLogs that strings hold. Start with
 * {@link io.aitta.kv.redis.strings.StringCommands}.
 */
package io.aitta.kv.redis.strings;
