/**
 * The Redis commands on strings, and on the bitmaps and HyperLogLogs that strings hold. Start with
 * {@link io.aitta.redis.commands.strings.StringCommands}.
 */
package io.aitta.redis.commands.strings;
