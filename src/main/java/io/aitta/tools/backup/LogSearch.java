package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.Manifest.Scope;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Searches the log of a continuous backup for the time of an accident: for changes that destroy many keys, or for all
 * changes of one key. Times are Unix milliseconds by the cluster's clock. For one use by one thread.
 */
public final class LogSearch {
    /** The minimum number of single-key deletions, within one second and one batch, that is reported as an accident. */
    public static final int MANY_DELETES = 1_000;

    /** The search ends early when it has found this many changes. */
    public static final int MAX_FINDINGS = 10_000;

    private static final Duration DEFAULT_PERIOD = Duration.ofHours(1);

    /**
     * Findings of the same kind, table and key range are combined if they follow one another within this time. For
     * example, one flush appears once in each partition.
     */
    private static final long SAME_ACCIDENT_MILLIS = 2_000;

    /** The kind of change that was found. The kinds from {@code SET} on are found only in a search for a key. */
    public enum Kind {
        FLUSH,
        DELETE_RANGE,
        MANY_DELETES,
        DROP_TABLE,
        REPLACE_TABLE,
        SET,
        DELETE,
        EXPIRED,
        EXPIRY_CHANGED,
        ELEMENTS_CHANGED
    }

    /**
     * One accident, or one change of the wanted key.
     *
     * @param millis when the change began. For a dropped or replaced table, this is just after the last time at which the log has
     *     the table
     * @param from for DELETE_RANGE, the start of the deleted key range, whose end is {@code to}; otherwise both are
     *     empty
     * @param keys the number of keys for MANY_DELETES; otherwise 0
     */
    public record Finding(long millis, String table, Kind kind, ByteString from, ByteString to, long keys) {
        /** The latest time to which one can restore without including this change. */
        public long beforeMillis() {
            return millis - 1;
        }

        /**
         * A key for grouping findings. It is equal for findings in the given second that differ only in their exact
         * time and their number of keys.
         */
        private Finding inSecond(long second) {
            return new Finding(second, table, kind, from, to, 0);
        }

        private Finding plus(Finding other) {
            return new Finding(Math.min(millis, other.millis), table, kind, from, to, keys + other.keys);
        }
    }

    /**
     * What to search for.
     *
     * @param key the key whose changes are wanted; empty to search for accidents
     * @param fromMillis the start of the period to search; empty for an hour before its end
     * @param toMillis the end of the period to search; empty for the end of the log
     */
    public record Query(Scope scope, Optional<ByteString> key, OptionalLong fromMillis, OptionalLong toMillis) {}

    /**
     * The result of a search.
     *
     * @param fromMillis the start of the period that was searched, whose end is {@code toMillis}
     * @param findings the oldest first
     */
    public record Result(long fromMillis, long toMillis, List<Finding> findings) {}

    private final BackupRepository repository;
    private final Query query;
    private final Consumer<String> warnings;
    private final List<Finding> ofKey = new ArrayList<>();

    /** The accidents found so far, combined per second. The map's keys come from {@link Finding#inSecond}. */
    private final Map<Finding, Finding> accidents = new HashMap<>();

    private List<LoggedTable> tables = List.of();

    /** The header of the batch that was searched last. Only read once {@link #tables} has entries. */
    @SuppressWarnings("NullAway.Init")
    private Header previous;

    private long fromMillis;
    private long toMillis;

    /** @param warnings receives a sentence for each corrupt file, and if the search ends early */
    public LogSearch(BackupRepository repository, Query query, Consumer<String> warnings) {
        this.repository = repository;
        this.query = query;
        this.warnings = warnings;
    }

    /** Returns empty if the repository has no continuous backup of the wanted table. */
    public Optional<Result> run() throws IOException {
        var log = repository.log();
        var head = log.head(log.list()).orElse(null);
        if (head == null
                || !query.scope()
                        .table()
                        .map(head.checkpoint().scope()::includes)
                        .orElse(true)) {
            return Optional.empty();
        }
        toMillis = query.toMillis().orElse(Long.MAX_VALUE);
        long end = Math.min(toMillis, head.newest().readMillis());
        fromMillis = Math.max(0, query.fromMillis().orElse(Math.max(0, end) - DEFAULT_PERIOD.toMillis()));
        var periods = ClockPeriod.of(head);
        // After a jump of the clock, the wanted times may come again.
        long lastJump = periods.get(periods.size() - 1).firstBatch();
        try (var reader = log.read(head.listing(), head.startOf(fromMillis))) {
            for (var batch = next(reader); batch != null; batch = next(reader)) {
                search(batch);
                long searched = batch.header().completeUntil(query.scope());
                if (batch.header().sequence() >= lastJump && searched - BackupLog.CLOCK_SKEW_MILLIS >= toMillis) {
                    break;
                }
                if (ofKey.size() + accidents.size() >= MAX_FINDINGS) {
                    warnings.accept("the search has ended early, because it has found " + MAX_FINDINGS
                            + " changes; give a later --from");
                    end = Math.min(end, searched);
                    break;
                }
            }
        }
        return Optional.of(new Result(Math.max(fromMillis, Math.min(end, head.firstMillis())), end, findings()));
    }

