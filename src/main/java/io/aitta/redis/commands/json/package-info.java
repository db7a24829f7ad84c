/**
 * The JSON commands of Redis 8, over {@code redis.json}. {@code JsonReads}, {@code JsonWrites} and {@code JsonArrays} each
 * register their commands, and {@code JsonCall} has what they share: opening a document, and the two forms of reply.
 */
package io.aitta.redis.commands.json;
