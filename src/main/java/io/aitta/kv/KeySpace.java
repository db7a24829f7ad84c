package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.aitta.common.SizeLimits;
import io.aitta.kv.RowLayout.ExpiryEntry;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.HashField;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/**
 * A partition's keys as an operation sees them: with the writes of all earlier operations, and without expired keys. An
 * operation is a function over this view, and its writes become the {@link Change}s of a log entry. It needs no log
 * format of its own and need not be deterministic, because it runs once, on the primary.
 *
 * <p>Every method may throw {@link MeteredRows.LimitExceeded} or {@link RowReader.Failure}. Not thread-safe.
 */
public final class KeySpace {
    /**
     * A hash with more fields is deleted with a range tombstone. Each of those slows down reads until it is compacted,
     * so the fields of smaller hashes are deleted one by one.
     */
    private static final int SMALL_HASH_FIELDS = 128;

    private static final int SMALL_HASH_NAME_BYTES = 8 << 10;

    /** Null in a single-value view. */
    private final MeteredRows rows;

    private final long timestampMillis;
    private final List<Change> changes = new ArrayList<>();

    private long revision;
    private boolean mayHoldHashes;
    private boolean isReadOnly;

    /** Whether the current operation has written. */
    private boolean hasWritten;

    private int changesAtBegin;

    /** The key that was read last and its row, since operations look at a key several times; null after a write. */
    private ByteString cachedKey;

    private Optional<StoredValue> cachedRow;

    /** @param mayHoldHashes false only if there is no hash. A set then need not read the value that it replaces */
    KeySpace(MeteredRows rows, long timestampMillis, long revision, boolean mayHoldHashes) {
        this.rows = rows;
        this.timestampMillis = timestampMillis;
        this.revision = revision;
        this.mayHoldHashes = mayHoldHashes;
    }

    /** A view for a read on any replica, with the same limits. Writing to it is a bug. */
    static KeySpace readOnly(RowReader rows, long nowMillis) {
        var keys = new KeySpace(new MeteredRows(rows), nowMillis, 0, true);
        keys.isReadOnly = true;
        return keys;
    }

