package io.aitta.kv.coordinator;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.RowsRequest;
import io.aitta.proto.v1.TurnNumber;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.ToIntFunction;

/**
 * The rows of one partition that a turn expects to need, in the order of their use. A response may cover only a part of
 * a request, and the rest then stays wanted. Not thread-safe.
 */
final class WantedRows {

    /** Reading this many keys occupies the replica's thread for a few milliseconds. */
    private static final int MAX_KEYS_PER_REQUEST = 2_000;

    private static final int MAX_RANGES_PER_REQUEST = 1_000;

    /** A request takes no further key once its keys have this size, and likewise for the bounds of its ranges. */
    private static final int MAX_LIST_BYTES = SizeLimits.MESSAGE / 2;

    /**
     * The beginning of a range, up to a number of rows or of bytes, whichever is reached first.
     *
     * @param omitsBytes only for the rows of keys: whether strings may come without their bytes
     */
    record Range(ByteString from, ByteString to, boolean reverse, int rows, long bytes, boolean omitsBytes) {
        Range(ByteString from, ByteString to, boolean reverse, int rows, long bytes) {
            this(from, to, reverse, rows, bytes, false);
        }

        /** The first rows of a range, as far as they fit into one response. Empty if the range is. */
        static Optional<Range> of(byte[] from, byte[] to, boolean reverse, int rows) {
            return Arrays.compareUnsigned(from, to) >= 0
                    ? Optional.empty()
                    : Optional.of(new Range(
                            UnsafeByteOperations.unsafeWrap(from),
                            UnsafeByteOperations.unsafeWrap(to),
                            reverse,
                            rows,
                            0));
        }

        Range inOneResponse() {
            return new Range(from, to, reverse, rows, 0, omitsBytes);
        }
    }

    /** The rows of one request. The response covers at least the first key or, without keys, a part of the first range. */
    record Read(List<ByteString> keys, List<Range> ranges) {
        RowsRequest toRequest(TurnNumber turn, long recoveryEpoch) {
            var request = RowsRequest.newBuilder()
                    .setTurn(turn)
                    .setRecoveryEpoch(recoveryEpoch)
                    .addAllKeys(keys);
            for (var range : ranges) {
                request.addRanges(RowsRequest.Range.newBuilder()
                        .setFrom(range.from)
                        .setTo(range.to)
                        .setReverse(range.reverse)
                        .setOmitsBytes(range.omitsBytes)
                        .setLimit(range.rows));
            }
            return request.build();
        }
    }

    private final Set<ByteString> keys = new LinkedHashSet<>();
    private final Set<Range> ranges = new LinkedHashSet<>();

    void add(byte[] rowKey) {
        keys.add(UnsafeByteOperations.unsafeWrap(rowKey));
    }

    /** Returns whether the range was not wanted before. */
    boolean add(Range range) {
        return ranges.add(range);
    }

    /** Wants more rows of a wanted range, whatever their size. */
    void extend(Range range, int rows) {
        ranges.remove(range);
        ranges.add(new Range(range.from, range.to, range.reverse, rows, Long.MAX_VALUE, range.omitsBytes));
    }

    int size() {
        return keys.size() + ranges.size();
    }

    boolean isEmpty() {
        return keys.isEmpty() && ranges.isEmpty();
    }

    /** Forgets the rows that have arrived with a lock request's response. */
    void removeKnown(FetchedRows fetched) {
        keys.removeIf(key -> fetched.get(key.toByteArray()) != null);
    }

    void clear() {
        keys.clear();
        ranges.clear();
    }

    /** The first wanted rows. */
    Read next() {
        return new Read(firstKeys(keys), firstRanges(ranges));
    }

    /** A read of this row, filled up with the next wanted rows. Empty if this row is not wanted. */
    Optional<Read> beginningWith(ByteString rowKey) {
        return keys.remove(rowKey)
                ? Optional.of(new Read(firstKeys(Iterables.concat(List.of(rowKey), keys)), List.of()))
                : Optional.empty();
    }

