package io.aitta.storage.rocksdb;

import io.aitta.kv.EffectsCodec;
import io.aitta.kv.KeySpan;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.StoredChanges;
import java.util.ArrayList;
import java.util.Optional;
import org.rocksdb.RocksDBException;

/** Reads the changes of log entries. Each entry that changed anything is kept as a row, under its log index. */
final class ChangeRows {
    /** The maximum amount that one call reads, even if it finds no changes. */
    private static final int LOOKED_AT_BYTES = 4 << 20;

    private static final int LOOKED_AT_ROWS = 10_000;

    private ChangeRows() {}

    /** Empty if changes after {@code afterIndex} are not all kept. */
    static Optional<ReplicaStore.Changes> read(RowSnapshot snapshot, long afterIndex, KeySpan span, int maxBytes)
            throws RocksDBException {
        if (afterIndex < snapshot.applyState().getChangesAfter()) {
            return Optional.empty();
        }
        var entries = new ArrayList<ReplicaStore.Changed>();
        long bytes = 0;
        long lookedAtBytes = 0;
        int lookedAtRows = 0;
        long lookedAtTo = afterIndex;
        for (snapshot.seek(RowKeys.CHANGES, RowKeys.changes(afterIndex + 1));
                snapshot.isAt(RowKeys.CHANGES);
                snapshot.next()) {
            var row = snapshot.value();
            long index = RowKeys.leadingLong(snapshot.row());
            var inside = new ReplicaStore.Changed(index, decode(row)).within(span);
            boolean isInside = inside.changes().getChangesCount() > 0;
            bytes += isInside ? inside.changes().getSerializedSize() : 0;
            boolean isTooMuch = isInside && !entries.isEmpty() && bytes > maxBytes;
            if (isTooMuch || lookedAtBytes >= LOOKED_AT_BYTES || lookedAtRows >= LOOKED_AT_ROWS) {
                return Optional.of(new ReplicaStore.Changes(entries, lookedAtTo));
            }
            if (isInside) {
                entries.add(inside);
            }
            lookedAtTo = index;
            lookedAtBytes += row.length;
            lookedAtRows++;
        }
        return Optional.of(new ReplicaStore.Changes(
                entries, Math.max(afterIndex, snapshot.applyState().getAppliedIndex())));
    }

    /** @throws StoreException if the row is not a log entry */
    static StoredChanges decode(byte[] row) {
        Effects effects;
        try {
            effects = EffectsCodec.decode(row);
        } catch (IllegalArgumentException e) {
            throw StoreException.corrupt(e.getMessage());
        }
        return StoredChanges.newBuilder()
                .setRecordVersion(Rows.RECORD_VERSION)
                .setTimestampMillis(effects.getTimestampMillis())
                .addAllChanges(EffectsCodec.forWatchers(effects))
                .build();
    }
}
