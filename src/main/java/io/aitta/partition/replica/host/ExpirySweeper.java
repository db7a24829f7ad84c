package io.aitta.partition.replica.host;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.RowReader;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.cold.IoThreads;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.raft.Status;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Removes expired keys by ordinary writes, if the partition's primary is on this node, and measures how late that is
 * ({@code ReplicaGauges.expiryLagMillis}). There is one sweeper for each node.
 *
 * <p>The sweeper makes removal timely, even in a partition that gets no writes. A partition has one removal write in
 * progress at a time, until no expired key is left. These writes alternate with the clients' writes in the partition's
 * queue. The sweeper need not outrun the clients: {@link io.aitta.kv.Evaluator} makes their writes remove more expired
 * keys than they add.
 *
 * <p>A removal also deletes old request ids. The primary decides by its monotonic clock when they are due, so a partition that has
 * any gets a removal at every {@link #REQUEST_IDS_INTERVAL}.
 */
public final class ExpirySweeper extends AbstractBehavior<ExpirySweeper.Command> {
    public sealed interface Command {}

    private enum Check implements Command {
        INSTANCE
    }

    private enum CheckRequestIds implements Command {
        INSTANCE
    }

    private record Responded(LocalReplica replica, long beganMillis, WriteReply response) implements Command {}

    /**
     * @param nextMillis the earliest expiry time of the replica's keys, in Unix milliseconds; null if the search has
     *     failed
     */
    private record Searched(
            LocalReplica replica,
            long dueMillis,
            @Nullable Long nextMillis,
            @Nullable Throwable failure) implements Command {}

    private static final int PARTITIONS_AT_ONCE = 4;
    private static final Duration REQUEST_IDS_INTERVAL = Duration.ofMillis(RequestRows.WINDOW_MILLIS / 10);
    private static final Duration WRITE_LIMIT = Duration.ofSeconds(10);

    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final ColdReads coldReads;
    private final PartitionAccess partitions;
    private final byte[] removal;
    /** Replicas with expired keys, in FIFO order. */
    private final Set<LocalReplica> waiting = new LinkedHashSet<>();

    private final Set<LocalReplica> inFlight = new HashSet<>();

    // No replica needs another check until LocalReplicas.changes() differs from checkedChanges, or the time reaches
    // earliestExpiryMillis.
    private long checkedChanges = -1;
    private long earliestExpiryMillis;

    /** The time at the last check. If the time has stepped back since, so must the logs. */
    private long checkedMillis;

    /** Replicas whose expiry index an I/O thread is searching. */
    private final Set<LocalReplica> searching = new HashSet<>();

    public static Behavior<Command> create(
            LocalReplicas replicas,
            NodeClock clock,
            ColdReads coldReads,
            PartitionAccess partitions,
            SweeperSettings settings) {
        return Behaviors.setup(context -> Behaviors.withTimers(
                timers -> new ExpirySweeper(context, timers, replicas, clock, coldReads, partitions, settings)));
    }

    private ExpirySweeper(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            LocalReplicas replicas,
            NodeClock clock,
            ColdReads coldReads,
            PartitionAccess partitions,
            SweeperSettings settings) {
        super(context);
        this.replicas = replicas;
        this.clock = clock;
        this.coldReads = coldReads;
        this.partitions = partitions;
        removal = Operations.removeExpired(settings.batchSize());
        timers.startTimerWithFixedDelay(Check.INSTANCE, settings.interval());
        timers.startTimerWithFixedDelay(CheckRequestIds.INSTANCE, REQUEST_IDS_INTERVAL);
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Check.class, tick -> onCheck())
                .onMessage(CheckRequestIds.class, tick -> onCheckRequestIds())
                .onMessage(Responded.class, this::onResponded)
                .onMessage(Searched.class, this::onSearched)
                .build();
    }

    private Behavior<Command> onCheck() {
        long changes = replicas.changes();
        long beforeMillis = checkedMillis;
        checkedMillis = partitions.nowMillis();
        if (changes == checkedChanges && checkedMillis < earliestExpiryMillis && checkedMillis >= beforeMillis) {
            return this;
        }
        checkedChanges = changes;
        earliestExpiryMillis = Long.MAX_VALUE;
        for (var replica : replicas.all()) {
            check(replica, partitions.nowMillis());
        }
        beginNext();
        return this;
    }

    private Behavior<Command> onCheckRequestIds() {
        for (var replica : replicas.all()) {
            if (isServingPrimary(replica)
                    && replica.acceptsWrites()
                    && !inFlight.contains(replica)
                    && replica.store().applyState().hasRequestWindows()) {
                waiting.add(replica);
            }
        }
        beginNext();
        return this;
    }

    /** Queues the replica for a removal if it has keys that expired at {@code dueMillis} or earlier. */
    private void check(LocalReplica replica, long dueMillis) {
        if (searching.contains(replica)) {
            return;
        }
        if (!replica.acceptsWrites()) {
            // The partition is sealed or being loaded. That ends with a topology change, which does not count as a
            // change of any replica. So force the next check, which would otherwise be skipped on an idle node.
            earliestExpiryMillis = 0;
            replica.gauges().setExpiryLagMillis(0);
            return;
        }
        try {
            queueIfDue(replica, coldReads.withoutWaiting(() -> nextExpiryMillis(replica)), dueMillis);
        } catch (RowReader.NotCached cold) {
            searching.add(replica);
            var search = CompletableFuture.supplyAsync(
                    () -> nextExpiryMillis(replica), coldReads.executor(IoThreads.Priority.BACKGROUND));
            getContext().pipeToSelf(search, (next, failure) -> new Searched(replica, dueMillis, next, failure));
        } catch (StoreException failure) {
            warnUnlessRemoved(replica, failure);
        }
    }

    private Behavior<Command> onSearched(Searched searched) {
        searching.remove(searched.replica());
        // The checks have skipped the replica during the search, so the next check must look at all replicas.
        checkedChanges = -1;
        if (searched.failure() == null) {
            queueIfDue(searched.replica(), requireNonNull(searched.nextMillis()), searched.dueMillis());
            beginNext();
        } else {
            warnUnlessRemoved(searched.replica(), searched.failure());
        }
        return this;
    }

    private void queueIfDue(LocalReplica replica, long nextMillis, long dueMillis) {
        earliestExpiryMillis = Math.min(earliestExpiryMillis, nextMillis);
        replica.gauges().setExpiryLagMillis(Math.max(0, partitions.nowMillis() - nextMillis));
        if ((nextMillis <= dueMillis || mustStepBack(replica, dueMillis)) && !inFlight.contains(replica)) {
            waiting.add(replica);
        }
    }

    /** Whether the log's time was wrong. It steps back with the first entry after the removal of all that has expired by it. */
    private static boolean mustStepBack(LocalReplica replica, long nowMillis) {
        return replica.store().applyState().getTimestampMillis() - nowMillis > Evaluator.MAX_AHEAD_MILLIS
                && replica.isPrimary()
                && !replica.id().isCoordinator();
    }

    /** A failure is expected if the replica was removed during the check. */
    private void warnUnlessRemoved(LocalReplica replica, Throwable failure) {
        earliestExpiryMillis = 0;
        if (replicas.get(replica.id()) == replica) {
            getContext().getLog().warn("Expired keys of {} were not removed: {}", replica.id(), failure.getMessage());
        }
    }

    /**
     * The earliest expiry time of the replica's keys, in Unix milliseconds. {@link Long#MAX_VALUE} if no key will
     * expire, or if the replica is not a serving primary and so removes no keys.
     */
    private static long nextExpiryMillis(LocalReplica replica) {
        return isServingPrimary(replica) ? replica.store().nextExpiryMillis().orElse(Long.MAX_VALUE) : Long.MAX_VALUE;
    }

    private static boolean isServingPrimary(LocalReplica replica) {
        return replica.status()
                .filter(status -> status.role() == Status.Role.PRIMARY && status.serving())
                .isPresent();
    }

    private void beginNext() {
        var first = waiting.iterator();
        while (inFlight.size() < PARTITIONS_AT_ONCE && first.hasNext()) {
            var replica = first.next();
            first.remove();
            begin(replica);
        }
    }

    private void begin(LocalReplica replica) {
        long beganMillis = partitions.nowMillis();
        long deadlineNanos = clock.nanos() + WRITE_LIMIT.toNanos();
        inFlight.add(replica);
        getContext()
                .pipeToSelf(
                        partitions.write(replica.id(), removal, Acknowledgement.QUORUM, deadlineNanos),
                        (response, never) -> new Responded(replica, beganMillis, response));
    }

    private Behavior<Command> onResponded(Responded responded) {
        var replica = responded.replica();
        inFlight.remove(replica);
        if (hasProgressed(responded)) {
            // Keys that have expired meanwhile wait for the next check, or a steady trickle would cause many small
            // writes.
            check(replica, responded.beganMillis());
        }
        beginNext();
        return this;
    }

    private boolean hasProgressed(Responded responded) {
        if (!(responded.response() instanceof WriteReply.Done done)) {
            getContext()
                    .getLog()
                    .debug(
                            "Removing expired keys of {} did not succeed: {}",
                            responded.replica().id(),
                            responded.response());
            return false;
        }
        try {
            return Outcome.parseFrom(done.outcome()).getRemoveExpired().getLookedAt() > 0;
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException(
                    "an outcome of " + responded.replica().id() + " does not decode", e);
        }
    }
}
