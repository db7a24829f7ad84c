package io.aitta.partition.replica.retention;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.snapshot.OutgoingSnapshot;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/**
 * Lets the receivers of a node's snapshots catch up. A receiver needs all entries that are written during its transfer. If they
 * exceed the node's binlog budget, it needs another snapshot, and so on for ever. So the policy <em>pins</em> those entries, and
 * limits the partition's writes to the rate at which they fit: the free part of the budget, divided by the remaining time of the
 * transfer. After the transfer, it keeps the writes below the rate at which the receiver takes entries, until the lag is gone.
 *
 * <p>No receiver can stop a partition or fill the disk:
 *
 * <ul>
 *   <li>Writes keep at least a <em>floor</em>: a tenth of their earlier rate, and {@link #MIN_BYTES_PER_SECOND}. If even that
 *       would not fit, slowing them would be in vain, so they are not slowed at all.
 *   <li>Nor are they slowed for a learner that receives less than is written, because it would fall behind again.
 *   <li>A receiver without progress for {@link #STALL_NANOS} gets no help.
 *   <li>The pinned entries never exceed {@link #MAX_SHARE} of the budget.
 * </ul>
 *
 * <p>For example, 1 TB takes 8.3 hours at the lowest snapshot bandwidth, 32 MiB/s, and 10 MB/s of writes add 300 GB meanwhile. A
 * budget of 450 GB needs no limit. With 200 GB, writes get 4 MB/s after the first 1.4 hours. Below 45 GB, the floor does not fit.
 *
 * <p>Pure: the time is an argument. Not thread-safe.
 */
final class CatchUpPolicy {
    /** At this rate, a full batch takes about two seconds. */
    static final long MIN_BYTES_PER_SECOND = 256 << 10;

    static final double FLOOR = 0.1;

    /** Writes are not limited until the receivers need this share of the budget. Most transfers end earlier. */
    private static final double FREE_SHARE = 0.25;

    /** The limits aim at this share of the budget. The margin up to {@link #MAX_SHARE} is for wrong estimates. */
    private static final double TARGET_SHARE = 0.75;

    /** Entries are removed in chunks of up to 1/16 of a binlog, so the pinned chunks still fit into the budget. */
    static final double MAX_SHARE = 0.9;

    /** After the transfer, writes get this fraction of the receiver's rate, and the rest reduces the lag. */
    private static final double CATCH_UP_SHARE = 0.75;

    /** Long enough for a receiver to install its snapshot, or to reconnect. */
    static final long STALL_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** Longer than an interrupted transfer can wait to be resumed. */
    static final long FORGET_NANOS = TimeUnit.MINUTES.toNanos(11);

    /** A receiver has caught up if it lacks this many bytes at most, or what it takes in {@link #NEAR_SECONDS}. */
    private static final long NEAR_BYTES = 1 << 20;

    private static final double NEAR_SECONDS = 0.25;

    /** The rate at which a receiver takes entries is not judged before it was measured for this long. */
    private static final double MEASURING_SECONDS = 5;

    /** The retained entries of a partition. */
    interface Binlog {
        long keptAfter();

        long lastIndex();

        /** The size in the journal of the retained entries after {@code after}, up to {@code last}. */
        long bytesBetween(long after, long last);
    }

    record Id(PartitionId partition, NodeId node) {}

    /** @param match the last index that the receiver has acknowledged; empty while it needs a snapshot */
    record Receiver(Id id, boolean isLearner, OutgoingSnapshot snapshot, OptionalLong match, Binlog binlog) {
        long neededAfter() {
            return match.orElse(snapshot.index());
        }
    }

    enum State {
        /** The receiver's entries are pinned, and fit at the rate at which clients write. */
        ON_TRACK,
        /** The receiver's entries are pinned, and clients would write faster than the limit. */
        SLOWING_WRITES,
        /** The receiver will need another snapshot. */
        TOO_SLOW,
        STALLED,
        /** The receiver has caught up, or has been stalled for long. The caller must forget it. */
        DONE
    }

    /**
     * All rates are in bytes per second.
     *
     * @param writeLimit 0 if there is none
     * @param demand the rate of the partition's writes while they were not slowed down
     * @param transferBytes the expected size of a whole snapshot transfer
     */
    record Decision(
            Receiver receiver, State state, long writeLimit, long demand, long receiveRate, long transferBytes) {
        /** Whether retention must keep the entries after {@link Receiver#neededAfter}. */
        boolean isPinned() {
            return state == State.ON_TRACK || state == State.SLOWING_WRITES;
        }
    }

    /** A moving average of bytes per second, over about a minute. */
    private static final class Rate {
        private double bytes;
        private double seconds;

        void add(long moreBytes, long nanos) {
            double kept = Math.exp(-nanos / 60e9);
            bytes = bytes * kept + moreBytes;
            seconds = seconds * kept + nanos / 1e9;
        }

