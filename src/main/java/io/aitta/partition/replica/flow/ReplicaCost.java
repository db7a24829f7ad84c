package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.platform.metrics.Sampler;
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
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the CPU time that one replica causes, averaged over a window of minutes, and how it is spread over the buckets.
 * It also tells how busy the replica's actor is.
 *
 * <p>Much of that time is spent on threads that all replicas share, such as those of the binlog and the transport, where
 * it cannot be measured by replica. So the estimate adds a nominal cost for each entry, write and read to the time that is
 * measured, and {@code UsageMeter} scales the estimates to the CPU time of the process.
 *
 * <p>Keys are sampled here, and not at the ports, because only the replica sees the requests that come through all
 * nodes. A batch is sampled as a whole, and one random key stands for it. Thread-safe.
 */
public final class ReplicaCost {
    // Measured with small values on three nodes: an entry takes about 0.7 ms on its three replicas together.
    private static final long ENTRY_NANOS = 200_000;
    private static final long PRIMARY_ENTRY_NANOS = 100_000;
    private static final long WRITE_NANOS = 30_000;
    private static final long READ_NANOS = 15_000;

    /** For each step of the window. The share of a partition's half is then known to within about 2 %. */
    private static final int SAMPLES_PER_STEP = 128;

    /** One in this many small entries is timed when it is applied. */
    private static final int TIME_EVERY = 16;

    private static final int SMALL_ENTRY_BYTES = 16 << 10;

    /** If a small entry takes longer, as in a GC pause, the excess says nothing about the entries that were not timed. */
    private static final long MAX_TYPICAL_NANOS = 5_000_000;

    /** With fewer samples, chance could make a bucket look hot. */
    private static final int MIN_SAMPLES = 32;

    /** @param sharedNanos the work that every replica of the partition has too */
    private record Totals(long sharedNanos, long ownNanos) {}

    private final CommandTable commands;
    private final LongAdder sharedNanos = new LongAdder();
    private final LongAdder ownNanos = new LongAdder();
    private final LongAdder busyNanos = new LongAdder();

    /** The buckets of the requests since the last step. Written under the lock. */
    private volatile Sampler<Integer> sampler = new Sampler<>(SAMPLES_PER_STEP);

    @GuardedBy("this")
    private final SlidingWindow<Long> busyWindow = new SlidingWindow<>();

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

    /** For how many entries the time to apply an entry of this size stands; 0 if the entry need not be timed. */
    public static int timingWeight(int entryBytes) {
        if (entryBytes > SMALL_ENTRY_BYTES) {
            return 1;
        }
        return ThreadLocalRandom.current().nextInt(TIME_EVERY) == 0 ? TIME_EVERY : 0;
    }

    /** @param weight the entry's {@link #timingWeight}; positive */
    public void applied(long nanos, int weight) {
        long total = nanos + (weight - 1) * Math.min(nanos, MAX_TYPICAL_NANOS);
        sharedNanos.add(weight * ENTRY_NANOS + total);
        busyNanos.add(total);
    }

    /**
     * Counts a batch of writes that this primary has evaluated.
     *
     * @param operations seldom called; not empty if {@code count} is positive
     */
    public void evaluated(int count, long nanos, Supplier<List<byte[]>> operations) {
        long total = PRIMARY_ENTRY_NANOS + WRITE_NANOS * count + nanos;
        ownNanos.add(total);
        busyNanos.add(nanos);
        double draw = Sampler.draw();
        if (count > 0 && sampler.wants((double) total + ENTRY_NANOS, draw)) {
            var all = operations.get();
            var operation = all.get(ThreadLocalRandom.current().nextInt(all.size()));
            Operations.firstKeyOf(operation, commands).ifPresent(key -> add(key, total + ENTRY_NANOS, draw));
        }
    }

    /** Counts the first {@code count} of these reads, which this replica has served. */
    public void read(List<GetOperation> gets, int count) {
        long total = READ_NANOS * count;
        ownNanos.add(total);
        double draw = Sampler.draw();
        if (sampler.wants((double) total, draw)) {
            keysOf(gets.get(ThreadLocalRandom.current().nextInt(count))).stream()
                    .findFirst()
                    .ifPresent(key -> add(key, total, draw));
        }
    }

    /** Adds the measured time of read commands, of a search or of a scan's page. */
    public void worked(long nanos) {
        ownNanos.add(nanos);
    }

    /** Adds the measured time of a coordinator's turn. */
    public void coordinated(long nanos) {
        ownNanos.add(nanos);
        busyNanos.add(nanos);
    }

    /** Empty if the read has no key, or a command that this release does not know. */
    private List<ByteString> keysOf(GetOperation get) {
        if (!get.hasAttempt() && !get.getKey().isEmpty()) {
            return List.of(get.getKey());
        }
        var operation = get.hasAttempt()
                ? get.getAttempt().getOperation()
                : Operation.newBuilder().setRedis(get.getRedis()).build();
        return operation.hasRedis() && !commands.isComplete(operation.getRedis())
                ? List.of()
                : Operations.keysOf(operation, commands);
    }

    private void add(ByteString key, long nanos, double draw) {
        sampler.add(KeyHash.slotOf(key.toByteArray()) / KeyHash.SLOTS_PER_BUCKET, (double) nanos, draw);
    }

    /** Advances the window of {@link #busy}. Call it about once a second. */
    public synchronized void tick(long nowNanos) {
        busyWindow.sample(nowNanos, busyNanos.sum());
    }

    /** The fraction of the last ten seconds, from 0 to 1, that went into evaluating and applying writes. */
    public synchronized double busy() {
        return Math.min(1, busyWindow.perSecond(Long::longValue) / 1e9);
    }

    /**
     * Advances the window, which begins anew if the replica's role or slots have changed.
     *
     * @param leads the replica's slots if it is the primary, and null otherwise
     * @param kept the weight that the earlier samples of keys keep, below 1
     */
    public synchronized void sample(long nowNanos, long windowNanos, @Nullable SlotRange leads, double kept) {
        var sampled = sampler.samples();
        sampler = sampler.next();
        if (byBucket.length == 0 && !sampled.isEmpty()) {
            byBucket = new double[KeyHash.BUCKETS];
        }
        for (var one : sampled) {
            byBucket[one.value()] += one.weight() * one.cost();
        }
        samples += sampled.size();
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
