package io.aitta.tools.backup;

import java.io.IOException;

/** A backup or restore operation cannot be carried out. The message is one sentence for the user. */
public class BackupException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public BackupException(String sentence) {
        super(sentence);
    }

    public BackupException(String sentence, Throwable cause) {
        super(sentence, cause);
    }

    /** The location holds the backups of another cluster or scope, so retrying cannot help. */
    static final class Mismatch extends BackupException {
        private static final long serialVersionUID = 1L;

        Mismatch(String sentence) {
            super(sentence);
        }
    }

    /** The credentials for the cluster or the location are wrong, or lack a permission, so retrying cannot help. */
    public static final class Denied extends BackupException {
        private static final long serialVersionUID = 1L;

        public Denied(String sentence) {
            super(sentence);
        }
    }

    /** The storage has lost what was written to an upload. It may work to write the file again from its start. */
    public static final class UploadLost extends BackupException {
        private static final long serialVersionUID = 1L;

        private static final int MAX_ATTEMPTS = 3;

        @FunctionalInterface
        interface Writing<T> {
            T run() throws IOException;
        }

        public UploadLost(String sentence, Throwable cause) {
            super(sentence, cause);
        }

        /** Runs code that writes files, and runs it again if an upload is lost. */
        static <T> T retrying(Writing<T> writing) throws IOException {
            for (int attempt = 1; ; attempt++) {
                try {
                    return writing.run();
                } catch (UploadLost lost) {
                    if (attempt == MAX_ATTEMPTS) {
                        throw lost;
                    }
                }
            }
        }
    }

    /** The cluster has another generation of a table than the one that was being read. */
    static final class TableReplaced extends BackupException {
        private static final long serialVersionUID = 1L;

        TableReplaced(String table) {
            super("the table '" + table + "' was replaced during the backup; start the backup again");
        }
    }

    /** A backup and the log are of different histories, so the log cannot continue that backup. */
    public static final class Forked extends BackupException {
        private static final long serialVersionUID = 1L;

        public Forked(String sentence) {
            super(sentence);
        }
    }

    /** A file is missing or corrupt. The message names it. */
    public static class Corrupt extends BackupException {
        private static final long serialVersionUID = 1L;

        public Corrupt(String sentence) {
            super(sentence);
        }

        Corrupt(String sentence, Throwable cause) {
            super(sentence, cause);
        }
    }

    /** A file of an encrypted location cannot be authenticated. Retention keeps such a backup, whose content is unknown. */
    static class Unauthentic extends Corrupt {
        private static final long serialVersionUID = 1L;

        Unauthentic(String sentence) {
            super(sentence);
        }
    }

    /** The key file lacks the key of a file. The file is probably intact, so a writer must not continue without it. */
    static final class MissingKey extends Unauthentic {
        private static final long serialVersionUID = 1L;

        MissingKey(String sentence) {
            super(sentence);
        }
    }
}
