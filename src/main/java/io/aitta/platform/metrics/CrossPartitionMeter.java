package io.aitta.platform.metrics;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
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
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.DoubleAdder;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.ObjDoubleConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Measures which of a node's requests cross partitions, and estimates which would after a split. Requests that a
 * coordinator has run are counted exactly. Of the requests that some split would send there, a {@link Sampler}
 * keeps some. All further requests only increment a counter.
 *
 * <p>The results cover the current period and the one before it, so the last 5 to 10 minutes. A table takes at most
 * about 300 KiB, and nothing while it has no requests. Thread-safe.
 */
public final class CrossPartitionMeter {
    private static final long PERIOD_NANOS = Duration.ofMinutes(5).toNanos();

    /** With this many samples from each of three nodes, an estimated share has a standard error of at most 2.6 %. */
    private static final int MAX_SAMPLES = 128;

    /** Further commands and scripts of a period are counted together, because clients can make up any number. */
    private static final int MAX_NAMES = 32;

    private static final int MAX_CAUSES = 10;

    /** The requests to one table in one period. */
    private static final class Period {
        /** Tells the table from a dropped one of the same name. */
        final long epoch;

        final LongAdder requests = new LongAdder();
        final LongAdder scripts = new LongAdder();
        final LongAdder turns = new LongAdder();
        final LongAdder turnNanos = new LongAdder();
        final LongAdder lockWaits = new LongAdder();
        final LongAdder mayCross = new LongAdder();
        final Sampler<RoutingSample> sampler = new Sampler<>(MAX_SAMPLES);

        @GuardedBy("this")
        private final Map<String, Long> crossing = new HashMap<>();

        Period(long epoch) {
            this.epoch = epoch;
        }

        synchronized void crossed(String name) {
            boolean hasOwnCount = crossing.size() < MAX_NAMES || crossing.containsKey(name);
            crossing.merge(hasOwnCount ? name : TableLabels.OTHER, 1L, Long::sum);
        }

        synchronized void addCrossing(Causes causes) {
            crossing.forEach((name, count) -> causes.add(name, (double) count, ""));
        }

        /** Visits each sample with the number of requests that it stands for. */
        void forEachSample(ObjDoubleConsumer<RoutingSample> visitor) {
            var samples = sampler.samples();
            double weight = (double) mayCross.sum() / samples.size();
            samples.forEach(sample -> visitor.accept(sample.value(), weight));
        }
    }

    /** Adds up crossing requests by name. */
    private static final class Causes {
        private final Map<String, Double> requests = new HashMap<>();
        private final Map<String, String> hashTags = new HashMap<>();

        void add(String name, double count, String hashTag) {
            requests.merge(name, count, Double::sum);
            if (!hashTag.isEmpty()) {
                hashTags.putIfAbsent(name, hashTag);
            }
        }

        long total() {
            return Math.round(
                    requests.values().stream().mapToDouble(Double::doubleValue).sum());
        }

        List<CrossPartitionCause> mostFrequent() {
            return requests.entrySet().stream()
                    .sorted(Map.Entry.<String, Double>comparingByValue(Comparator.reverseOrder())
                            .thenComparing(Map.Entry.comparingByKey()))
                    .limit(MAX_CAUSES)
                    .map(cause -> CrossPartitionCause.newBuilder()
                            .setName(cause.getKey())
                            .setRequests(Math.round(cause.getValue()))
                            .setHashTag(hashTags.getOrDefault(cause.getKey(), ""))
                            .build())
                    .toList();
        }
    }

    private volatile Map<String, Period> current = new ConcurrentHashMap<>();
    private volatile Map<String, Period> previous = new ConcurrentHashMap<>();

    @GuardedBy("this")
    private @Nullable Long periodBegunNanos;

    /** Counts a completed request with keys. Here and below, any partition of a table stands for the table. */
    public void request(PartitionId table, boolean hasScript) {
        Period period = periodOf(table);
        period.requests.increment();
        if (hasScript) {
            period.scripts.increment();
        }
    }

    /** Notes that the coordinator has run a counted request. See {@link RoutingSample#name}. */
    public void crossed(PartitionId table, String name) {
        periodOf(table).crossed(name);
    }

    /**
     * Notes that a counted request has crossed partitions, or would after some split. Returns the sampler to offer it to,
     * at the cost 1.
     */
    public Sampler<RoutingSample> mayCross(PartitionId table) {
        Period period = periodOf(table);
        period.mayCross.increment();
        return period.sampler;
    }

    void turnCommitted(PartitionId table, long nanos) {
        Period period = periodOf(table);
        period.turns.increment();
        period.turnNanos.add(nanos);
    }

