package io.aitta.partition.route;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.kv.KeySpan;
import io.aitta.partition.LocalReplicas;
import io.aitta.partition.PartitionAccess;
import io.aitta.partition.PartitionAccess.ChangesAnswer;
import io.aitta.partition.PartitionAccess.CountAnswer;
import io.aitta.partition.PartitionAccess.ReadAnswer;
import io.aitta.partition.PartitionAccess.ReadLevel;
import io.aitta.partition.PartitionAccess.Reason;
import io.aitta.partition.PartitionAccess.Refusal;
import io.aitta.partition.PartitionAccess.ScanAnswer;
import io.aitta.partition.PartitionAccess.ScanQuery;
import io.aitta.partition.Placements;
import io.aitta.partition.peer.NodeCalls;
import io.aitta.partition.route.ScanServer.Reply;
import io.aitta.partition.route.ScanServer.SnapshotId;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Sends this node's scans and counts to its own replicas, or to the {@link ScanServer} of another node. All pages of a scan come
 * from one snapshot, which one node keeps. Only a relaxed scan may continue with a snapshot of another node. Thread-safe.
 */
final class ScanRouter {
    /** The maximum number of attempts. Each new one follows a new search for the primary, so few are needed. */
    private static final int MAX_TRIES = 5;

    /** Creates the message for an attempt. */
    @FunctionalInterface
    private interface RequestFactory {
        ScanServer.Request create(ReadLevel level, long snapshot, ActorRef<Reply> replyTo);
    }

    private final NodeId self;
    private final LocalReplicas replicas;
    private final LocalScans local;
    private final NodeCalls calls;
    private final Placements placements;
    private final PartitionAccess reads;

    /** @param reads used to renew the lease of a primary */
    ScanRouter(
            NodeId self,
            LocalReplicas replicas,
            LocalScans local,
            NodeCalls calls,
            Placements placements,
            PartitionAccess reads) {
        this.self = self;
        this.replicas = replicas;
        this.local = local;
        this.calls = calls;
        this.placements = placements;
        this.reads = reads;
    }

    /** See {@link PartitionAccess#scan}. */
    CompletionStage<ScanAnswer> scan(PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos) {
        var run = new Run(
                partition,
                level,
                deadlineNanos,
                (asked, snapshot, replyTo) -> new ScanServer.Scan(partition, asked, query, snapshot, replyTo));
        run.begin(query.snapshot(), query.relaxed());
        return run.result.thenApply(
                reply -> reply instanceof ScanServer.Rows rows ? rows.page() : new ScanAnswer.Refused(refusal(reply)));
    }

    /** See {@link PartitionAccess#count}. */
    CompletionStage<CountAnswer> count(PartitionId partition, KeySpan span, ReadLevel level, long deadlineNanos) {
        var run = new Run(
                partition,
                level,
                deadlineNanos,
                (asked, snapshot, replyTo) -> new ScanServer.Count(partition, asked, span, replyTo));
        run.begin();
        return run.result.thenApply(reply -> reply instanceof ScanServer.Counted counted
                ? counted.count()
                : new CountAnswer.Refused(refusal(reply)));
    }

    /** See {@link PartitionAccess#changes}. */
    CompletionStage<ChangesAnswer> changes(
            PartitionId partition, long afterIndex, int maxBytes, String snapshot, long deadlineNanos) {
        var run = new Run(
                partition,
                ReadLevel.STRONG,
                deadlineNanos,
                (asked, number, replyTo) ->
                        new ScanServer.ReadChanges(partition, asked, afterIndex, maxBytes, number, replyTo));
        run.begin(snapshot, false);
        return run.result.thenApply(reply -> reply instanceof ScanServer.ChangedRows changed
                ? changed.page().<ChangesAnswer>map(page -> page).orElse(ChangesAnswer.Forgotten.INSTANCE)
                : new ChangesAnswer.Refused(refusal(reply)));
    }

    /** See {@link PartitionAccess#giveUp}. */
    void giveUp(PartitionId partition, String snapshot) {
        SnapshotId.parse(snapshot).ifPresent(known -> {
            if (known.node().equals(self)) {
                local.openScans().giveUp(known.number(), partition);
            } else {
                calls.tell(known.node(), ScanServer.NAME, new ScanServer.GiveUp(partition, known.number()));
            }
        });
    }

    private static Refusal refusal(Reply reply) {
        return ((ScanServer.Refused) reply).refusal();
    }

