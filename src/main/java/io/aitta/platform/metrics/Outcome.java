package io.aitta.platform.metrics;

import java.util.Locale;

/** The result of a request: the values of the label {@code outcome} in metrics. */
public enum Outcome {
    OK,
    /** The request is invalid, or conflicts with the current data. */
    REJECTED,
    /** The caller is not allowed to do this. */
    DENIED,
    /** A limit or quota is reached. */
    OVERLOADED,
    /** The request could not be served now. Nothing happened. */
    UNAVAILABLE,
    /** The deadline has passed. */
    LATE,
    /** The operation may or may not have happened. */
    UNKNOWN,
    /** A bug in Aitta. */
    FAULT;

    private final String label = name().toLowerCase(Locale.ROOT);

    /** The value of the label in metrics. */
    public String label() {
        return label;
    }

    /** Whether this is a server-side failure rather than a client error. */
    public boolean isFailure() {
        return this != OK && this != REJECTED && this != DENIED;
    }
}
