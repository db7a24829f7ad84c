/**
 * The Redis commands that the port answers or divides itself: those about the server (INFO, CONFIG, ACL, SLOWLOG),
 * about the cluster (CLUSTER, SENTINEL, WAIT) and about a whole table (SCAN, KEYS, DBSIZE), pub/sub, and the planning
 * of HSCAN and of blocking commands. Start with {@link io.aitta.redis.port.commands.PortCommands}, which registers all
 * commands. The commands on keys are in {@code redis.commands}.
 */
package io.aitta.redis.port.commands;
