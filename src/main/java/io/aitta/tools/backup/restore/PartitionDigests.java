package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.backup.RowDigest;
import io.aitta.tools.backup.restore.ChangeReplay.Part;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/**
 * Computes the {@link RowDigest} of what a restore would write. For use by one thread.
 *
 * @param temporary the directory for the temporary database
 * @param progress receives the number of bytes after each read of a file
 */
record PartitionDigests(BackupStorage storage, Path temporary, LongConsumer progress) {
    /** Adds up rows, as the events that a full backup of them would have. */
    static final class Sum {
        private long keys;
        private long digest;

        /** The share of {@link #digest} that belongs to selected keys. */
        private long ofSelected;

        long keys() {
            return keys;
        }

        long digest() {
            return digest;
        }

        private void add(Event event, boolean isSelected) {
            keys += event.getKind() == Event.Kind.KIND_FIELDS_CHANGED ? 0 : 1;
            long share = RowDigest.of(event);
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
        for (Part part : parts) {
            try (var rows = new StoredRows(storage, temporary, List.of(part), new RowEncoder(1), progress)) {
                rows.write(
                        part.slots(), (key, row) -> toEvents(key, row, event -> sum.add(event, selects.test(event))));
            } catch (UncheckedIOException failure) {
                throw failure.getCause();
            }
        }
        return sum;
    }

    private static void toEvents(byte[] rowKey, byte[] row, Consumer<Event> events) {
        ByteString key = RowLayout.keyIn(rowKey);
        try {
            if (RowLayout.typeOf(rowKey) == RowLayout.FIELD) {
                var field = FieldKey.of(key);
                events.accept(element(
                        field.key(), field.name(), StoredField.parseFrom(row).getValue()));
            } else if (RowLayout.typeOf(rowKey) == RowLayout.VALUE) {
                var stored = StoredValue.parseFrom(row);
                if (PackedRows.isPacked(stored)) {
                    PackedRows.of(stored).forEach((name, value) -> events.accept(element(key, name, value)));
                }
                events.accept(Event.newBuilder()
                        .setKind(stored.getFields() == 0 ? Event.Kind.KIND_SET : Event.Kind.KIND_EXPIRY_CHANGED)
                        .setKey(key)
                        .setType(stored.getType())
                        .setValue(stored.getValue())
                        .setLease(stored.getLease())
                        .setExpiresAtMillis(stored.getExpiresAtMillis())
                        .build());
            }
        } catch (InvalidProtocolBufferException malformed) {
            throw new UncheckedIOException(malformed);
        }
    }

    private static Event element(ByteString key, ByteString name, ByteString value) {
        return Event.newBuilder()
                .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                .setKey(key)
                .addFields(HashField.newBuilder().setName(name).setValue(value))
                .build();
    }
}
