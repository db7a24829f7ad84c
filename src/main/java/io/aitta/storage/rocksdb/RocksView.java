package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Exceptions;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.OrderedIndex;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowSink;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.types.PackedRows;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;

/** A point-in-time view of a replica, used for scans and snapshot transfers. */
final class RocksView implements ReplicaStore.View {
    /** The maximum number of rows that one call of a scan skips or counts. */
    static final int MAX_SKIPPED_ROWS = 10_000;
    /** The approximate size of the rows that one call of a scan reads, even if it returns only their keys. */
    static final int READ_BYTES = 16 << 20;

    private final RowCache cache;
    private final Engine engine;
    private final CloseGuard guard;
    private final RowSnapshot snapshot;
    private final Consumer<RowSnapshot> onClose;
    /** Whether {@link #readInto} has been called. */
    private boolean isBegun;
    /**
     * The key of the last row that {@link #next} has returned, if the iterator is positioned directly after that row;
     * otherwise null.
     */
    private byte @Nullable [] lastRowRead;

    RocksView(RowCache cache, RowSnapshot snapshot, Consumer<RowSnapshot> onClose) {
        this.cache = cache;
        this.engine = cache.engine;
        this.guard = engine.guard();
        this.snapshot = snapshot;
        this.onClose = onClose;
    }

    @Override
    public ApplyStateRecord applyState() {
        return snapshot.applyState();
    }

    @Override
    public ReplicaStore.Page scan(
            Selection selection,
            @Nullable ByteString after,
            Predicate<ByteString> wanted,
            int maxRows,
            int maxBytes,
            boolean keysOnly,
            long nowMillis) {
        if (selection.mode() == Selection.Mode.FROM_RANDOM_KEY) {
            var rest = guard.call("seek a random key", () -> RandomSeek.resolve(snapshot, selection));
            return scan(rest, after, wanted, maxRows, maxBytes, keysOnly, nowMillis);
        }
        boolean isIndexed = OrderedIndex.serves(applyState(), selection);
        boolean isMerged = !isIndexed && MergedScan.serves(cache, selection);
        ScannedRows resumed = isMerged && after != null ? MergedScan.resume(cache, snapshot, selection, after) : null;
        if (resumed != null) {
            return pageOf(resumed, selection, wanted, maxRows, maxBytes, keysOnly, nowMillis);
        }
        var scan = isIndexed
                ? new BucketScan(
                        snapshot,
                        RowLayout.ORDERED,
                        OrderedIndex.select(selection),
                        after == null ? null : OrderedIndex.row(after))
                : new BucketScan(snapshot, RowLayout.VALUE, selection, after == null ? null : RowLayout.value(after));
        scan.readAhead(maxRows, maxBytes);
        var page = pageOf(scan, selection, wanted, maxRows, maxBytes, keysOnly, nowMillis);
        if (isMerged) {
            MergedScan.notePage(cache, snapshot, selection, after, page);
        }
        return page;
    }

    private ReplicaStore.Page pageOf(
            ScannedRows scan,
            Selection selection,
            Predicate<ByteString> wanted,
            int maxRows,
            int maxBytes,
            boolean keysOnly,
            long nowMillis) {
        boolean wantsLeases = selection.mode() == Selection.Mode.LEASES;
        return guard.call("scan", () -> {
            var rows = new ArrayList<ReplicaStore.Row>();
            long bytes = 0;
            long readBytes = 0;
            int skipped = 0;
            long countedKeys = 0;
            long countedBytes = 0;
            ByteString last = null;
            while (scan.next()) {
                var key = RowLayout.keyIn(scan.rowKey());
                boolean isFull = rows.size() >= maxRows || !rows.isEmpty() && bytes >= maxBytes;
                if (isFull || skipped == MAX_SKIPPED_ROWS || readBytes >= READ_BYTES) {
                    return new ReplicaStore.Page(rows, last, countedKeys, countedBytes);
                }
                // The value of a filtered-out key still counts as read, but need not be copied.
                var row = wanted.test(key) && LeaseKeys.contains(key) == wantsLeases ? scan.value() : null;
                readBytes += row == null ? scan.valueLength() : row.length;
                var stored = row == null ? null : Rows.parse(StoredValue.parser(), row);
                if (stored == null || Expiry.isExpired(stored, nowMillis)) {
                    skipped++;
                } else if (selection.mode() == Selection.Mode.COUNTING && !SpanEstimate.hasElementRows(stored)) {
                    skipped++;
                    countedKeys++;
                    countedBytes += key.size() + SpanEstimate.inlineBytes(stored) + SpanEstimate.chunkedBytes(stored);
                } else {
                    boolean hasValue = !keysOnly && !Chunks.isLargeBitmap(stored);
                    if (hasValue && !rows.isEmpty() && Chunks.length(stored) > ReplicaStore.Row.LARGE_BYTES) {
                        return new ReplicaStore.Page(rows, last);
                    }
                    var value = Value.of(keysOnly ? Chunks.withoutBytes(stored) : stored);
                    if (hasValue && Chunks.isChunked(stored)) {
                        value = assembled(key, stored);
                        readBytes += value.bytes().length;
                    }
                    rows.add(new ReplicaStore.Row(key, value));
                    bytes += key.size() + value.bytes().length;
                }
                last = key;
            }
            return new ReplicaStore.Page(rows, null, countedKeys, countedBytes);
        });
    }

