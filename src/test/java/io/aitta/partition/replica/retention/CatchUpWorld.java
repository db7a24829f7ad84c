package io.aitta.partition.replica.retention;

import static io.aitta.partition.replica.retention.CatchUpPolicy.MIN_BYTES_PER_SECOND;

import io.aitta.api.admin.CatchUpAdvice;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.retention.CatchUpPolicy.Decision;
import io.aitta.partition.replica.retention.CatchUpPolicy.State;
import io.aitta.partition.replica.snapshot.OutgoingSnapshot;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.function.Supplier;

/**
 * A node whose partitions each send snapshots to one receiver, under the real {@link CatchUpPolicy}. Writes and transfers are
 * flows of bytes, and a log index is a byte offset. Rates vary, size estimates are wrong, receivers die, stall or slow down, and
 * clients make up for lost time. After three lost snapshots, an operator follows the advice of {@code aitta check}.
 */
final class CatchUpWorld {
    enum Bug {
        NONE,
        /** The behavior of release 0.2.0. */
        WRITES_ARE_NOT_SLOWED,
        LIMIT_ENDS_WITH_THE_TRANSFER,
        LIMIT_IS_NOT_LIFTED,
        NO_FLOOR,
        ENTRIES_ARE_NOT_PINNED,
        ALL_ENTRIES_ARE_PINNED,
        SLOW_LEARNER_IS_AWAITED,
        NO_EXPLANATION,
        ADVICE_IS_TOO_WEAK
    }

    enum Trouble {
        NONE,
        DIES,
        STALLS_FOR_A_WHILE,
        TRICKLES
    }

    private static final int MAX_SNAPSHOTS = 3;
    private static final double NOISE = 0.2;

    /** A partition with its clients, its binlog and the receiver. Rates are in bytes per second. */
    final class Partition implements CatchUpPolicy.Binlog {
        final CatchUpPolicy.Id id = new CatchUpPolicy.Id(new PartitionId("t", 1, partitions.size()), new NodeId("n2"));
        double demand;
        long size;
        double transferRate;
        double catchUpRate;
        double estimateFactor = 1;
        boolean isLearner;
        Trouble trouble = Trouble.NONE;
        double troubleAt;

        int snapshots = 1;
        boolean isDone;
        long lowestLimit = Long.MAX_VALUE;
        double slowedSeconds;
        Decision lastComplaint;

        private long last;
        private long kept;
        private double backlog;
        private long limit;
        private long pinnedAfter = Long.MAX_VALUE;
        private long index;
        private long sent;
        private OptionalLong match = OptionalLong.empty();
        private double progressAt;
        private int advisedAtSnapshot;
        private final Set<Boolean> advisedPhases = new HashSet<>();

        @Override
        public String toString() {
            return String.format(
                    "%n%s, %s at %.0f s: demand %.0f, size %d (estimate x %.2f), rates %.0f and %.0f, snapshot %d; %s",
                    isLearner ? "learner" : "voter",
                    trouble,
                    troubleAt,
                    demand,
                    size,
                    estimateFactor,
                    transferRate,
                    catchUpRate,
                    snapshots,
                    lastComplaint == null
                            ? ""
                            : CatchUps.reportOf(lastComplaint).toString().replace('\n', ' '));
        }

        @Override
        public long keptAfter() {
            return kept;
        }

        @Override
        public long lastIndex() {
            return last;
        }

        @Override
        public long bytesBetween(long after, long upTo) {
            return Math.max(0, upTo - Math.max(after, kept));
        }

        private long neededAfter() {
            return isDone ? last : match.orElse(index);
        }

        private void write() {
            backlog = Math.min(backlog + demand * tick, demand * (tick + 10));
            double bytes = Math.min(backlog, tick * Math.min(2 * demand, limit > 0 ? limit : Double.MAX_VALUE));
            backlog -= bytes;
            last += (long) bytes;
        }

        private void receive() {
            double speed = 1 + NOISE * (2 * random.nextDouble() - 1);
            if (seconds > troubleAt) {
                speed *= switch (trouble) {
                    case NONE -> 1;
                    case DIES -> 0;
                    case STALLS_FOR_A_WHILE -> seconds < troubleAt + 45 ? 0 : 1;
                    case TRICKLES -> 0.001;
                };
            }
            if (speed == 0) {
                return;
            }
            progressAt = seconds;
            if (match.isEmpty() && sent < size) {
                sent = Math.min(size, sent + (long) (speed * transferRate * tick));
            } else if (neededAfter() < kept) {
                beginAnotherSnapshot();
            } else {
                match = OptionalLong.of(Math.min(last, neededAfter() + (long) (speed * catchUpRate * tick)));
            }
        }

