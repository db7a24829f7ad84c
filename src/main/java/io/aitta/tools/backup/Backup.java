package io.aitta.tools.backup;

import io.aitta.tools.backup.Manifest.Scope;
import java.util.Set;

/** A numbered backup: a full one, which a {@link Manifest} describes, or an {@link Increment} in the log. */
public sealed interface Backup permits Manifest, Increment {
    /** The backup's number in its repository, starting at 1. */
    int number();

    /** The backup has all writes that were acknowledged before this time, in Unix milliseconds. */
    long startedMillis();

    Scope scope();

    /** The number of keys of a full backup, or of the changes that an incremental backup has added. */
    long events();

    /** The size of the files that this backup has added. */
    long bytes();

    /** Whether the backup can be restored without earlier ones. */
    boolean holdsAllData();

    /** The numbers of the earlier backups that a restore needs. */
    Set<Integer> bases();
}
