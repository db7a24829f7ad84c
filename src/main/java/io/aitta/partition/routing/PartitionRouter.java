package io.aitta.partition.routing;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Exceptions;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.Fault;
import io.aitta.kv.DividedRead;
import io.aitta.kv.Queries;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaRefs;
import io.aitta.partition.replica.Requester;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.StallDetector.Stall;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.reads.SnapshotId;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.RunReply;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.partition.transport.NodeClock;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends this node's requests to the replicas of partitions, and receives the responses. If a replica of this node may
 * serve a read, the calling thread does so immediately. Every other request is sent to a replica's actor, and waits
 * here for the response. One timer checks the deadlines of all waiting requests of the node. Writes wait for their turn
 * in {@link Lanes}, and the reads that reach a partition in the same round are sent as one ({@link Coalescer}).
 *
 * <p>Scans, counts and changes are reads too ({@link Query}). They differ in two ways: {@link BulkReads} serves them on its
 * own threads, and the later pages of a scan go to the node that has its snapshot.
 *
 * <p>Only the router's actor completes requests that were sent, so no request gets two responses.
 */
public final class PartitionRouter implements PartitionAccess {
    private static final Logger log = LoggerFactory.getLogger(PartitionRouter.class);

    private static final Duration SWEEP = Duration.ofMillis(50);
    /** How long to wait after the deadline for the replica's own rejection, which explains more than a timeout. */
    private static final long GRACE_NANOS = Duration.ofMillis(100).toNanos();

    /**
     * The timeout of a batch that is sent through another node while the primary is unreachable. That node may forward
     * the batch to the lost primary, so the lane sends it again soon instead of waiting for the deadline.
     */
    private static final long RESEND_NANOS = Duration.ofMillis(300).toNanos();

    /** Like {@link #RESEND_NANOS}, for a read. It is longer, because a read is sent again only once. */
    private static final long READ_RESEND_NANOS = Duration.ofSeconds(1).toNanos();

    /** The timeout of a request to release the snapshot of a scan. */
    private static final long RELEASE_NANOS = Duration.ofSeconds(5).toNanos();

    /** Tells the router's actor to check the deadlines. */
    private record Sweep() {}

    /** Tells the router's actor to start the timer for a {@link Sweep}. An idle node has no such timer. */
    private record SweepSoon() {}

    private record NodeLost(NodeId node, String why) {}

    private final NodeId self;
    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final StallDetector stalls;
    private final RoundTrips roundTrips;
    private final NodeRpcClient calls;
    private final Placements placements;
    private final ReplicaRefs refs;
    private final BulkReads bulkReads;

    private final Lanes lanes;
    private final SpanningReads spanningReads;
    private final Coalescer<PendingRequest.KeyRead> outgoingReads =
            new Coalescer<>(this::nowNanos, group -> sendRead(PendingRequest.KeyRead.merge(group)));

    /** Groups the reads of plain values that this node's replica may serve, but whose rows are not in memory. */
    private final Coalescer<PendingRequest.KeyRead> coldReads =
            new Coalescer<>(this::nowNanos, group -> sendToOwnReplica(PendingRequest.KeyRead.merge(group)));

    /** The requests that were sent and have no response yet, by correlation id. */
    private final Map<Long, PendingRequest> waiting = new ConcurrentHashMap<>();

    private final AtomicLong lastCorrelation = new AtomicLong();
    /**
     * Whether a sweep is scheduled and has not begun yet. Initially true, because the actor schedules one at its start.
     */
    private final AtomicBoolean isSweepScheduled = new AtomicBoolean(true);
    /** The router's actor, to which replicas send their responses. Set by {@link #setResponseHandler}. */
    @SuppressWarnings("NullAway.Init")
    private volatile Requester.Local responses;

    /**
     * @param readMemory the heap that the node's large reads share
     * @param onLaneBug is told each bug that a lane has survived by being replaced, so that a simulator can fail
     */
    public PartitionRouter(
            NodeId self,
            LocalReplicas replicas,
            NodeClock clock,
            StallDetector stalls,
            RoundTrips roundTrips,
            ReplicaCounters counters,
            Placements placements,
            ReplicaRefs refs,
            BulkReads bulkReads,
            NodeRpcClient calls,
            WorkMemory readMemory,
            Consumer<RuntimeException> onLaneBug) {
        this.self = self;
        this.replicas = replicas;
        this.clock = clock;
        this.stalls = stalls;
        this.roundTrips = roundTrips;
        this.calls = calls;
        this.placements = placements;
        this.refs = refs;
        this.bulkReads = bulkReads;
        this.spanningReads = new SpanningReads(this, readMemory);
        this.lanes = new Lanes(
                self, clock, placements, this::sendWrite, this::roundTripNanos, counters, this::sweepSoon, onLaneBug);
        replicas.onLost(this::nodeLost);
    }

