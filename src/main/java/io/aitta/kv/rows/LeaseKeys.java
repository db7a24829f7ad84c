package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.proto.record.v1.Change;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/**
 * The reserved keys under which a table stores its leases and mutexes. Each is an ordinary set to replication, transactions, backups and
 * loads. But no request of a client may name it, no range has it, and no range deletion or flush removes it. A flush would otherwise free a
 * held mutex. And the partitions are flushed one by one, so a key that is attached meanwhile would lose its lease, and stay forever.
 *
 * <p>A key is a prefix, a letter for its kind, a hash tag that selects its slot, and the lease's id or the mutex's name. Earlier releases have
 * accepted any key, so the prefixes end in random numbers of 128 bits, which no key has by chance. All of this is stored, and must never change.
 */
public final class LeaseKeys {
    /** The message that rejects a client's key. */
    public static final String RESERVED = "this key is reserved for leases; use another key";

    private static final ByteString PREFIX = bytesOf("\u00ffaitta-leases/Vq3nTz8bKp1XeHw6RmYd0G");
    private static final ByteString LEASE_PREFIX = PREFIX.concat(bytesOf("l"));
    private static final ByteString MUTEX_PREFIX = PREFIX.concat(bytesOf("m"));

    /** The leases that were granted before cluster version 8 follow this with their ids, and so are all in one slot. */
    private static final ByteString OLD_PREFIX = bytesOf("\u00ff{aitta-leases}94UPMDzs6occoELjUqwYCp");

    static final int OLD_SLOT = KeyHash.slotOf(OLD_PREFIX.toByteArray());

    /** The leases from before cluster version 8. */
    public static final KeySpan OLD = KeySpan.ofPrefix(OLD_PREFIX);

    /** All other leases, and the mutexes. It sorts before {@link #OLD}. */
    public static final KeySpan CURRENT = KeySpan.ofPrefix(PREFIX);

    public static final KeySpan LEASES = KeySpan.ofPrefix(LEASE_PREFIX);
    public static final KeySpan MUTEXES = KeySpan.ofPrefix(MUTEX_PREFIX);

    /** Two bytes in braces. */
    private static final int TAG_BYTES = 4;

    /** For each slot, the lowest two bytes without a closing brace that hash to it. */
    private static final char[] TAGS = tags();

    private record RowRange(byte[] from, byte[] to) {}

    private LeaseKeys() {}

    private static ByteString bytesOf(String text) {
        return ByteString.copyFrom(text, StandardCharsets.ISO_8859_1);
    }

    private static char[] tags() {
        var tags = new char[KeyHash.SLOTS];
        for (int tag = Character.MAX_VALUE; tag >= 0; tag--) {
            byte[] bytes = {(byte) (tag >> Byte.SIZE), (byte) tag};
            if (bytes[0] != '}' && bytes[1] != '}') {
                tags[KeyHash.slotOf(bytes)] = (char) tag;
            }
        }
        return tags;
    }

    private static ByteString inSlot(ByteString prefix, int slot, ByteString name) {
        var key = ByteBuffer.allocate(prefix.size() + TAG_BYTES + name.size());
        prefix.copyTo(key);
        name.copyTo(key.put((byte) '{').putChar(TAGS[slot]).put((byte) '}'));
        return UnsafeByteOperations.unsafeWrap(key.array());
    }

    /** @param lease need not be {@linkplain LeaseIds#isValid valid}, because a request's keys are needed before it is checked */
    public static ByteString of(String lease) {
        var id = ByteString.copyFromUtf8(lease);
        return LeaseIds.isOld(lease) || !LeaseIds.isValid(lease)
                ? OLD_PREFIX.concat(id)
                : inSlot(LEASE_PREFIX, LeaseIds.slotOf(lease), id);
    }

    /** The inverse of {@link #of}. */
    public static String idIn(ByteString key) {
        return (key.startsWith(OLD_PREFIX) ? key.substring(OLD_PREFIX.size()) : nameIn(key)).toStringUtf8();
    }

    /** The result has the slot of the mutex's own key. */
    public static ByteString ofMutex(ByteString name) {
        return inSlot(MUTEX_PREFIX, KeyHash.slotOf(name.toByteArray()), name);
    }

    /** The inverse of {@link #ofMutex}. */
    public static ByteString nameIn(ByteString key) {
        return key.substring(MUTEX_PREFIX.size() + TAG_BYTES);
    }

    public static boolean isMutex(ByteString key) {
        return key.startsWith(MUTEX_PREFIX);
    }

    public static boolean contains(ByteString key) {
        return key.size() >= PREFIX.size()
                && key.byteAt(0) == PREFIX.byteAt(0)
                && (key.startsWith(PREFIX) || key.startsWith(OLD_PREFIX));
    }

    /** The parts of a span that have no reserved keys. */
    public static List<KeySpan> around(KeySpan span) {
        return Stream.of(
                        new KeySpan(ByteString.EMPTY, CURRENT.from()),
                        new KeySpan(CURRENT.to(), OLD.from()),
                        new KeySpan(OLD.to(), ByteString.EMPTY))
                .map(span::intersection)
                .filter(part -> !part.isEmpty())
                .toList();
    }

    /** The spans in which a bucket may have reserved keys, in ascending order. */
    public static List<KeySpan> spansIn(int bucket, boolean hasCurrent) {
        boolean hasOld = bucket == OLD_SLOT / KeyHash.SLOTS_PER_BUCKET;
        if (hasCurrent) {
            return hasOld ? List.of(CURRENT, OLD) : List.of(CURRENT);
        }
        return hasOld ? List.of(OLD) : List.of();
    }

    /** In ascending order. */
    private static List<RowRange> rowsIn(int bucket, boolean hasCurrent) {
        var rows = new ArrayList<RowRange>(0);
        var spans = spansIn(bucket, hasCurrent);
        spans.forEach(
                span -> rows.add(new RowRange(RowLayout.fieldsStart(bucket, span), RowLayout.fieldsEnd(bucket, span))));
        spans.forEach(
                span -> rows.add(new RowRange(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span))));
        if (bucket == 0) {
            for (KeySpan span : hasCurrent ? List.of(CURRENT, OLD) : List.of(OLD)) {
                rows.add(new RowRange(OrderedIndex.row(span.from()), OrderedIndex.row(span.to())));
            }
        }
        return rows;
    }

    /** A writer whose range deletions leave the rows of reserved keys alone, as this {@code RANGE_DELETED} change asks. */
    static RowLayout.Writer sparedBy(Change deletion, RowLayout.Writer rows) {
        return new RowLayout.Writer() {
            @Override
            public void put(byte[] key, byte[] row) {
                rows.put(key, row);
            }

            @Override
            public void delete(byte[] key) {
                rows.delete(key);
            }

            @Override
            public void deleteRange(byte[] from, byte[] to) {
                byte[] next = from;
                for (int bucket = RowLayout.bucketOf(from); bucket <= RowLayout.bucketOf(to); bucket++) {
                    for (RowRange spared : rowsIn(bucket, deletion.getSparesLeases())) {
                        if (isBefore(next, spared.to) && isBefore(spared.from, to)) {
                            deleteIfAny(next, spared.from);
                            next = spared.to;
                        }
                    }
                }
                deleteIfAny(next, to);
            }

            private void deleteIfAny(byte[] from, byte[] to) {
                if (isBefore(from, to)) {
                    rows.deleteRange(from, to);
                }
            }
        };
    }

    private static boolean isBefore(byte[] rowKey, byte[] other) {
        return Arrays.compareUnsigned(rowKey, other) < 0;
    }
}