    @Override
    public ReplicaStore.Estimate estimate(Selection selection, long nowMillis) {
        return guard.call("estimate a size", () -> SpanEstimate.of(engine, snapshot, selection, nowMillis));
    }

    @Override
    public boolean sample(KeySpan span, Picks picks, BooleanSupplier isLate, Consumer<SizeSampler.Leaf> leaves) {
        return guard.call("sample its rows", () -> new SizeSampler(snapshot, span, leaves).sample(picks, isLate));
    }

    @Override
    public ReplicaStore.Page everything(Selection selection, @Nullable ByteString after, int maxRows, int maxBytes) {
        var span = selection.span();
        var ofFields = new Selection(
                new KeySpan(FieldKey.boundOf(span.from()), FieldKey.boundOf(span.to())), selection.slots(), false);
        return guard.call("read everything", () -> {
            var rows = new ArrayList<ReplicaStore.Row>();
            long bytes = 0;
            byte[] last = after == null ? null : after.toByteArray();
            for (byte type = last == null ? RowLayout.FIELD : RowLayout.typeOf(last); type <= RowLayout.VALUE; type++) {
                boolean resumes = last != null && RowLayout.typeOf(last) == type;
                var scan = new BucketScan(
                        snapshot, type, type == RowLayout.FIELD ? ofFields : selection, resumes ? last : null);
                while (scan.next()) {
                    if (rows.size() >= maxRows || !rows.isEmpty() && bytes >= maxBytes) {
                        return new ReplicaStore.Page(rows, ByteString.copyFrom(last));
                    }
                    last = snapshot.rowKey();
                    for (var row : type == RowLayout.FIELD ? List.of(field()) : keyWithPackedRows()) {
                        rows.add(row);
                        int nameBytes = row.field() == null ? 0 : row.field().size();
                        bytes += RowLayout.PREFIX_BYTES + nameBytes + row.bytes();
                    }
                }
            }
            return new ReplicaStore.Page(rows, null);
        });
    }

    /**
     * The rows for the key at the snapshot's current position: first the rows that are packed in its header, if any,
     * and then the key's own row.
     */
    private List<ReplicaStore.Row> keyWithPackedRows() {
        var key = RowLayout.keyIn(snapshot.rowKey());
        var stored = Rows.parse(StoredValue.parser(), snapshot.value());
        var rows = new ArrayList<ReplicaStore.Row>(1);
        if (PackedRows.isPacked(stored)) {
            try {
                PackedRows.of(stored)
                        .forEach((name, value) -> rows.add(new ReplicaStore.Row(
                                key, name, new Value(value.toByteArray(), 0, 0, 0, stored.getType()))));
            } catch (IllegalArgumentException malformed) {
                throw StoreException.corrupt(Exceptions.messageOf(malformed));
            }
        }
        rows.add(new ReplicaStore.Row(key, Value.of(stored)));
        return rows;
    }

    private ReplicaStore.Row field() {
        var field = FieldKey.of(RowLayout.keyIn(snapshot.rowKey()));
        var stored = Rows.parse(StoredField.parser(), snapshot.value());
        return new ReplicaStore.Row(
                field.key(), field.name(), new Value(stored.getValue().toByteArray(), 0, 0));
    }