        private void beginAnotherSnapshot() {
            check(lastComplaint != null || trouble != Trouble.NONE, () -> "a snapshot was lost without an explanation");
            if (trouble == Trouble.NONE && snapshots >= MAX_SNAPSHOTS) {
                check(!isFeasible, () -> "snapshots repeat, although slower writes would fit");
                // Advice on the transfer cannot foresee that the receiver is also too slow for the entries after it.
                if (partitions.size() == 1
                        && advisedPhases.add(lastComplaint.receiver().match().isPresent())) {
                    followAdvice();
                }
                check(advisedAtSnapshot == 0 || snapshots < advisedAtSnapshot + 2, () -> "the advice has not helped");
            }
            snapshots++;
            lastComplaint = null;
            index = last;
            sent = 0;
            match = OptionalLong.empty();
        }

        private void followAdvice() {
            advisedAtSnapshot = snapshots;
            backlog = 0;
            var report = CatchUps.reportOf(lastComplaint);
            int weakness = bug == Bug.ADVICE_IS_TOO_WEAK ? 100 : 1;
            long neededBytes = CatchUpAdvice.safeBudgetBytes(report);
            if (CatchUpAdvice.outrunsWrites(report) && neededBytes > budget && random.nextBoolean()) {
                budget = Math.max(budget, neededBytes / weakness);
            } else {
                demand = Math.min(demand, weakness * CatchUpAdvice.safeWriteRate(report, budget));
            }
        }

        private CatchUpPolicy.Receiver receiver() {
            var snapshot = new OutgoingSnapshot(snapshots, index, (long) (size * estimateFactor), sent, sent == size);
            return new CatchUpPolicy.Receiver(
                    id, isLearner && bug != Bug.SLOW_LEARNER_IS_AWAITED, snapshot, match, this);
        }

        private void obey(Decision decision) {
            limit = switch (bug) {
                case WRITES_ARE_NOT_SLOWED -> 0;
                case LIMIT_ENDS_WITH_THE_TRANSFER -> match.isPresent() ? 0 : decision.writeLimit();
                case LIMIT_IS_NOT_LIFTED -> decision.state() == State.STALLED ? limit : decision.writeLimit();
                case NO_FLOOR -> decision.state() == State.TOO_SLOW ? 1_000 : decision.writeLimit();
                default -> decision.writeLimit();
            };
            isDone = decision.state() == State.DONE;
            boolean isPinned = (bug == Bug.ALL_ENTRIES_ARE_PINNED && !isDone)
                    || (bug != Bug.ENTRIES_ARE_NOT_PINNED && decision.isPinned());
            pinnedAfter = isPinned ? neededAfter() : Long.MAX_VALUE;
            if (decision.state() == State.TOO_SLOW && bug != Bug.NO_EXPLANATION) {
                lastComplaint = decision;
            }
            check(
                    !isDone || trouble == Trouble.DIES || last - match.orElse(0) <= budget / 8,
                    () -> "a receiver is forgotten before it has caught up");
            if (limit > 0) {
                checkLimit();
            }
        }

        private void checkLimit() {
            check(limit >= Math.max(MIN_BYTES_PER_SECOND, 0.09 * demand), () -> "writes are limited to " + limit);
            check(seconds - progressAt <= 30 + 2 * tick, () -> "writes are limited for a receiver without progress");
            boolean isTooSlow = isLearner && match.isEmpty() && transferRate * (1 + NOISE) < 0.9 * demand;
            check(!isTooSlow, () -> "writes are limited for a learner that can never keep up");
            lowestLimit = Math.min(lowestLimit, limit);
            slowedSeconds += limit < demand ? tick : 0;
        }

        /** The binlog that a transfer needs at the floor, if clients write twice as fast to make up for lost time. */
        private double leastBudget() {
            return Math.min(2 * demand, Math.max(MIN_BYTES_PER_SECOND, 0.2 * demand)) * size / transferRate;
        }

        private boolean canKeepUp() {
            double slowest = Math.min(transferRate, catchUpRate) * (1 - NOISE);
            return trouble == Trouble.NONE
                    && (isLearner ? slowest > 2 * demand : catchUpRate > Math.max(500_000, 0.4 * demand));
        }
    }

    final List<Partition> partitions = new ArrayList<>();
    long budget;
    double tick = 0.2;
    double seconds;

