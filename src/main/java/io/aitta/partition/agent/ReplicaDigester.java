package io.aitta.partition.agent;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Exceptions;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.partition.agent.Digest.State;
import io.aitta.partition.agent.NodeAgent.GetDigest;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.raft.Command.Data;
import io.aitta.raft.Entry;
import io.aitta.storage.rocksdb.ContentDigest;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Computes digests of this node's replicas, to compare them with those of other nodes. Each replica is read as it was
 * right after the log entry with the comparison's marker, while it continues to work.
 *
 * <p>A comparison checks each entry of its partition for the marker, for at most one minute. One replica is read at a
 * time, within the bandwidth of {@link SnapshotLimits}. Results are kept for five minutes after the last request for
 * them. Runs on the dispatcher for bulk work, because it reads the store.
 */
final class ReplicaDigester extends AbstractBehavior<ReplicaDigester.Command> {
    /**
     * The maximum number of replicas that wait for their marker or are being read. Each has a snapshot, which may delay
     * the removal of files.
     */
    static final int MAX_IN_PROGRESS = 64;

    private static final int MAX_KEPT = 1_024;
    private static final int BYTES_AT_ONCE = 1 << 20;
    private static final Duration MARKER_LIMIT = Duration.ofSeconds(60);
    private static final Duration KEPT = Duration.ofMinutes(5);
    private static final Duration TIDY = Duration.ofSeconds(5);

    sealed interface Command permits GetDigest, Taken, NotTaken, Signal {}

    private record Key(PartitionId partition, String comparison) {}

    private record Taken(Key key, ReplicaStore.View snapshot) implements Command {}

    private record NotTaken(Key key, String why) implements Command {}

    private enum Signal implements Command {
        READ_ON,
        TIDY
    }

    private static final class Run {
        final Key key;
        final long begunNanos = System.nanoTime();
        final ContentDigest digest = new ContentDigest();
        final CompletableFuture<Void> ended = new CompletableFuture<>();
        long askedNanos = begunNanos;
        Runnable stopWaiting = () -> {};
        /** The snapshot to read; null before the marker was applied, and after reading. */
        ReplicaStore.@Nullable View snapshot;

        volatile Digest now = new Digest(State.WAITING, 0, 0, null, "");

        Run(Key key) {
            this.key = key;
        }

        boolean isOver() {
            return ended.isDone();
        }
    }

    private final LocalReplicas replicas;
    private final SnapshotLimits limits;
    private final TimerScheduler<Command> timers;
    /** The comparisons that are in progress or whose results are still kept, the oldest first. */
    private final Map<Key, Run> runs = new LinkedHashMap<>();

    private final Deque<Run> toRead = new ArrayDeque<>();

    static Behavior<Command> create(LocalReplicas replicas, SnapshotLimits limits) {
        return Behaviors.setup(
                context -> Behaviors.withTimers(timers -> new ReplicaDigester(context, timers, replicas, limits)));
    }

