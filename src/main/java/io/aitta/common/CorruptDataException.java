package io.aitta.common;

import java.io.IOException;

/**
 * Signals that data on disk differs from what was written. The store and the journal set it as the cause of the
 * exceptions that they throw, and {@code Corruption} looks for it among those causes.
 */
public final class CorruptDataException extends IOException {
    private static final long serialVersionUID = 1L;

    public CorruptDataException(String message) {
        super(message);
    }
}
