package io.aitta.redis.port.resp;

/** A client violated the Redis protocol. Its connection is closed. */
public final class ProtocolException extends Exception {
    private static final long serialVersionUID = 1L;

    ProtocolException(String message) {
        super("Protocol error: " + message, null, false, false);
    }
}
