package io.aitta.storage.journal;

import io.aitta.common.CorruptDataException;

/** A record in the journal or from another node is corrupt, or has a format that this release does not know. */
public final class JournalFormatException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public JournalFormatException(String message) {
        super(message);
    }

    static JournalFormatException corrupt(String message) {
        var failure = new JournalFormatException(message);
        failure.initCause(new CorruptDataException(message));
        return failure;
    }
}