    /** A read of this range, filled up with the next wanted ranges. Empty if this range is not wanted. */
    Optional<Read> beginningWith(Range range) {
        return ranges.remove(range)
                ? Optional.of(
                        new Read(List.of(), firstRanges(Iterables.concat(List.of(range.inOneResponse()), ranges))))
                : Optional.empty();
    }

    private static List<ByteString> firstKeys(Iterable<ByteString> all) {
        return first(all, MAX_KEYS_PER_REQUEST, ByteString::size);
    }

    private static List<Range> firstRanges(Iterable<Range> all) {
        return first(all, MAX_RANGES_PER_REQUEST, range -> range.from.size() + range.to.size());
    }

    private static <T> List<T> first(Iterable<T> all, int count, ToIntFunction<T> size) {
        var first = new ArrayList<T>();
        long bytes = 0;
        for (T item : all) {
            first.add(item);
            bytes += size.applyAsInt(item);
            if (first.size() == count || bytes >= MAX_LIST_BYTES) {
                break;
            }
        }
        return first;
    }

    /** Adds the rows of a response to the fetched rows. They are then no longer wanted. */
    void receive(Read read, Rows response, FetchedRows fetched) {
        Invariant.check(response.getFoundCount() + response.getRunsCount() > 0, "a read of rows has made no progress");
        for (int i = 0; i < response.getFoundCount(); i++) {
            var found = response.getFound(i);
            fetched.put(
                    read.keys.get(i).toByteArray(),
                    found.hasRow() ? found.getRow().toByteArray() : FetchedRows.ABSENT);
            keys.remove(read.keys.get(i));
        }
        for (int i = 0; i < response.getRunsCount(); i++) {
            ranges.remove(read.ranges.get(i));
            receive(read.ranges.get(i), response.getRuns(i), fetched);
        }
        removeKnownRanges(fetched);
    }

    /** Leaves out of the next request the ranges that a wider one has covered, such as the shared pass of a transaction. */
    private void removeKnownRanges(FetchedRows fetched) {
        int kept = 0;
        for (var wanted = ranges.iterator(); wanted.hasNext() && kept < MAX_RANGES_PER_REQUEST; ) {
            var range = wanted.next();
            if (range.omitsBytes
                    && fetched.visit(range.from.toByteArray(), range.to.toByteArray(), false, (_, _) -> true)
                            instanceof FetchedRows.Visit.Ended) {
                wanted.remove();
            } else {
                kept++;
            }
        }
    }

    private void receive(Range range, Rows.Run run, FetchedRows fetched) {
        long bytes = 0;
        for (var row : run.getRowsList()) {
            if (range.omitsBytes) {
                fetched.putWithoutBytes(row.getKey().toByteArray(), row.getRow().toByteArray());
            } else {
                fetched.put(row.getKey().toByteArray(), row.getRow().toByteArray());
            }
            bytes += row.getKey().size() + row.getRow().size();
        }
        if (run.getIsComplete()) {
            fetched.complete(range.from.toByteArray(), range.to.toByteArray());
            return;
        }
        byte[] last = run.getRows(run.getRowsCount() - 1).getKey().toByteArray();
        byte[] boundary = range.reverse ? last : RowLayout.after(last);
        fetched.complete(
                range.reverse ? boundary : range.from.toByteArray(), range.reverse ? range.to.toByteArray() : boundary);
        var rest = UnsafeByteOperations.unsafeWrap(boundary);
        var from = range.reverse ? range.from : rest;
        var to = range.reverse ? rest : range.to;
        if (run.getRowsCount() < range.rows && bytes < range.bytes && !from.equals(to)) {
            ranges.add(new Range(
                    from, to, range.reverse, range.rows - run.getRowsCount(), range.bytes - bytes, range.omitsBytes));
        }
    }
}
