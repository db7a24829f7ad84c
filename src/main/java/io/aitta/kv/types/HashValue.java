package io.aitta.kv.types;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.HashSummary;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.HashField;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;

/**
 * A hash, for gRPC and Redis alike. A field has one row, and two more if it has an expiry time:
 *
 * <pre>
 *   name                  its value. A first byte 255 of the name is stored as 255 0, which keeps the order
 *   255 1 name            its expiry time
 *   255 2 time name       empty: the index by time, within {@link Extents}
 * </pre>
 *
 * An expired field reads as missing until {@link #removeExpired} removes it. The metadata is empty unless a field has
 * an expiry time. Then it begins with a {@link HashSummary}, so reads need not look up expiry times until the earliest time
 * has passed, and {@link Expiry} needs only the header.
 */
public final class HashValue {
    private static final byte RESERVED = (byte) 255;
    private static final ByteString ESCAPED = ByteString.copyFrom(new byte[] {RESERVED, 0});
    private static final ByteString TIMES = ByteString.copyFrom(new byte[] {RESERVED, 1});
    private static final ByteString INDEX = ByteString.copyFrom(new byte[] {RESERVED, 2});
    private static final ByteString END = ByteString.copyFrom(new byte[] {RESERVED, 3});

    private final Elements rows;
    private final long nowMillis;
    private final HashSummary stored;
    private final Extents index;
    private long expiring;

    public HashValue(Elements rows) {
        this.rows = rows;
        nowMillis = rows.nowMillis();
        stored = HashSummary.of(VALUE_TYPE_HASH, rows.metadata());
        expiring = stored.expiring();
        index = new Extents(
                rows,
                rows.metadata().substring(expiring == 0 ? 0 : HashSummary.BYTES),
                (low, high) -> timeIn(high) - timeIn(low));
    }

    /**
     * Opens a hash to write the named fields. If any of these fields have expired, they are first removed in a change
     * of their own, with the event {@code hexpired}.
     *
     * @see Elements#open
     */
    public static HashValue openToWrite(KeySpace keys, ByteString key, List<ByteString> names, long timeToLiveMillis)
            throws Rejected {
        var hash = new HashValue(Elements.open(keys, key, VALUE_TYPE_HASH, timeToLiveMillis));
        if (!hash.hasExpiredFields() || names.stream().noneMatch(hash::isExpired)) {
            return hash;
        }
        for (var name : names) {
            if (hash.isExpired(name)) {
                hash.remove(name);
            }
        }
        hash.save(KeyspaceEvent.HEXPIRED);
        return new HashValue(Elements.open(keys, key, VALUE_TYPE_HASH, timeToLiveMillis));
    }

