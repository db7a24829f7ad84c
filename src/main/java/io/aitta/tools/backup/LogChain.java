package io.aitta.tools.backup;

import io.aitta.common.Invariant;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.LogBatch.Stream;
import io.aitta.tools.transfer.BinlogCursor.Position;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The state of a {@link BackupLog} after some consecutive batches, and the rule by which a batch continues them. The
 * writer and all readers follow the log with this class, so they agree on what a hole, an overlap and a fork are. A
 * chain may begin at any batch, but knows the tables only from the first batch that lists them. Not thread-safe.
 */
public final class LogChain {
    private final SortedMap<String, LoggedTable> tables = new TreeMap<>();
    private boolean knowsTables;
    private Optional<Header> newest = Optional.empty();
    private Optional<Header> ofGroup = Optional.empty();
    private long newestId = LogBatch.NO_BATCH;
    private long bytes;

    /** Says why a batch does not continue this chain, as the end of a sentence; empty if it does. */
    Optional<String> breakBefore(LogBatch batch) {
        Header header = batch.header();
        // A batch that lists the tables says itself where its streams begin, so the list is compared instead.
        var mismatch =
                header.tables().isPresent() ? breakInTables(header.tables().get()) : breakInStreams(header.streams());
        boolean continuesAnother = header.previous() != LogBatch.NO_BATCH
                && newestId != LogBatch.NO_BATCH
                && header.previous() != newestId;
        return mismatch.or(() -> Optional.of("a fork: it continues another batch " + (header.sequence() - 1))
                .filter(fork -> continuesAnother));
    }

    private Optional<String> breakInTables(List<LoggedTable> listed) {
        for (LoggedTable table : listed) {
            var known = tables.get(table.name());
            if (known != null && known.attachedIn() == table.attachedIn()) {
                for (var begin : table.positions().entrySet()) {
                    var mismatch = breakAt(table.name(), begin.getKey(), Optional.of(begin.getValue()));
                    if (mismatch.isPresent()) {
                        return mismatch;
                    }
                }
            }
        }
        return Optional.empty();
    }

    private Optional<String> breakInStreams(List<Stream> streams) {
        return streams.stream()
                .filter(stream -> knowsTables)
                .flatMap(stream -> breakAt(stream.table(), stream.partition(), stream.begin()).stream())
                .findFirst();
    }

    private Optional<String> breakAt(String table, int partition, Optional<Position> begin) {
        var known = tables.get(table);
        Position end = known == null ? null : known.positions().get(partition);
        if (end != null && (begin.isEmpty() || begin.get().index() == end.index())) {
            return Optional.empty();
        }
        String name = "partition " + partition + " of table '" + table + "'";
        if (end == null) {
            return Optional.of("a hole: the batches before it lack " + name);
        }
        long index = begin.get().index();
        return Optional.of((index > end.index() ? "a hole: " : "an overlap: ") + name + " continues after log index "
                + index + " instead of " + end.index());
    }

    /** Moves the positions to the end of a batch, which must continue this chain. */
    void add(LogBatch batch) {
        Header header = batch.header();
        breakBefore(batch).ifPresent(why -> {
            throw Invariant.broken("batch %d is added after %s", header.sequence(), why);
        });
        header.tables().ifPresent(all -> {
            knowsTables = true;
            tables.clear();
            for (var table : all) {
                var positions = new TreeMap<>(table.positions());
                tables.put(table.name(), new LoggedTable(table.definition(), table.attachedIn(), positions));
            }
        });
        for (Stream stream : header.streams()) {
            var table = tables.get(stream.table());
            if (table != null) {
                table.positions().put(stream.partition(), stream.end());
                stream.splits()
                        .forEach((child, index) ->
                                table.positions().put(child, stream.end().ofChild(index)));
            }
        }
        newest = Optional.of(header);
        ofGroup = header.checkpoint().isPresent() ? newest : ofGroup;
        newestId = batch.id();
        bytes = header.bytesBefore() + batch.bytes();
    }

    public boolean knowsTables() {
        return knowsTables;
    }

    /** The tables by name, with their positions after the newest batch. The next batch changes them. */
    public SortedMap<String, LoggedTable> tables() {
        return Collections.unmodifiableSortedMap(tables);
    }

    Optional<Header> newest() {
        return newest;
    }

    /** The first batch of the newest batch's group, if the chain has it. */
    Optional<Header> ofGroup() {
        return ofGroup;
    }

    long newestId() {
        return newestId;
    }

    /** The size of the whole log up to the newest batch. */
    long bytes() {
        return bytes;
    }
}