    /** One page of a scan, or one count, in progress. */
    private final class Run {
        final CompletableFuture<Reply> result = new CompletableFuture<>();
        private final PartitionId partition;
        private final long deadlineNanos;
        private final RequestFactory requests;
        private ReadLevel level;
        private int tries;
        /** The primary that the last replica has named. */
        private Optional<NodeId> hint = Optional.empty();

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
        void begin(String text, boolean relaxed) {
            if (text.isEmpty()) {
                begin();
                return;
            }
            var snapshot = SnapshotId.parse(text);
            if (snapshot.isEmpty()) {
                gone(text, relaxed);
                return;
            }
            ask(snapshot.get().node(), snapshot.get().number(), reply -> {
                if (reply.isEmpty() || reply.get() instanceof ScanServer.Gone) {
                    gone(text, relaxed);
                } else {
                    result.complete(reply.get());
                }
            });
        }

        private void gone(String snapshot, boolean relaxed) {
            if (relaxed) {
                begin();
            } else {
                refuse(
                        Reason.SCAN_EXPIRED,
                        "the snapshot for this scan of " + partition + " (" + snapshot
                                + ") is gone: it was not used for a while, or its node was lost; begin the scan again,"
                                + " or allow it to continue with newer data (relaxed)");
            }
        }

        /** Takes a new snapshot of a replica that may answer. */
        void begin() {
            if (deadlineNanos - System.nanoTime() <= 0) {
                refuse(Reason.DEADLINE_EXCEEDED, "the deadline passed before the work was begun");
                return;
            }
            var target = route();
            if (target.isEmpty()) {
                var nobody = PartitionRouter.nobodyToAsk(partition, self, placements);
                refuse(nobody.reason(), nobody.message());
                return;
            }
            ask(target.get(), 0, reply -> {
                if (reply.isPresent() && !(reply.get() instanceof ScanServer.NotHere)) {
                    result.complete(reply.get());
                } else {
                    again(reply);
                }
            });
        }

        private void again(Optional<Reply> notHere) {
            tries++;
            hint = notHere.flatMap(reply -> ((ScanServer.NotHere) reply).primary());
            if (tries >= MAX_TRIES) {
                refuse(
                        Reason.NO_PRIMARY,
                        "asked " + tries + " times without finding a replica of " + partition + " that may answer");
            } else if (!(level instanceof ReadLevel.Strong)) {
                // If the replica was not fresh enough, ask the primary. If the replica was lost, try another one.
                level = notHere.isPresent() ? ReadLevel.STRONG : level;
                begin();
            } else {
                confirm();
            }
        }

        /** Does a strong read of any key, which renews the lease or finds the new primary. */
        private void confirm() {
            reads.read(partition, List.of(new byte[1]), ReadLevel.STRONG, deadlineNanos)
                    .thenAccept(answer -> {
                        if (answer instanceof ReadAnswer.Refused refused) {
                            refuse(refused.refusal().reason(), refused.refusal().message());
                        } else {
                            begin();
                        }
                    });
        }

        private void refuse(Reason reason, String message) {
            result.complete(new ScanServer.Refused(new Refusal(reason, message)));
        }

        /** @param then gets an empty answer if the node cannot be reached or is lost */
        private void ask(NodeId target, long snapshot, Consumer<Optional<Reply>> then) {
            if (target.equals(self)) {
                local.answer(requests.create(level, snapshot, null), reply -> then.accept(Optional.of(reply)));
                return;
            }
            calls.<Reply>ask(
                            target,
                            ScanServer.NAME,
                            Duration.ofNanos(Math.max(1, deadlineNanos - System.nanoTime())),
                            replyTo -> requests.create(level, snapshot, replyTo))
                    .thenAccept(reply -> {
                        if (reply.isEmpty() && deadlineNanos - System.nanoTime() <= 0) {
                            refuse(Reason.NO_PRIMARY, "node " + target + " did not answer in time");
                        } else {
                            then.accept(reply);
                        }
                    });
        }

        private Optional<NodeId> route() {
            var here = replicas.get(partition);
            if (!replicas.isStalled() && (here == null || here.status().isPresent())) {
                return usualRoute();
            }
            // The disk hangs or the binlog is not open, so the replica here may not know the primary.
            Predicate<NodeId> isOther = node -> !node.equals(self) && calls.isReachable(node);
            return hint.filter(isOther)
                    .or(() -> placements.nodesFor(partition, isOther).findFirst())
                    .or(this::usualRoute);
        }

        private Optional<NodeId> usualRoute() {
            var here = replicas.get(partition);
            if (!(level instanceof ReadLevel.Strong)
                    && here != null
                    && here.status().isPresent()) {
                return Optional.of(self);
            }
            if (hint.filter(calls::isReachable).isPresent()) {
                return hint;
            }
            return here != null
                    ? here.primary()
                            .or(() -> placements.primaryOf(partition))
                            .filter(calls::isReachable)
                            .or(() -> Optional.of(self))
                    : placements.nodesFor(partition, calls::isReachable).findFirst();
        }
    }
}
