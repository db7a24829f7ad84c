/**
 * Two messages of the Redis port, which is in {@code redis.port}. They stay here because their class names are on the wire, and
 * release 0.7.0 knows them by these names.
 */
package io.aitta.api.redis;
