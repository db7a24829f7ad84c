package io.aitta.metrics;

import io.aitta.common.SlotRange;
import io.aitta.proto.v1.CrossPartitionCause;
import io.aitta.proto.v1.CrossPartitionTraffic;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Measures which of a node's requests cross partitions, and estimates which would after a split. Requests that a
 * coordinator has run are counted exactly. Of the other requests with keys in several buckets, a uniform random sample
 * is kept (Vitter's Algorithm R). All further requests only increment a counter.
 *
 * <p>The results cover the current period and the one before it, so the last 5 to 10 minutes. A table takes at most
 * about 30 KiB, and nothing while it has no requests. Thread-safe.
 */
public final class CrossPartitionMeter {
    private static final long PERIOD_NANOS = Duration.ofMinutes(5).toNanos();

    /** With this many samples from each of three nodes, an estimated share has a standard error of at most 2.6 %. */
    private static final int MAX_SAMPLES = 128;

    /** Further commands and scripts of a period are counted together, because clients can make up any number. */
    private static final int MAX_NAMES = 32;

    private static final int MAX_CAUSES = 10;

    private record Sample(String name, SlotRange slots) {}

    /** The requests to one table in one period. */
    private static final class Period {
        final LongAdder requests = new LongAdder();
        final LongAdder scripts = new LongAdder();
        final LongAdder turns = new LongAdder();
        final LongAdder turnNanos = new LongAdder();
        final LongAdder lockWaits = new LongAdder();
        private final Map<String, Long> crossing = new HashMap<>();
        private final List<Sample> samples = new ArrayList<>();
        /** The number of requests that {@link #samples} stands for. */
        private long sampled;

        synchronized void crossed(String name) {
            boolean hasOwnCount = crossing.size() < MAX_NAMES || crossing.containsKey(name);
            crossing.merge(hasOwnCount ? name : TableLabels.OTHER, 1L, Long::sum);
        }

        synchronized void sample(String operation, @Nullable String script, SlotRange slots) {
            long position = sampled < MAX_SAMPLES
                    ? sampled
                    : ThreadLocalRandom.current().nextLong(sampled + 1);
            sampled++;
            if (position == samples.size() && position < MAX_SAMPLES) {
                samples.add(new Sample(nameOf(operation, script), slots));
            } else if (position < MAX_SAMPLES) {
                samples.set((int) position, new Sample(nameOf(operation, script), slots));
            }
        }

        synchronized void addCrossing(Map<String, Double> byName) {
            crossing.forEach((name, count) -> byName.merge(name, (double) count, Double::sum));
        }

        synchronized void addSamples(Predicate<SlotRange> selected, Map<String, Double> byName) {
            for (Sample sample : samples) {
                if (selected.test(sample.slots)) {
                    byName.merge(sample.name, (double) sampled / samples.size(), Double::sum);
                }
            }
        }

        synchronized void addSamples(Map<SlotRange, Double> bySlots) {
            samples.forEach(sample -> bySlots.merge(sample.slots, (double) sampled / samples.size(), Double::sum));
        }
    }

    private volatile Map<String, Period> current = new ConcurrentHashMap<>();
    private volatile Map<String, Period> previous = new ConcurrentHashMap<>();
    private @Nullable Long periodBegunNanos;

    /**
     * Counts a completed request with keys.
     *
     * @param table an existing table
     * @param script the SHA-1 of the script that the request has run; null if none
     * @param slots the smallest range with the slots of all declared keys; null if the request has one key
     * @param hasCrossed whether the table's coordinator has run the request
     */
    public void request(
            String table, String operation, @Nullable String script, @Nullable SlotRange slots, boolean hasCrossed) {
        Period period = periodOf(table);
        period.requests.increment();
        if (script != null) {
            period.scripts.increment();
        }
        if (hasCrossed) {
            period.crossed(nameOf(operation, script));
        } else if (slots != null && slots.firstBucket() != slots.lastBucket()) {
            period.sample(operation, script, slots);
        }
    }

    private static String nameOf(String operation, @Nullable String script) {
        return script == null ? operation : operation + " " + script;
    }

    void turnCommitted(String table, long nanos) {
        Period period = periodOf(table);
        period.turns.increment();
        period.turnNanos.add(nanos);
    }

    void lockWaited(String table) {
        periodOf(table).lockWaits.increment();
    }

    private Period periodOf(String table) {
        Period period = current.get(table);
        return period != null ? period : current.computeIfAbsent(table, name -> new Period());
    }

    /** Begins the next period when it is due, and forgets dropped tables. Call it about once a second. */
    public synchronized void tick(long nowNanos, Predicate<String> exists) {
        if (periodBegunNanos == null) {
            periodBegunNanos = nowNanos;
        } else if (nowNanos - periodBegunNanos >= PERIOD_NANOS) {
            periodBegunNanos = nowNanos;
            previous = current;
            current = new ConcurrentHashMap<>();
        }
        previous.keySet().removeIf(exists.negate());
        current.keySet().removeIf(exists.negate());
    }

    private synchronized List<Period> periodsOf(String table) {
        var periods = new ArrayList<Period>(2);
        for (var tables : List.of(previous, current)) {
            Period period = tables.get(table);
            if (period != null) {
                periods.add(period);
            }
        }
        return periods;
    }

    /** The table's traffic as it was. */
    public CrossPartitionTraffic measured(String table) {
        return estimated(table, Set.of());
    }

    /** The table's traffic as it would have been if it had also been split at each of {@code firstSlots}. */
    public CrossPartitionTraffic estimated(String table, Collection<Integer> firstSlots) {
        var traffic = CrossPartitionTraffic.newBuilder();
        var byName = new HashMap<String, Double>();
        for (Period period : periodsOf(table)) {
            traffic.setRequests(traffic.getRequests() + period.requests.sum())
                    .setScripts(traffic.getScripts() + period.scripts.sum())
                    .setTurns(traffic.getTurns() + period.turns.sum())
                    .setTurnMicros(traffic.getTurnMicros() + period.turnNanos.sum() / 1_000)
                    .setLockWaits(traffic.getLockWaits() + period.lockWaits.sum());
            period.addCrossing(byName);
            period.addSamples(
                    slots -> firstSlots.stream().anyMatch(first -> slots.first() < first && first <= slots.last()),
                    byName);
        }
        double crossing =
                byName.values().stream().mapToDouble(Double::doubleValue).sum();
        return traffic.setCrossing(Math.round(crossing))
                .addAllCauses(mostFrequent(byName))
                .build();
    }

    /** The estimated numbers of the table's requests with keys in several buckets of one partition, by their slots. */
    public Map<SlotRange, Double> spans(String table) {
        var bySlots = new HashMap<SlotRange, Double>();
        periodsOf(table).forEach(period -> period.addSamples(bySlots));
        return bySlots;
    }

    /** Adds up the traffic of one table through several nodes. */
    public static CrossPartitionTraffic sum(Collection<CrossPartitionTraffic> ofNodes) {
        var sum = CrossPartitionTraffic.newBuilder();
        var byName = new HashMap<String, Double>();
        for (var more : ofNodes) {
            sum.setRequests(sum.getRequests() + more.getRequests())
                    .setCrossing(sum.getCrossing() + more.getCrossing())
                    .setScripts(sum.getScripts() + more.getScripts())
                    .setTurns(sum.getTurns() + more.getTurns())
                    .setTurnMicros(sum.getTurnMicros() + more.getTurnMicros())
                    .setLockWaits(sum.getLockWaits() + more.getLockWaits());
            more.getCausesList()
                    .forEach(cause -> byName.merge(cause.getName(), (double) cause.getRequests(), Double::sum));
        }
        return sum.addAllCauses(mostFrequent(byName)).build();
    }

    private static List<CrossPartitionCause> mostFrequent(Map<String, Double> byName) {
        return byName.entrySet().stream()
                .sorted(Map.Entry.<String, Double>comparingByValue(Comparator.reverseOrder())
                        .thenComparing(Map.Entry.comparingByKey()))
                .limit(MAX_CAUSES)
                .map(cause -> CrossPartitionCause.newBuilder()
                        .setName(cause.getKey())
                        .setRequests(Math.round(cause.getValue()))
                        .build())
                .toList();
    }
}
