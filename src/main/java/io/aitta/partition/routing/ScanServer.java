package io.aitta.partition.routing;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.node.config.CborMessage;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import java.time.Duration;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Receives the scans and counts that other nodes request from this node's replicas. {@link LocalScans} does the reading. */
public final class ScanServer {
    /** The actor's name under the user guardian; part of the protocol between nodes. */
    public static final String NAME = "scan-server";

    private static final Duration SWEEP = Duration.ofSeconds(1);

    public sealed interface Command {}

    /** The id of a snapshot. It includes the node that holds the snapshot. */
    record SnapshotId(NodeId node, long number) {
        /** Separates the node id from the number. Node ids cannot contain this character. */
        private static final char SEPARATOR = '/';

        static Optional<SnapshotId> parse(String text) {
            int separator = text.indexOf(SEPARATOR);
            try {
                return Optional.of(new SnapshotId(
                        new NodeId(text.substring(0, separator)), Long.parseLong(text.substring(separator + 1))));
            } catch (RuntimeException noId) {
                return Optional.empty();
            }
        }

        @Override
        public String toString() {
            return node.value() + SEPARATOR + number;
        }
    }

    /**
     * A request for one replica. It gets {@link NoSnapshot}, or the response that {@code PartitionAccess} gives its
     * caller.
     */
    sealed interface Request extends Command, CborMessage {
        PartitionId partition();

        ReadLevel level();

        /** Null if this node itself asks. */
        ActorRef<CborMessage> replyTo();

        /** The number of the snapshot to use; 0: take a new one, for which the replica must satisfy the level. */
        default long snapshot() {
            return 0;
        }
    }

    record Scan(PartitionId partition, ReadLevel level, ScanQuery query, long snapshot, ActorRef<CborMessage> replyTo)
            implements Request {}

    /** Asks for the changes up to a snapshot. */
    record ReadChanges(
            PartitionId partition,
            ReadLevel level,
            long after,
            int maxBytes,
            long snapshot,
            ActorRef<CborMessage> replyTo)
            implements Request {}

    record Count(PartitionId partition, ReadLevel level, KeySpan span, ActorRef<CborMessage> replyTo)
            implements Request {}

    /** The snapshot is no longer needed. */
    record Release(PartitionId partition, long snapshot) implements Command, CborMessage {}

    private enum Sweep implements Command {
        INSTANCE
    }

    /** The snapshot is closed, or no replica here may take a new one at this level. */
    record NoSnapshot() implements CborMessage {}

    private ScanServer() {}

    public static Behavior<Command> create(LocalScans scans) {
        return Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(Sweep.INSTANCE, SWEEP);
            return Behaviors.receive(Command.class)
                    .onMessage(Request.class, request -> {
                        scans.respond(request, request.replyTo()::tell);
                        return Behaviors.same();
                    })
                    .onMessage(Release.class, release -> {
                        scans.openScans().release(release.snapshot(), release.partition());
                        return Behaviors.same();
                    })
                    .onMessageEquals(Sweep.INSTANCE, () -> {
                        scans.openScans().endUnused();
                        return Behaviors.same();
                    })
                    .onSignal(PostStop.class, stop -> {
                        scans.openScans().endAll();
                        return Behaviors.same();
                    })
                    .build();
        });
    }
}