    /** A read-only view of one key whose row has been read already. Reading anything else is a bug. */
    static KeySpace ofValue(ByteString key, Optional<StoredValue> row, long nowMillis) {
        var keys = new KeySpace(null, nowMillis, 0, true);
        keys.isReadOnly = true;
        keys.cachedKey = key;
        keys.cachedRow = row;
        return keys;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The value of a key; empty if there is none or it has expired. */
    public Optional<StoredValue> get(ByteString key) {
        return row(key).filter(stored -> !isExpired(stored));
    }

    /** The version of a key; 0 if it is missing. */
    public long versionOf(ByteString key) {
        return get(key).map(StoredValue::getVersion).orElse(0L);
    }

    /** The fields of a key that holds a hash. */
    public HashFields fields(ByteString key) {
        return new HashFields(rows, key);
    }

    private Optional<StoredValue> row(ByteString key) {
        if (!key.equals(cachedKey)) {
            cachedRow = Optional.ofNullable(rows.get(RowLayout.value(key)))
                    .map(row -> rows.parse(StoredValue.parser(), row));
            cachedKey = key;
        }
        return cachedRow;
    }

    private boolean isExpired(StoredValue value) {
        return value.getExpiresAtMillis() != 0 && value.getExpiresAtMillis() <= timestampMillis;
    }

    /** The version that a key gets if the current operation writes it. */
    long version() {
        return revision + 1;
    }

    /** The time used for expiry, in Unix milliseconds. It is constant during an operation. */
    public long nowMillis() {
        return timestampMillis;
    }

    /** The expiry time of a value written now. A time to live of 0 yields 0, which means no expiry. */
    public long expiresAt(long timeToLiveMillis) {
        if (timeToLiveMillis == 0) {
            return 0;
        }
        // The time to live is an unsigned number, so a negative one is very long.
        long expires = timestampMillis + timeToLiveMillis;
        return timeToLiveMillis < 0 || expires < timestampMillis ? Long.MAX_VALUE : expires;
    }

    /** The expiry time of a key that is changed: an existing key keeps its own, a new one gets the time to live. */
    public long keptExpiry(ByteString key, long timeToLiveMillis) {
        var current = get(key);
        return current.isPresent() ? current.get().getExpiresAtMillis() : expiresAt(timeToLiveMillis);
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Replaces whatever the key holds. */
    public void put(ByteString key, ByteString value, long expiresAtMillis) {
        var change = change(Change.Kind.SET, key).setValue(value).setExpiresAtMillis(expiresAtMillis);
        if (mayHoldHashes || expiresAtMillis != 0) {
            row(key).ifPresent(old -> dropFields(old, replaceExpiry(old, change)));
        }
        add(change);
    }

    /**
     * Changes fields of a hash. The key must hold a hash or be missing.
     *
     * @param changed the fields with their new values; a field without a value is deleted
     * @param fieldCount the number of fields that the hash has afterwards, at least 1
     */
    public void putFields(ByteString key, Collection<HashField> changed, long fieldCount, long expiresAtMillis) {
        // Otherwise the hash would inherit the fields of the expired one, here and for watchers.
        row(key).filter(this::isExpired).ifPresent(expired -> delete(key, expired, Change.Kind.EXPIRED));
        var change = change(Change.Kind.FIELDS_CHANGED, key)
                .addAllFields(changed)
                .setFieldCount(fieldCount)
                .setExpiresAtMillis(expiresAtMillis);
        row(key).ifPresent(old -> replaceExpiry(old, change));
        mayHoldHashes = true;
        add(change);
    }

    /**
     * Changes the expiry time of a key. The change repeats the value, because the row has both.
     *
     * @return false, without a write, if the key is missing or has this expiry time already
     */
    public boolean expire(ByteString key, long expiresAtMillis) {
        var old = get(key).orElse(null);
        if (old == null || old.getExpiresAtMillis() == expiresAtMillis) {
            return false;
        }
        var change = change(Change.Kind.EXPIRY_CHANGED, key)
                .setValue(old.getValue())
                .setFieldCount(old.getFields())
                .setExpiresAtMillis(expiresAtMillis);
        add(replaceExpiry(old, change));
        return true;
    }

    /**
     * Deletes a key. This counts as a write even if the key is missing. An expired row is deleted too, because a
     * replica whose clock is behind would still read it.
     */
    public void delete(ByteString key) {
        hasWritten = true;
        row(key).ifPresent(old -> delete(key, old, isExpired(old) ? Change.Kind.EXPIRED : Change.Kind.DELETE));
    }

    private void delete(ByteString key, StoredValue old, Change.Kind kind) {
        add(dropFields(old, change(kind, key).setStaleExpiryMillis(old.getExpiresAtMillis())));
    }

    /** Deletes all keys of a span that is not empty. Their entries stay in the expiry index until they are due. */
    public void deleteRange(KeySpan span) {
        add(change(Change.Kind.RANGE_DELETED, span.from()).setTo(span.to()).setDropsAllFields(mayHoldHashes));
    }

    /** At most {@code limit} entries of the expiry index that are due, the earliest first; fewer if keys are long. */
    List<ExpiryEntry> dueEntries(int limit) {
        var due = new ArrayList<ExpiryEntry>();
        long[] bytes = {0};
        byte[] end = new ExpiryEntry(Math.max(0, timestampMillis) + 1, ByteString.EMPTY).rowKey();
        rows.visit(RowLayout.start(RowLayout.EXPIRY), end, (rowKey, row) -> {
            due.add(ExpiryEntry.of(rowKey));
            bytes[0] += rowKey.length;
            return due.size() < limit && bytes[0] < SizeLimits.OPERATION_CHANGES;
        });
        return due;
    }

    /**
     * Deletes a due entry of the expiry index, and its key if that still has this expiry time.
     *
     * @return whether the key was deleted
     */
    boolean deleteDue(ExpiryEntry entry) {
        var expired = row(entry.key()).filter(value -> value.getExpiresAtMillis() == entry.expiresAtMillis());
        if (expired.isPresent()) {
            delete(entry.key(), expired.get(), Change.Kind.EXPIRED);
        } else {
            log(Change.newBuilder().setKey(entry.key()).setStaleExpiryMillis(entry.expiresAtMillis()));
        }
        return expired.isPresent();
    }

    /** Whether an operation that may stop at any point, such as the removal of expired keys, should stop now. */
    boolean shouldYield() {
        return !rows.hasHeadroom();
    }

    private Change.Builder change(Change.Kind kind, ByteString key) {
        return Change.newBuilder().setKind(kind).setKey(key).setVersion(version());
    }

    /**
     * Marks the old expiry index entry as stale. If the new value has no expiry, the entry is left until it is due,
     * because a plain set does not always read the old value.
     */
    private static Change.Builder replaceExpiry(StoredValue old, Change.Builder change) {
        boolean isStale = change.getExpiresAtMillis() != 0 && change.getExpiresAtMillis() != old.getExpiresAtMillis();
        return isStale ? change.setStaleExpiryMillis(old.getExpiresAtMillis()) : change;
    }

    private Change.Builder dropFields(StoredValue old, Change.Builder change) {
        if (old.getFields() == 0) {
            return change;
        }
        var names = new ArrayList<ByteString>();
        if (old.getFields() <= SMALL_HASH_FIELDS && rows.hasHeadroom()) {
            fields(change.getKey()).visit(null, field -> names.add(field.getName()) && rows.hasHeadroom());
        }
        boolean isListed = names.size() == old.getFields()
                && names.stream().mapToInt(ByteString::size).sum() <= SMALL_HASH_NAME_BYTES;
        return isListed ? change.addAllDroppedFields(names) : change.setDropsAllFields(true);
    }

    private void add(Change.Builder change) {
        hasWritten = true;
        log(change);
    }

    private void log(Change.Builder builder) {
        if (isReadOnly) {
            throw new IllegalStateException("a read has tried to write");
        }
        var change = builder.build();
        cachedKey = null;
        rows.countLogged(CodedOutputStream.computeMessageSize(Effects.CHANGES_FIELD_NUMBER, change));
        RowLayout.write(change, rows);
        changes.add(change);
    }

    /** Whether the current operation has written. */
    boolean hasWritten() {
        return hasWritten;
    }

    // ---- for the evaluator --------------------------------------------------------------------------------------

    /** Begins an operation, which must end with {@link #commit} or {@link #rollBack}. */
    void begin() {
        rows.savepoint();
        changesAtBegin = changes.size();
    }

    void commit() {
        revision += hasWritten ? 1 : 0;
        hasWritten = false;
    }

    void rollBack() {
        rows.rollBack();
        changes.subList(changesAtBegin, changes.size()).clear();
        cachedKey = null;
        hasWritten = false;
    }

    List<Change> changes() {
        return changes;
    }

    long revision() {
        return revision;
    }

    boolean mayHoldHashes() {
        return mayHoldHashes;
    }
}
