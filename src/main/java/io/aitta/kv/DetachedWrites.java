package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.StringValue;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.Optional;

/**
 * Computes the rows that a primary would write for a value, without a partition. Nothing counts as expired, and the same input
 * gives the same rows. Expiry times are in Unix milliseconds, or 0 for never. Not thread-safe.
 */
public final class DetachedWrites {
    private static final TimeLimit NO_TIME_LIMIT = new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0);

    private final CollectionCodec collections;
    private final long version;
    private final TableSettings limits;
    private final WorkMemory.Claim memory = new WorkMemory(Long.MAX_VALUE).claim();
    private final RemovalHistory.OfPartition history = new RemovalHistory(0).begin(0);

    /** @param version the version of all keys */
    public DetachedWrites(CollectionCodec collections, long version, TableSettings limits) {
        this.collections = collections;
        this.version = version;
        this.limits = limits;
    }

    /** Writes the rows of a new string. Those of each row type come in ascending order. */
    public void putString(ByteString key, ByteString value, long expiresAtMillis, RowLayout.Writer rows) {
        RowLayout.write(
                Change.newBuilder()
                        .setKind(Change.Kind.SET)
                        .setKey(key)
                        .setVersion(version)
                        .setValue(value)
                        .setExpiresAtMillis(expiresAtMillis)
                        .setFieldCount(value.size() > Chunks.MAX_UNCHUNKED ? Chunks.count(value.size()) : 0)
                        .build(),
                rows);
    }

    /**
     * Returns the writes that add elements to a collection, or checked parts to a string.
     *
     * @param stored the rows that earlier calls have returned for the key
     * @throws IllegalArgumentException if the elements are malformed, or too large for one request
     */
    public RowBatch addElements(
            RowReader stored, ByteString key, ValueType type, List<Element> elements, long expiresAtMillis) {
        var rows = MeteredRows.ofEntry(stored, SlotRange.ALL, NO_TIME_LIMIT, memory, false, Optional.empty());
        var before = new LogTail(SlotRange.ALL, 0, version - 1, true, Optional.empty());
        var keys = WriteView.ofEntry(rows, before, new LogClock(0), history, EventOptions.NONE, message -> 0);
        keys.begin(KeySpace.maxBytes(limits));
        try {
            if (type == ValueType.VALUE_TYPE_STRING) {
                var string = keys.get(key).isPresent()
                        ? StringValue.open(keys, key, 0)
                        : StringValue.replace(keys, key, expiresAtMillis);
                string.writeParts(elements, limits.getMaxValueBytes());
                string.save(KeyspaceEvent.RESTORE);
                return rows.batch();
            }
            var collection = Elements.open(keys, key, type, 0);
            collection.expireAt(expiresAtMillis);
            collections.load(collection, type, elements, KeyspaceEvent.RESTORE);
            return rows.batch();
        } catch (Rejected | MeteredRows.LimitExceeded | NumberFormatException failure) {
            throw new IllegalArgumentException(
                    failure instanceof NumberFormatException ? "a number is invalid" : failure.getMessage(), failure);
        } finally {
            memory.close();
        }
    }
}
