package io.aitta.partition.replica.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaActor;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.partition.replica.flow.StuckReplicas;
import io.aitta.platform.internals.RestartablePersistentActor;
import io.aitta.storage.journal.Binlogs;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.apache.pekko.actor.Props;
import org.apache.pekko.cluster.sharding.ShardRegion;
import org.apache.pekko.persistence.SaveSnapshotFailure;
import org.apache.pekko.persistence.SaveSnapshotSuccess;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.util.control.NonFatal;

/**
 * Creates the actors of a node's replicas. Each is an entity of Cluster Sharding, and the event-sourced actor of one binlog.
 * It is an {@link AbsentReplica} until the partition's replica may start, and then runs the {@link Replica}.
 */
public final class ReplicaActors {
    private static final Logger LOG = LoggerFactory.getLogger(ReplicaActors.class);

    private final NodeId node;
    private final Binlogs binlogs;
    private final StuckReplicas stuck;
    private final LongSupplier executionNanos;
    private final Predicate<PartitionId> mayBegin;
    private final BiFunction<PartitionId, ReplicaActor, AbsentReplica> absents;
    private final BiFunction<PartitionId, ReplicaActor, Replica> replicas;

    ReplicaActors(
            NodeId node,
            Binlogs binlogs,
            StuckReplicas stuck,
            LongSupplier executionNanos,
            Predicate<PartitionId> mayBegin,
            BiFunction<PartitionId, ReplicaActor, AbsentReplica> absents,
            BiFunction<PartitionId, ReplicaActor, Replica> replicas) {
        this.node = node;
        this.binlogs = binlogs;
        this.stuck = stuck;
        this.executionNanos = executionNanos;
        this.mayBegin = mayBegin;
        this.absents = absents;
        this.replicas = replicas;
    }

    /** The name that a partition's actor must have. Cluster Sharding derives the same from the persistence id. */
    public String nameOf(PartitionId partition) {
        return URLEncoder.encode(ReplicaLog.persistenceId(node, partition), UTF_8);
    }

    /**
     * The actor's parent must restart it after an exception, and gets its {@link ShardRegion.Passivate}.
     *
     * @param onCreated called for each incarnation
     */
    public Props props(Runnable onCreated) {
        return Props.create(Entity.class, () -> {
                    onCreated.run();
                    return new Entity();
                })
                .withDispatcher(Replica.DISPATCHER);
    }

    /** Restarts the actor, because an incarnation can recover only once. It carries the replica to the next one. */
    private static final class LogFailure extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final transient Replica replica;

