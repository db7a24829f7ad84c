package io.aitta.kv.space;

import com.google.protobuf.MessageLite;

/**
 * Is told which request the calling thread runs. A {@link TimeLimit} works only for code that checks the time. If a bug
 * makes a request loop elsewhere, its thread is lost, and the watch keeps the request from running on other replicas.
 */
public interface RequestWatch {
    RequestWatch NONE = new RequestWatch() {};

    /** The error for a request that must not begin. */
    String QUARANTINED = "an earlier attempt of this request has ignored the time limit and blocked a replica, so the"
            + " request was rejected and had no effect; do not repeat it, and run `aitta check`";

    /**
     * Returns whether a request may run. If so, the caller must call {@link #end} afterwards.
     *
     * @param request an {@code Operation} or a {@code RedisRequest}
     */
    default boolean tryBegin(MessageLite request) {
        return true;
    }

    /** Reports the total extra time that the scripts of the current request have earned. */
    default void onEarned(long nanos) {}

    default void end() {}
}
