package io.aitta.backup.restore;

import io.aitta.backup.Manifest.PartitionFile;
import io.aitta.common.Fingerprint;
import io.aitta.proto.v1.Event;
import java.util.List;

/**
 * Checks that a partition's log passes through the position at which its backup ends. The log and the backup are read
 * from the cluster separately, so a disk that was put back in between can give them different histories, although each
 * is intact. Not thread-safe.
 */
final class ForkCheck {
    private static final long NOT_SEEN = -1;

    private final PartitionFile file;

    /** The fingerprint of the log's newest change up to the file's index. */
    private long fingerprint;

    private long changeIndex = NOT_SEEN;

    /** @param fingerprint that of the position from which the log is read, which is not after the file's */
    ForkCheck(PartitionFile file, long fingerprint) {
        this.file = file;
        this.fingerprint = fingerprint;
    }

    long index() {
        return file.index();
    }

    /** Takes the next changes of the file's partition. */
    void see(List<Event> changes) {
        changes.stream()
                .filter(change -> change.getIndex() <= file.index())
                .reduce((older, newer) -> newer)
                .ifPresent(change -> {
                    changeIndex = change.getIndex();
                    fingerprint = Fingerprint.of(
                            changeIndex,
                            change.getTimestampMillis(),
                            change.getKey().asReadOnlyByteBuffer(),
                            change.getValue().asReadOnlyByteBuffer());
                });
    }

    /** Whether the histories differ. Only valid once the log has reached the file's index. */
    boolean hasForked() {
        if (changeIndex == NOT_SEEN) {
            // The change of the first fingerprint may have left the window since.
            return file.fingerprint() != Fingerprint.NO_CHANGE && Fingerprint.conflict(fingerprint, file.fingerprint());
        }
        boolean isInWindow = file.index() - changeIndex < Fingerprint.WINDOW;
        return Fingerprint.conflict(isInWindow ? fingerprint : Fingerprint.NO_CHANGE, file.fingerprint());
    }
}