    private ReplicaDigester(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            LocalReplicas replicas,
            SnapshotLimits limits) {
        super(context);
        this.replicas = replicas;
        this.limits = limits;
        this.timers = timers;
        timers.startTimerWithFixedDelay(Signal.TIDY, TIDY);
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(GetDigest.class, this::onAsk)
                .onMessage(Taken.class, this::onTaken)
                .onMessage(NotTaken.class, this::onNotTaken)
                .onMessageEquals(Signal.READ_ON, this::onReadOn)
                .onMessageEquals(Signal.TIDY, this::onTidy)
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    private Behavior<Command> onAsk(GetDigest ask) {
        var key = new Key(ask.partition(), ask.comparison());
        var run = runs.get(key);
        if (run == null && !ask.begin()) {
            ask.replyTo().tell(Digest.failed("it was not told to take part in this comparison"));
        } else if (run == null) {
            ask.replyTo().tell(begin(key));
        } else {
            run.askedNanos = System.nanoTime();
            NodeAgent.whenResponded(
                    ask.begin() ? List.of() : List.of(run.ended),
                    ask.limitMillis(),
                    () -> ask.replyTo().tell(run.now));
        }
        return this;
    }

    private Digest begin(Key key) {
        var replica = replicas.get(key.partition());
        if (replica == null) {
            return Digest.failed("it is not there");
        }
        if (replica.status().isEmpty()) {
            return Digest.failed("it has not been recovered, or has failed");
        }
        if (runs.values().stream().filter(run -> !run.isOver()).count() >= MAX_IN_PROGRESS) {
            return Digest.failed("its node takes part in " + MAX_IN_PROGRESS + " comparisons already; try again later");
        }
        var run = new Run(key);
        var marker = Digest.markerName(key.comparison());
        var self = getContext().getSelf();
        var markerListener = new Consumer<Entry>() {
            @Override
            public void accept(Entry entry) {
                if (entry.command() instanceof Data data
                        && EffectsCodec.decode(data.batch()).getMarkersList().contains(marker)) {
                    replica.appliedListeners().remove(this);
                    self.tell(takeSnapshot(key, replica));
                }
            }
        };
        run.stopWaiting = () -> replica.appliedListeners().remove(markerListener);
        replica.appliedListeners().add(markerListener);
        runs.put(key, run);
        return run.now;
    }

    /**
     * Takes the snapshot, on the thread that applies entries. A failure of the store only fails the comparison here;
     * the replica itself notices the failure when it applies its next entry.
     */
    private static Command takeSnapshot(Key key, LocalReplica replica) {
        try {
            return new Taken(key, replica.store().view());
        } catch (StoreException failure) {
            return new NotTaken(key, Exceptions.messageOf(failure));
        }
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    private Behavior<Command> onTaken(Taken taken) {
        var run = runs.get(taken.key());
        if (run == null || run.isOver()) {
            taken.snapshot().close();
            return this;
        }
        var applyState = taken.snapshot().applyState();
        run.snapshot = taken.snapshot();
        run.now = new Digest(State.READING, applyState.getAppliedIndex(), applyState.getAppliedTerm(), null, "");
        toRead.add(run);
        if (toRead.size() == 1) {
            getContext().getSelf().tell(Signal.READ_ON);
        }
        return this;
    }

    private Behavior<Command> onNotTaken(NotTaken notTaken) {
        var run = runs.get(notTaken.key());
        if (run != null) {
            end(run, Digest.failed(notTaken.why()));
        }
        return this;
    }

    private Behavior<Command> onReadOn() {
        var run = toRead.peek();
        if (run == null) {
            return this;
        }
        long before = run.digest.bytes();
        boolean more = !run.isOver() && read(run);
        if (!more) {
            toRead.poll();
        }
        if (!toRead.isEmpty()) {
            long pause = limits.comparing().nanosAfter((int) (run.digest.bytes() - before), System.nanoTime());
            if (pause > 0) {
                timers.startSingleTimer(Signal.READ_ON, Signal.READ_ON, Duration.ofNanos(pause));
            } else {
                getContext().getSelf().tell(Signal.READ_ON);
            }
        }
        return this;
    }

    private boolean read(Run run) {
        var snapshot = requireNonNull(run.snapshot);
        try {
            if (snapshot.readInto(run.digest, BYTES_AT_ONCE)) {
                return true;
            }
            var content = run.digest.of(snapshot.applyState());
            end(run, new Digest(State.DONE, run.now.index(), run.now.term(), content, ""));
        } catch (StoreException failure) {
            getContext().getLog().warn("Reading {} to compare it failed", run.key.partition(), failure);
            end(run, Digest.failed(Exceptions.messageOf(failure)));
        }
        return false;
    }

    private void end(Run run, Digest digest) {
        run.now = digest;
        run.stopWaiting.run();
        if (run.snapshot != null) {
            run.snapshot.close();
            run.snapshot = null;
        }
        run.ended.complete(null);
    }

    // ---- cleanup ------------------------------------------------------------------------------------------------

    private Behavior<Command> onTidy() {
        long now = System.nanoTime();
        for (Run run : List.copyOf(runs.values())) {
            if (run.now.state() == State.WAITING && now - run.begunNanos > MARKER_LIMIT.toNanos()) {
                end(
                        run,
                        Digest.failed(
                                "it has not applied the marker of the comparison within " + MARKER_LIMIT.toSeconds()
                                        + " s: it lags too far behind, or has installed a snapshot"));
            }
            if (now - run.askedNanos > KEPT.toNanos() || run.isOver() && runs.size() > MAX_KEPT) {
                end(run, Digest.failed("nobody asked for the result any more"));
                runs.remove(run.key);
            }
        }
        return this;
    }

    private Behavior<Command> onPostStop() {
        runs.values().forEach(run -> end(run, Digest.failed("its node is stopping")));
        return this;
    }
}
