package io.aitta.redis.port;

import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.proto.record.v1.Outcome;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.LongAdder;
import java.util.regex.Pattern;
import org.HdrHistogram.AtomicHistogram;
import org.HdrHistogram.Histogram;
import org.jspecify.annotations.Nullable;

/**
 * The counters of INFO, for this node's Redis port. They are not derived from the request metrics, which cannot be
 * reset, and which forget the requests of a dropped table. Thread-safe.
 */
public final class Statistics {
    /**
     * What counts as an error code in INFO errorstats. A script can return any text as an error, and arbitrary text
     * must neither fill the memory nor be shown to the clients of other tables.
     */
    private static final Pattern ERROR_CODE = Pattern.compile("[A-Z_]{1,32}(?= )");

    private static final int MAX_ERROR_CODES = 128;

    /** A longer command counts with this duration in INFO latencystats. */
    private static final long MAX_LATENCY_MICROS = 60_000_000;

    /** The counters of the Stats section. In lower case, their names are the field names in INFO. */
    public enum Total {
        TOTAL_CONNECTIONS_RECEIVED,
        TOTAL_COMMANDS_PROCESSED,
        TOTAL_NET_INPUT_BYTES,
        TOTAL_NET_OUTPUT_BYTES,
        REJECTED_CONNECTIONS,
        KEYSPACE_HITS,
        KEYSPACE_MISSES,
        TOTAL_ERROR_REPLIES
    }

    private static final class Calls {
        final LongAdder count = new LongAdder();
        final LongAdder nanos = new LongAdder();
        final LongAdder rejected = new LongAdder();
        final LongAdder failed = new LongAdder();

        /** In microseconds, with two significant digits: 20 KiB. */
        final Histogram latency = new AtomicHistogram(MAX_LATENCY_MICROS, 2);

        String percentiles() {
            return String.format(
                    Locale.ROOT,
                    "p50=%d.000,p99=%d.000,p99.9=%d.000",
                    latency.getValueAtPercentile(50),
                    latency.getValueAtPercentile(99),
                    latency.getValueAtPercentile(99.9));
        }

        @Override
        public String toString() {
            long calls = count.sum();
            long micros = nanos.sum() / 1000;
            return String.format(
                    Locale.ROOT,
                    "calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
                    calls,
                    micros,
                    (double) micros / Math.max(1, calls),
                    rejected.sum(),
                    failed.sum());
        }
    }

    private final LongAdder[] totals = new LongAdder[Total.values().length];
    private final Map<String, Calls> commands = new ConcurrentHashMap<>();
    private final Map<String, LongAdder> errors = new ConcurrentHashMap<>();
    private final ReplicaMetrics replicas;
    private volatile long expiredAtReset;

    public Statistics(ReplicaMetrics replicas) {
        this.replicas = replicas;
        Arrays.setAll(totals, ordinal -> new LongAdder());
    }

    public void add(Total total, long amount) {
        if (amount != 0) {
            totals[total.ordinal()].add(amount);
        }
    }

    /** @param outcome null if the fragment has failed */
    void addLookups(@Nullable Outcome outcome) {
        if (outcome != null) {
            add(Total.KEYSPACE_HITS, outcome.getHits());
            add(Total.KEYSPACE_MISSES, outcome.getMisses());
        }
    }

    /**
     * Counts a command that has passed the checks of its arity, permissions and quota, and has completed.
     *
     * @param nanos 0 if the command has no duration of its own, because it has blocked or was part of a transaction
     */
    void completed(Command command, long nanos, Reply reply) {
        var calls = callsOf(command);
        calls.count.increment();
        calls.nanos.add(nanos);
        if (nanos > 0) {
            calls.latency.recordValue(Math.min(nanos / 1000, MAX_LATENCY_MICROS));
        }
        if (reply instanceof Reply.Failure) {
            calls.failed.increment();
        }
    }

    /** Counts a command that was rejected before it ran, for example for its arity, permissions or quota. */
    void rejected(Command command) {
        callsOf(command).rejected.increment();
    }

    private Calls callsOf(Command command) {
        // Look up first, since computeIfAbsent may lock.
        var calls = commands.get(command.name());
        return calls != null ? calls : commands.computeIfAbsent(command.name(), name -> new Calls());
    }

    /** Counts an error reply, which may be an element of another reply. */
    void error(String text) {
        add(Total.TOTAL_ERROR_REPLIES, 1);
        var start = ERROR_CODE.matcher(text);
        boolean hasCode = start.lookingAt() && (errors.size() < MAX_ERROR_CODES || errors.containsKey(start.group()));
        errors.computeIfAbsent(hasCode ? start.group() : "ERR", code -> new LongAdder())
                .increment();
    }

    public void reset() {
        Arrays.stream(totals).forEach(LongAdder::reset);
        commands.clear();
        errors.clear();
        expiredAtReset = replicas.expiredKeys();
    }

    public Map<String, Object> totals() {
        var lines = new LinkedHashMap<String, Object>();
        for (var total : Total.values()) {
            lines.put(total.name().toLowerCase(Locale.ROOT), totals[total.ordinal()].sum());
        }
        long before = expiredAtReset;
        lines.put("expired_keys", replicas.expiredKeys() - before);
        return lines;
    }

    public Map<String, Object> commands() {
        var lines = new TreeMap<String, Object>();
        commands.forEach((name, calls) -> lines.put("cmdstat_" + name, calls));
        return lines;
    }

    public Map<String, Object> latencies() {
        var lines = new TreeMap<String, Object>();
        commands.forEach((name, calls) -> {
            if (calls.latency.getTotalCount() > 0) {
                lines.put("latency_percentiles_usec_" + name, calls.percentiles());
            }
        });
        return lines;
    }

    public Map<String, Object> errors() {
        var lines = new TreeMap<String, Object>();
        errors.forEach((code, count) -> lines.put("errorstat_" + code, "count=" + count.sum()));
        return lines;
    }
}
