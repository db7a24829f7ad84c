package io.aitta.tools.transfer.load;

/** A load was stopped, or its rows are not what they should be. The message says what to do. */
public class LoadException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public LoadException(String message) {
        super(message);
    }

    /** The load cannot be resumed. */
    public static final class Permanent extends LoadException {
        private static final long serialVersionUID = 1L;

        Permanent(String message) {
            super(message);
        }
    }
}
