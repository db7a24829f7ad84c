package io.aitta.tools.backup.restore;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterators;
import com.google.common.collect.PeekingIterator;
import com.google.common.primitives.Ints;
import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowSink;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.backup.restore.ChangeReplay.Part;
import io.aitta.tools.transfer.load.RowSorter;
import io.aitta.tools.transfer.load.TableLoader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The stored rows of a table in a backup, in the order of the store. Rows without changes stream from the full backup, and the
 * changed keys are merged into them. No collection is decoded or held in memory.
 *
 * <p>Three things are sorted, on disk if they are large: the changed keys of one part, and for one bucket its expiry index and the
 * sizes of its collections. For one thread.
 */
final class StoredRows implements TableLoader.SequentialSource {
    /** For each of the three sorters. A restore has up to 8 sources, so that is 288 MiB in all. */
    private static final long SORT_BYTES = 12 << 20;

    private final BackupStorage storage;
    private final Path temporary;
    private final RowEncoder encoder;
    private final LongConsumer progress;
    private final Iterator<Part> parts;

    /** Null between two parts. */
    private @Nullable OpenPart current;

    /**
     * @param parts cover exactly the slots that will be read
     * @param progress receives the number of bytes after each read of a file, and may throw to abort
     */
    StoredRows(BackupStorage storage, Path temporary, List<Part> parts, RowEncoder encoder, LongConsumer progress) {
        this.storage = storage;
        this.temporary = temporary;
        this.encoder = encoder;
        this.progress = progress;
        this.parts = parts.stream()
                .sorted(Comparator.comparingInt(part -> part.slots().first()))
                .iterator();
    }

    @Override
    public void write(SlotRange slots, RowSink sink) throws IOException {
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            var open = current;
            if (open == null) {
                open = new OpenPart(parts.next());
                current = open;
                Invariant.check(
                        open.slots.first() == bucket * KeyHash.SLOTS_PER_BUCKET,
                        "no part begins with bucket %d",
                        bucket);
                open.replayChanges();
            }
            open.write(bucket, sink);
            if (bucket == open.slots.lastBucket()) {
                if (open.full != null) {
                    open.full.verify();
                }
                close();
            }
        }
    }

    @Override
    public void close() throws IOException {
        var open = current;
        current = null;
        if (open != null) {
            open.changed.close();
            if (open.full != null) {
                open.full.close();
            }
        }
    }

    private final class OpenPart {
        private final SlotRange slots;
        private final ChangeReplay replay;
        private final RowSorter changed = new RowSorter(temporary, SORT_BYTES);

        /** Null for a table that only the log has. */
        private final @Nullable BucketReader full;

        OpenPart(Part part) throws IOException {
            slots = part.slots();
            replay = new ChangeReplay(storage, temporary, part, progress);
            full = part.full().isEmpty()
                    ? null
                    : new BucketReader(storage, part.full().get(), slots.firstBucket(), progress);
        }

        void replayChanges() throws IOException {
            replay.writeChangedKeys(encoder, (key, row) -> {
                changed.put(key, row);
                progress.accept(0);
            });
        }

        void write(int bucket, RowSink sink) throws IOException {
            var others = Iterators.peekingIterator(changed.read(bucket));
            RowSink merging = (key, row) -> {
                while (others.hasNext()
                        && Arrays.compareUnsigned(requireNonNull(others.peek()).key(), key) < 0) {
                    var earlier = requireNonNull(others.next());
                    sink.put(earlier.key(), earlier.content());
                }
                sink.put(key, row);
            };
            if (full != null && full.hasEvents(bucket)) {
                try (var copy = new BucketCopy(full, bucket, replay::isCopied, merging)) {
                    copy.run();
                }
            }
            others.forEachRemaining(row -> sink.put(row.key(), row.content()));
        }
    }

    /** Copies the unchanged keys of one bucket, and rebuilds what a backup lacks: the sizes of collections, and the expiry index. */
    private final class BucketCopy implements AutoCloseable {
        private final BucketReader full;
        private final int bucket;
        private final Predicate<ByteString> isCopied;
        private final RowSink sink;
        private final RowSorter expiry = new RowSorter(temporary, SORT_BYTES);

        /** For each event with separate rows, their number, under the row key of their header. */
        private final RowSorter sizes = new RowSorter(temporary, SORT_BYTES);

        /** The rows of the packed collection whose key comes next; without rows if there is none. */
        private Event packed = Event.getDefaultInstance();

        BucketCopy(BucketReader full, int bucket, Predicate<ByteString> isCopied, RowSink sink) {
            this.full = full;
            this.bucket = bucket;
            this.isCopied = isCopied;
            this.sink = sink;
        }

        void run() throws IOException {
            full.readElements(bucket, this::copyElements);
            var counted = Iterators.peekingIterator(sizes.read(bucket));
            full.readKeys(bucket, event -> copyKey(event, counted));
            requireKeyOfRows(!counted.hasNext() && packed.getFieldsCount() == 0);
            expiry.read(bucket).forEachRemaining(row -> sink.put(row.key(), row.content()));
        }

        private void copyElements(Event event) {
            if (isCopied.test(event.getKey())) {
                for (HashField row : event.getFieldsList()) {
                    RowEncoder.writeElement(event.getKey(), row.getName(), row.getValue(), sink);
                }
                sizes.put(RowLayout.value(event.getKey()), Ints.toByteArray(event.getFieldsCount()));
            }
        }

        private void copyKey(Event event, PeekingIterator<RowSorter.Row> counted) {
            if (!isCopied.test(event.getKey())) {
                return;
            }
            if (packed.getFieldsCount() > 0) {
                requireKeyOfRows(event.getKind() == Event.Kind.KIND_EXPIRY_CHANGED
                        && event.getKey().equals(packed.getKey()));
                encoder.writeKey(event, packed.getFieldsCount(), packed.getFieldsList(), sink, expiry);
                packed = Event.getDefaultInstance();
            } else if (event.getKind() == Event.Kind.KIND_FIELDS_CHANGED) {
                packed = event;
            } else {
                long rows = event.getKind() == Event.Kind.KIND_SET ? 0 : sizeOf(event.getKey(), counted);
                encoder.writeKey(event, rows, List.of(), sink, expiry);
            }
        }

        private long sizeOf(ByteString key, PeekingIterator<RowSorter.Row> counted) {
            long rows = 0;
            while (counted.hasNext()
                    && RowLayout.keyIn(requireNonNull(counted.peek()).key()).equals(key)) {
                rows += Ints.fromByteArray(requireNonNull(counted.next()).content());
            }
            requireKeyOfRows(rows > 0);
            return rows;
        }

        private void requireKeyOfRows(boolean isMatching) {
            if (!isMatching) {
                throw full.corrupt(
                        "is part of a backup that has rows of a collection without its key, or a key without its rows");
            }
        }

        @Override
        public void close() {
            sizes.close();
            expiry.close();
        }
    }
}
