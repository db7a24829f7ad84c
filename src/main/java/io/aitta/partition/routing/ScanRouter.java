package io.aitta.partition.routing;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.KeySpan;
import io.aitta.node.config.CborMessage;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.ChangesReply;
import io.aitta.partition.replica.PartitionAccess.CountReply;
import io.aitta.partition.replica.PartitionAccess.GetReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.partition.routing.ScanServer.SnapshotId;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Sends this node's scans and counts to its own replicas, or to the {@link ScanServer} of another node. All pages of a
 * scan come from one snapshot, which one node keeps. Only a relaxed scan may continue with a snapshot of another node.
 *
 * <p>A scan first tries the node that a read would be sent to. If there is none or it may not serve the scan, a read of
 * no keys finds a replica that is fresh enough, and renews its lease if necessary. That replica takes the snapshot.
 * Thread-safe.
 */
final class ScanRouter {
    /**
     * The maximum number of attempts. One fails only if its replica is lost, or may no longer serve the scan, right
     * after the read.
     */
    private static final int MAX_TRIES = 5;

    /** Creates the message for an attempt. */
    @FunctionalInterface
    private interface RequestFactory {
        ScanServer.Request create(long snapshot, ActorRef<CborMessage> replyTo);
    }

    private final NodeId self;
    private final LocalScans local;
    private final NodeRpcClient calls;
    private final PartitionAccess reads;
    private final ResponseWindow window;
    private final BiFunction<PartitionId, ReadLevel, Optional<NodeId>> likelyNode;

    /**
     * @param window limits the pages that are requested from other nodes at a time
     * @param likelyNode the other node that would probably serve a read; empty if it is this one, or not known
     */
    ScanRouter(
            NodeId self,
            LocalScans local,
            NodeRpcClient calls,
            PartitionAccess reads,
            ResponseWindow window,
            BiFunction<PartitionId, ReadLevel, Optional<NodeId>> likelyNode) {
        this.likelyNode = likelyNode;
        this.self = self;
        this.local = local;
        this.calls = calls;
        this.reads = reads;
        this.window = window;
    }

    /** See {@link PartitionAccess#scan}. */
    CompletionStage<ScanReply> scan(PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos) {
        RequestFactory requests =
                (snapshot, replyTo) -> new ScanServer.Scan(partition, level, query, snapshot, replyTo);
        return new Run(partition, level, deadlineNanos, requests)
                .begin(query.snapshot(), query.relaxed())
                .thenApply(ScanReply.class::cast);
    }

    /** See {@link PartitionAccess#count}. */
    CompletionStage<CountReply> count(PartitionId partition, KeySpan span, ReadLevel level, long deadlineNanos) {
        RequestFactory requests = (snapshot, replyTo) -> new ScanServer.Count(partition, level, span, replyTo);
        return new Run(partition, level, deadlineNanos, requests)
                .begin("", false)
                .thenApply(CountReply.class::cast);
    }

    /** See {@link PartitionAccess#changes}. */
    CompletionStage<ChangesReply> changes(
            PartitionId partition, long afterIndex, int maxBytes, String snapshot, long deadlineNanos) {
        RequestFactory requests = (number, replyTo) ->
                new ScanServer.ReadChanges(partition, ReadLevel.STRONG, afterIndex, maxBytes, number, replyTo);
        return new Run(partition, ReadLevel.STRONG, deadlineNanos, requests)
                .begin(snapshot, false)
                .thenApply(ChangesReply.class::cast);
    }

    /** See {@link PartitionAccess#release}. */
    void release(PartitionId partition, String snapshot) {
        SnapshotId.parse(snapshot).ifPresent(known -> {
            if (known.node().equals(self)) {
                local.openScans().release(known.number(), partition);
            } else {
                calls.tell(known.node(), ScanServer.NAME, new ScanServer.Release(partition, known.number()));
            }
        });
    }

