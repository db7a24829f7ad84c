package io.aitta.partition.replica;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.raft.Status;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Set;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Removes expired keys by ordinary writes, if the partition's primary is on this node.
 * There is one sweeper for each node.
 *
 * <p>Clients have priority. Each partition has at most one removal in progress. The pause after it is a multiple of its
 * duration, so busy partitions get fewer removals. Only a few partitions have one at the same time. An expired key
 * already reads as missing, so a late removal only costs disk space.
 */
public final class ExpirySweeper extends AbstractBehavior<ExpirySweeper.Command> {
    public sealed interface Command {}

    private enum Look implements Command {
        INSTANCE
    }

    private record Responded(LocalReplica replica, long tookNanos, WriteReply response) implements Command {}

    private record PauseOver(LocalReplica replica) implements Command {}

    private static final int PARTITIONS_AT_ONCE = 4;
    /**
     * The pause after a removal, as a multiple of its duration. Removals then take at most a fifth of a partition's
     * time.
     */
    private static final int PAUSE_TIMES = 4;

    private static final Duration WRITE_LIMIT = Duration.ofSeconds(10);

    private final LocalReplicas replicas;
    private final PartitionAccess partitions;
    private final SweeperSettings settings;
    private final TimerScheduler<Command> timers;
    private final byte[] removal;
    /** Replicas with expired keys, in FIFO order. */
    private final Set<LocalReplica> waiting = new LinkedHashSet<>();

    private final Set<LocalReplica> inFlight = new HashSet<>();

    public static Behavior<Command> create(
            LocalReplicas replicas, PartitionAccess partitions, SweeperSettings settings) {
        return Behaviors.setup(context ->
                Behaviors.withTimers(timers -> new ExpirySweeper(context, timers, replicas, partitions, settings)));
    }

    private ExpirySweeper(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            LocalReplicas replicas,
            PartitionAccess partitions,
            SweeperSettings settings) {
        super(context);
        this.replicas = replicas;
        this.partitions = partitions;
        this.settings = settings;
        this.timers = timers;
        removal = Operations.removeExpired(settings.batchSize());
        timers.startTimerWithFixedDelay(Look.INSTANCE, settings.interval());
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Look.class, look -> onCheck())
                .onMessage(Responded.class, this::onResponded)
                .onMessage(PauseOver.class, this::onPauseOver)
                .build();
    }

    private Behavior<Command> onCheck() {
        for (var replica : replicas.all()) {
            check(replica);
        }
        beginNext();
        return this;
    }

    private void check(LocalReplica replica) {
        try {
            boolean isPausing = timers.isTimerActive(replica);
            if (isDue(replica) && !inFlight.contains(replica) && !isPausing) {
                waiting.add(replica);
            }
        } catch (StoreException failure) {
            // The exception is expected if the replica was removed during the check.
            if (replicas.get(replica.id()) == replica) {
                getContext()
                        .getLog()
                        .warn("Expired keys of {} were not removed: {}", replica.id(), failure.getMessage());
            }
        }
    }

    private boolean isDue(LocalReplica replica) {
        boolean isPrimary = replica.status()
                .filter(status -> status.role() == Status.Role.PRIMARY && status.serving())
                .isPresent();
        if (!isPrimary) {
            return false;
        }
        var next = replica.store().nextExpiryMillis();
        return next.isPresent() && next.getAsLong() <= partitions.nowMillis();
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
        long began = System.nanoTime();
        inFlight.add(replica);
        getContext()
                .pipeToSelf(
                        partitions.write(replica.id(), removal, Acknowledgement.QUORUM, began + WRITE_LIMIT.toNanos()),
                        (response, never) -> new Responded(replica, System.nanoTime() - began, response));
    }

    private Behavior<Command> onResponded(Responded responded) {
        var replica = responded.replica();
        inFlight.remove(replica);
        if (mayBeMore(responded)) {
            long pause = Math.max(settings.pause().toNanos(), PAUSE_TIMES * responded.tookNanos());
            timers.startSingleTimer(replica, new PauseOver(replica), Duration.ofNanos(pause));
        }
        beginNext();
        return this;
    }

    private Behavior<Command> onPauseOver(PauseOver over) {
        check(over.replica());
        beginNext();
        return this;
    }

    /** Whether more keys may have expired. If this guess is wrong, the next check corrects it. */
    private boolean mayBeMore(Responded responded) {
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
