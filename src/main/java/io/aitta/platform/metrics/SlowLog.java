package io.aitta.platform.metrics;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.LinkedList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A bounded log of the node's most recent slow requests. The requests that have waited for the same slow write share one
 * entry, so that they do not push their cause out of the log. Thread-safe.
 */
public final class SlowLog {
    /**
     * What SLOWLOG shows of a Redis command. It may contain values, so it is not part of the {@link SlowRequest} that
     * other nodes and traces get.
     *
     * @param table the table that the command's client had selected
     * @param arguments the command's name and arguments, truncated
     */
    public record Command(String table, List<ByteString> arguments, String clientAddress, String clientName) {}

    /**
     * One entry of the log.
     *
     * @param id increases by one with each request
     * @param command the Redis command; null for requests of other ports, and after {@link #forgetCommands}
     * @param furtherWaiters how many later requests have waited for the same write as this request
     */
    public record Entry(
            long id, SlowRequest request, @Nullable Command command, int furtherWaiters) {
        /** @param node the node that received the request */
        public io.aitta.proto.v1.SlowRequest message(NodeId node) {
            return request.message(node).toBuilder()
                    .setFurtherWaiters(furtherWaiters)
                    .build();
        }

        private long heapBytes() {
            return command == null
                    ? ENTRY_BYTES
                    : ENTRY_BYTES
                            + command.arguments.stream()
                                    .mapToLong(argument -> ARGUMENT_OVERHEAD_BYTES + argument.size())
                                    .sum();
        }

        private boolean isCommandOf(Predicate<String> tables) {
            return command != null && tables.test(command.table);
        }
    }

    /** The waiters of one write complete at about the same time, so only the newest entries are searched for them. */
    private static final int SEARCHED_ENTRIES = 32;

    /** The entries of Redis commands can be ten times as large as others, so the log also limits its heap. */
    private static final long MAX_BYTES = 16 << 20;

    private static final int ENTRY_BYTES = 600;
    private static final int ARGUMENT_OVERHEAD_BYTES = 48;

    private final Counter entered;

    @GuardedBy("this")
    @SuppressWarnings("JdkObsolete") // ArrayDeque has no replaceAll.
    private final LinkedList<Entry> newestFirst = new LinkedList<>();

    private volatile long thresholdNanos;

    @GuardedBy("this")
    private int capacity;

    @GuardedBy("this")
    private long nextId;

    @GuardedBy("this")
    private long bytes;

    SlowLog(MetricsSettings settings, MeterRegistry registry) {
        this.entered = Counter.builder("aitta.slow.requests")
                .description("Requests that took longer than aitta.slow-log.threshold")
                .register(registry);
        configure(settings);
    }

    /** Takes the threshold and the capacity from the settings. */
    public synchronized void configure(MetricsSettings settings) {
        thresholdNanos = settings.slowThreshold().toNanos();
        capacity = settings.slowEntries();
        trim();
    }

    /** Whether a request with this duration belongs in the log. */
    public boolean isSlow(long nanos) {
        long threshold = thresholdNanos;
        return threshold >= 0 && nanos >= threshold;
    }

    /** Negative if the log is off. */
    public long thresholdNanos() {
        return thresholdNanos;
    }

    /** The number of entries that are kept. */
    public synchronized int capacity() {
        return capacity;
    }

    /** @param command the details for SLOWLOG; null unless the request is a Redis command */
    public synchronized void add(SlowRequest request, @Nullable Command command) {
        entered.increment();
        var entries = newestFirst.listIterator();
        while (!request.waitedFor().isEmpty() && entries.hasNext() && entries.nextIndex() < SEARCHED_ENTRIES) {
            var entry = entries.next();
            if (request.hasSameCauseAs(entry.request)) {
                entries.set(new Entry(entry.id, entry.request, entry.command, entry.furtherWaiters + 1));
                return;
            }
        }
        newestFirst.addFirst(new Entry(nextId++, request, command, 0));
        bytes += newestFirst.getFirst().heapBytes();
        trim();
    }

    @GuardedBy("this")
    private void trim() {
        while (newestFirst.size() > capacity || bytes > MAX_BYTES) {
            bytes -= newestFirst.removeLast().heapBytes();
        }
    }

    /** @return at most {@code limit} entries, the newest first */
    public synchronized List<Entry> newest(Predicate<SlowRequest> wanted, int limit) {
        return newestFirst.stream()
                .filter(entry -> wanted.test(entry.request))
                .limit(limit)
                .toList();
    }

    /** The entries of Redis commands whose table matches the predicate, the newest first. */
    public synchronized List<Entry> commands(Predicate<String> tables) {
        return newestFirst.stream().filter(entry -> entry.isCommandOf(tables)).toList();
    }

    /**
     * Implements SLOWLOG RESET: hides the matching entries from {@link #commands}. Their {@link SlowRequest}s stay in
     * the log, so that the cluster's operators still see them.
     */
    public synchronized void forgetCommands(Predicate<String> tables) {
        newestFirst.replaceAll(entry ->
                entry.isCommandOf(tables) ? new Entry(entry.id, entry.request, null, entry.furtherWaiters) : entry);
        bytes = newestFirst.stream().mapToLong(Entry::heapBytes).sum();
    }
}
