/**
 * The Redis commands that the port answers or divides itself: those about the server (INFO, CONFIG, ACL, SLOWLOG,
 * MONITOR, TIME), those about a whole table (SCAN, KEYS, DBSIZE), and the planning of HSCAN and of blocking commands.
 * {@code CommandTable} registers them all. Start with {@link io.aitta.api.redis.commands.ServerCommands}. The commands
 * on keys are in {@code kv.redis}.
 */
package io.aitta.api.redis.commands;