    /** The actor that receives the responses. Start it once, and pass its reference to {@link #setResponseHandler}. */
    public Behavior<Replica.Response> behavior() {
        Behavior<Object> behavior = Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startSingleTimer(new Sweep(), SWEEP);
            return Behaviors.receiveMessage(message -> {
                if (message instanceof Replica.Response response) {
                    onResponse(response, context.getSystem().executionContext());
                } else if (message instanceof NodeLost lost) {
                    abandonRequestsTo(lost.node(), lost.why());
                } else if (message instanceof SweepSoon) {
                    timers.startSingleTimer(new Sweep(), SWEEP);
                } else {
                    sweep();
                }
                return Behaviors.same();
            });
        }));
        return behavior.narrow();
    }

    /**
     * Must be called before the first request.
     *
     * @return the receiver to which the transport must pass the responses from other nodes
     */
    public Requester setResponseHandler(ActorRef<Replica.Response> spawned) {
        responses = new Requester.Local(spawned);
        return responses;
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    @Override
    public long nowMillis() {
        return clock.millis();
    }

    @Override
    public long nowMicros() {
        return clock.micros();
    }

    @Override
    public long localAppliedIndex(PartitionId partition) {
        var local = replicas.get(partition);
        return local == null ? -1 : local.appliedIndex();
    }

    @Override
    public void write(
            List<Write> writes,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            WritePolicy policy,
            Consumer<Response> observer) {
        lanes.write(writes, acknowledgement, deadlineNanos, policy, observer);
    }

    @Override
    public CompletionStage<WriteReply> send(PartitionId partition, byte[] operation, long deadlineNanos) {
        var reply = new CompletableFuture<WriteReply>();
        sendWrite(
                new Lanes.Attempt(partition, null, false, List.of(operation), deadlineNanos),
                true,
                replies -> reply.complete(replies.get(0)));
        return reply;
    }

    @Override
    public Wait await(
            Write command,
            Supplier<@Nullable DividedRead> firstLook,
            long deadlineNanos,
            Consumer<WriteReply> observer) {
        return lanes.await(
                command,
                deadlineNanos,
                () -> findsNothing(command.partition(), firstLook.get(), deadlineNanos),
                observer);
    }

    /** See {@link BlockedCommand.FirstLook}. */
    private CompletionStage<Boolean> findsNothing(PartitionId table, @Nullable DividedRead look, long deadlineNanos) {
        return look == null
                ? CompletableFuture.completedFuture(false)
                : readAcross(table, List.of(look), deadlineNanos)
                        .thenApply(reply -> reply instanceof SpanningReply.Served served
                                && !served.outcomes().isEmpty());
    }

    @Override
    public CompletionStage<SpanningReply> readAcross(PartitionId table, List<DividedRead> reads, long deadlineNanos) {
        return spanningReads.read(table, reads, deadlineNanos);
    }

    /**
     * The longer of a batch's two round trips: to the primary, and from there to a majority. The second matters only if the
     * primary is near, and then the voters are about as far from this node as from the primary.
     */
    private long roundTripNanos(PartitionId partition) {
        long toPrimary = route(partition).map(roundTrips::nanosTo).orElse(0L);
        return Math.max(toPrimary, roundTrips.nanosToMajority(placements.votersOf(partition)));
    }

    private void sendWrite(Lanes.Attempt attempt, Consumer<List<WriteReply>> then) {
        sendWrite(attempt, attempt.stamp() != null && !attempt.fast(), then);
    }

    /** Whether a request must go through another node, which may not have noticed yet that the primary is lost. */
    private boolean mayBeForwardedToLostPrimary(PartitionId partition) {
        return replicaUnlessStuck(partition) == null
                && !placements
                        .primaryOf(partition)
                        .map(node -> isWorking(node, partition))
                        .orElse(true);
    }

    /** @param isRepeatable whether the caller sends the attempt again if its outcome is unknown */
    private void sendWrite(Lanes.Attempt attempt, boolean isRepeatable, Consumer<List<WriteReply>> then) {
        var partition = attempt.partition();
        boolean mayVanish = isRepeatable && mayBeForwardedToLostPrimary(partition);
        long now = nowNanos();
        long left = attempt.deadlineNanos() - now;
        var write =
                new PendingRequest.Write(attempt, now, now + (mayVanish ? Math.min(left, RESEND_NANOS) : left), then);
        send(
                write,
                route(partition),
                (correlation, to) -> to.tell(new Replica.Write(
                        correlation,
                        attempt.stamp(),
                        attempt.fast(),
                        now,
                        write.deadlineNanos,
                        responses,
                        0,
                        attempt.operations(),
                        attempt.tags(),
                        attempt.deadlines())));
    }

    @Override
    public CompletionStage<ScanReply> scan(
            PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos) {
        return bulkRead(partition, query, level, deadlineNanos)
                .thenCompose(reply -> query.relaxed()
                                && reply instanceof Rejection rejection
                                && rejection.reason() == ErrorReason.SCAN_EXPIRED
                        ? bulkRead(partition, query.withNewSnapshot(), level, deadlineNanos)
                        : CompletableFuture.completedFuture(reply))
                .thenApply(ScanReply.class::cast);
    }

    @Override
    public CompletionStage<ChangesReply> changes(
            PartitionId partition, Query.Changes query, ReadLevel level, long deadlineNanos) {
        return bulkRead(partition, query, level, deadlineNanos).thenApply(ChangesReply.class::cast);
    }

    @Override
    public CompletionStage<SearchReply> search(PartitionId partition, Query.Search query, long deadlineNanos) {
        return bulkRead(partition, query, ReadLevel.STRONG, deadlineNanos).thenApply(SearchReply.class::cast);
    }

    @Override
    public CompletionStage<RunReply> readRun(
            PartitionId partition, RunRequest request, Optional<NodeId> node, long deadlineNanos) {
        var query = new Query.Run(request);
        if (node.isEmpty()) {
            return bulkRead(partition, query, ReadLevel.STRONG, deadlineNanos).thenApply(RunReply.class::cast);
        }
        var read = new PendingRequest.BulkRead(partition, nowNanos(), deadlineNanos, query, ReadLevel.EVENTUAL);
        if (isWorking(node.get(), partition)) {
            sendRead(read, node);
        } else {
            read.fail(new Rejection(ErrorReason.NODE_NOT_UP, "node " + node.get() + " cannot be reached"));
        }
        return read.response.thenApply(RunReply.class::cast);
    }

    @Override
    public void release(PartitionId partition, String snapshot) {
        if (!snapshot.isEmpty()) {
            bulkRead(partition, new Query.Release(snapshot), ReadLevel.EVENTUAL, nowNanos() + RELEASE_NANOS);
        }
    }

    @Override
    public CompletionStage<CountReply> count(
            PartitionId partition, Selection selection, ReadLevel level, long deadlineNanos) {
        return bulkRead(partition, new Query.Count(selection), level, deadlineNanos)
                .thenApply(CountReply.class::cast);
    }

    @Override
    public CompletionStage<GetReply> get(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos) {
        return get(partition, gets, level, deadlineNanos, false);
    }

    @Override
    public CompletionStage<GetReply> getFirst(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos) {
        return get(partition, gets, level, deadlineNanos, true);
    }

    private CompletionStage<GetReply> get(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos, boolean acceptsPart) {
        var local = replicaUnlessStuck(partition);
        boolean isCold = false;
        if (local != null && stall().filter(Stall::blocksThreads).isEmpty()) {
            try {
                var reading = local.reads().readUnlessBusy(gets, level, acceptsPart);
                if (reading.isPresent()) {
                    return CompletableFuture.completedFuture(new GetReply.Found(
                            reading.get().outcomes(), reading.get().index()));
                }
            } catch (RowReader.NotCached cold) {
                isCold = true;
            } catch (WrongPartition wrong) {
                return CompletableFuture.completedFuture(
                        new Rejection(ErrorReason.WRONG_PARTITION, Exceptions.messageOf(wrong)));
            } catch (WorkMemory.Exhausted busy) {
                return CompletableFuture.completedFuture(
                        new Rejection(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE));
            } catch (StoreException failure) {
                log.warn("A read of {} failed", partition, failure);
                return CompletableFuture.completedFuture(local.reads().unreadable(failure));
            }
        }
        var read = new PendingRequest.KeyRead(partition, nowNanos(), deadlineNanos, gets, level);
        read.acceptsPart = acceptsPart;
        if (!isCold) {
            outgoingReads.add(read);
        } else if (Queries.needsOnlyValue(gets.get(0))) {
            coldReads.add(read);
        } else {
            // Not coalesced: a Redis command may need any number of rows, and all reads in one message wait until the
            // rows of every one of them are loaded.
            sendToOwnReplica(read);
        }
        return read.response;
    }

    private void sendToOwnReplica(PendingRequest.KeyRead read) {
        sendRead(read, isWorking(self, read.partition) ? Optional.of(self) : routeRead(read.partition, read.level));
    }

    private CompletionStage<BulkReply> bulkRead(
            PartitionId partition, Query query, ReadLevel level, long deadlineNanos) {
        var read = new PendingRequest.BulkRead(partition, nowNanos(), deadlineNanos, query, level);
        var local = replicaUnlessStuck(partition);
        boolean isStarted = local != null
                && deadlineNanos - read.begunNanos > 0
                && stall().filter(Stall::blocksThreads).isEmpty()
                && (query.snapshot().isEmpty() || nodeWithSnapshot(query).equals(Optional.of(self)))
                && bulkReads.tryStart(
                        local,
                        query,
                        level,
                        deadlineNanos,
                        reply -> reply.ifPresentOrElse(found -> onBulkReply(read, found, self), () -> sendRead(read)));
        if (!isStarted) {
            sendRead(read);
        }
        return read.response;
    }

    private Optional<NodeId> untriedHolder(PendingRequest.BulkRead read) {
        return placements
                .nodesFor(read.partition, node -> isWorking(node, read.partition) && !read.failedAt.contains(node))
                .findFirst();
    }

    private Optional<NodeId> nodeWithSnapshot(Query query) {
        return SnapshotId.parse(query.snapshot()).map(SnapshotId::node).filter(calls::isReachable);
    }

    private void sendRead(PendingRequest.Read read) {
        if (read instanceof PendingRequest.BulkRead bulk
                && !bulk.query.snapshot().isEmpty()) {
            // Only the node with the scan's snapshot can serve the read. If that is this node and its replica has
            // stopped, the snapshot was closed.
            nodeWithSnapshot(bulk.query)
                    .filter(node -> !node.equals(self) || replicas.get(read.partition) != null)
                    .filter(node -> !isStuck(node, read.partition))
                    .ifPresentOrElse(
                            node -> sendRead(read, Optional.of(node)),
                            () -> read.fail(SnapshotId.expired(read.partition, bulk.query.snapshot())));
        } else if (read instanceof PendingRequest.BulkRead bulk && !bulk.failedAt.isEmpty()) {
            sendRead(read, untriedHolder(bulk));
        } else {
            if (read.isRepeatable() && mayBeForwardedToLostPrimary(read.partition)) {
                read.planResend(nowNanos() + READ_RESEND_NANOS);
            }
            sendRead(read, routeRead(read.partition, read.level));
        }
    }

    private void sendRead(PendingRequest.Read read, Optional<NodeId> node) {
        send(
                read,
                node,
                (correlation, to) -> to.tell(new Replica.Read(
                        read.level, nowNanos(), read.deadlineNanos, responses, correlation, 0, read.remainingQuery())));
    }

    private interface Sender {
        void send(long correlation, ReplicaRefs.Ref to);
    }

    private void send(PendingRequest request, Optional<NodeId> to, Sender sender) {
        if (request.deadlineNanos - nowNanos() <= 0) {
            request.fail(new Rejection(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the work was begun"));
            return;
        }
        if (to.isEmpty()) {
            request.fail(noRoute(request.partition));
            return;
        }
        var node = to.get();
        var stall = stall();
        if (stall.isPresent() && (node.equals(self) || stall.get().blocksThreads())) {
            request.fail(new Rejection(ErrorReason.DISK_STALLED, stall.get().reason()));
            return;
        }
        long correlation = lastCorrelation.incrementAndGet();
        request.sentTo = node;
        waiting.put(correlation, request);
        sweepSoon();
        var local = node.equals(self) ? replicas.get(request.partition) : null;
        sender.send(correlation, local != null ? local.actor()::tell : refs.of(request.partition, node));
        if (!calls.isReachable(node)) {
            // The node became unreachable after it was chosen. Its other requests may already have been aborted, so
            // report the loss again for this request.
            nodeLost(node);
        }
    }

    /**
     * The rejection for a request that no node can take: the partition does not exist, or its nodes are unreachable.
     */
    private Rejection noRoute(PartitionId partition) {
        var holders = placements.holdersOf(partition);
        if (holders.isEmpty()) {
            return new Rejection(ErrorReason.PARTITION_NOT_FOUND, "there is no partition " + partition);
        }
        if (holders.stream().allMatch(node -> isStuck(node, partition))) {
            return new Rejection(
                    ErrorReason.NO_QUORUM, "every replica of " + partition + " is stuck; restart the nodes " + holders);
        }
        return Rejection.unreachable(
                holders.stream().filter(calls.health()::hasHungDisk).toList(),
                networkFault()
                        .map(fault -> "the primary of " + partition + " cannot be reached: " + fault.message())
                        .orElse("none of " + holders + ", the nodes that hold " + partition + ", can be reached from "
                                + self));
    }

    private Optional<Fault> networkFault() {
        return calls.health().faultOf(self).filter(Fault::isOfNetwork);
    }

    /**
     * Chooses the node for a request: the primary if it is known and reachable, otherwise this node's own replica, which finds
     * the primary, otherwise any reachable node. This node comes last if its replica has not started yet, or if its disk hangs.
     */
    private Optional<NodeId> route(PartitionId partition) {
        var local = replicas.get(partition);
        var known = local == null ? Optional.<NodeId>empty() : local.primary();
        var primary = known.isPresent() ? known : placements.primaryOf(partition);
        if (primary.isPresent() && isWorking(primary.get(), partition)) {
            return primary;
        }
        if (networkFault().isPresent()) {
            // This node is the one that is cut off. The primary is probably working, so no new one will be elected.
            // Reject the request, so that the client tries another node.
            return Optional.empty();
        }
        if (local != null && isWorking(self, partition)) {
            return Optional.of(self);
        }
        var holders = placements.holdersOf(partition);
        return firstOther(holders, partition)
                .or(() -> Optional.of(self).filter(node -> holders.contains(node) && !isStuck(node, partition)));
    }

    /**
     * Chooses the node for a read. A read with session consistency stays on this node if the local replica will soon
     * have applied the log index that the client has seen. An eventual read without a staleness bound goes to the
     * nearest reachable node. Any other read is routed like a write.
     */
    private Optional<NodeId> routeRead(PartitionId partition, ReadLevel level) {
        var local = replicas.get(partition);
        if (local != null && local.reads().isAboutToReach(level) && isWorking(self, partition)) {
            return Optional.of(self);
        }
        return ReadLevel.EVENTUAL.equals(level)
                ? firstOther(placements.nearestHoldersOf(partition, self), partition)
                        .or(() -> route(partition))
                : route(partition);
    }

    private Optional<NodeId> firstOther(List<NodeId> holders, PartitionId partition) {
        return holders.stream()
                .filter(node -> !node.equals(self) && isWorking(node, partition))
                .findFirst();
    }

    private long nowNanos() {
        return clock.nanos();
    }

    /** Whether the node can be reached, its disk does not hang, and its replica is not stuck. */
    private boolean isWorking(NodeId node, PartitionId partition) {
        return (node.equals(self) ? !stalls.isStalled() : calls.isReachable(node)) && !isStuck(node, partition);
    }

    private boolean isStuck(NodeId node, PartitionId partition) {
        return calls.health().isStuck(node, partition);
    }

    private @Nullable LocalReplica replicaUnlessStuck(PartitionId partition) {
        return stalls.stuck().contains(partition) ? null : replicas.get(partition);
    }

    private Optional<Stall> stall() {
        return stalls.stall();
    }

    // ---- responses ---------------------------------------------------------------------------------------------

    /**
     * Passes a replica's response to the request that waits for it.
     *
     * @param pages completes bulk reads. Their callers may take long to process a page, which on this thread would
     *     delay the replicas that share it
     */
    private void onResponse(Replica.Response response, Executor pages) {
        if (response instanceof Replica.Written written) {
            if (waiting.remove(written.correlation()) instanceof PendingRequest.Write write) {
                if (write.isCommitted(written)) {
                    offerEvidence(write, written.index());
                }
                write.onWritten(written);
            }
        } else if (response instanceof Replica.ReadValues values) {
            if (waiting.remove(values.correlation()) instanceof PendingRequest.KeyRead read) {
                onValues(read, values);
            }
        } else if (response instanceof Replica.ReadResult result) {
            if (waiting.remove(result.correlation()) instanceof PendingRequest.BulkRead read) {
                if (result.freshIndex() > 0) {
                    offerEvidence(read, result.freshIndex());
                }
                pages.execute(() -> onBulkReply(read, result.reply(), requireNonNull(read.sentTo)));
            }

        } else if (response instanceof Replica.Loaded loaded) {
            lanes.loaded(loaded.partition(), loaded.connection());
        } else if (response instanceof Replica.Settled settled) {
            onFailure(waiting.remove(settled.correlation()), settled.response());
        } else {
            throw Invariant.unknownKind(response);
        }
    }

    /**
     * Handles a rejection or an unknown outcome.
     *
     * @param request null if the request has already been completed, for example at its deadline
     */
    private void onFailure(@Nullable PendingRequest request, WriteReply response) {
        var reason = response instanceof Rejection rejection ? rejection.reason() : ErrorReason.OUTCOME_UNKNOWN;
        // A read of several keys leaves a lock before its deadline: see ReadQueue.
        boolean hasLeftLock = reason == ErrorReason.DEADLINE_EXCEEDED;
        if (request instanceof PendingRequest.KeyRead merged
                && !merged.members.isEmpty()
                && (reason == ErrorReason.NO_PRIMARY || reason == ErrorReason.WRONG_PARTITION || hasLeftLock)
                && merged.deadlineNanos - nowNanos() > 0) {
            // The cause may be one unreadable, misrouted or locked key, which must not fail the reads of other clients.
            // So send each of the merged reads again by itself.
            merged.members.stream().filter(member -> !member.response.isDone()).forEach(this::sendRead);
        } else if (request instanceof PendingRequest.KeyRead read
                && read.keyCount() > 1
                && hasLeftLock
                && read.deadlineNanos - nowNanos() > GRACE_NANOS) {
            sendRead(read);
        } else if (request != null) {
            request.fail(response);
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
    private void onBulkReply(PendingRequest.BulkRead read, BulkReply reply, NodeId from) {
        if (reply instanceof Rejection && read.query instanceof Query.Changes && !ReadLevel.STRONG.equals(read.level)) {
            read.failedAt.add(from);
            if (untriedHolder(read).isPresent()) {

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
            local.reads().offerEvidence(index, request.begunNanos);
        }
    }

    /** Must be called after work was added that has a deadline or may need a retry. */
    private void sweepSoon() {
        if (!isSweepScheduled.get() && isSweepScheduled.compareAndSet(false, true)) {
            responses.actor().<Object>unsafeUpcast().tell(new SweepSoon());
        }
    }

    private void sweep() {
        // Clear the flag first, so that work which is added during this sweep schedules the next one.
        isSweepScheduled.set(false);
        stall().ifPresent(stall -> abandonRequestsTo(self, stall.reason()));
        long now = nowNanos();

        waiting.forEach((correlation, request) -> {
            if (request.deadlineNanos + GRACE_NANOS - now <= 0 && waiting.remove(correlation, request)) {
                request.fail(new WriteReply.Unknown(
                        "no response from partition " + request.partition + " before the deadline"));
            } else if (isStuck(requireNonNull(request.sentTo), request.partition)
                    && waiting.remove(correlation, request)) {
                abandon(request, "the replica of " + request.partition + " on " + request.sentTo + " is stuck");
            } else if (request instanceof PendingRequest.Read read
                    && read.takeDueResend(now)
                    && waiting.remove(correlation, request)) {
                sendRead(read);
            }
        });
        if (!waiting.isEmpty()) {
            sweepSoon();
        }
        lanes.sweep();
    }

    private void nodeLost(NodeId node) {
        lost(node, "node " + node + " was lost while it had the write");
    }

    /** Reports that requests to a node, or their responses, may have been lost. Does not block. */
    public void connectionLost(NodeId node) {
        lost(node, "the connection to node " + node + " was lost while it had the write");
    }

    private void lost(NodeId node, String why) {
        var running = responses;
        if (running != null) {
            running.actor().<Object>unsafeUpcast().tell(new NodeLost(node, why));
        }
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
            } else if (request instanceof PendingRequest.KeyRead read && mayHaveBeenForwardedTo(node, read)) {
                read.planResend(nowNanos() + READ_RESEND_NANOS);
            }
        });
    }

    private void abandon(PendingRequest request, String why) {
        if (request instanceof PendingRequest.Read read && !read.isRepeatable()) {
            read.reject(new Rejection(ErrorReason.NO_PRIMARY, "node " + read.sentTo + " did not respond"));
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
                        && mayHaveBeenForwardedTo(node, request);
    }

    private boolean mayHaveBeenForwardedTo(NodeId node, PendingRequest request) {
        return !node.equals(self) && placements.holdersOf(request.partition).contains(node);
    }
}