    /** One page of a scan, or one count, in progress. */
    private final class Run {
        private final CompletableFuture<CborMessage> result = new CompletableFuture<>();
        private final PartitionId partition;
        private final long deadlineNanos;
        private final RequestFactory requests;
        private final ReadLevel level;

        Run(PartitionId partition, ReadLevel level, long deadlineNanos, RequestFactory requests) {
            this.partition = partition;
            this.level = level;
            this.deadlineNanos = deadlineNanos;
            this.requests = requests;
        }

        /**
         * Continues with the snapshot that {@code text} names. Takes a new one if the text is empty, or if the snapshot is closed
         * and the scan is relaxed.
         */
        CompletionStage<CborMessage> begin(String text, boolean relaxed) {
            if (text.isEmpty()) {
                takeSnapshot();
            } else {
                Runnable gone = () -> gone(text, relaxed);
                SnapshotId.parse(text).ifPresentOrElse(snapshot -> ask(snapshot.node(), snapshot.number(), gone), gone);
            }
            return result;
        }

        private void gone(String snapshot, boolean relaxed) {
            if (relaxed) {
                takeSnapshot();
            } else {
                reject(
                        ErrorReason.SCAN_EXPIRED,
                        "the snapshot for this scan of " + partition + " (" + snapshot
                                + ") is gone: it was not used for a while, or its node was lost; begin the scan again,"
                                + " or allow it to continue with newer data (relaxed)");
            }
        }

        private void takeSnapshot() {
            likelyNode
                    .apply(partition, level)
                    .ifPresentOrElse(node -> ask(node, 0, () -> findReplica(1)), () -> findReplica(1));
        }

        private void findReplica(int attempt) {
            if (attempt > MAX_TRIES) {
                reject(
                        ErrorReason.NO_PRIMARY,
                        "asked " + MAX_TRIES + " times without finding a replica of " + partition
                                + " that may serve the scan");
                return;
            }
            // With a very small staleness bound, a secondary may pass every probing read and be too stale again when it
            // takes the snapshot. So the last attempt goes to the primary.
            reads.get(partition, List.of(), attempt < MAX_TRIES ? level : ReadLevel.STRONG, deadlineNanos)
                    .thenAccept(response -> {
                        if (response instanceof GetReply.Found found) {
                            ask(found.node(), 0, () -> findReplica(attempt + 1));
                        } else {
                            result.complete((Rejection) response);
                        }
                    });
        }

        private void reject(ErrorReason reason, String message) {
            result.complete(new Rejection(reason, message));
        }

        /** @param noSnapshot runs if the node is lost, or neither has the snapshot nor may take it */
        private void ask(NodeId target, long snapshot, Runnable noSnapshot) {
            long nanos = deadlineNanos - System.nanoTime();
            Consumer<CborMessage> then = reply -> {
                if (!(reply instanceof ScanServer.NoSnapshot)) {
                    result.complete(reply);
                } else if (deadlineNanos - System.nanoTime() <= 0) {
                    reject(ErrorReason.NO_PRIMARY, "node " + target + " did not respond in time");
                } else {
                    noSnapshot.run();
                }
            };
            if (nanos <= 0) {
                reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the work was begun");
            } else if (target.equals(self)) {
                local.respond(requests.create(snapshot, null), then);
            } else {
                window.acquire(
                        SizeLimits.MESSAGE,
                        deadlineNanos,
                        () -> askRemote(target, snapshot, then),
                        () -> result.complete(ResponseWindow.EXPIRED));
            }
        }

        private void askRemote(NodeId target, long snapshot, Consumer<CborMessage> then) {
            var timeout = Duration.ofNanos(Math.max(1, deadlineNanos - System.nanoTime()));
            calls.<CborMessage>ask(target, ScanServer.NAME, timeout, replyTo -> requests.create(snapshot, replyTo))
                    .thenAccept(reply -> {
                        window.release(SizeLimits.MESSAGE);
                        then.accept(reply.orElseGet(ScanServer.NoSnapshot::new));
                    });
        }
    }
}
