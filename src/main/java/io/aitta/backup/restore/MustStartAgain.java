package io.aitta.backup.restore;

import io.aitta.backup.BackupException;

/** A restore has failed, and has deleted its progress, because what it has written cannot be trusted. */
final class MustStartAgain extends BackupException {
    private static final long serialVersionUID = 1L;

    /** The message without the advice, whose options a {@link Merge} lacks. */
    final String problem;

    MustStartAgain(String problem, String advice) {
        super(problem + ". " + advice);
        this.problem = problem;
    }
}
