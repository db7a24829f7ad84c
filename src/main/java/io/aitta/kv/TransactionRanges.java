package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.WrongPartition;
import io.aitta.kv.types.Strings;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.RangeCondition;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Runs the range conditions and the range operations of one transaction, and limits the keys that they read together.
 *
 * <p>They read the rows of the {@link KeySpace} like any operation. So they see the transaction's earlier writes, and wait for
 * any key of the range that a turn has locked, even if that key does not exist yet. At a coordinator, the turn has locked
 * each partition of the range as a whole. Either way, there are no phantoms. Not thread-safe.
 */
final class TransactionRanges {
    /** The most keys that the ranges of one transaction may have. Its partitions write nothing else while it reads them. */
    static final int MAX_KEYS = 100_000;

    /** The most ranges of a transaction that are not within one hash tag. Each may take a seek in every bucket. */
    static final int MAX_WIDE_RANGES = 512;

    private final KeyWrites writes;
    private final KeySpace keys;
    private final SharedSeeks shared;
    private int keysLeft = MAX_KEYS;

    TransactionRanges(KeyWrites writes, List<Compare> compares) {
        this.writes = writes;
        this.keys = writes.keys();
        shared = new SharedSeeks(compares);
    }

    /** Must be called before the transaction writes. */
    boolean holds(RangeCondition condition) throws Rejected {
        var range = owned(condition.getRange());
        var passed = shared.take(range, keys);
        var tally = passed.orElseGet(SharedSeeks.Tally::new);
        IntFunction<@Nullable KeySpan> rest =
                bucket -> passed.isPresent() ? shared.rest(range.span(), bucket) : range.span();
        return switch (condition.getKindCase()) {
            case EMPTY -> (tally.keys > 0 || visit(range, rest, (key, value) -> false)) != condition.getEmpty();
            case DIGEST -> {
                visit(range, rest, (key, value) -> {
                    tally.add(key, value.getVersion());
                    return tally.keys <= keysLeft;
                });
                keysLeft -= tally.keys;
                if (keysLeft < 0) {
                    throw tooLarge();
                }
                yield tally.digest.bytes().equals(condition.getDigest());
            }
            case KIND_NOT_SET -> throw new Rejected(ErrorReason.MALFORMED_OPERATION, "a range condition has no kind");
        };
    }

    TransactionResult count(KeyRange range) throws Rejected {
        int before = keysLeft;
        forEach(owned(range), (key, value) -> {});
        return TransactionResult.newBuilder().setCount(before - keysLeft).build();
    }

    TransactionResult delete(KeyRange selected) throws Rejected {
        var range = owned(selected);
        if (range.span().isEmpty()) {
            return TransactionResult.getDefaultInstance();
        } else if (range.tag() == null) {
            keys.deleteRange(range.span());
        } else {
            // Keys with other tags lie between these, so no range deletion can describe them.
            var found = new ArrayList<ByteString>();
            forEach(range, (key, value) -> {
                keys.hold(key.size() + MeteredRows.ROW_OVERHEAD);
                found.add(key);
            });
            found.forEach(keys::delete);
        }
        return TransactionResult.getDefaultInstance();
    }

    TransactionResult scan(TransactionOperation.Scan scan) throws Rejected {
        var _ = owned(scan.getRange());
        var merge = new KeyMerge(keys, RangeUse.ofScan(scan));
        var result = TransactionResult.newBuilder();
        long bytes = 0;
        for (var next = merge.next(); next != null; next = merge.next()) {
            if (scan.getLimit() != 0 && result.getEntriesCount() == scan.getLimit()) {
                return result.setHasMore(true).build();
            } else if (--keysLeft < 0) {
                throw tooLarge();
            }
            var entry = entryOf(next.key(), scan.getKeysOnly() ? Chunks.withoutBytes(next.value()) : whole(next));
            bytes += entry.getSerializedSize();
            if (bytes > KeySpace.maxBytes(writes.table())) {
                throw Rejected.resultsTooLarge(KeySpace.maxBytes(writes.table()));
            }
            keys.hold(entry.getSerializedSize());
            result.addEntries(entry);
        }
        return result.build();
    }

    /** A key's value with the bytes of its string, unless that is a large bitmap. */
    private StoredValue whole(KeyMerge.Entry entry) {
        var row = entry.value().getValue().isEmpty() ? keys.get(entry.key()).orElse(entry.value()) : entry.value();
        return Chunks.isLargeBitmap(row) ? row : Strings.whole(keys, entry.key(), row);
    }

    private ScanEntry entryOf(ByteString key, StoredValue row) {
        var value = Value.of(row);
        var entry = value.toScanEntry(key, requireNonNull(writes.commands()).lengthOf(value));
        Value.remainingMillis(row.getExpiresAtMillis(), keys.nowMillis()).ifPresent(entry::setRemainingMillis);
        entry.setLease(LeaseIds.idIn(row.getLease()));
        return entry.build();
    }

    /** @throws WrongPartition if a split has taken some of the range's slots away since the request was routed */
    private TaggedSpan owned(KeyRange selected) {
        var range = TaggedSpan.of(selected);
        WrongPartition.check(range.slots(), keys.slots());
        return range;
    }

    /** Visits all keys of a range in any order, and counts them against the limit. */
    private void forEach(TaggedSpan range, BiConsumer<ByteString, StoredValue> visitor) throws Rejected {
        boolean isStopped = visit(range, _ -> range.span(), (key, value) -> {
            visitor.accept(key, value);
            return --keysLeft >= 0;
        });
        if (isStopped) {
            throw tooLarge();
        }
    }

    /**
     * Returns whether the visitor has stopped the iteration.
     *
     * @param parts the part of the range to visit in each bucket; null for none
     */
    private boolean visit(
            TaggedSpan range, IntFunction<@Nullable KeySpan> parts, BiPredicate<ByteString, StoredValue> visitor) {
        var slots = range.slots();
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            KeySpan part = parts.apply(bucket);
            if (part != null
                    && keys.visitKeys(
                            bucket, part, false, (key, value) -> !range.hasTagOf(key) || visitor.test(key, value))) {
                return true;
            }
        }
        return false;
    }

    private static Rejected tooLarge() {
        return new Rejected(
                ErrorReason.RANGE_TOO_LARGE,
                String.format(
                        Locale.ROOT,
                        "the ranges of the transaction have more than %,d keys, and it had no effect; use narrower ranges"
                                + " or a scan's limit, or read at a snapshot",
                        MAX_KEYS));
    }
}
