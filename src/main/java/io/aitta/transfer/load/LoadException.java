package io.aitta.transfer.load;

/** A load was stopped, or its rows are not what they should be. The message says what to do. */
public final class LoadException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public LoadException(String message) {
        super(message);
    }
}
