package io.aitta.tools.backup;

import io.aitta.common.Fingerprint;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException.Forked;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.LogBatch.Stream;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.transfer.BinlogCursor.Position;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Checks that a table's log passes through the positions at which a full backup ends. The log and the backup are read
 * from the cluster separately, so a disk that was put back in between can give them different histories, although each
 * is intact. Not thread-safe.
 */
public final class ForkCheck {
    private static final long NOT_SEEN = -1;

    private static final class OfFile {
        private final PartitionFile file;

        /** The fingerprint of the log's newest change up to the file's index. */
        private long fingerprint;

        private long changeIndex = NOT_SEEN;

        OfFile(PartitionFile file, long fingerprint) {
            this.file = file;
            this.fingerprint = fingerprint;
        }

        void see(Event change) {
            changeIndex = change.getIndex();
            fingerprint = Fingerprint.of(
                    changeIndex,
                    change.getTimestampMillis(),
                    change.getKey().asReadOnlyByteBuffer(),
                    change.getValue().asReadOnlyByteBuffer());
        }

        /** Only valid once the log has reached the file's index. */
        boolean hasForked() {
            if (changeIndex == NOT_SEEN) {
                // The change of the first fingerprint may have left the window since.
                return file.fingerprint() != Fingerprint.NO_CHANGE
                        && Fingerprint.conflict(fingerprint, file.fingerprint());
            }
            boolean isInWindow = file.index() - changeIndex < Fingerprint.WINDOW;
            return Fingerprint.conflict(isInWindow ? fingerprint : Fingerprint.NO_CHANGE, file.fingerprint());
        }
    }

    private final Manifest backup;

    /** By partition, the files whose end the log has not reached yet. */
    private final Map<Integer, OfFile> unreached = new HashMap<>();

    /** @param logged the table with the positions from which the log is read, which are not after those of the backup */
    public ForkCheck(Manifest backup, LoggedTable logged) {
        this.backup = backup;
        var inBackup = backup.table(logged.name(), logged.definition().epoch());
        for (var file : inBackup.map(TableBackup::files).orElse(List.of())) {
            Position start = logged.positions().get(file.partition());
            unreached.put(
                    file.partition(), new OfFile(file, start == null ? Fingerprint.UNKNOWN : start.fingerprint()));
        }
    }

    /** Takes the next changes of one of the table's partitions. */
    public void see(Stream stream, List<Event> changes) {
        OfFile check = unreached.get(stream.partition());
        if (check != null) {
            changes.stream()
                    .filter(change -> change.getIndex() <= check.file.index())
                    .reduce((older, newer) -> newer)
                    .ifPresent(check::see);
        }
    }

    /**
     * Ends a batch.
     *
     * @param logged the table with its positions after the batch
     * @throws Forked if the histories differ
     */
    public void advance(Header header, LoggedTable logged) {
        // The batch that follows the backup's end may have been read before that end.
        boolean mustHaveReachedAll = !header.behind().containsKey(logged.name())
                && backup.log()
                        .filter(span -> header.sequence() > span.end().batch() + 1)
                        .isPresent();
        unreached.values().removeIf(check -> {
            Position position = logged.positions().get(check.file.partition());
            boolean isReached = position != null && position.index() >= check.file.index();
            if (isReached ? check.hasForked() : mustHaveReachedAll) {
                throw new Forked("backup " + backup.number() + " has writes to table '" + logged.name()
                        + "' that the cluster has lost afterwards, so the log does not continue it");
            }
            return isReached;
        });
    }

    boolean isDone() {
        return unreached.isEmpty();
    }
}