    /**
     * Sets fields, which lose their expiry times, and returns how many of them are new.
     *
     * @param fields at least one, each with a value. If a name is repeated, the last value wins
     * @param timeToLiveMillis for a new hash; an existing one keeps its expiry time
     * @throws Rejected if the key holds another type
     */
    public static long set(KeySpace keys, ByteString key, List<HashField> fields, long timeToLiveMillis)
            throws Rejected {
        var hash = openToWrite(keys, key, Lists.transform(fields, HashField::getName), timeToLiveMillis);
        long added = 0;
        for (var field : fields) {
            added += hash.put(field.getName(), field.getValue()) ? 1 : 0;
            hash.expireAt(field.getName(), 0);
        }
        hash.save(KeyspaceEvent.HSET);
        return added;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * The number of fields that have not expired. This may have to iterate over the expired fields that are not removed
     * yet.
     */
    public long size() {
        long fields = rows.size() - 2 * expiring;
        if (stored.lastMillis() <= nowMillis) {
            return fields - expiring;
        }
        long[] expired = {0};
        visitExpired(name -> ++expired[0] < expiring);
        return fields - expired[0];
    }

    /** Whether the hash has at most this many fields that have not expired. Cheaper than {@link #size}. */
    public boolean hasAtMost(long count) {
        long fields = rows.size() - 2 * expiring;
        return fields <= count || hasExpiredFields() && fields - expiring <= count && size() <= count;
    }

    public Optional<ByteString> get(ByteString name) {
        return isExpired(name) ? Optional.empty() : rows.get(valueRow(name));
    }

    /**
     * The expiry time of a field in Unix milliseconds, possibly in the past; 0 if the field is missing or never
     * expires.
     */
    public long expiresAt(ByteString name) {
        return expiring == 0
                ? 0
                : rows.get(TIMES.concat(name)).map(time -> number(time, 0)).orElse(0L);
    }

    /** Visits names and values in the order of the names, beginning at {@code from}, while the visitor returns true. */
    public void visit(ByteString from, BiPredicate<ByteString, ByteString> visitor) {
        rows.visit(valueRow(from), TIMES, false, (row, value) -> {
            var name = fieldOf(row).orElseThrow();
            return isExpired(name) || visitor.test(name, value);
        });
    }

    /**
     * Draws the names of distinct random fields, each with a few hundred seeks: see {@link RowSampler}.
     *
     * @param count at most half of the number of fields
     * @return empty if the draw has failed, which is rare unless most fields have expired and are not removed yet
     */
    public Optional<Set<ByteString>> sample(int count, RandomGenerator random) {
        var sampler = new RowSampler(rows, TIMES, rows.size() - 2 * expiring, random);
        var names = new LinkedHashSet<ByteString>();
        while (names.size() < count) {
            var row = sampler.draw(drawn -> !isExpired(fieldOf(drawn).orElseThrow()));
            if (row.isEmpty()) {
                return Optional.empty();
            }
            names.add(fieldOf(row.get()).orElseThrow());
        }
        return Optional.of(names);
    }

    private boolean hasExpiredFields() {
        return Expiry.hasPassed(stored.firstMillis(), nowMillis);
    }

    private boolean isExpired(ByteString name) {
        return hasExpiredFields() && Expiry.hasPassed(expiresAt(name), nowMillis);
    }

    private void visitExpired(Predicate<ByteString> visitor) {
        index.visit(INDEX, indexRow(nowMillis + 1, ByteString.EMPTY), false, (row, none) -> visitor.test(nameIn(row)));
    }

    /**
     * The stored names of all rows that hold expiry times, including the index by time. These rows sort after the value
     * rows.
     */
    List<ByteString> expiryRows() {
        var names = new ArrayList<ByteString>();
        index.visit(INDEX, END, false, (row, none) -> names.add(row) && names.add(TIMES.concat(nameIn(row))));
        return names;
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /**
     * Writes a field, which keeps its expiry time, and returns whether it is new. The logged change repeats the expiry
     * time, because HSET clears it in Redis, so {@code RedisEdits} must set it again.
     */
    public boolean put(ByteString name, ByteString value) {
        long millis = expiresAt(name);
        if (millis != 0) {
            rows.update(TIMES.concat(name), bytes(millis));
        }
        return rows.put(valueRow(name), value);
    }

    /** Deletes a field, and returns whether it existed. */
    public boolean delete(ByteString name) {
        expireAt(name, 0);
        return rows.delete(valueRow(name));
    }

    private void remove(ByteString name) {
        expireAt(name, 0);
        rows.remove(valueRow(name));
    }

    /**
     * Changes the expiry time of a field that exists.
     *
     * @param millis in Unix milliseconds; 0 for never
     */
    public void expireAt(ByteString name, long millis) {
        long old = expiresAt(name);
        if (old != 0) {
            rows.remove(TIMES.concat(name));
            index.remove(indexRow(old, name));
            expiring--;
        }
        if (millis != 0) {
            rows.insert(TIMES.concat(name), bytes(millis));
            index.insert(indexRow(millis, name));
            expiring++;
        }
    }

    /**
     * Removes expired fields, the earliest first, and saves the hash.
     *
     * @return the number of removed fields: at most {@code limit}, and fewer if their rows are large, but at least one
     *     if any field has expired
     */
    public int removeExpired(int limit, int keyBytes) {
        var names = new ArrayList<ByteString>();
        long[] bytes = {0};
        visitExpired(name -> {
            names.add(name);
            bytes[0] += keyBytes + name.size();
            return names.size() < limit && bytes[0] < MeteredRows.OPTIONAL_LOG_BYTES;
        });
        names.forEach(this::remove);
        save(KeyspaceEvent.HEXPIRED);
        return names.size();
    }

    /** As {@link Elements#save}. */
    public void save(KeyspaceEvent event) {
        var metadata = ByteString.EMPTY;
        if (expiring > 0) {
            var extents = index.shrink();
            metadata = new HashSummary(expiring, timeIn(index.lowest()), timeIn(index.highest()))
                    .encode()
                    .concat(extents);
        }
        rows.setMetadata(metadata);
        rows.save(event);
    }

    // ---- stored rows --------------------------------------------------------------------------------------------

    /** The name of the field whose value is in a stored row; empty for other rows. */
    public static Optional<ByteString> fieldOf(ByteString row) {
        if (!isReserved(row)) {
            return Optional.of(row);
        }
        return row.startsWith(ESCAPED)
                ? Optional.of(row.substring(0, 1).concat(row.substring(ESCAPED.size())))
                : Optional.empty();
    }

    /**
     * Given the name of a field's value row, returns the name of the row for that field's expiry time, which need not
     * exist. Empty if {@code row} is not a value row.
     */
    public static Optional<ByteString> timeRowOf(ByteString row) {
        return fieldOf(row).map(TIMES::concat);
    }

    /** The name of the field whose expiry time is in a stored row; empty for other rows. */
    public static Optional<ByteString> fieldOfTimeRow(ByteString row) {
        return row.startsWith(TIMES) ? Optional.of(row.substring(TIMES.size())) : Optional.empty();
    }

    /**
     * Whether a stored row holds the expiry time of a field. Time rows sort in the same order as the value rows of
     * their fields.
     */
    public static boolean isTimeRow(ByteString row) {
        return row.startsWith(TIMES);
    }

    /** How many expiry times of fields a change writes. */
    public static long timesIn(Change change) {
        return change.getType() != VALUE_TYPE_HASH || change.getValue().isEmpty()
                ? 0
                : change.getFieldsList().stream()
                        .filter(row -> row.hasValue() && row.getName().startsWith(TIMES))
                        .count();
    }

    private static boolean isReserved(ByteString name) {
        return !name.isEmpty() && name.byteAt(0) == RESERVED;
    }

    private static ByteString valueRow(ByteString name) {
        return isReserved(name) ? ESCAPED.concat(name.substring(1)) : name;
    }

    private static ByteString indexRow(long millis, ByteString name) {
        return INDEX.concat(bytes(millis)).concat(name);
    }

    private static long timeIn(ByteString indexRow) {
        return number(indexRow, INDEX.size());
    }

    private static ByteString nameIn(ByteString indexRow) {
        return indexRow.substring(INDEX.size() + Long.BYTES);
    }

    private static ByteString bytes(long number) {
        return BigEndian.encode(number, Long.BYTES);
    }

    public static long number(ByteString bytes, int offset) {
        return BigEndian.decode(bytes, offset, Long.BYTES);
    }
}
