/**
 * The sockets of the Redis port, on Netty. These classes move bytes, and know nothing about commands. Start with
 * {@link io.aitta.redis.port.socket.Sockets}, which accepts connections and assigns each to a {@code RoundEventLoop}.
 * {@code ClientSocket} is what a connection reads from and writes to.
 */
package io.aitta.redis.port.socket;
