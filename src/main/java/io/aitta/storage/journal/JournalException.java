package io.aitta.storage.journal;

import com.google.common.base.Throwables;
import io.aitta.common.Exceptions;
import io.aitta.platform.config.DataDirectory;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * A request to the journal has failed: its file is corrupt or in use, its disk or database fails, or its queue is full.
 * The message explains the problem and how to fix it. A write that fails with this exception may or may not be in the
 * journal.
 */
public final class JournalException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public JournalException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    public JournalException(String message) {
        super(message);
    }

    static JournalException corrupt(String what, @Nullable String how, Throwable evidence) {
        return new JournalException(what + " is corrupt: " + how + ". " + DataDirectory.RECOVERY_ADVICE, evidence);
    }

    static JournalException missing(Path file) {
        return new JournalException(file + " is missing, though the files beside it show that it existed. "
                + DataDirectory.RECOVERY_ADVICE);
    }

    static JournalException otherVersion(String what, int found, int expected) {
        return new JournalException("the journal's " + what + " are of version " + found
                + ", this release reads version " + expected + "; start the release that wrote them");
    }

    static JournalException writeFailed(Throwable cause) {
        return new JournalException(
                "the journal could not write: " + rootMessage(cause) + "; whether the write is in it is not known",
                cause);
    }

    /** The message of the underlying I/O error, which H2 wraps in its own exceptions. */
    static String rootMessage(Throwable failure) {
        Throwable root = Throwables.getRootCause(failure);
        return Exceptions.messageOf(root);
    }
}
