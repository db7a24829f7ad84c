package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.KvReader.Expiring;
import io.aitta.proto.record.v1.HashField;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * The part of the stored state that the operations of a batch need, as it was before the batch. Its size has a limit,
 * which is the same on every replica: operations that need more are rejected.
 */
final class BatchReads {
    /** The maximum number of values that are read together. Each may have the maximum size. */
    private static final int READ_AT_ONCE = 64;

    private final KvReader reader;
    private final long timestampMillis;
    /** The bytes of the values are there only if an operation needs them. */
    private final Map<ByteString, StoredValue> values = new HashMap<>();
    /** The sizes in bytes of old values that operations need, but that were not kept because of the limit. */
    private final Map<ByteString, Integer> notKept = new HashMap<>(0);

    private long keptBytes;
    private List<Expiring> due = List.of();
    private long fieldBytes;
    private long fieldBytesBefore;

    BatchReads(KvReader reader, long timestampMillis) {
        this.reader = reader;
        this.timestampMillis = timestampMillis;
    }

    /** Reads everything that the operations need, except the fields of hashes. */
    void read(List<Optional<Operation>> operations) {
        // A plain set replaces the old value. If that is a hash, its fields must be removed.
        boolean ofPlainSets = reader.mayHoldHashes();
        var whole = new LinkedHashSet<ByteString>();
        var others = new LinkedHashSet<ByteString>();
        long toLookAt = 0;
        for (Optional<Operation> maybe : operations) {
            if (maybe.isPresent()) {
                OperationKeys.forEachValueRead(maybe.get(), whole::add);
                OperationKeys.addRead(maybe.get(), ofPlainSets, others);
                toLookAt += maybe.get().getRemoveExpired().getLimit();
            }
        }
        others.removeAll(whole);
        // Which other keys are read depends on whether this replica may hold hashes. This must not influence which
        // values are kept, because all replicas must reject the same operations. So they are read separately.
        read(List.copyOf(whole), (key, value) -> values.put(key, keep(key, value)));
        read(List.copyOf(others), (key, value) -> values.put(key, withoutBytes(value)));
        if (toLookAt > 0) {
            due = reader.expired(timestampMillis, (int) Math.min(toLookAt, Integer.MAX_VALUE));
            read(due.stream().map(Expiring::key).distinct().toList(), (key, value) -> {
                // Operations must not see the content of an expired value, so its bytes are left out.
                if (value.getExpiresAtMillis() != 0 && value.getExpiresAtMillis() <= timestampMillis) {
                    values.putIfAbsent(key, withoutBytes(value));
                }
            });
        }
    }

    /** Passes the stored values of keys to {@code action}, a few at a time. */
    private void read(List<ByteString> keys, BiConsumer<ByteString, StoredValue> action) {
        for (int from = 0; from < keys.size(); from += READ_AT_ONCE) {
            var some = keys.subList(from, Math.min(keys.size(), from + READ_AT_ONCE));
            var stored = reader.read(some);
            for (int i = 0; i < some.size(); i++) {
                var key = some.get(i);
                stored.get(i).ifPresent(value -> action.accept(key, value));
            }
        }
    }

    private StoredValue keep(ByteString key, StoredValue value) {
        int bytes = value.getValue().size();
        if (keptBytes + bytes > SizeLimits.ENTRY_READS) {
            notKept.put(key, bytes);
            return withoutBytes(value);
        }
        keptBytes += bytes;
        return value;
    }

    private static StoredValue withoutBytes(StoredValue value) {
        return value.toBuilder().clearValue().build();
    }

    /** The stored value of a key that was read, even if it has expired; empty if there was none. */
    Optional<StoredValue> value(ByteString key) {
        return Optional.ofNullable(values.get(key));
    }

    /** The number of stored fields of a key that was read. */
    long fieldsCount(ByteString key) {
        return value(key).map(StoredValue::getFields).orElse(0L);
    }

