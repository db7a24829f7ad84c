package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowSink;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.transfer.scratch.ScratchDirectory;
import io.aitta.tools.transfer.scratch.ScratchRows;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Computes the rows of a partition from a full backup and the log. Only keys with changes are assembled, in a temporary
 * database on the local disk. A restore takes those from {@link #writeChangedKeys}, and copies the others itself. An export needs each
 * collection after its key, and takes all keys from {@link #run}. For one use by one thread.
 */
final class ChangeReplay {
    /** Receives SET for a string, and for a collection EXPIRY_CHANGED followed by FIELDS_CHANGED for its rows. */
    @FunctionalInterface
    interface Rows {
        void row(Event row) throws IOException;
    }

    /** Names the file or log from which an event came. */
    @FunctionalInterface
    private interface Origin {
        BackupException.Corrupt corrupt(String problem);
    }

    @FunctionalInterface
    private interface Changes {
        /**
         * @param mayLackKey whether the changed key may be missing from the rows so far. If false, a missing key means
         *     that the backup is corrupt
         */
        void accept(Origin source, Event change, boolean mayLackKey) throws IOException;
    }

    /**
     * What is replayed.
     *
     * @param slots the file and the log may also have events of other slots, which are skipped
     * @param full the file of the full backup. Empty for a table that only the log has
     * @param logged the changes from the log that follow that file; empty if no log is used
     * @param untilIndex changes with a higher log index are left out
     */
    record Part(SlotRange slots, Optional<BackupFile> full, Optional<StagedChanges> logged, long untilIndex) {
        static final long ALL_CHANGES = Long.MAX_VALUE;

        /** What this part has of a range of slots. */
        Optional<Part> within(SlotRange range) {
            return slots.intersection(range).map(common -> new Part(common, full, logged, untilIndex));
        }

        /** An upper bound for the number of changes. */
        long changes() {
            long inFile = full.stream()
                    .flatMap(file -> SegmentEvents.segmentsOf(file, true).stream())
                    .mapToLong(Segment::events)
                    .sum();
            return inFile + logged.map(StagedChanges::events).orElse(0L);
        }
    }

    /** The rows of changed keys that one replay keeps on the heap. */
    private static final long MEMORY_BYTES = 1 << 20;

    private final BackupStorage storage;
    private final SlotRange slots;
    private final Optional<BackupFile> file;
    private final Optional<StagedChanges> logged;
    private final long untilIndex;
    private final LongConsumer progress;
    private final ChangedKeys changed;
    private final ScratchRows scratch;
    private final ReplayedRows replayed;

    /**
     * @param temporary the directory in which the database is created
     * @param progress is called after each record with a number of bytes. These numbers add up to the size of the files
     */
    ChangeReplay(BackupStorage storage, Path temporary, Part part, LongConsumer progress) {
        this.storage = storage;
        this.scratch = new ScratchRows(temporary, MEMORY_BYTES);
        this.replayed = new ReplayedRows(scratch);
        this.slots = part.slots();
        this.file = part.full();
        this.logged = part.logged();
        this.untilIndex = part.untilIndex();
        this.progress = progress;
        this.changed = new ChangedKeys(part.changes());
    }

    /** @throws BackupException if the temporary database fails */
    void run(Rows rows) throws IOException {
        try (scratch) {
            findChangedKeys();
            if (!changed.isEmpty()) {
                // An unusable directory must fail the restore before the first row is written.
                scratch.flush();
            }
            if (file.isPresent()) {
                readFullBackup(file.get(), rows);
            }
            forEachChange(this::isWanted, progress, this::apply);
            replayed.forEach(rows);
        } catch (ScratchDirectory.Unusable e) {
            throw new BackupException(Exceptions.messageOf(e), e);
        }
    }

    /**
     * Writes the stored rows of the keys for which {@link #isCopied} is false afterwards, in any order. If there are changes, this
     * reads the slots' rows in the full backup, for the earlier state of those keys.
     *
     * @throws BackupException if the temporary database fails
     */
    void writeChangedKeys(RowEncoder encoder, RowSink sink) throws IOException {
        try (scratch) {
            findChangedKeys();
            if (changed.isEmpty()) {
                return;
            }
            if (file.isPresent()) {
                readChangedKeys(file.get());
            }
            forEachChange(this::isWanted, progress, this::apply);
            replayed.writeTo(encoder, sink);
        } catch (ScratchDirectory.Unusable e) {
            throw new BackupException(Exceptions.messageOf(e), e);
        }
    }

    private void readChangedKeys(BackupFile full) throws IOException {
        try (var reader = new BucketReader(storage, full, slots.firstBucket(), progress)) {
            BucketReader.Receiver ifChanged = event -> {
                if (changed.mayContain(event.getKey())) {
                    apply(reader::corrupt, event, hasSeveralSnapshots(full));
                }
            };
            for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
                reader.readElements(bucket, ifChanged);
                reader.readKeys(bucket, ifChanged);
            }
        }
    }

    /** Whether a key of these slots is restored as the full backup has it. */
    boolean isCopied(ByteString key) {
        return !changed.mayContain(key) && !changed.isInDeletedRange(key);
    }

    /**
     * Also adds the keys of other slots. A resumed restore divides the slots in another way, and must get the same false positives,
     * because a small collection that counts as changed is packed.
     */
    private void findChangedKeys() throws IOException {
        forEachChange(
                change -> change.getKind() != Event.Kind.KIND_RANGE_DELETED || isWanted(change),
                bytes -> progress.accept(0),
                (source, change, mayLackKey) -> changed.add(change));
    }

    /** Reads changes in their order. */
    private void forEachChange(Predicate<Event> isWanted, LongConsumer bytesRead, Changes receiver) throws IOException {
        if (file.isPresent()) {
            BackupFile stored = file.get();
            try (var changes = new SegmentEvents(storage, stored, true, bytesRead)) {
                for (Event change = changes.next(); change != null; change = changes.next()) {
                    if (isWanted.test(change)) {
                        receiver.accept(changes::corrupt, change, hasSeveralSnapshots(stored));
                    }
                }
            }
        }
        if (logged.isPresent()) {
            try (var changes = logged.get().read(bytesRead)) {
                for (Event change = changes.next(); change != null; change = changes.next()) {
                    if (isWanted.test(change)) {
                        receiver.accept(changes::corrupt, change, false);
                    }
                }
            }
        }
    }

    private void readFullBackup(BackupFile full, Rows rows) throws IOException {
        long elementsLeft = 0;
        try (var events = new SegmentEvents(storage, full, false, progress);
                var collections = new UnchangedCollections(full)) {
            for (Event event = events.next(); event != null; event = events.next()) {
                if (!isUnchanged(event)) {
                    if (isInSlots(event) && changed.mayContain(event.getKey())) {
                        apply(full, events, event);
                    }
                } else if (event.getKind() == Event.Kind.KIND_SET) {
                    rows.row(event);
                } else if (event.getKind() == Event.Kind.KIND_FIELDS_CHANGED) {
                    elementsLeft += event.getFieldsCount();
                    collections.keepIfPacked(event);
                } else {
                    elementsLeft -= collections.restore(event, rows);
                }
            }
            if (elementsLeft != 0) {
                throw events.corrupt("ends a backup that has rows of a collection without its key");
            }
        }
    }

    private boolean isWanted(Event change) {
        return change.getIndex() <= untilIndex && isInSlots(change);
    }

    /** Whether an event of the full backup is restored as it is. */
    private boolean isUnchanged(Event event) {
        return isInSlots(event) && isCopied(event.getKey());
    }

    /**
     * Whether an event affects the slots that are being restored. Slot ranges are only ever divided, so a range
     * deletion covers either all of these slots or none.
     */
    private boolean isInSlots(Event event) {
        return event.getKind() == Event.Kind.KIND_RANGE_DELETED
                ? slots.overlaps(new SlotRange(event.getFirstSlot(), event.getLastSlot()))
                : slots.contains(KeyHash.slotOf(event.getKey().toByteArray()));
    }

    private void apply(BackupFile stored, EventReader source, Event event) throws IOException {
        apply(source::corrupt, event, hasSeveralSnapshots(stored));
    }

    private void apply(Origin source, Event event, boolean mayLackKey) throws IOException {
        switch (event.getKind()) {
            case KIND_SET -> replayed.set(event);
            case KIND_DELETE, KIND_EXPIRED -> replayed.remove(event.getKey());
            case KIND_EXPIRY_CHANGED -> {
                if (!replayed.expire(event) && !mayLackKey) {
                    throw source.corrupt("changes the time to live of a key that does not exist");
                }
            }
            case KIND_FIELDS_CHANGED -> replayed.changeFields(event);
            case KIND_RANGE_DELETED -> replayed.removeRange(new KeySpan(event.getKey(), event.getTo()));
            case KIND_PATCHED, KIND_LISTED, KIND_END_OF_LISTING, KIND_UNSPECIFIED, UNRECOGNIZED ->
                throw source.corrupt("holds a change of a kind that this release does not know");
        }
    }

    /**
     * Whether the file was read from several snapshots. Its rows may then be newer than some of
     * its changes, so a change may refer to a key that the rows lack, because a later change has deleted it.
     */
    private static boolean hasSeveralSnapshots(BackupFile stored) {
        return stored.file().segments().size() > 1;
    }

    /**
     * Restores the collections that have no changes. A full backup has the rows of all collections first, and then
     * their keys with the types, in the same order. So this class is a second reader of the same file: it reads the
     * rows while the main reader reads the keys. The exception is a packed collection, whose rows directly precede its
     * key, and come from the main reader.
     */
    private final class UnchangedCollections implements AutoCloseable {
        private final BackupFile full;
        private final SegmentEvents events;

        /**
         * The event that was read ahead and not returned yet, because it belongs to a later collection; null if there
         * is none.
         */
        private @Nullable Event ahead;

        /** The rows of the packed collection whose key comes next; null if there is none. */
        private @Nullable Event packed;

        private boolean isExhausted;
        private long elements;

        UnchangedCollections(BackupFile full) {
            this.full = full;
            this.events = new SegmentEvents(storage, full, false, bytes -> progress.accept(0));
        }

        void keepIfPacked(Event rows) {
            packed = isPacked(rows) ? rows : null;
        }

        private static boolean isPacked(Event rows) {
            return rows.getType() != ValueType.VALUE_TYPE_UNSPECIFIED;
        }

        /** Restores a collection or a chunked string, and returns the number of its stored rows. */
        long restore(Event header, Rows rows) throws IOException {
            elements = 0;
            var key = header.getKey();
            if (ReplayedRows.isOrdinaryString(header)) {
                var string = new Chunks.Assembler(0, Chunks.lengthIn(header.getValue()));
                for (Event part = next(key); part != null; part = next(key)) {
                    part.getFieldsList().forEach(chunk -> string.add(chunk.getName(), chunk.getValue()));
                }
                rows.row(ReplayedRows.asString(header, string));
            } else if (ReplayedRows.hasExpiringFields(header)) {
                for (Event part = next(key); part != null; part = next(key)) {
                    apply(full, events, part);
                }
                apply(full, events, header);
            } else {
                rows.row(header);
                for (Event part = next(key); part != null; part = next(key)) {
                    rows.row(part);
                }
            }
            return elements;
        }

        /** Returns the next rows of this key; null if it has no more. */
        private @Nullable Event next(ByteString key) throws IOException {
            if (packed != null && packed.getKey().equals(key)) {
                Event part = packed;
                packed = null;
                elements += part.getFieldsCount();
                return part;
            }
            while (ahead == null && !isExhausted) {
                Event event = events.next();
                isExhausted = event == null || event.getKind() != Event.Kind.KIND_FIELDS_CHANGED || isPacked(event);
                ahead = event != null && !isExhausted && isUnchanged(event) ? event : null;
            }
            if (ahead == null || !ahead.getKey().equals(key)) {
                return null;
            }
            Event part = ahead;
            ahead = null;
            elements += part.getFieldsCount();
            return part;
        }

        @Override
        public void close() throws IOException {
            events.close();
        }
    }
}