    void lockWaited(PartitionId table) {
        periodOf(table).lockWaits.increment();
    }

    private Period periodOf(PartitionId partition) {
        Period period = current.get(partition.table());
        return period != null && period.epoch >= partition.tableEpoch()
                ? period
                : current.merge(
                        partition.table(),
                        new Period(partition.tableEpoch()),
                        (old, fresh) -> old.epoch >= fresh.epoch ? old : fresh);
    }

    /** Begins the next period when it is due, and forgets dropped tables. Call it about once a second. */
    public synchronized void tick(long nowNanos, Predicate<PartitionId> exists) {
        if (periodBegunNanos == null) {
            periodBegunNanos = nowNanos;
        } else if (nowNanos - periodBegunNanos >= PERIOD_NANOS) {
            periodBegunNanos = nowNanos;
            previous = current;
            current = new ConcurrentHashMap<>();
        }
        for (var tables : List.of(previous, current)) {
            tables.entrySet().removeIf(one -> !exists.test(new PartitionId(one.getKey(), one.getValue().epoch, 0)));
        }
    }

    private synchronized List<Period> periodsOf(PartitionId table) {
        var periods = new ArrayList<Period>(2);
        for (var tables : List.of(previous, current)) {
            Period period = tables.get(table.table());
            if (period != null && period.epoch == table.tableEpoch()) {
                periods.add(period);
            }
        }
        return periods;
    }

    /** The table's traffic as it was. */
    public CrossPartitionTraffic measured(PartitionId table) {
        var periods = periodsOf(table);
        var causes = new Causes();
        periods.forEach(period -> period.addCrossing(causes));
        return traffic(periods, causes).build();
    }

    /**
     * The table's traffic as it would have been with partitions that begin at {@code firstSlots}.
     *
     * @param ordersPipelines whether pipelines keep their order across those partitions
     */
    public CrossPartitionTraffic estimated(PartitionId table, Collection<Integer> firstSlots, boolean ordersPipelines) {
        var periods = periodsOf(table);
        var planned = new TreeSet<>(firstSlots);
        var causes = new Causes();
        var pipelined = new DoubleAdder();
        for (Period period : periods) {
            period.forEachSample((sample, weight) -> {
                if (sample.crossesByKeys(planned)) {
                    causes.add(sample.name(), weight, sample.hashTag());
                } else if (ordersPipelines && sample.crossesByOrder(planned)) {
                    causes.add(sample.name() + " (pipelined)", weight, "");
                    pipelined.add(weight);
                }
            });
        }
        return traffic(periods, causes)
                .setPipelined(Math.round(pipelined.sum()))
                .build();
    }

    private static CrossPartitionTraffic.Builder traffic(List<Period> periods, Causes causes) {
        var traffic = CrossPartitionTraffic.newBuilder();
        for (Period period : periods) {
            traffic.setRequests(traffic.getRequests() + period.requests.sum())
                    .setScripts(traffic.getScripts() + period.scripts.sum())
                    .setTurns(traffic.getTurns() + period.turns.sum())
                    .setTurnMicros(traffic.getTurnMicros() + period.turnNanos.sum() / 1_000)
                    .setLockWaits(traffic.getLockWaits() + period.lockWaits.sum());
        }
        return traffic.setCrossing(causes.total()).addAllCauses(causes.mostFrequent());
    }

    /** The estimated numbers of the table's requests that may cross partitions, by their slots. */
    public Map<SlotRange, Double> spans(PartitionId table) {
        var bySlots = new HashMap<SlotRange, Double>();
        periodsOf(table)
                .forEach(period ->
                        period.forEachSample((sample, weight) -> bySlots.merge(sample.slots(), weight, Double::sum)));
        return bySlots;
    }

    /** Adds up the traffic of one table through several nodes. */
    public static CrossPartitionTraffic sum(Collection<CrossPartitionTraffic> ofNodes) {
        var sum = CrossPartitionTraffic.newBuilder();
        var causes = new Causes();
        for (var more : ofNodes) {
            sum.setRequests(sum.getRequests() + more.getRequests())
                    .setCrossing(sum.getCrossing() + more.getCrossing())
                    .setPipelined(sum.getPipelined() + more.getPipelined())
                    .setScripts(sum.getScripts() + more.getScripts())
                    .setTurns(sum.getTurns() + more.getTurns())
                    .setTurnMicros(sum.getTurnMicros() + more.getTurnMicros())
                    .setLockWaits(sum.getLockWaits() + more.getLockWaits());
            more.getCausesList()
                    .forEach(cause -> causes.add(cause.getName(), (double) cause.getRequests(), cause.getHashTag()));
        }
        return sum.addAllCauses(causes.mostFrequent()).build();
    }
}
