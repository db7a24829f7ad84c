package io.aitta.platform.metrics;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Counts requests and measures their duration, by operation, table and outcome. Counting a request costs one lookup in
 * a map and normally allocates nothing. Thread-safe.
 */
public final class RequestMetrics {
    /** Classifies operations for metrics that separate reads from writes. */
    public enum Kind {
        READ,
        WRITE,
        /** Admin requests and others that are not table traffic. */
        OTHER
    }

    /**
     * The maximum number of error reasons that get a label of their own. The API has fewer reasons, so only a bug can
     * reach this limit.
     */
    private static final int MAX_REASONS = 200;

    private final MeterRegistry registry;
    private final TableLabels labels;
    private final List<Operation> operations = new CopyOnWriteArrayList<>();
    private final Map<String, Traffic> traffic = new ConcurrentHashMap<>();
    private final Map<String, Counter> rejections = new ConcurrentHashMap<>();

    /** @param mostTables maximum number of tables with their own label */
    RequestMetrics(MeterRegistry registry, int mostTables) {
        this.registry = registry;
        this.labels = new TableLabels(mostTables);
    }

    /** @param known returns whether a table exists; must be fast, because requests call it */
    public void setKnownTables(Predicate<String> known) {
        labels.setKnownTables(known);
    }

    /**
     * Registers an operation. Call this once for each.
     *
     * @param name such as {@code multi_get}
     */
    public Operation operation(String name, Kind kind) {
        var operation = new Operation(name, kind);
        operations.add(operation);
        return operation;
    }

    /**
     * Counts an error that was returned to a client.
     *
     * @param reason the name of the error's {@code ErrorReason}
     */
    public void responded(String reason) {
        var counter = rejections.get(reason);
        if (counter == null) {
            String label = rejections.size() < MAX_REASONS ? reason : TableLabels.OTHER;
            counter = rejections.computeIfAbsent(
                    label,
                    name -> Counter.builder("aitta.errors")
                            .description("Errors returned to clients, by reason")
                            .tag("reason", name)
                            .register(registry));
        }
        counter.increment();
    }

    /** Removes the meters of dropped tables. Call it periodically. */
    void forgetDroppedTables() {
        for (String table : labels.forgetDroppedTables()) {
            traffic.remove(table);
            for (Operation operation : operations) {
                var meters = operation.tables.remove(table);
                if (meters != null) {
                    meters.remove();
                }
            }
        }
    }

    /**
     * The totals since the node started.
     *
     * @param reads the number of reads in each bucket of {@link Latency}; {@code writes} has the same layout
     */
    record Totals(long[] reads, long[] writes, long failures, long blockedReads, long blockedWrites) {
        long sum() {
            return Arrays.stream(reads).sum() + Arrays.stream(writes).sum() + failures + blockedReads + blockedWrites;
        }
    }

    /** The number of reads and writes that have completed. It falls when a table is dropped. */
    public long readsAndWrites() {
        return totals().values().stream().mapToLong(Totals::sum).sum();
    }

    /** The totals for each table label; see {@link TableLabels}. */
    Map<String, Totals> totals() {
        var totals = new HashMap<String, Totals>();
        traffic.forEach((table, counts) -> totals.put(table, counts.totals()));
        return totals;
    }

    /** The reads and writes of one table. The timers cannot tell them apart, because one operation may be either. */
    private static final class Traffic {
        private final LongAdder[] reads = buckets();
        private final LongAdder[] writes = buckets();
        private final LongAdder failures = new LongAdder();
        private final LongAdder blockedReads = new LongAdder();
        private final LongAdder blockedWrites = new LongAdder();

        private static LongAdder[] buckets() {
            return Stream.generate(LongAdder::new).limit(Latency.CLASSES).toArray(LongAdder[]::new);
        }

        void add(Kind kind, Outcome outcome, long nanos) {
            if (outcome.isFailure()) {
                failures.increment();
            } else {
                (kind == Kind.READ ? reads : writes)[Latency.bucketOf(nanos)].increment();
            }
        }