        LogFailure(PartitionId id, Replica replica, Throwable cause) {
            super("The log of " + id + " has failed: " + cause.getMessage(), cause);
            this.replica = replica;
        }
    }

    /** An inner class, because Pekko's constructor asks for the journal's plugin before this class has set its fields. */
    private final class Entity extends RestartablePersistentActor implements ReplicaActor {
        private final String persistenceId = idInName();
        private final PartitionId id;

        // Exactly one of these two is null.
        private @Nullable AbsentReplica absent;
        private @Nullable Replica replica;

        /** Null until the recovery begins. */
        private @Nullable Replay replay;
        /** Null unless a write is in progress. */
        private @Nullable Consumer<@Nullable Throwable> whenWritten;
        /** Null unless a checkpoint is being saved. */
        private @Nullable Consumer<@Nullable Throwable> whenSaved;

        Entity() {
            super(Replica.Command.class);
            String prefix = ReplicaLog.persistenceIdPrefix(node);
            if (!persistenceId.startsWith(prefix)) {
                throw new IllegalStateException("replica " + persistenceId + " was sent to node " + node);
            }
            id = PartitionId.parse(persistenceId.substring(prefix.length()));
        }

        private String idInName() {
            return URLDecoder.decode(self().path().name(), UTF_8);
        }

        @Override
        public String persistenceId() {
            return persistenceId;
        }

        @Override
        public String journalPluginId() {
            return binlogs.pluginsOf(idInName()).journal();
        }

        @Override
        public String snapshotPluginId() {
            return binlogs.pluginsOf(persistenceId).snapshotStore();
        }

        @Override
        protected void onStart(@Nullable Throwable restartedFor) {
            if (restartedFor instanceof LogFailure failure) {
                replica = failure.replica;
                replica.continueIn(this);
            } else {
                absent = absents.apply(id, this);
                aroundMessage(() -> onMessage(Replica.Signal.WAKE));
            }
        }

        @Override
        protected void onMessage(Object message) {
            if (message instanceof Replica.Command command) {
                onCommand(command);
            } else if (whenSaved != null && message instanceof SaveSnapshotSuccess saved) {
                onSaved(saved.metadata().sequenceNr(), null);
            } else if (whenSaved != null && message instanceof SaveSnapshotFailure failed) {
                onSaved(failed.metadata().sequenceNr(), failed.cause());
            }
        }

        private void onCommand(Replica.Command command) {
            if (absent == null) {
                requireNonNull(replica).handle(command);
            } else if (command == Replica.Signal.WAKE && mayBegin.test(id)) {
                replica = replicas.apply(id, this);
                var waiting = absent.end();
                absent = null;
                waiting.forEach(replica::handle);
            } else {
                absent.handle(command);
            }
        }

        @Override
        protected void aroundMessage(Runnable handler) {
            try {
                stuck.watch(id, executionNanos, handler);
            } catch (Throwable failure) {
                if (!NonFatal.apply(failure)) {
                    throw failure;
                }
                if (recoversFrom(failure)) {
                    throw new LogFailure(id, requireNonNull(replica), failure);
                }
                // ReplicaHost starts another actor.
                LOG.error("The replica of {} has failed", id, failure);
                getContext().stop(self());
            }
        }

        private boolean recoversFrom(Throwable failure) {
            try {
                return replica != null && replica.onFailure(failure) && mayRestart();
            } catch (RuntimeException again) {
                failure.addSuppressed(again);
                return false;
            }
        }

        @Override
        public void preRestart(Throwable reason, Optional<Object> message) {
            if (!(reason instanceof LogFailure)) {
                postStop();
            }
        }

        @Override
        public void postStop() {
            if (replica != null) {
                replica.onStopped();
            } else if (absent != null) {
                absent.onStopped();
            }
        }

        @Override
        public void passivate() {
            getContext().getParent().tell(new ShardRegion.Passivate(Replica.Signal.STOP), self());
        }

        // ---- the journal ----------------------------------------------------------------------------------------

        @Override
        public void replay(Replay to) {
            replay = to;
            recover();
        }

        @Override
        protected void onReplayed(Object payload, boolean isSnapshot) {
            if (isSnapshot) {
                requireNonNull(replay).checkpoint((byte[]) payload);
            } else {
                requireNonNull(replay).event((byte[]) payload);
            }
        }

        @Override
        protected void onRecovered(@Nullable Throwable failure) {
            requireNonNull(replay).end(failure);
        }

        @Override
        public void write(List<byte[]> events, Consumer<@Nullable Throwable> whenDone) {
            whenWritten = whenDone;
            byte[] last = events.get(events.size() - 1);
            if (events.size() == 1) {
                // Saves the conversion to a Scala vector.
                persistAsync(last, event -> onWritten(null));
                return;
            }
            persistAllAsync(events, event -> {
                if (event == last) {
                    onWritten(null);
                }
            });
        }

        @Override
        protected void onWriteFailed(Throwable failure) {
            onWritten(failure);
        }

        private void onWritten(@Nullable Throwable failure) {
            var waiting = whenWritten;
            whenWritten = null;
            if (waiting != null) {
                onCommand(new Replica.Task(() -> waiting.accept(failure)));
            }
        }

        @Override
        public void saveCheckpoint(long row, byte[] checkpoint, Consumer<@Nullable Throwable> whenDone) {
            // The next recovery replays the rows after lastSequenceNr().
            Invariant.check(row == lastSequenceNr(), "a checkpoint of row %d after row %d", row, lastSequenceNr());
            whenSaved = whenDone;
            saveSnapshot(checkpoint);
        }

        /** Ignores the response to a checkpoint of an earlier incarnation. */
        private void onSaved(long row, @Nullable Throwable failure) {
            var waiting = requireNonNull(whenSaved);
            if (row == lastSequenceNr()) {
                whenSaved = null;
                onCommand(new Replica.Task(() -> waiting.accept(failure)));
            }
        }
    }
}
