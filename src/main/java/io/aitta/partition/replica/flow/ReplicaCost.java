package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.platform.metrics.SlidingWindow;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.reconciler.PartitionLoad;
import io.aitta.topology.reconciler.PartitionLoad.HotBucket;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the CPU time that one replica causes, averaged over a window of minutes, and how it is spread over the buckets.
 *
 * <p>Much of that time is spent on threads that all replicas share, such as those of the binlog and the transport, where
 * it cannot be measured by replica. So the estimate adds a nominal cost for each entry, write and read to the time that is
 * measured, and {@code UsageMeter} scales the estimates to the CPU time of the process. Thread-safe.
 */
public final class ReplicaCost {
    // Measured with small values on three nodes: an entry takes about 0.7 ms on its three replicas together.
    private static final long ENTRY_NANOS = 200_000;
    private static final long PRIMARY_ENTRY_NANOS = 100_000;
    private static final long WRITE_NANOS = 30_000;
    private static final long READ_NANOS = 15_000;

    /** The key of one request in this many is decoded and hashed. */
    private static final int SAMPLE_EVERY = 64;

    /** With fewer samples, chance could make a bucket look hot. */
    private static final int MIN_SAMPLES = 32;

    /** @param sharedNanos the work that every replica of the partition has too */
    private record Totals(long sharedNanos, long ownNanos) {}

    private final CommandTable commands;
    private final LongAdder sharedNanos = new LongAdder();
    private final LongAdder ownNanos = new LongAdder();

    /** Null before the first sample. */
    @GuardedBy("this")
    private @Nullable SlidingWindow<Totals> window;

    /** The slots that the replica has led throughout the window; null if it is not the primary. */
    @GuardedBy("this")
    private @Nullable SlotRange led;

    /** The cost of the sampled requests by bucket. Empty without recent samples, so that idle replicas take no memory. */
    @GuardedBy("this")
    private double[] byBucket = {};

    @GuardedBy("this")
    private double samples;

    public ReplicaCost(CommandTable commands) {
        this.commands = commands;
    }

    public void applied(long nanos) {
        sharedNanos.add(ENTRY_NANOS + nanos);
    }

    /** Counts a batch of writes that this primary has evaluated. */
    public void evaluated(List<byte[]> operations, long nanos) {
        long total = PRIMARY_ENTRY_NANOS + WRITE_NANOS * operations.size() + nanos;
        ownNanos.add(total);
        for (int i = firstSampled(); i < operations.size(); i += SAMPLE_EVERY) {
            Operations.firstKeyOf(operations.get(i), commands)
                    .ifPresent(key -> sampled(key, (double) (total + ENTRY_NANOS) / operations.size()));
        }
    }

    /** Counts reads that this replica has served. */
    public void read(List<GetOperation> gets) {
        ownNanos.add(READ_NANOS * gets.size());
        for (int i = firstSampled(); i < gets.size(); i += SAMPLE_EVERY) {
            keyOf(gets.get(i)).ifPresent(key -> sampled(key, READ_NANOS));
        }
    }

    /** Adds the measured time of read commands, of a scan's page, or of a coordinator's turn. */
    public void worked(long nanos) {
        ownNanos.add(nanos);
    }

    private static int firstSampled() {
        return ThreadLocalRandom.current().nextInt(SAMPLE_EVERY);
    }

    private Optional<ByteString> keyOf(GetOperation get) {
        if (get.hasAttempt()) {
            return Operations.firstKeyOf(get.getAttempt().getOperation().toByteArray(), commands);
        }
        return get.hasRedis() && get.getKey().isEmpty()
                ? Operations.firstKeyOf(
                        Operation.newBuilder().setRedis(get.getRedis()).build().toByteArray(), commands)
                : Optional.of(get.getKey()).filter(key -> !key.isEmpty());
    }

    private synchronized void sampled(ByteString key, double nanos) {
        if (byBucket.length == 0) {
            byBucket = new double[KeyHash.BUCKETS];
        }
        byBucket[KeyHash.slotOf(key.toByteArray()) / KeyHash.SLOTS_PER_BUCKET] += nanos;
        samples++;
    }

    /**
     * Advances the window, which begins anew if the replica's role or slots have changed.
     *
     * @param leads the replica's slots if it is the primary, and null otherwise
     * @param kept the weight that the earlier samples of keys keep, below 1
     */
    public synchronized void sample(long nowNanos, long windowNanos, @Nullable SlotRange leads, double kept) {
        if (window == null || !Objects.equals(led, leads)) {
            window = new SlidingWindow<>(windowNanos);
            led = leads;
            samples = 0;
        }
        window.sample(nowNanos, new Totals(sharedNanos.sum(), ownNanos.sum()));
        samples *= kept;
        if (samples < 1) {
            byBucket = new double[0];
        }
        for (int i = 0; i < byBucket.length; i++) {
            byBucket[i] *= kept;
        }
    }

    /** The estimate for this replica, in cores, over as much of the window as has passed. */
    public synchronized double nominalCores() {
        return window == null ? 0 : window.perSecond(totals -> totals.sharedNanos() + totals.ownNanos()) / 1e9;
    }

    /**
     * The load of the partition; empty unless the replica has been the primary of these slots for the whole window.
     *
     * @param scale the real CPU time for each unit of {@link #nominalCores}
     */
    public synchronized Optional<PartitionLoad> load(SlotRange slots, double scale) {
        if (window == null || !window.isFull() || !slots.equals(led)) {
            return Optional.empty();
        }
        double primary = scale * nominalCores();
        double secondary = scale * window.perSecond(Totals::sharedNanos) / 1e9;
        if (samples < MIN_SAMPLES) {
            return Optional.of(new PartitionLoad(primary, secondary));
        }
        double[] weights = Arrays.copyOfRange(byBucket, slots.firstBucket(), slots.lastBucket() + 1);
        double total = Arrays.stream(weights).sum();
        Optional<HotBucket> hot = IntStream.range(0, weights.length)
                .filter(i -> weights[i] > 0 && 2 * weights[i] >= total)
                .mapToObj(i -> new HotBucket(slots.firstBucket() + i, (int) Math.round(100 * weights[i] / total)))
                .findFirst();
        return Optional.of(new PartitionLoad(primary, secondary, SplitPoints.halving(slots, weights), hot));
    }
}