        Totals totals() {
            return new Totals(
                    Stream.of(reads).mapToLong(LongAdder::sum).toArray(),
                    Stream.of(writes).mapToLong(LongAdder::sum).toArray(),
                    failures.sum(),
                    blockedReads.sum(),
                    blockedWrites.sum());
        }
    }

    /** One operation of the API. */
    public final class Operation {
        private final String name;
        private final Kind kind;
        private final Map<String, TableMeters> tables = new ConcurrentHashMap<>();
        private final Map<Outcome, Counter> streams = new ConcurrentHashMap<>();

        private Operation(String name, Kind kind) {
            this.name = name;
            this.kind = kind;
        }

        public String name() {
            return name;
        }

        public Kind kind() {
            return kind;
        }

        /** Counts a stream that has completed. */
        public void streamEnded(Outcome outcome) {
            streams.computeIfAbsent(
                            outcome,
                            is -> Counter.builder("aitta.streams.ended")
                                    .description("Watches, streamed scans and blocked commands that have ended")
                                    .tag("operation", name)
                                    .tag("outcome", is.label())
                                    .register(registry))
                    .increment();
        }

        /**
         * Counts a completed request.
         *
         * @param table the name in the request; empty if it has none
         * @param nanos the time since the request was read
         */
        public void ended(String table, Outcome outcome, long nanos) {
            ended(table, kind, outcome, nanos);
        }

        /** @param actual what the request has turned out to be, if the operation may be a read or a write */
        public void ended(String table, Kind actual, Outcome outcome, long nanos) {
            var meters = metersOf(table);
            meters.timer(outcome).record(nanos, TimeUnit.NANOSECONDS);
            if (actual != Kind.OTHER) {
                trafficOf(meters).add(actual, outcome, nanos);
            }
        }

        /** Counts a command that has blocked, as a read or a write without a latency. */
        public void blockedEnded(String table, Kind actual) {
            var counts = trafficOf(metersOf(table));
            (actual == Kind.WRITE ? counts.blockedWrites : counts.blockedReads).increment();
        }

        private Traffic trafficOf(TableMeters meters) {
            var counts = traffic.get(meters.table);
            return counts != null ? counts : traffic.computeIfAbsent(meters.table, label -> new Traffic());
        }

        /** Counts a request that the table's coordinator has run. It is also counted by {@link #ended}. */
        public void crossedPartitions(String table) {
            metersOf(table).crossing.increment();
        }

        private TableMeters metersOf(String table) {
            var meters = tables.get(table);
            return meters != null
                    ? meters
                    : tables.computeIfAbsent(labels.of(table), label -> new TableMeters(name, label));
        }
    }

    /** The timers of one operation on one table, created lazily. */
    private final class TableMeters {
        private final String operation;
        private final String table;
        private final Map<Outcome, Timer> timers = new ConcurrentHashMap<>();
        final Counter crossing;

        TableMeters(String operation, String table) {
            this.operation = operation;
            this.table = table;
            crossing = Counter.builder("aitta.cross.partition.requests")
                    .description("Requests that a table's coordinator has run")
                    .tag("operation", operation)
                    .tag("table", table)
                    .register(registry);
        }

        Timer timer(Outcome outcome) {
            // Look up first, to avoid allocating the lambda below on every request.
            var timer = timers.get(outcome);
            return timer != null
                    ? timer
                    : timers.computeIfAbsent(
                            outcome,
                            is -> Timer.builder("aitta.request.duration")
                                    .description("Time from reading a request to sending its response")
                                    .tag("operation", operation)
                                    .tag("table", table)
                                    .tag("outcome", is.label())
                                    .serviceLevelObjectives(Latency.bounds())
                                    .register(registry));
        }

        void remove() {
            timers.values().forEach(registry::remove);
            timers.clear();
            registry.remove(crossing);
        }
    }
}
