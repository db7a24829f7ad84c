package io.aitta.partition.replica.flow;

import com.google.common.collect.EvictingQueue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.platform.metrics.SlidingWindow;
import io.aitta.topology.reconciler.PartitionUsage.HotSlot;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * How busy a replica's actor is, and whether one slot is the cause, so that a split would not help. Measuring is cheap: the actor does a few additions
 * for each log entry, and decodes ten randomly sampled operations a second. Thread-safe.
 */
public final class WriteTraffic {
    private static final long SAMPLE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long MAX_AGE_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final int MAX_SAMPLES = 64;
    private static final int MIN_SAMPLES = 8;

    // No slot counts as hot if both the busy fraction and the write rate are below these thresholds. HOT_BUSY is the
    // lowest allowed value of aitta.split.max-busy.
    private static final double HOT_BUSY = 0.1;
    private static final double HOT_WRITES_PER_SECOND = 1_000;

    private record Totals(long busyNanos, long writes) {}

    private record Sample(long atNanos, int slot) {}

    private final CommandTable commands;
    private final SlidingWindow<Totals> window = new SlidingWindow<>();
    private final Queue<Sample> samples = EvictingQueue.create(MAX_SAMPLES);

    @GuardedBy("this")
    private long busyNanos;

    @GuardedBy("this")
    private long writes;

    @GuardedBy("this")
    private long sampledPeriod = Long.MIN_VALUE;

    public WriteTraffic(CommandTable commands) {
        this.commands = commands;
    }

    public synchronized void worked(long nanos) {
        busyNanos += nanos;
    }

    public synchronized void evaluated(List<byte[]> operations, long beginNanos, long endNanos) {
        busyNanos += endNanos - beginNanos;
        writes += operations.size();
        if (endNanos / SAMPLE_NANOS != sampledPeriod && !operations.isEmpty()) {
            sampledPeriod = endNanos / SAMPLE_NANOS;
            Operations.firstKeyOf(operations.get(ThreadLocalRandom.current().nextInt(operations.size())), commands)
                    .map(ByteString::toByteArray)
                    .ifPresent(key -> samples.add(new Sample(endNanos, KeyHash.slotOf(key))));
        }
    }

    /** Advances the window. Call it about once a second. */
    public synchronized void tick(long nowNanos) {
        window.sample(nowNanos, new Totals(busyNanos, writes));
        samples.removeIf(sample -> nowNanos - sample.atNanos > MAX_AGE_NANOS);
    }

    /** The fraction of the last ten seconds, from 0 to 1, that went into evaluating and applying writes. */
    public synchronized double busy() {
        return Math.min(1, window.perSecond(Totals::busyNanos) / 1e9);
    }

    /**
     * The hash slot that gets at least half of the sampled writes; empty if there is no such slot, or if the write
     * traffic is light.
     */
    public synchronized Optional<HotSlot> hotSlot() {
        if (samples.size() < MIN_SAMPLES
                || busy() < HOT_BUSY && window.perSecond(Totals::writes) < HOT_WRITES_PER_SECOND) {
            return Optional.empty();
        }
        return samples.stream().collect(Collectors.groupingBy(Sample::slot, Collectors.counting())).entrySet().stream()
                .filter(slot -> 2 * slot.getValue() >= samples.size())
                .findFirst()
                .map(slot -> new HotSlot(slot.getKey(), (int) (100 * slot.getValue() / samples.size())));
    }
}