    private @Nullable LogBatch next(BackupLog.Reader reader) throws IOException {
        while (true) {
            try {
                return reader.next();
            } catch (Corrupt corrupt) {
                warnings.accept(corrupt.getMessage() + "; its changes are not searched");
            }
        }
    }

    private void search(LogBatch batch) throws IOException {
        batch.header().tables().ifPresent(next -> findDroppedTables(batch.header(), next));
        previous = batch.header();
        var deletes = new HashMap<Finding, Finding>();
        batch.forEach(query.scope(), (stream, changes) -> {
            for (Event change : changes) {
                if (!isInPeriod(change.getTimestampMillis())) {
                    continue;
                }
                if (query.key().isPresent()) {
                    if (affects(change, query.key().get())) {
                        ofKey.add(finding(stream.table(), change));
                    }
                } else if (change.getKind() == Event.Kind.KIND_RANGE_DELETED) {
                    count(accidents, finding(stream.table(), change));
                } else if (change.getKind() == Event.Kind.KIND_DELETE) {
                    count(deletes, withoutRange(change.getTimestampMillis(), stream.table(), Kind.MANY_DELETES, 1));
                }
            }
        });
        deletes.values().stream().filter(found -> found.keys() >= MANY_DELETES).forEach(many -> count(accidents, many));
    }

    private void findDroppedTables(Header header, List<LoggedTable> next) {
        var epochs = next.stream()
                .collect(Collectors.toMap(
                        LoggedTable::name, table -> table.definition().epoch()));
        for (LoggedTable table : tables) {
            long millis = previous.completeUntil(table.name()) + 1;
            boolean isDropped =
                    epochs.getOrDefault(table.name(), -1L) != table.definition().epoch();
            if (isDropped && query.scope().includes(table.name()) && isInPeriod(millis)) {
                boolean isReplaced = header.checkpoint().stream()
                        .flatMap(checkpoint -> checkpoint.switches().stream())
                        .anyMatch(switched -> switched.batch() == header.sequence()
                                && switched.table().equals(table.name()));
                count(
                        accidents,
                        withoutRange(millis, table.name(), isReplaced ? Kind.REPLACE_TABLE : Kind.DROP_TABLE, 0));
            }
        }
        tables = next;
    }

    private boolean isInPeriod(long millis) {
        return fromMillis <= millis && millis <= toMillis;
    }

    private static boolean affects(Event change, ByteString key) {
        if (change.getKind() != Event.Kind.KIND_RANGE_DELETED) {
            return change.getKey().equals(key);
        }
        return new KeySpan(change.getKey(), change.getTo()).contains(key)
                && new SlotRange(change.getFirstSlot(), change.getLastSlot())
                        .contains(KeyHash.slotOf(key.toByteArray()));
    }

    private static Finding finding(String table, Event change) {
        long millis = change.getTimestampMillis();
        if (change.getKind() == Event.Kind.KIND_RANGE_DELETED) {
            boolean isAll = change.getKey().isEmpty() && change.getTo().isEmpty();
            return new Finding(
                    millis, table, isAll ? Kind.FLUSH : Kind.DELETE_RANGE, change.getKey(), change.getTo(), 0);
        }
        var kind = switch (change.getKind()) {
            case KIND_SET -> Kind.SET;
            case KIND_DELETE -> Kind.DELETE;
            case KIND_EXPIRED -> Kind.EXPIRED;
            case KIND_EXPIRY_CHANGED -> Kind.EXPIRY_CHANGED;
            default -> Kind.ELEMENTS_CHANGED;
        };
        return withoutRange(millis, table, kind, 0);
    }

    private static Finding withoutRange(long millis, String table, Kind kind, long keys) {
        return new Finding(millis, table, kind, ByteString.EMPTY, ByteString.EMPTY, keys);
    }

    private static void count(Map<Finding, Finding> bySecond, Finding finding) {
        bySecond.merge(finding.inSecond(finding.millis() / 1_000), finding, Finding::plus);
    }

    private List<Finding> findings() {
        var byTime = Comparator.comparingLong(Finding::millis).thenComparing(Finding::table);
        var all = new ArrayList<Finding>();
        // By table, kind and key range: the index of the newest such finding in the list, and the time of its last
        // part.
        var positions = new HashMap<Finding, Integer>();
        var lastMillis = new HashMap<Finding, Long>();
        for (Finding part : accidents.values().stream().sorted(byTime).toList()) {
            Finding like = part.inSecond(0);
            Long before = lastMillis.put(like, part.millis());
            if (before != null && part.millis() - before <= SAME_ACCIDENT_MILLIS) {
                int position = requireNonNull(positions.get(like));
                all.set(position, all.get(position).plus(part));
            } else {
                positions.put(like, all.size());
                all.add(part);
            }
        }
        all.addAll(ofKey);
        all.sort(byTime);
        return all;
    }
}
