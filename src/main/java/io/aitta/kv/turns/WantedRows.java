package io.aitta.kv.turns;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.RowsRequest;
import io.aitta.proto.v1.TurnNumber;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The rows that a turn still has to read from one partition. A response may cover only a part of a request, and the
 * rest then stays wanted. Not thread-safe.
 */
final class WantedRows {

    /** With keys of 100 bytes, a request has about one megabyte. */
    private static final int MAX_KEYS_PER_REQUEST = 10_000;

    private static final int MAX_RANGES_PER_REQUEST = 1_000;

    /** The beginning of a range, up to a number of rows or of bytes, whichever is reached first. */
    record Range(ByteString from, ByteString to, boolean reverse, int rows, long bytes) {}

    private final Set<ByteString> keys = new LinkedHashSet<>();
    private final Set<Range> ranges = new LinkedHashSet<>();

    /** The ranges of the last request, in its order. */
    private List<Range> requested = List.of();

    void add(byte[] rowKey) {
        keys.add(UnsafeByteOperations.unsafeWrap(rowKey));
    }

    void add(Range range) {
        ranges.add(range);
    }

    boolean isEmpty() {
        return keys.isEmpty() && ranges.isEmpty();
    }

    /** Forgets the rows that have arrived with a Step's response. */
    void removeKnown(RowCopy copy) {
        keys.removeIf(key -> copy.get(key.toByteArray()) != null);
    }

    void clear() {
        keys.clear();
        ranges.clear();
    }

    RowsRequest request(TurnNumber turn) {
        var request = RowsRequest.newBuilder().setTurn(turn).addAllKeys(Iterables.limit(keys, MAX_KEYS_PER_REQUEST));
        requested = ranges.stream().limit(MAX_RANGES_PER_REQUEST).toList();
        for (var range : requested) {
            request.addRanges(RowsRequest.Range.newBuilder()
                    .setFrom(range.from)
                    .setTo(range.to)
                    .setReverse(range.reverse)
                    .setLimit(range.rows));
        }
        return request.build();
    }

    /** Adds the response to the last {@link #request} to the copy. */
    void receive(RowsRequest request, Rows response, RowCopy copy) {
        Invariant.check(response.getFoundCount() + response.getRunsCount() > 0, "a read of rows has made no progress");
        for (int i = 0; i < response.getFoundCount(); i++) {
            var found = response.getFound(i);
            copy.put(
                    request.getKeys(i).toByteArray(),
                    found.hasRow() ? found.getRow().toByteArray() : RowCopy.ABSENT);
            keys.remove(request.getKeys(i));
        }
        for (int i = 0; i < response.getRunsCount(); i++) {
            ranges.remove(requested.get(i));
            receive(requested.get(i), response.getRuns(i), copy);
        }
    }

    private void receive(Range range, Rows.Run run, RowCopy copy) {
        long bytes = 0;
        for (var row : run.getRowsList()) {
            copy.put(row.getKey().toByteArray(), row.getRow().toByteArray());
            bytes += row.getKey().size() + row.getRow().size();
        }
        if (run.getIsComplete()) {
            copy.complete(range.from.toByteArray(), range.to.toByteArray());
            return;
        }
        byte[] last = run.getRows(run.getRowsCount() - 1).getKey().toByteArray();
        byte[] boundary = range.reverse ? last : RowLayout.after(last);
        copy.complete(
                range.reverse ? boundary : range.from.toByteArray(), range.reverse ? range.to.toByteArray() : boundary);
        var rest = UnsafeByteOperations.unsafeWrap(boundary);
        var from = range.reverse ? range.from : rest;
        var to = range.reverse ? rest : range.to;
        if (run.getRowsCount() < range.rows && bytes < range.bytes && !from.equals(to)) {
            ranges.add(new Range(from, to, range.reverse, range.rows - run.getRowsCount(), range.bytes - bytes));
        }
    }
}
