package io.aitta.backup.restore;

import io.aitta.backup.BackupFile;
import io.aitta.backup.BackupStorage;
import io.aitta.backup.Manifest.Segment;
import io.aitta.backup.RowDigest;
import io.aitta.backup.restore.ChangeReplay.Part;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Event;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/**
 * Computes the {@link RowDigest} of what a restore would write. For use by one thread.
 *
 * @param temporary the directory for the temporary database
 * @param progress receives the number of bytes after each read of a file
 */
record PartitionDigests(BackupStorage storage, Path temporary, LongConsumer progress) {
    /** Adds up the events of a {@link ChangeReplay}. */
    static final class Sum {
        private long keys;
        private long digest;

        /** The share of {@link #digest} that belongs to selected keys. */
        private long ofSelected;

        private boolean repeatsTimeRows;

        long keys() {
            return keys;
        }

        long digest() {
            return digest;
        }

        private void add(Event event, boolean isSelected) {
            var counted = event;
            if (event.getKind() != Event.Kind.KIND_FIELDS_CHANGED) {
                keys++;
                repeatsTimeRows = ReplayedRows.hasExpiringFields(event);
            } else if (repeatsTimeRows && event.getFieldsCount() > 1) {
                // The replay puts a field's expiry time before its value, and later sends it as a row of its own.
                counted = event.toBuilder().removeFields(0).build();
            }
            long share = RowDigest.of(counted);
            digest += share;
            ofSelected += isSelected ? share : 0;
        }
    }

    /** @param isAsRecorded whether the manifest has this digest; true if it has none */
    record OfFile(Sum sum, boolean isAsRecorded) {}

    Sum of(List<Part> parts) throws IOException {
        return of(parts, event -> false);
    }

    /**
     * Replays a partition's full backup, and compares the result with the digest in the manifest. That digest is of the
     * rows as they were read. If they come from several snapshots, the keys that have changed in between are therefore
     * taken out of both sides.
     */
    OfFile of(BackupFile full) throws IOException {
        var file = full.file();
        var whole = List.of(new Part(file.slots(), Optional.of(full), Optional.empty(), Part.ALL_CHANGES));
        if (file.digest().isEmpty() || file.segments().stream().noneMatch(Segment::changes)) {
            Sum sum = of(whole);
            return new OfFile(sum, file.digest().orElse(sum.digest) == sum.digest);
        }
        var isChanged = changedIn(full);
        long recorded = file.digest().getAsLong();
        try (var rows = new SegmentEvents(storage, full, false, bytes -> progress.accept(0))) {
            for (Event row = rows.next(); row != null; row = rows.next()) {
                recorded -= isChanged.test(row) ? RowDigest.of(row) : 0;
            }
        }
        Sum sum = of(whole, isChanged);
        return new OfFile(sum, recorded == sum.digest - sum.ofSelected);
    }

    /** Selects the keys that the file's changes may affect, and those that a split has moved away meanwhile. */
    private Predicate<Event> changedIn(BackupFile full) throws IOException {
        var changed = new ChangedKeys(full.file().segments().stream()
                .filter(Segment::changes)
                .mapToLong(Segment::events)
                .sum());
        try (var changes = new SegmentEvents(storage, full, true, bytes -> progress.accept(0))) {
            for (Event change = changes.next(); change != null; change = changes.next()) {
                changed.add(change);
            }
        }
        return row -> changed.mayContain(row.getKey())
                || changed.isInDeletedRange(row.getKey())
                || !full.file().slots().contains(KeyHash.slotOf(row.getKey().toByteArray()));
    }

    private Sum of(List<Part> parts, Predicate<Event> selects) throws IOException {
        var sum = new Sum();
        // The rows are also decoded, so that whatever would fail a restore fails here too.
        var rows = new BackupRows(decoder -> {
            for (Part part : parts) {
                new ChangeReplay(storage, temporary, part, progress).run(event -> {
                    sum.add(event, selects.test(event));
                    decoder.row(event);
                });
            }
        });
        rows.forEach((key, row) -> {});
        return sum;
    }
}
