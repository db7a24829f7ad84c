package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.BackupChain.Link;
import io.aitta.cli.tools.backup.BackupException.Corrupt;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySpan;
import io.aitta.proto.v1.Event;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * Computes the rows of a partition from a full backup and later incremental ones. For changes and collections it uses a
 * temporary database on the local disk, and so needs little memory. Not thread-safe.
 *
 * @param temporary the directory in which the database is created
 * @param slots those of the partition. Files from before a split have the events of others too
 * @param untilMillis later changes are left out; in Unix milliseconds
 */
record ChangeReplay(BackupStorage storage, Path temporary, SlotRange slots, long untilMillis) {
    /** Receives SET for a string, and for a collection EXPIRY_CHANGED followed by FIELDS_CHANGED for its rows. */
    @FunctionalInterface
    interface Rows {
        void row(Event row) throws IOException;
    }

    /** @throws BackupException if the temporary database fails */
    void run(List<Link> links, Rows rows) throws IOException {
        boolean isFull = links.size() == 1;
        if (isFull && !readStrings(links.get(0), rows)) {
            return;
        }
        try (var scratch = ScratchDirectory.create(temporary);
                var options = new Options().setCreateIfMissing(true);
                var database = new ReplayedRows(
                        RocksDB.open(options, scratch.database().toString()))) {
            for (Link link : links) {
                read(link, event -> {
                    if (!isFull || event.getKind() != Event.Kind.KIND_SET) {
                        apply(database, link, event);
                    }
                });
            }
            database.forEach(rows);
        } catch (RocksDBException e) {
            throw ScratchDirectory.unusable(e.getMessage(), e);
        }
    }

    /** Returns whether a full backup has collections or chunked strings. Their rows precede the event with their type. */
    private boolean readStrings(Link link, Rows rows) throws IOException {
        var hasCollections = new AtomicBoolean();
        read(link, event -> {
            if (event.getKind() == Event.Kind.KIND_SET) {
                rows.row(event);
            } else {
                hasCollections.set(true);
            }
        });
        return hasCollections.get();
    }

    private void read(Link link, Rows events) throws IOException {
        try (var reader = ChunkReader.open(storage, link)) {
            for (var some = reader.next(); some != null; some = reader.next()) {
                for (Event event : some) {
                    if (isInSlots(event) && BackupChain.isWithin(link, event.getTimestampMillis(), untilMillis)) {
                        events.row(event);
                    }
                }
            }
        }
    }

    /** Slots are only ever divided, so a range deletion covers all of these or none. */
    private boolean isInSlots(Event event) {
        return event.getKind() == Event.Kind.KIND_RANGE_DELETED
                ? slots.overlaps(new SlotRange(event.getFirstSlot(), event.getLastSlot()))
                : slots.contains(KeyHash.slotOf(event.getKey().toByteArray()));
    }

    private void apply(ReplayedRows rows, Link link, Event event) throws IOException {
        try {
            switch (event.getKind()) {
                case KIND_SET -> rows.set(event);
                case KIND_DELETE, KIND_EXPIRED -> rows.remove(event.getKey());
                case KIND_EXPIRY_CHANGED -> {
                    if (!rows.expire(event)) {
                        throw new Corrupt("'" + storage.locate(link.name())
                                + "' changes the time to live of a key that does not exist");
                    }
                }
                case KIND_FIELDS_CHANGED -> rows.changeFields(event);
                case KIND_RANGE_DELETED -> rows.removeRange(new KeySpan(event.getKey(), event.getTo()));
                case KIND_PATCHED, KIND_UNSPECIFIED, UNRECOGNIZED ->
                    throw new Corrupt("'" + storage.locate(link.name())
                            + "' holds a change of a kind that this release does not know");
            }
        } catch (RocksDBException e) {
            throw ScratchDirectory.unusable(e.getMessage(), e);
        }
    }
}
