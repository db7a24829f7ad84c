package io.aitta.partition;

import io.aitta.config.CborMessage;
import io.aitta.core.PartitionId;
import io.aitta.proto.record.v1.ReplicaMark;
import io.aitta.store.ReplicaStore;
import io.aitta.store.StoreException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * Sends full copies of this node's replicas to other nodes. The receiver requests one chunk at a time, which provides
 * back-pressure, and {@link CopyLimits} limits the bandwidth. A copy is closed when no more chunks are requested for a while.
 * Runs on the dispatcher for bulk work, because it reads the store.
 */
public final class SnapshotServer extends AbstractBehavior<SnapshotServer.Command> {
    /** The actor's name under the user guardian; part of the protocol between nodes. */
    public static final String NAME = "snapshot-server";

    private static final int CHUNK_BYTES = 256 << 10;
    private static final Duration IDLE_LIMIT = Duration.ofSeconds(30);

    public sealed interface Command {}

    /**
     * @param copy number of the copy, which the receiver has chosen
     * @param afterRow last row of the last {@link Chunk}; null: begin the copy
     */
    record Pull(PartitionId partition, long copy, byte[] afterRow, ActorRef<Reply> replyTo)
            implements Command, CborMessage {}

    /** The receiver needs the copy no more. In case this is lost, a timer sends it too after {@link #IDLE_LIMIT}. */
    record GiveUp(long copy) implements Command, CborMessage {}

    /** A chunk may be sent now. */
    private record Send(long copy, Chunk chunk) implements Command {}

    sealed interface Reply extends CborMessage {}

    /** @param totalBytes approximate size of the full copy */
    record Chunk(ReplicaMark mark, ReplicaStore.Chunk rows, long totalBytes) implements Reply {}

    /** No copy is possible now. The receiver should try again later, perhaps with another node. */
    record NotNow(String reason) implements Reply {}

    private static final class Open {
        final ReplicaStore.View snapshot;
        final long totalBytes;
        /** Where the receiver waits for the next chunk. */
        ActorRef<Reply> receiver;

        Open(ReplicaStore store) {
            this.totalBytes = store.copyBytes();
            this.snapshot = store.view();
        }
    }

    private final LocalReplicas replicas;
    private final CopyLimits limits;
    private final TimerScheduler<Command> timers;
    private final Map<Long, Open> open = new HashMap<>();

    public static Behavior<Command> create(LocalReplicas replicas, CopyLimits limits) {
        return Behaviors.setup(
                context -> Behaviors.withTimers(timers -> new SnapshotServer(context, timers, replicas, limits)));
    }

    private SnapshotServer(
            ActorContext<Command> context, TimerScheduler<Command> timers, LocalReplicas replicas, CopyLimits limits) {
        super(context);
        this.replicas = replicas;
        this.limits = limits;
        this.timers = timers;
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Pull.class, this::onPull)
                .onMessage(Send.class, this::onSend)
                .onMessage(GiveUp.class, this::onGiveUp)
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    private Behavior<Command> onPull(Pull pull) {
        try {
            var refusal = open.containsKey(pull.copy()) ? Optional.<String>empty() : begin(pull);
            if (refusal.isPresent()) {
                pull.replyTo().tell(new NotNow(refusal.get()));
            } else {
                send(pull, open.get(pull.copy()));
            }
        } catch (StoreException e) {
            getContext().getLog().warn("Copying {} failed", pull.partition(), e);
            close(pull.copy());
            pull.replyTo().tell(new NotNow("the store failed: " + e.getMessage()));
        }
        return this;
    }

    /** @return why no copy can be begun; empty if it was */
    private Optional<String> begin(Pull pull) {
        var replica = replicas.get(pull.partition());
        if (pull.afterRow() != null) {
            return Optional.of("the copy was closed");
        }
        if (replica == null) {
            return Optional.of("there is no replica of " + pull.partition() + " here");
        }
        if (open.size() >= limits.copiesAtOnce()) {
            return Optional.of(limits.copiesAtOnce() + " copies are being made already (aitta.replica.copies-at-once)");
        }
        open.put(pull.copy(), new Open(replica.store()));
        return Optional.empty();
    }

    private void send(Pull pull, Open copy) {
        timers.startSingleTimer(new GiveUp(pull.copy()), IDLE_LIMIT);
        copy.receiver = pull.replyTo();
        if (timers.isTimerActive(pull.copy())) {
            // The chunk was requested again before it was sent.
            return;
        }
        var rows = copy.snapshot.next(pull.afterRow(), CHUNK_BYTES);
        var chunk = new Chunk(copy.snapshot.mark(), rows, copy.totalBytes);
        long wait =
                limits.sending.nanosBefore(rows.rows().length, replicas.clock().nanos());
        if (wait > 0) {
            timers.startSingleTimer(pull.copy(), new Send(pull.copy(), chunk), Duration.ofNanos(wait));
        } else {
            copy.receiver.tell(chunk);
        }
    }

    private Behavior<Command> onSend(Send send) {
        open.get(send.copy()).receiver.tell(send.chunk());
        return this;
    }

    private void close(long copy) {
        timers.cancel(copy);
        timers.cancel(new GiveUp(copy));
        var found = open.remove(copy);
        if (found != null) {
            found.snapshot.close();
        }
    }

    private Behavior<Command> onGiveUp(GiveUp giveUp) {
        close(giveUp.copy());
        return this;
    }

    private Behavior<Command> onPostStop() {
        open.values().forEach(found -> found.snapshot.close());
        open.clear();
        return this;
    }
}
