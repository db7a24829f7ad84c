package io.aitta.tools.backup.restore;

import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException;
import java.io.Closeable;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** Reads stored rows or changes in their order. Not thread-safe. */
interface EventReader extends Closeable {
    /** Returns null after the last event. */
    @Nullable
    Event next() throws IOException;

    /** Returns an exception that reports {@code problem}, and names the file or log from which the last event came. */
    BackupException.Corrupt corrupt(String problem);
}