        /** Keeps the current average, but with so little weight that the next measurements replace it. */
        void restartFromAverage() {
            bytes = perSecond() * 0.01;
            seconds = 0.01;
        }

        double perSecond() {
            return seconds == 0 ? 0 : bytes / seconds;
        }
    }

    /** The writes of one partition. */
    private static final class Demand {
        final Rate rate = new Rate();
        long lastIndex;
        /** While writes are slowed down, their rate does not show what clients want, so it is not measured. */
        boolean isSlowed;

        Demand(long lastIndex) {
            this.lastIndex = lastIndex;
        }

        /**
         * Whether the write rate has been measured. Until then writes must not be limited, because the lowest allowed
         * limit is a fraction of that rate.
         */
        boolean isKnown() {
            return rate.seconds >= 0.15;
        }
    }

    /** What is known about one receiver. */
    private static final class Tracked {
        final Demand demand;
        Receiver receiver;
        Rate rate = new Rate();
        long progressAtNanos;
        long neededBytes;
        long transferBytes;
        /** Whether the receiver has used up its part of {@link #FREE_SHARE} since its transfer began. */
        boolean needsLimit;

        Tracked(Receiver receiver, Demand demand, long nowNanos) {
            this.receiver = receiver;
            this.demand = demand;
            this.progressAtNanos = nowNanos;
            this.transferBytes = receiver.snapshot().estimatedBytes();
        }

        void observe(Receiver now, long elapsedNanos, long nowNanos) {
            var before = receiver;
            var earlier = before.snapshot();
            receiver = now;
            if (now.snapshot().transfer() != earlier.transfer()) {
                // The store's estimate includes deleted rows and guesses the compression. A complete transfer knows
                // better.
                long estimate = now.snapshot().estimatedBytes();
                transferBytes = earlier.isComplete()
                        ? earlier.sentBytes() + Math.max(0, estimate - earlier.estimatedBytes())
                        : estimate;
                needsLimit = false;
                if (!demand.isSlowed) {
                    // Measure the write rate afresh: an operator may have reduced the traffic so that this transfer
                    // succeeds.
                    demand.rate.restartFromAverage();
                }
                rate = new Rate();
                progressAtNanos = nowNanos;
            } else if (now.match().isPresent() && before.match().isEmpty()) {
                rate.restartFromAverage();
                progressAtNanos = nowNanos;
            } else {
                long bytes = now.match().isPresent()
                        ? now.binlog().bytesBetween(before.neededAfter(), now.neededAfter())
                        : now.snapshot().sentBytes() - earlier.sentBytes();
                rate.add(bytes, elapsedNanos);
                progressAtNanos = bytes > 0 ? nowNanos : progressAtNanos;
            }
        }

        boolean hasSnapshot() {
            return receiver.match().isPresent();
        }

        boolean hasLostEntries() {
            return receiver.neededAfter() < receiver.binlog().keptAfter();
        }

        double floor() {
            double wanted = demand.rate.perSecond();
            return Math.min(wanted, Math.max(MIN_BYTES_PER_SECOND, FLOOR * wanted));
        }

        /** Whether the receiver is too slow however large the budget is. */
        boolean cannotKeepUp() {
            boolean isMeasured = !hasSnapshot() || rate.seconds >= MEASURING_SECONDS;
            return isMeasured
                    && ((receiver.isLearner() && rate.perSecond() < demand.rate.perSecond())
                            || (hasSnapshot() && CATCH_UP_SHARE * rate.perSecond() < floor()));
        }

        /**
         * The estimated remaining time of the snapshot transfer, during which the binlog keeps growing. The snapshot's
         * size is only an estimate, so a sixteenth of the bytes sent so far is always assumed to remain. 0 after the
         * transfer, and before {@link #needsLimit} is set, while the receiver's rate is still being measured.
         */
        double secondsLeft() {
            long sent = receiver.snapshot().sentBytes();
            double bytesLeft = Math.max((double) (transferBytes - sent), 1 + sent / 16.0);
            return hasSnapshot() || !needsLimit ? 0 : bytesLeft / Math.max(1, rate.perSecond());
        }

        /** The bytes that the receiver needs at the end of its transfer, if writes are slowed down to the floor. */
        double leastBytes() {
            return neededBytes + floor() * secondsLeft();
        }

        /** The part of the spare budget that the partition gets is proportional to this rate. */
        double weight() {
            return Math.max(MIN_BYTES_PER_SECOND, demand.rate.perSecond());
        }

        Decision decide(State state, long limit) {
            return new Decision(
                    receiver, state, limit, (long) demand.rate.perSecond(), (long) rate.perSecond(), transferBytes);
        }
    }

    private final Map<Id, Tracked> tracked = new HashMap<>();
    private final Map<PartitionId, Demand> demands = new HashMap<>();
    private long decidedAtNanos;

