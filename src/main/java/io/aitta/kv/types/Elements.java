package io.aitta.kv.types;

import static com.google.common.base.Preconditions.checkState;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.Draft;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.FieldRange;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * The rows of one collection, for the duration of one command: a sorted map from names to values, plus metadata. Each
 * collection type is an encoding over this class, and so are large strings. Writes are buffered and visible to this handle's reads, and
 * {@link #save} logs them as one change. So a command that fails before it saves has no effect.
 *
 * <p>Stored names and metadata begin with a <em>generation</em>, which is chosen when the key is created and is hidden
 * from callers. A queue that is emptied and created again therefore does not iterate over the tombstones of its
 * predecessors. Correctness does not depend on generations, so they may repeat. Hashes have no generation, because
 * their names are part of the gRPC API. Neither have strings, because a new string overwrites the same chunk names.
 *
 * <p>A new hash, set, sorted set, list or JSON document is <em>packed</em>: its rows are stored in its header, as {@link PackedRows}. Reading
 * it takes one lookup, and deleting it leaves one tombstone. The write that makes it too large <em>unpacks</em> it into
 * separate rows, and it stays so until it is emptied or replaced. In both encodings a change lists the rows that the command
 * has written, for watchers and backups.
 */
public final class Elements {
    /**
     * The order of row names: by unsigned bytes. Protobuf's comparator has the same order, but uses iterators, which
     * took a fifth of the time of SMEMBERS.
     */
    public static final Comparator<ByteString> ORDER = Elements::compare;

    /**
     * Up to this many rows are deleted one by one, and more with a range tombstone. Range tombstones are avoided for
     * small deletions because each one slows down reads until it is compacted.
     */
    public static final int FEW_ROWS = 128;

    /** Each tombstone repeats the key, so fewer rows are deleted one by one if the key has more than 1 KiB. */
    static final int FEW_ROWS_KEY_BYTES = FEW_ROWS << 10;

    /** Looking up a row costs about as much as iterating over this many rows. */
    public static final int STEPS_PER_LOOKUP = 6;

    private static final ByteString ZERO = ByteString.copyFrom(new byte[1]);

    private final KeySpace keys;
    private final ByteString key;
    private final ValueType type;
    private final ByteString generation;

    /** The common prefix of the row keys of this collection, up to and including the generation. */
    private final byte[] prefix;

    private RowBatch writes = new RowBatch();

    /** Reads the rows while the collection is not packed. */
    private RowReader rows;

    /**
     * All rows of a packed collection, with the buffered {@link #writes} applied; null if the collection is not packed.
     */
    private @Nullable PackedRows packed;

    /**
     * The rows that were in the header when this handle unpacked the collection. The store does not have them as
     * separate rows yet, so {@link #save} logs them. Null unless this handle has unpacked a stored collection.
     */
    private @Nullable RowBatch unpacked;

    /** Whether the current operation had already written the collection when this handle was opened. */
    private boolean isRewritten;

    private long size;
    private ByteString metadata = ByteString.EMPTY;
    private long expiresAtMillis;
    private long writtenBytes;

    /** Whether the stored content of the key, if any, is to be discarded. */
    private boolean isCleared;

    /** Whether the collection has {@link GeneratedRows}, which are not among the {@link #writes}. */
    private boolean isGenerated;

    private boolean isReplacement;
    private boolean isChanged;

    /** @param header the key's current row; null to begin with an empty collection */
    private Elements(
            KeySpace keys,
            ByteString key,
            ValueType type,
            @Nullable StoredValue header,
            long timeToLiveMillis,
            boolean isRaw) {
        this.keys = keys;
        this.key = key;
        this.type = type;
        int generationBytes = isRaw ? 0 : generationBytes(type);
        var stored = header != null ? header.getValue() : BigEndian.encode(keys.version(), RowLayout.GENERATION_BYTES);
        generation = stored.substring(0, Math.min(generationBytes, stored.size()));
        prefix = RowLayout.field(key, generation);
        // A new collection reads no other rows, and must not keep the draft that it replaces on the heap.
        rows = writes.over(header == null ? keys.rows() : keys.rowsOf(key));
        if (header == null) {
            expiresAtMillis = keys.expiresAt(timeToLiveMillis);
            clear();
            isChanged = false;
        } else {
            expiresAtMillis = header.getExpiresAtMillis();
            size = header.getFields();
            metadata = stored.substring(generation.size());
            packed = PackedRows.isPacked(header) ? packedRowsOf(header) : null;
            isRewritten = header.getVersion() == keys.version();
        }
    }

    private PackedRows packedRowsOf(StoredValue header) {
        try {
            return PackedRows.of(header);
        } catch (IllegalArgumentException malformed) {
            throw rows.corrupt(Exceptions.messageOf(malformed));
        }
    }

    public static int generationBytes(ValueType type) {
        return type == ValueType.VALUE_TYPE_HASH || type == ValueType.VALUE_TYPE_STRING
                ? 0
                : RowLayout.GENERATION_BYTES;
    }

    /**
     * Opens the collection at a key. A missing key counts as an empty collection.
     *
     * @param timeToLiveMillis for a new key, 0 for none; an existing key keeps its expiry time
     * @throws Rejected if the key holds another type
     */
    public static Elements open(KeySpace keys, ByteString key, ValueType type, long timeToLiveMillis) throws Rejected {
        return new Elements(keys, key, type, keys.get(key, type).orElse(null), timeToLiveMillis, false);
    }

    /**
     * Like {@link #open}, but row names and metadata include the generation, as they do in the store. This is for
     * copying a collection of any type.
     */
    public static Elements raw(KeySpace keys, ByteString key, ValueType type, long timeToLiveMillis) throws Rejected {
        return new Elements(keys, key, type, keys.get(key, type).orElse(null), timeToLiveMillis, true);
    }

    /** Opens the collection with this header, expired or not. */
    public static Elements of(KeySpace keys, ByteString key, StoredValue header) {
        return new Elements(keys, key, ValueTypes.of(header), header, 0, false);
    }

    /** An empty collection that, when saved, replaces whatever the key holds. */
    public static Elements replace(KeySpace keys, ByteString key, ValueType type, long timeToLiveMillis) {
        var elements = new Elements(keys, key, type, null, timeToLiveMillis, false);
        elements.isReplacement = true;
        return elements;
    }

    /**
     * The stored names of all rows of a collection, even if it has expired, so that the rows can be deleted one by one.
     * Null if there are more than {@link #fewRows}, or if the operation has no budget left to read them.
     */
    public static @Nullable List<ByteString> fewNames(KeySpace keys, ByteString key, StoredValue header) {
        if (Chunks.isChunked(header)) {
            int length = Chunks.length(header);
            return Chunks.count(length) <= fewRows(key) ? Chunks.names(length) : null;
        }
        var names = new ArrayList<ByteString>();
        if (header.getFields() <= fewRows(key) && !keys.shouldYield()) {
            var elements = of(keys, key, header);
            if (elements.type == ValueType.VALUE_TYPE_HASH) {
                // A hash has no generation, so a plain iteration over its expiry rows would step over the tombstones of
                // all earlier expiry times. The hash's own index skips them.
                names.addAll(new HashValue(elements).expiryRows());
            }
            elements.visit((name, value) -> names.add(elements.generation.concat(name))
                    && names.size() < header.getFields()
                    && !keys.shouldYield());
        }
        return names.size() == header.getFields() ? names : null;
    }

    private static int fewRows(ByteString key) {
        return Math.min(FEW_ROWS, FEW_ROWS_KEY_BYTES / Math.max(1, key.size()));
    }

    private static int compare(ByteString one, ByteString other) {
        for (int i = 0, length = Math.min(one.size(), other.size()); i < length; i++) {
            int order = Byte.compareUnsigned(one.byteAt(i), other.byteAt(i));
            if (order != 0) {
                return order;
            }
        }
        return Integer.compare(one.size(), other.size());
    }

    /** The smallest name that sorts after {@code name}. */
    public static ByteString after(ByteString name) {
        return name.concat(ZERO);
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The number of rows. */
    public long size() {
        return size;
    }

    /** The bytes that each row has in front of its name. They count toward the size limit of changes. */
    public int prefixBytes() {
        return prefix.length;
    }

    /** The view through which this handle reads and writes. */
    public KeySpace keySpace() {
        return keys;
    }

    /** See {@link KeySpace#nowMillis}. */
    long nowMillis() {
        return keys.nowMillis();
    }

    /**
     * The type-specific bytes in the collection's header, such as the positions of a list's ends. Empty for a new
     * collection.
     */
    public ByteString metadata() {
        return metadata;
    }

    public Optional<ByteString> get(ByteString name) {
        keys.checkTime();
        if (packed != null) {
            return Optional.ofNullable(packed.get(packedName(name)));
        }
        return Optional.ofNullable(rows.get(rowKey(name))).map(this::valueIn);
    }

    /**
     * Like {@link #get} for each name, by one iteration from the first name to the last. That is several times faster if
     * few other rows lie between the names. Otherwise the iteration stops early, and the rest is looked up.
     *
     * @param names at least one, distinct and in ascending order
     */
    public List<Optional<ByteString>> getAll(List<ByteString> names) {
        if (packed != null) {
            return names.stream().map(this::get).toList();
        }
        var values = new ArrayList<Optional<ByteString>>(names.size());
        byte[][] wanted = names.stream().map(this::rowKey).toArray(byte[][]::new);
        long[] stepsLeft = {(long) STEPS_PER_LOOKUP * wanted.length};
        boolean isStopped = rows.visit(wanted[0], RowLayout.after(wanted[wanted.length - 1]), (rowKey, row) -> {
            int order;
            while ((order = Arrays.compareUnsigned(wanted[values.size()], rowKey)) < 0) {
                values.add(Optional.empty());
            }
            if (order == 0) {
                values.add(Optional.of(valueIn(row)));
            }
            return --stepsLeft[0] > 0 && values.size() < wanted.length;
        });
        while (values.size() < names.size()) {
            values.add(isStopped ? get(names.get(values.size())) : Optional.empty());
        }
        return Collections.unmodifiableList(values);
    }

    /** Visits all rows in the order of their names. */
    public boolean visit(BiPredicate<ByteString, ByteString> visitor) {
        return visit(ByteString.EMPTY, null, false, visitor);
    }

    /**
     * Visits the rows from {@code from} (inclusive) to {@code to} (exclusive; null for the end).
     *
     * @param reverse whether to begin with the last row of the range
     * @param visitor gets name and value, and returns whether to continue. The visitor must not write to this
     *     collection
     * @return whether the visitor stopped the iteration
     */
    public boolean visit(
            ByteString from, @Nullable ByteString to, boolean reverse, BiPredicate<ByteString, ByteString> visitor) {
        if (packed != null) {
            keys.checkTime();
            byte[] end = to == null ? null : packedName(to);
            return packed.visit(packedName(from), end, reverse, generation.size(), visitor);
        }
        return (to == null || ORDER.compare(from, to) < 0)
                && rows.visit(
                        rowKey(from),
                        to == null ? afterPrefix(prefix) : rowKey(to),
                        reverse,
                        (rowKey, row) -> visitor.test(suffix(rowKey, prefix.length), valueIn(row)));
    }

    /**
     * Like {@link #visit}, for the rows that have a value. The other rows are not decoded, which makes a long search cheaper.
     *
     * @param maxRows how many rows to look at; at least 1
     * @param visitor gets the name of a matching row and the number of rows before it, and returns whether to continue
     */
    public void search(Window range, long maxRows, ByteString value, BiPredicate<ByteString, Long> visitor) {
        long[] passed = {0};
        if (packed != null) {
            visit(
                    range.from(),
                    range.to(),
                    range.reverse(),
                    (name, other) -> (!other.equals(value) || visitor.test(name, passed[0])) && ++passed[0] < maxRows);
            return;
        }
        byte[] wanted = RowCodec.encodeField(value);
        rows.visit(
                rowKey(range.from()),
                rowKey(range.to()),
                range.reverse(),
                (rowKey, row) -> (!Arrays.equals(row, wanted) || visitor.test(suffix(rowKey, prefix.length), passed[0]))
                        && ++passed[0] < maxRows);
    }

    /** The first name that {@link #visit} would find. */
    public Optional<ByteString> firstName(ByteString from, @Nullable ByteString to, boolean reverse) {
        var found = new ArrayList<ByteString>(1);
        visit(from, to, reverse, (name, value) -> !found.add(name));
        return found.stream().findFirst();
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Replaces the metadata. Every logged change of the collection repeats the metadata, so it should be small. */
    public void setMetadata(ByteString next) {
        isChanged |= !next.equals(metadata);
        metadata = next;
    }

    /**
     * Sets the expiry time of the key.
     *
     * @param millis in Unix milliseconds; 0 for never
     */
    public void expireAt(long millis) {
        isChanged |= millis != expiresAtMillis;
        expiresAtMillis = millis;
    }

    /** Makes {@link #save} log a change even if nothing was written. */
    public void touch() {
        isChanged = true;
    }

    /** Whether {@link #save} would log a change. */
    public boolean isChanged() {
        return isChanged;
    }

    /** Writes a row, and returns whether it is new. */
    public boolean put(ByteString name, ByteString value) {
        boolean isNew = get(name).isEmpty();
        size += isNew ? 1 : 0;
        update(name, value);
        return isNew;
    }

    /** Writes a row that is known to be new, which saves a read. */
    public void insert(ByteString name, ByteString value) {
        size++;
        update(name, value);
    }

    /**
     * Like {@link #insert} for all rows of a replacement, which must be too many to be packed. Only rows with other names may
     * be inserted afterwards.
     */
    public void generate(List<GeneratedRows.Section> sections) {
        checkState(isReplacement && size == 0, "rows are generated for a collection that has some");
        for (var section : sections) {
            size += section.size();
            countWritten(section.bytes() + (long) section.size() * (prefix.length + MeteredRows.ROW_OVERHEAD));
        }
        packed = null;
        // The range that clear() has deleted would hide the generated rows.
        writes = new RowBatch();
        rows = writes.over(new GeneratedRows(sections, this::rowKey));
        isGenerated = true;
    }

    /** Overwrites a row that is known to exist. */
    public void update(ByteString name, ByteString value) {
        write(name, RowCodec.encodeField(value));
        if (packed != null) {
            var next = packed.with(packedName(name), value, PackedRows.maxBytes(type));
            if (next == null) {
                unpack();
            } else {
                packed = next;
            }
        }
    }

    /** Deletes a row, and returns whether it existed. */
    public boolean delete(ByteString name) {
        boolean exists = get(name).isPresent();
        if (exists) {
            remove(name);
        }
        return exists;
    }

    /** Deletes a row that is known to exist. */
    public void remove(ByteString name) {
        size--;
        write(name, RowBatch.TOMBSTONE);
        if (packed != null) {
            packed = packed.without(packedName(name));
        }
    }

    private void write(ByteString name, byte[] row) {
        countWritten(prefix.length + name.size() + row.length + MeteredRows.ROW_OVERHEAD);
        writes.put(rowKey(name), row);
    }

    private void countWritten(long bytes) {
        writtenBytes += bytes;
        hold(isReplacement && keys.takesDrafts() ? Draft.countedBytes(writtenBytes) : writtenBytes, bytes);
        isChanged = true;
    }

    /** An upper bound for the number of rows that the current operation can write within its size limit. */
    public int maxWrittenRows() {
        return keys.rows().maxBytes() / MeteredRows.ROW_OVERHEAD;
    }

    /**
     * Accounts for the memory of a row that is buffered, or that a command has collected in order to write or delete
     * it. Aborts the operation if such rows exceed its size limit.
     *
     * @param totalBytes the size of all such rows so far, including the new row
     * @param bytes the size of the new row
     */
    public void hold(long totalBytes, long bytes) {
        keys.rows().requireWritable(totalBytes);
        keys.hold(bytes);
    }

    /** Whether the operation may read more rows to restore the shape of an index. */
    public boolean mayReadMore() {
        // After a clear, all rows are among the buffered writes, so reading them costs little.
        return isCleared || keys.rows().mayReadForIndex();
    }

    /**
     * Deletes the rows from {@code from} to {@code to} (exclusive), of which there must be exactly {@code count}. The
     * cost is bounded, because many rows are deleted with one range tombstone.
     */
    public void deleteRange(ByteString from, ByteString to, long count) {
        var names = new ArrayList<ByteString>();
        if (count > 0 && count <= fewRows(key)) {
            visit(from, to, false, (name, value) -> names.add(name) && names.size() < count && !keys.shouldYield());
        }
        if (names.size() == count) {
            names.forEach(this::remove);
        } else {
            writes.deleteRange(rowKey(from), rowKey(to));
            if (packed != null) {
                packed = packed.without(packedName(from), packedName(to));
            }
            size -= count;
            isChanged = true;
        }
    }

    /** Deletes all rows, at a cost that does not depend on their number. */
    public void clear() {
        writes.deleteRange(prefix, afterPrefix(prefix));
        packed = PackedRows.supports(type) ? PackedRows.EMPTY : null;
        size = 0;
        isCleared = true;
        isChanged = true;
    }

    /**
     * Logs the writes, if there are any, and deletes the key if no rows remain. Call it once, after the last write.
     */
    public void save(KeyspaceEvent event) {
        if (!isChanged) {
            if (isReplacement) {
                keys.delete(key);
            }
            return;
        }
        var change = Change.newBuilder().setKey(key).setType(type).setEvent(event.text());
        if (size == 0) {
            boolean areAllListed = writes.deletedRanges().isEmpty();
            keys.deleteCollection(
                    change,
                    areAllListed
                            ? writes.rows().keySet().stream()
                                    .map(this::storedName)
                                    .toList()
                            : null);
            return;
        }
        if (isCleared) {
            keys.delete(key, KeyspaceEvent.SILENT);
        } else if (!writes.deletedRanges().isEmpty()) {
            writes.deletedRanges()
                    .forEach((from, to) -> change.addDeletedRanges(
                            FieldRange.newBuilder().setFrom(storedName(from)).setTo(storedName(to))));
        }
        if (packed != null && !mayStayPacked()) {
            unpack();
        }
        change.setFieldCount(size).setValue(generation.concat(metadata)).setExpiresAtMillis(expiresAtMillis);
        if (packed == null && isReplacement && keys.takesDrafts()) {
            keys.putDraft(change, new Draft(rows, size, writtenBytes, this::addWrittenFields));
            return;
        }
        addWrittenFields(change);
        if (packed != null) {
            change.setPackedRows(packed.encode());
        } else if (unpacked != null) {
            addUnpackedFields(unpacked, change);
        }
        keys.putCollection(change);
    }

    private void addWrittenFields(Change.Builder change) {
        var field = HashField.newBuilder();
        BiConsumer<byte[], byte[]> add = (rowKey, row) -> {
            field.clear().setName(storedName(rowKey));
            change.addFields(row == RowBatch.TOMBSTONE ? field : field.setValue(valueIn(row)));
        };
        if (isGenerated) {
            rows.visit(prefix, afterPrefix(prefix), (rowKey, row) -> {
                add.accept(rowKey, row);
                return true;
            });
        } else {
            writes.rows().forEach(add);
        }
    }

    // ---- unpacking ----------------------------------------------------------------------------------------------

    /**
     * Whether the collection may stay packed without driving a request into its size limit. There are two reasons to
     * unpack it early. Each separate row repeats the key, so a collection with a long key must be unpacked while its
     * rows still fit into one request. And a transaction or script that writes one collection thousands of times must
     * not log the whole collection each time.
     */
    private boolean mayStayPacked() {
        int maxBytes = keys.rows().maxBytes();
        return size * (prefix.length + MeteredRows.ROW_OVERHEAD) <= maxBytes / 4
                && !(isRewritten && keys.rows().operationLogBytes() > maxBytes / 8);
    }

    private void unpack() {
        // After a clear, all rows are among the buffered writes.
        if (!isCleared) {
            var batch = new RowBatch();
            batch.deleteRange(prefix, afterPrefix(prefix));
            requireNonNull(packed)
                    .forEach((name, value) -> batch.put(RowLayout.field(key, name), RowCodec.encodeField(value)));
            unpacked = batch;
            rows = writes.over(batch.over(keys.rows()));
        }
        packed = null;
    }

    /** Adds the unpacked rows that the command has neither overwritten nor deleted. */
    private void addUnpackedFields(RowBatch unpacked, Change.Builder change) {
        unpacked.rows().forEach((rowKey, row) -> {
            if (!writes.rows().containsKey(rowKey) && rows.get(rowKey) != null) {
                change.addUnpackedFields(
                        HashField.newBuilder().setName(storedName(rowKey)).setValue(valueIn(row)));
            }
        });
    }

    // ---- row keys -----------------------------------------------------------------------------------------------

    private byte[] rowKey(ByteString name) {
        byte[] rowKey = Arrays.copyOf(prefix, prefix.length + name.size());
        name.copyTo(rowKey, prefix.length);
        return rowKey;
    }

    /** The name of a row with the generation in front, which is the form that {@link PackedRows} uses. */
    private byte[] packedName(ByteString name) {
        byte[] stored = Arrays.copyOfRange(prefix, prefix.length - generation.size(), prefix.length + name.size());
        name.copyTo(stored, generation.size());
        return stored;
    }

    /** The smallest key that sorts after all keys that begin with {@code prefix}. */
    static byte[] afterPrefix(byte[] prefix) {
        int length = prefix.length;
        while (prefix[length - 1] == (byte) 0xff) {
            length--;
        }
        byte[] end = Arrays.copyOf(prefix, length);
        end[length - 1]++;
        return end;
    }

    private ByteString storedName(byte[] rowKey) {
        return suffix(rowKey, prefix.length - generation.size());
    }

    /** A copy, because a view would keep the collection's key in memory once for each name. */
    private static ByteString suffix(byte[] rowKey, int from) {
        return ByteString.copyFrom(rowKey, from, rowKey.length - from);
    }

    private ByteString valueIn(byte[] row) {
        return RowCodec.decodeField(row, rows);
    }
}
