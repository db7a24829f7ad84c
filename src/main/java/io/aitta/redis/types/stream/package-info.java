/** Streams and their consumer groups, as rows of a collection. {@code redis.commands.streams} has their commands. */
package io.aitta.redis.types.stream;
