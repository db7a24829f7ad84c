package io.aitta.tools.transfer.redis;

/** An import from Redis or an export to it cannot continue as it is. The message says what to do. */
public final class TransferFailure extends RuntimeException {
    private static final long serialVersionUID = 1L;

    TransferFailure(String message) {
        super(message);
    }
}
