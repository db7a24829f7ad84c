package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaRefs;
import io.aitta.partition.replica.Requester;
import io.aitta.partition.replica.reads.SnapshotId;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongFunction;

/**
 * Sends requests to replicas, and matches the responses to them. If a response may have been lost, a read is sent again, and a
 * write gets an unknown outcome. Thread-safe, and never blocks: the package's documentation has the threading rules.
 */
final class RequestSender implements Requester {
    /** How long to wait after the deadline for the replica's own rejection, which explains more than a timeout. */
    private static final long GRACE_NANOS = Duration.ofMillis(100).toNanos();

    /**
     * The timeout of a batch that is sent through another node while the primary is unreachable. That node may forward
     * the batch to the lost primary, so the lane sends it again soon instead of waiting for the deadline.
     */
    private static final long RESEND_NANOS = Duration.ofMillis(300).toNanos();

    /** Like {@link #RESEND_NANOS}, for a read. It is longer, because a read is sent again only once. */
    private static final long READ_RESEND_NANOS = Duration.ofSeconds(1).toNanos();

    private final NodeId self;
    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final ReplicaChooser chooser;
    private final ReplicaRefs refs;
    private final RouterThreads threads;
    private final Consumer<Replica.Notice> onNotice;

    /**
     * The requests that were sent and have no response yet, by correlation id. Only the thread that removes a request may complete
     * it or send it again. Each attempt has a new id, so a late response finds nothing.
     */
    private final Map<Long, PendingRequest> waiting = new ConcurrentHashMap<>();

    private final AtomicLong lastCorrelation = new AtomicLong();