    /** The fields that were stored of a key that was read. */
    HashFields fields(ByteString key) {
        return fieldsCount(key) > 0 ? new CountedFields(reader.fields(key)) : new HashWriteSet(null);
    }

    /** The fields of a hash. Counts the bytes that are read. */
    private final class CountedFields implements HashFields {
        private final HashFields fields;

        CountedFields(HashFields fields) {
            this.fields = fields;
        }

        @Override
        public Optional<ByteString> value(ByteString name) {
            var value = fields.value(name);
            fieldBytes += name.size() + value.map(ByteString::size).orElse(0);
            return value;
        }

        @Override
        public void visit(ByteString after, Predicate<HashField> visitor) {
            fields.visit(after, field -> {
                fieldBytes += WriteSet.bytesOf(field);
                return visitor.test(field);
            });
        }
    }

    /** The entries of the expiry index that operations may look at, in its order. */
    List<Expiring> due() {
        return due;
    }

    /**
     * The entry of the expiry index that a write makes outdated. If the new value never expires, the entry stays until
     * it is due, because only some replicas read the old value for a plain set.
     *
     * @param written the key's value after the batch; empty if it is removed
     */
    Optional<Expiring> outdatedBy(ByteString key, Optional<StoredValue> written) {
        var old = values.get(key);
        long was = old == null ? 0 : old.getExpiresAtMillis();
        boolean isOutdated = was != 0
                && written.map(StoredValue::getExpiresAtMillis)
                        .map(now -> now != 0 && now != was)
                        .orElse(true);
        return isOutdated ? Optional.of(new Expiring(was, key)) : Optional.empty();
    }

    /** Forgets the stored values of a span whose keys were removed. */
    void forget(KeySpan span) {
        values.keySet().removeIf(span::contains);
    }

    /** How many bytes of fields were read so far. */
    long fieldBytes() {
        return fieldBytes;
    }

    /** Ends an operation. Field bytes that are read from now on count for the next one. */
    void endOperation() {
        fieldBytesBefore = fieldBytes;
    }

    /** @throws Rejected if the operation in progress has read too much of hashes */
    void requireFewFieldBytes() throws Rejected {
        if (fieldBytes - fieldBytesBefore > SizeLimits.ENTRY_READS) {
            throw new Rejected(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "the request would read more than " + SizeLimits.ENTRY_READS + " bytes of fields; divide it");
        }
    }

    /**
     * Counts the key of a hash for each field that the operation is about to use, because the field's row repeats it.
     * In a row, a key may have twice its size.
     *
     * @throws Rejected if that is too much for one operation
     */
    void countFieldRows(ByteString key, long fields) throws Rejected {
        long bytes = 2 * fields * key.size();
        if (bytes > 0 && fieldBytes - fieldBytesBefore + bytes > SizeLimits.ENTRY_READS) {
            throw new Rejected(
                    ErrorReason.REQUEST_TOO_LARGE,
                    fields + " fields are too many for one request with a key of " + key.size()
                            + " bytes; divide it, or use a shorter key");
        }
        fieldBytes += bytes;
    }

    /** @throws Rejected if the operation needs a value that was not kept */
    void requireValues(Operation operation) throws Rejected {
        if (notKept.isEmpty()) {
            return;
        }
        var needed = new HashSet<ByteString>();
        OperationKeys.forEachValueRead(operation, needed::add);
        if (Collections.disjoint(needed, notKept.keySet())) {
            return;
        }
        long bytes = 0;
        for (ByteString key : needed) {
            int kept = value(key).map(value -> value.getValue().size()).orElse(0);
            bytes += notKept.getOrDefault(key, kept);
        }
        if (bytes > SizeLimits.ENTRY_READS) {
            throw new Rejected(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "the transaction needs values of " + bytes + " bytes, but at most " + SizeLimits.ENTRY_READS
                            + " are allowed; divide it");
        }
        throw new Rejected(
                ErrorReason.OVERLOADED,
                "operations in the same log entry need values of more than " + SizeLimits.ENTRY_READS
                        + " bytes; try again");
    }
}
