package io.aitta.client;

import org.jspecify.annotations.Nullable;

/**
 * Records the calls of a client; {@link MicrometerMetrics} is an implementation. Streams, such as watches and the wait
 * for a lock, are not calls. The methods run on any thread, including the client's own, so they must be thread-safe,
 * and must neither block nor throw.
 *
 * <p>A method is named as in its .proto file, such as {@code Get}. The table is empty for a call that has none.
 */
public interface ClientMetrics {
    /** Records nothing. */
    ClientMetrics NONE = new ClientMetrics() {};

    /** A call has started. {@link #callCompleted} follows exactly once. */
    default void callStarted(String method, String table) {}

    /** A call is being sent again. */
    default void callRetried(String method, String table) {}

    /**
     * @param nanos the duration of the call, including its retries
     * @param failure null if the call has succeeded
     */
    default void callCompleted(String method, String table, long nanos, @Nullable AittaException failure) {}
}