    /**
     * Returns a decision for each receiver. Call it several times a second while there are receivers, and before each trim of
     * the binlogs. A partition with several receivers gets the lowest of their limits.
     */
    List<Decision> decide(List<Receiver> receivers, long budgetBytes, long nowNanos) {
        var decisions = new ArrayList<Decision>();
        var candidates = new ArrayList<Tracked>();
        for (var each : observe(receivers, nowNanos)) {
            each.needsLimit |= each.neededBytes > FREE_SHARE * budgetBytes / receivers.size();
            long silentNanos = nowNanos - each.progressAtNanos;
            double nearBytes = Math.min(budgetBytes / 8.0, Math.max(NEAR_BYTES, NEAR_SECONDS * each.rate.perSecond()));
            boolean hasCaughtUp = each.hasSnapshot() && !each.hasLostEntries() && each.neededBytes <= nearBytes;
            if (hasCaughtUp || silentNanos > FORGET_NANOS) {
                decisions.add(each.decide(State.DONE, 0));
            } else if (silentNanos > STALL_NANOS) {
                decisions.add(each.decide(State.STALLED, 0));
            } else if (each.hasLostEntries() || each.needsLimit && each.cannotKeepUp()) {
                decisions.add(each.decide(State.TOO_SLOW, 0));
            } else {
                candidates.add(each);
            }
        }
        divideBudget(candidates, budgetBytes, decisions);
        demands.values().forEach(demand -> demand.isSlowed = false);
        decisions.stream()
                .filter(decision -> decision.state() == State.SLOWING_WRITES)
                .forEach(decision -> demandOf(decision.receiver()).isSlowed = true);
        return decisions;
    }

    private List<Tracked> observe(List<Receiver> receivers, long nowNanos) {
        long elapsedNanos = nowNanos - decidedAtNanos;
        decidedAtNanos = nowNanos;
        var partitions = new HashSet<PartitionId>();
        var observed = new ArrayList<Tracked>();
        for (var receiver : receivers) {
            var binlog = receiver.binlog();
            long last = binlog.lastIndex();
            var demand = demands.get(receiver.id().partition());
            if (partitions.add(receiver.id().partition()) && demand != null) {
                if (!demand.isSlowed) {
                    demand.rate.add(binlog.bytesBetween(demand.lastIndex, last), elapsedNanos);
                }
                demand.lastIndex = last;
            }
            var each = tracked.get(receiver.id());
            if (each == null) {
                each = new Tracked(receiver, demandOf(receiver), nowNanos);
            } else {
                each.observe(receiver, elapsedNanos, nowNanos);
            }
            each.neededBytes = binlog.bytesBetween(receiver.neededAfter(), last);
            observed.add(each);
        }
        demands.keySet().retainAll(partitions);
        tracked.clear();
        observed.forEach(each -> tracked.put(each.receiver.id(), each));
        return observed;
    }

    private Demand demandOf(Receiver receiver) {
        return demands.computeIfAbsent(
                receiver.id().partition(), first -> new Demand(receiver.binlog().lastIndex()));
    }

    /** Drops the most expensive receivers until the others fit at their floors, and divides the spare budget among those. */
    private static void divideBudget(List<Tracked> candidates, long budgetBytes, List<Decision> decisions) {
        while (leastBytes(candidates) > MAX_SHARE * budgetBytes) {
            var dropped = Collections.max(
                    candidates,
                    Comparator.comparing((Tracked each) -> each.needsLimit).thenComparingDouble(Tracked::leastBytes));
            Invariant.check(dropped.needsLimit, "a receiver within its free share is dropped");
            candidates.remove(dropped);
            decisions.add(dropped.decide(State.TOO_SLOW, 0));
        }
        double spareBytes = TARGET_SHARE * budgetBytes - leastBytes(candidates);
        double weightedSeconds = candidates.stream()
                .mapToDouble(each -> each.weight() * each.secondsLeft())
                .sum();
        for (var each : candidates) {
            if (!each.needsLimit || !each.demand.isKnown()) {
                decisions.add(each.decide(State.ON_TRACK, 0));
                continue;
            }
            double fitting = each.floor();
            if (spareBytes > 0) {
                fitting = each.hasSnapshot()
                        ? Math.max(fitting, CATCH_UP_SHARE * each.rate.perSecond())
                        : fitting + spareBytes * each.weight() / weightedSeconds;
            }
            long limit = (long) Math.max(MIN_BYTES_PER_SECOND, fitting);
            // Allow 5 %, because the average rate of throttled clients approaches the limit, but never reaches it.
            boolean slows = limit < 1.05 * each.demand.rate.perSecond();
            decisions.add(each.decide(slows ? State.SLOWING_WRITES : State.ON_TRACK, limit));
        }
    }

    private static double leastBytes(List<Tracked> receivers) {
        return receivers.stream().mapToDouble(Tracked::leastBytes).sum();
    }
}
