package io.aitta.common;

/** Turns exceptions into text for errors, reports and logs. */
public final class Exceptions {
    private Exceptions() {}

    /** Returns the exception's message, or the name of its class if it has no message. */
    public static String messageOf(Throwable failure) {
        String message = failure.getMessage();
        return message == null ? failure.getClass().getName() : message;
    }
}