    /** Whether the recent entries of other partitions, or {@code keep-age}, leave only the pinned entries. */
    boolean keepsOnlyPinned;

    private final Random random;
    private final Bug bug;
    private final CatchUpPolicy policy = new CatchUpPolicy();
    private boolean isFeasible;

    CatchUpWorld(long seed, Bug bug) {
        this.random = new Random(new Random(seed).nextLong());
        this.bug = bug;
    }

    Partition add(double demand, long size, double rate) {
        var partition = new Partition();
        partition.demand = demand;
        partition.size = size;
        partition.transferRate = rate;
        partition.catchUpRate = rate;
        partitions.add(partition);
        return partition;
    }

    CatchUpWorld randomize() {
        double written = 0;
        double demands = 0;
        for (int count = random.nextBoolean() ? 1 : 2 + random.nextInt(3); count > 0; count--) {
            double demand = between(100e3, 50e6);
            double rate = demand * between(0.3, 30);
            double duration = between(10, 200);
            var partition = add(demand, (long) (rate * duration), rate);
            partition.isLearner = random.nextInt(3) == 0;
            // The link limits a learner in both phases. A voter may be slower at entries than at rows, or faster.
            partition.catchUpRate =
                    partition.isLearner || rate < demand ? rate : Math.max(demand / 2, rate * between(0.5, 2));
            partition.estimateFactor = between(0.3, 3);
            partition.trouble = random.nextInt(3) > 0 ? Trouble.NONE : Trouble.values()[1 + random.nextInt(3)];
            partition.troubleAt = duration * between(0.1, 1.2);
            written += demand * duration;
            demands += demand;
        }
        budget = (long) Math.max(6 * demands, written * between(0.03, 3));
        keepsOnlyPinned = random.nextInt(4) == 0;
        return this;
    }

    /** A random number whose logarithm is uniformly distributed. */
    private double between(double low, double high) {
        return low * Math.pow(high / low, random.nextDouble());
    }

    /** @throws AssertionError telling what went wrong */
    void run(double maxSeconds) {
        isFeasible = partitions.stream().allMatch(Partition::canKeepUp)
                && partitions.stream().mapToDouble(Partition::leastBudget).sum() < 0.4 * budget;
        // Other worlds promise no success, and have shown all that they can once a dead receiver is forgotten.
        boolean mustSucceed = isFeasible || (partitions.size() == 1 && partitions.get(0).trouble == Trouble.NONE);
        double end = mustSucceed ? maxSeconds : 900;
        for (long step = 0; seconds < end && partitions.stream().anyMatch(each -> !each.isDone); step++) {
            seconds = step * tick;
            var active = partitions.stream().filter(each -> !each.isDone).toList();
            partitions.forEach(Partition::write);
            active.forEach(Partition::receive);
            var receivers = active.stream().map(Partition::receiver).toList();
            for (var decision : policy.decide(receivers, budget, (long) ((seconds - 1_000) * 1e9))) {
                partitions.get(decision.receiver().id().partition().partition()).obey(decision);
            }
            if (random.nextInt(5) == 0) {
                trim();
            }
        }
        for (var each : partitions) {
            check(!each.isDone || each.limit == 0, () -> "a limit has outlived its receiver");
            // These receivers may need more time than a world has.
            boolean mayTakeLong = partitions.size() > 1 || each.catchUpRate < each.demand;
            check(each.isDone || !isFeasible || mayTakeLong, () -> "a receiver has not caught up");
        }
    }

    /** Removes the entries that no receiver needs, and then those that are not pinned, from the largest binlog first. */
    private void trim() {
        partitions.forEach(each -> each.kept = Math.max(each.kept, each.neededAfter()));
        long excess =
                partitions.stream().mapToLong(each -> each.last - each.kept).sum() - budget;
        for (var each : partitions.stream()
                .sorted(Comparator.comparingLong(each -> each.kept - each.last))
                .toList()) {
            long removable = Math.max(0, Math.min(each.last, each.pinnedAfter) - each.kept);
            long removed = keepsOnlyPinned ? removable : Math.max(0, Math.min(removable, excess));
            each.kept += removed;
            excess -= removed;
        }
        check(excess <= 0, () -> "the binlogs exceed their budget");
    }

    private void check(boolean holds, Supplier<String> otherwise) {
        if (!holds) {
            throw new AssertionError("after " + (long) seconds + " s: " + otherwise.get() + ". Budget " + budget
                    + (keepsOnlyPinned ? ", only for pinned entries " : " ") + partitions);
        }
    }
}