    /** Assembles a chunked string. This moves the snapshot. */
    private Value assembled(ByteString key, StoredValue stored) throws RocksDBException {
        var prefix = FieldKey.prefixOf(key);
        var string = new Chunks.Assembler(0, Chunks.length(stored));
        snapshot.seek(RowLayout.row(KeyHash.bucketOf(key.toByteArray()), RowLayout.FIELD, prefix));
        // Stops at the last chunk, because a further step could pass many tombstones.
        for (long left = stored.getFields(); left > 0; left--) {
            if (!snapshot.isAtRow() || !RowLayout.keyIn(snapshot.rowKey()).startsWith(prefix)) {
                throw StoreException.corrupt("a string lacks " + left + " of its " + stored.getFields() + " chunks");
            }
            string.add(
                    RowLayout.keyIn(snapshot.rowKey()).substring(prefix.size()),
                    Rows.parse(StoredField.parser(), snapshot.value()).getValue());
            if (left > 1) {
                snapshot.next();
            }
        }
        return new Value(string.array(), stored.getVersion(), stored.getExpiresAtMillis());
    }

    @Override
    public ReplicaStore.Chunk next(byte @Nullable [] afterRow, int maxBytes) {
        return guard.call("read a snapshot", () -> {
            // Seek only if necessary, because a seek reads the index again and resets RocksDB's readahead.
            if (snapshot.renewIfFilesChanged() || afterRow == null || !Arrays.equals(afterRow, lastRowRead)) {
                seekAfter(afterRow);
            }
            lastRowRead = null;
            var chunk = new ArrayList<SnapshotRow>();
            long bytes = 0;
            while (snapshot.isAtRow()) {
                var key = UnsafeByteOperations.unsafeWrap(snapshot.rowKey());
                var row = snapshot.value();
                bytes += key.size() + row.length;
                // A large row is sent alone, because it may only just fit into a message.
                if (!chunk.isEmpty() && bytes > maxBytes) {
                    break;
                }
                chunk.add(SnapshotRow.newBuilder()
                        .setKey(key)
                        .setRow(UnsafeByteOperations.unsafeWrap(row))
                        .build());
                snapshot.next();
            }
            var read = Rows.toChunk(chunk, !snapshot.isAtRow());
            lastRowRead = read.lastRow();
            return read;
        });
    }

    @Override
    public byte[] copyRows(byte[] from, int maxBytes, RowSink sink) {
        int endBucket = SlotRanges.of(applyState()).lastBucket() + 1;
        return guard.call("read rows", () -> {
            long bytes = 0;
            for (int bucket = RowLayout.bucketOf(from); bucket < endBucket; bucket++) {
                // The rows of the ordered index, which each replica derives itself, lie between these two ranges.
                for (byte firstType : new byte[] {RowLayout.FIELD, RowLayout.REQUEST}) {
                    byte[] start = RowLayout.start(bucket, firstType);
                    byte lastType = firstType == RowLayout.FIELD ? RowLayout.EXPIRY : RowLayout.REQUEST;
                    if (Arrays.compareUnsigned(from, RowLayout.end(bucket, lastType)) >= 0) {
                        continue;
                    }
                    snapshot.seek(Arrays.compareUnsigned(from, start) > 0 ? from : start, bucket, lastType);
                    for (; snapshot.isAtRow(); snapshot.next()) {
                        if (bytes >= maxBytes) {
                            return snapshot.rowKey();
                        }
                        byte[] row = snapshot.value();
                        bytes += snapshot.rowKey().length + row.length;
                        sink.put(snapshot.rowKey(), row);
                    }
                }
            }
            return endBucket < KeyHash.BUCKETS ? RowLayout.start(endBucket, RowLayout.FIELD) : new byte[0];
        });
    }

    @Override
    public boolean readInto(ContentDigest digest, int maxBytes) {
        return guard.call("read a snapshot", () -> {
            if (!isBegun) {
                seekAfter(null);
                isBegun = true;
            }
            long until = digest.bytes() + maxBytes;
            while (digest.bytes() < until && snapshot.isAtRow()) {
                digest.add(snapshot.rowKey(), snapshot.value());
                snapshot.next();
            }
            return snapshot.isAtRow();
        });
    }

    /**
     * Seeks to the first row after a key, or to the replica's first row for null, for an iteration over the rows of all
     * types.
     */
    private void seekAfter(byte @Nullable [] rowKeyOrNull) {
        var slots = SlotRanges.of(applyState());
        byte[] from = rowKeyOrNull == null
                ? RowLayout.start(slots.firstBucket(), RowLayout.SESSION)
                : RowLayout.after(rowKeyOrNull);
        snapshot.seek(from, slots.lastBucket(), RowLayout.REQUEST);
    }

    @Override
    public void close() {
        guard.runIfOpen("close a view", () -> {
            snapshot.close();
            onClose.accept(snapshot);
        });
    }
}