    RequestSender(
            NodeId self,
            LocalReplicas replicas,
            NodeClock clock,
            ReplicaChooser chooser,
            ReplicaRefs refs,
            RouterThreads threads,
            Consumer<Replica.Notice> onNotice) {
        this.self = self;
        this.replicas = replicas;
        this.clock = clock;
        this.chooser = chooser;
        this.refs = refs;
        this.threads = threads;
        this.onNotice = onNotice;
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    /** @param isRepeatable whether the caller sends the attempt again if its outcome is unknown */
    void sendWrite(Lanes.Attempt attempt, boolean isRepeatable, Consumer<List<WriteReply>> then) {
        var partition = attempt.partition();
        boolean mayVanish = isRepeatable && chooser.mayBeForwardedToLostPrimary(partition);
        long now = clock.nanos();
        long left = attempt.deadlineNanos() - now;
        var write =
                new PendingRequest.Write(attempt, now, now + (mayVanish ? Math.min(left, RESEND_NANOS) : left), then);
        send(
                write,
                chooser.route(partition),
                correlation -> new Replica.Write(
                        correlation,
                        attempt.stamp(),
                        attempt.fast(),
                        now,
                        write.deadlineNanos,
                        this,
                        0,
                        attempt.operations(),
                        attempt.tags(),
                        attempt.deadlines()));
    }

    void sendRead(PendingRequest.Read read) {
        if (read instanceof PendingRequest.BulkRead bulk
                && !bulk.query.snapshot().isEmpty()) {
            // Only the node with the scan's snapshot can serve the read. If that is this node and its replica has
            // stopped, the snapshot was closed.
            chooser.nodeWithSnapshot(bulk.query)
                    .filter(node -> !node.equals(self) || replicas.get(read.partition) != null)
                    .filter(node -> !chooser.isStuck(node, read.partition))
                    .ifPresentOrElse(
                            node -> sendRead(read, Optional.of(node)),
                            () -> read.fail(SnapshotId.expired(read.partition, bulk.query.snapshot())));
        } else if (read instanceof PendingRequest.BulkRead bulk && !bulk.failedAt.isEmpty()) {
            sendRead(read, chooser.untriedHolder(bulk));
        } else {
            if (read.isRepeatable() && chooser.mayBeForwardedToLostPrimary(read.partition)) {
                read.planResend(clock.nanos() + READ_RESEND_NANOS);
            }
            sendRead(read, chooser.routeRead(read.partition, read.level));
        }
    }

    void sendRead(PendingRequest.Read read, Optional<NodeId> node) {
        send(
                read,
                node,
                correlation -> new Replica.Read(
                        read.level, clock.nanos(), read.deadlineNanos, this, correlation, 0, read.remainingQuery()));
    }

    /** @param withCorrelation builds the message, given its correlation id */
    private void send(PendingRequest request, Optional<NodeId> to, LongFunction<Replica.Request> withCorrelation) {
        if (request.deadlineNanos - clock.nanos() <= 0) {
            request.fail(new Rejection(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the work was begun"));
            return;
        }
        if (to.isEmpty()) {
            request.fail(chooser.noRoute(request.partition));
            return;
        }
        var node = to.get();
        var stall = chooser.stall();
        if (stall.isPresent() && (node.equals(self) || stall.get().blocksThreads())) {
            request.fail(new Rejection(ErrorReason.DISK_STALLED, stall.get().reason()));
            return;
        }
        long correlation = lastCorrelation.incrementAndGet();
        // Build the message first: once the request is waiting, another thread may take it.
        var message = withCorrelation.apply(correlation);
        request.sentTo = node;
        waiting.put(correlation, request);
        threads.sweepSoon();
        var local = node.equals(self) ? replicas.get(request.partition) : null;
        ReplicaRefs.Ref replica = local != null ? local.actor()::tell : refs.of(request.partition, node);
        replica.tell(message);
        if (!chooser.isReachable(node)) {
            // The node became unreachable after it was chosen. Its other requests may already have been aborted, so
            // report the loss again for this request.
            nodeLost(node);
        }
    }

    // ---- responses ---------------------------------------------------------------------------------------------

    /** Runs on an event loop of the transport, or inside a replica of this node. */
    @Override
    public void tell(Replica.Response response) {
        if (response instanceof Replica.Notice notice) {
            threads.execute(() -> onNotice.accept(notice));
            return;
        }
        var request = waiting.remove(response.correlation());
        if (request instanceof PendingRequest.KeyRead read
                && response instanceof Replica.ReadValues values
                && !self.equals(read.sentTo)
                && read.mayCompleteOnEventLoop(values)) {
            onValues(read, values);
        } else if (request != null) {
            threads.execute(() -> onResponse(request, response));
        }
    }

    private void onResponse(PendingRequest request, Replica.Response response) {
        switch (response) {
            case Replica.Written written
            when request instanceof PendingRequest.Write write -> {
                if (write.isCommitted(written)) {
                    offerEvidence(write, written.index());
                }
                write.onWritten(written);
            }
            case Replica.ReadValues values
            when request instanceof PendingRequest.KeyRead read -> onValues(read, values);
            case Replica.ReadResult result
            when request instanceof PendingRequest.BulkRead read -> {
                if (result.freshIndex() > 0) {
                    offerEvidence(read, result.freshIndex());
                }
                threads.executeBulk(() -> onBulkReply(read, result.reply(), requireNonNull(read.sentTo)));
            }
            case Replica.Settled settled -> {
                if (request instanceof PendingRequest.KeyRead read
                        && settled.response() instanceof Rejection rejection) {
                    onRejection(read, rejection);
                } else {
                    request.fail(settled.response());
                }
            }
            default -> throw Invariant.unknownKind(response);
        }
    }

    private void onRejection(PendingRequest.KeyRead read, Rejection rejection) {
        long leftNanos = read.deadlineNanos - clock.nanos();
        boolean isLocked = rejection.cause() == RejectionCause.LOCK_WAIT_ENDED;
        boolean mayConcernOneKey = isLocked
                || rejection.cause() == RejectionCause.STORE_UNREADABLE
                || rejection.reason() == ErrorReason.WRONG_PARTITION;
        if (mayConcernOneKey && !read.members.isEmpty() && leftNanos > 0) {
            // One key must not fail the reads of other clients, so send each of the merged reads again by itself.
            read.members.stream().filter(member -> !member.response.isDone()).forEach(this::sendRead);
        } else if (isLocked && read.keyCount() > 1 && leftNanos > GRACE_NANOS) {
            sendRead(read);
        } else {
            read.fail(rejection);
        }
    }

    private void onValues(PendingRequest.KeyRead read, Replica.ReadValues part) {
        if (part.strong()) {
            offerEvidence(read, part.index());
        }
        if (!read.addPart(part)) {
            sendRead(read);
        }
    }

    /**
     * Completes a bulk read. A rejected read of changes is first tried on the other replicas, unless it is a strong
     * read: their binlogs may still have the entries.
     */
    void onBulkReply(PendingRequest.BulkRead read, BulkReply reply, NodeId from) {
        if (reply instanceof Rejection && read.query instanceof Query.Changes && !ReadLevel.STRONG.equals(read.level)) {
            read.failedAt.add(from);
            if (chooser.untriedHolder(read).isPresent()) {
                sendRead(read);
                return;
            }
        }
        read.response.complete(reply);
    }

    /**
     * Tells this node's replica, if there is one, that everything committed before the request began is at or below
     * {@code index}. The replica uses that to serve reads with a staleness bound.
     */
    private void offerEvidence(PendingRequest request, long index) {
        var local = replicas.get(request.partition);
        if (local != null) {
            local.reads().permissions().offerEvidence(index, request.begunNanos);
        }
    }

    // ---- missing responses -------------------------------------------------------------------------------------

    /** Enforces deadlines, abandons the requests at stuck replicas, and makes the planned second attempts of reads. */
    void sweep() {
        chooser.stall().ifPresent(stall -> abandonRequestsTo(self, stall.reason()));
        long now = clock.nanos();
        waiting.forEach((correlation, request) -> {
            if (request.deadlineNanos + GRACE_NANOS - now <= 0 && waiting.remove(correlation, request)) {
                request.fail(new WriteReply.Unknown(
                        "no response from partition " + request.partition + " before the deadline"));
            } else if (chooser.isStuck(requireNonNull(request.sentTo), request.partition)
                    && waiting.remove(correlation, request)) {
                abandon(request, "the replica of " + request.partition + " on " + request.sentTo + " is stuck");
            } else if (request instanceof PendingRequest.Read read
                    && read.isResendDue(now)
                    && waiting.remove(correlation, request)) {
                read.onResent();
                sendRead(read);
            }
        });
        if (!waiting.isEmpty()) {
            threads.sweepSoon();
        }
    }

    void nodeLost(NodeId node) {
        lost(node, "node " + node + " was lost while it had the write");
    }

    void lost(NodeId node, String why) {
        threads.executeBetweenSweeps(() -> abandonRequestsTo(node, why));
    }

    /**
     * Fails the writes that wait for a lost node, with an unknown outcome, and sends the reads to another node. The
     * lost node is unlikely to respond before the deadline.
     */
    private void abandonRequestsTo(NodeId node, String why) {
        // Iterate over a copy, because a read may be sent to the same node again, and would then be visited twice.
        new HashMap<>(waiting).forEach((correlation, request) -> {
            if (mayBeAt(node, request) && waiting.remove(correlation, request)) {
                abandon(request, why);
            } else if (request instanceof PendingRequest.KeyRead read && chooser.mayHaveBeenForwardedTo(node, read)) {
                read.planResend(clock.nanos() + READ_RESEND_NANOS);
            }
        });
    }

    private void abandon(PendingRequest request, String why) {
        if (request instanceof PendingRequest.Read read && !read.isRepeatable()) {
            read.reject(new Rejection(RejectionCause.RESPONSE_LOST, "node " + read.sentTo + " did not respond"));
        } else if (request instanceof PendingRequest.Read read) {
            sendRead(read);
        } else {
            request.fail(new WriteReply.Unknown(why));
        }
    }

    /**
     * Whether a request may have been lost with a node: it was sent there, or it is a batch that another node may have
     * forwarded there. Such a batch would hold up its lane until the deadline. Sending it again is safe even if it was
     * not lost, because the lane's write session deduplicates it.
     */
    private boolean mayBeAt(NodeId node, PendingRequest request) {
        return node.equals(request.sentTo)
                || request instanceof PendingRequest.Write write
                        && !write.attempt.fast()
                        && chooser.mayHaveBeenForwardedTo(node, request);
    }
}
