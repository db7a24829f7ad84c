package io.aitta.partition.routing;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.CommandTable;
import io.aitta.kv.DividedRead;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Queries;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.ReadConfirmer;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaRefs;
import io.aitta.partition.replica.Requester;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.StallDetector.Stall;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PinnedReply;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.RunReply;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.partition.replica.requests.SpanningReply;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The entry point for this node's requests to partitions. If a replica of this node may serve a read, the calling thread runs it
 * immediately, and only the response to a strong read waits for the {@link ReadConfirmer}. Every other request goes to a replica through {@link RequestSender}. Writes first wait in {@link Lanes}, and the
 * reads that reach a partition in the same round are sent as one ({@link Coalescer}). Thread-safe.
 *
 * <p>Scans, counts and changes are reads too ({@link Query}). They differ in two ways: {@link BulkReads} serves them on its
 * own threads, and the later pages of a scan go to the node that has its snapshot.
 */
public final class PartitionRouter implements PartitionAccess {
    private static final Logger log = LoggerFactory.getLogger(PartitionRouter.class);

    /** The timeout of a request to release the snapshot of a scan. */
    private static final long RELEASE_NANOS = Duration.ofSeconds(5).toNanos();

    private final NodeId self;
    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final BulkReads bulkReads;
    private final ReplicaChooser chooser;
    private final RequestSender sender;
    private final Lanes lanes;
    private final SpanningReads spanningReads;
    private final SnapshotReads snapshotReads;
    private final Coalescer<PendingRequest.KeyRead> outgoingReads;

    /** Groups the reads of plain values that this node's replica may serve, but whose rows are not in memory. */
    private final Coalescer<PendingRequest.KeyRead> coldReads;

    /**
     * @param readMemory the heap that the node's large reads share
     * @param onLaneBug is told each bug that a lane has survived by being replaced, so that a simulator can fail
     */
    public PartitionRouter(
            NodeId self,
            CommandTable commands,
            LocalReplicas replicas,
            NodeClock clock,
            StallDetector stalls,
            RoundTrips roundTrips,
            ReplicaCounters counters,
            Placements placements,
            ReplicaRefs refs,
            BulkReads bulkReads,
            ClusterHealth health,
            ActorSystem<?> system,
            WorkMemory readMemory,
            Consumer<RuntimeException> onLaneBug) {
        this.self = self;
        this.replicas = replicas;
        this.clock = clock;
        this.bulkReads = bulkReads;
        var threads = new RouterThreads(system, this::sweep);
        chooser = new ReplicaChooser(self, replicas, stalls, roundTrips, placements, health);
        sender = new RequestSender(self, replicas, clock, chooser, refs, threads, this::onNotice);
        lanes = new Lanes(
                self,
                commands,
                clock,
                placements,
                (attempt, then) -> sender.sendWrite(attempt, attempt.stamp() != null && !attempt.fast(), then),
                chooser::roundTripNanos,
                counters,
                threads::sweepSoon,
                onLaneBug);
        spanningReads = new SpanningReads(this, readMemory);
        snapshotReads = new SnapshotReads(chooser, this::readAt);
        outgoingReads = new Coalescer<>(clock::nanos, group -> sender.sendRead(PendingRequest.KeyRead.merge(group)));
        coldReads = new Coalescer<>(clock::nanos, group -> sendToOwnReplica(PendingRequest.KeyRead.merge(group)));
        replicas.onLost(sender::nodeLost);
    }

    /** The receiver to which the transport must pass the responses from other nodes. */
    public Requester responses() {
        return sender;
    }

    /** Reports that requests to a node, or their responses, may have been lost. Does not block. */
    public void connectionLost(NodeId node) {
        sender.lost(node, "the connection to node " + node + " was lost while it had the write");
    }

    private void onNotice(Replica.Notice notice) {
        lanes.onNotice(notice.partition(), notice.connection());
    }

    private void sweep() {
        sender.sweep();
        lanes.sweep();
    }

    @Override
    public long nowMillis() {
        return clock.millis();
    }

    @Override
    public long latestMillis() {
        return clock.millis() + clock.doubtMillis();
    }

    @Override
    public long nowMicros() {
        return clock.micros();
    }

    @Override
    public Map<PartitionId, LeaseTimers> localLeases() {
        var found = new LinkedHashMap<PartitionId, LeaseTimers>();
        replicas.all().forEach(local -> local.leaseTimers().ifPresent(timers -> found.put(local.id(), timers)));
        return found;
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
        sender.sendWrite(
                new Lanes.Attempt(partition, null, false, List.of(operation), deadlineNanos),
                true,
                replies -> reply.complete(replies.get(0)));
        return reply;
    }

    @Override
    public Wait await(
            Write command,
            Supplier<@Nullable DividedRead> precheck,
            long deadlineNanos,
            Consumer<WriteReply> observer) {
        return lanes.await(
                command,
                deadlineNanos,
                () -> findsNothing(command.partition(), precheck.get(), deadlineNanos),
                observer);
    }

    /** See {@link BlockedCommand.Precheck}. */
    private CompletionStage<Boolean> findsNothing(
            PartitionId table, @Nullable DividedRead precheck, long deadlineNanos) {
        return precheck == null
                ? CompletableFuture.completedFuture(false)
                : readAcross(table, List.of(precheck), deadlineNanos)
                        .thenApply(reply -> reply instanceof SpanningReply.Served served
                                && !served.outcomes().isEmpty());
    }

    @Override
    public CompletionStage<SpanningReply> readAcross(PartitionId table, List<DividedRead> reads, long deadlineNanos) {
        return spanningReads.read(table, reads, deadlineNanos);
    }

    @Override
    public CompletionStage<ScanReply> scan(
            PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos) {
        if (level instanceof ReadLevel.Pinned pinned) {
            return snapshotReads
                    .read(partition, query, query.selection().slots(), pinned, deadlineNanos)
                    .thenApply(ScanReply.class::cast);
        }
        return bulkRead(partition, query, level, deadlineNanos)
                .thenCompose(reply -> query.relaxed()
                                && reply instanceof Rejection rejection
                                && rejection.reason() == ErrorReason.SCAN_EXPIRED
                        ? bulkRead(partition, query.withSnapshot(""), level, deadlineNanos)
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
        if (!chooser.isWorking(node.get(), partition)) {
            return CompletableFuture.completedFuture(
                    new Rejection(ErrorReason.NODE_NOT_UP, "node " + node.get() + " cannot be reached"));
        }
        return readAt(partition, query, node.get(), deadlineNanos).thenApply(RunReply.class::cast);
    }

    /** Sends a query to the replica of one node, which serves it from whatever it has applied. */
    private CompletionStage<BulkReply> readAt(PartitionId partition, Query query, NodeId node, long deadlineNanos) {
        if (node.equals(self) && query instanceof Query.AtSnapshot) {
            return bulkRead(partition, query, ReadLevel.EVENTUAL, deadlineNanos);
        }
        var read = new PendingRequest.BulkRead(partition, clock.nanos(), deadlineNanos, query, ReadLevel.EVENTUAL);
        sender.sendRead(read, Optional.of(node));
        return read.response;
    }

    @Override
    public void closing(PartitionId anyOfTable, ByteString snapshot) {
        snapshotReads.closing(anyOfTable, snapshot);
    }

    @Override
    public CompletionStage<PinnedReply> pinned(PartitionId partition, ByteString name, long index, long deadlineNanos) {
        var query = new Query.AtSnapshot(name, index, 0, new Query.Keys(List.of()));
        var read = new PendingRequest.BulkRead(partition, clock.nanos(), deadlineNanos, query, ReadLevel.STRONG);
        sender.sendRead(read);
        return read.response.thenApply(PinnedReply.class::cast);
    }

    @Override
    public void release(PartitionId partition, String snapshot) {
        if (!snapshot.isEmpty()) {
            bulkRead(partition, new Query.Release(snapshot), ReadLevel.EVENTUAL, clock.nanos() + RELEASE_NANOS);
        }
    }

    @Override
    public CompletionStage<CountReply> count(
            PartitionId partition, Selection selection, ReadLevel level, long deadlineNanos) {
        var query = new Query.Count(selection);
        return (level instanceof ReadLevel.Pinned pinned
                        ? snapshotReads.read(partition, query, selection.slots(), pinned, deadlineNanos)
                        : bulkRead(partition, query, level, deadlineNanos))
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
        if (level instanceof ReadLevel.Pinned pinned) {
            var slots = KeySlots.of(Lists.transform(gets, GetOperation::getKey));
            return snapshotReads
                    .read(partition, new Query.Keys(gets), slots, pinned, deadlineNanos)
                    .thenApply(reply -> reply instanceof PinnedReply.Values values
                            ? new GetReply.Found(values.outcomes(), values.index())
                            : (Rejection) reply);
        }
        return get(partition, gets, level, deadlineNanos, true);
    }

    private CompletionStage<GetReply> get(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos, boolean acceptsPart) {
        var local = chooser.replicaUnlessStuck(partition);
        boolean isCold = false;
        if (local != null && chooser.stall().filter(Stall::blocksThreads).isEmpty()) {
            try {
                var reading = local.reads().readUnlessBusy(gets, level, acceptsPart);
                if (reading.isPresent()) {
                    var result = reading.get();
                    var found = new GetReply.Found(result.outcomes(), result.index());
                    if (result.unconfirmed() == null) {
                        return CompletableFuture.completedFuture(found);
                    }
                    var read = new PendingRequest.KeyRead(
                            partition, clock.nanos(), deadlineNanos, gets, level, acceptsPart);
                    local.confirmer()
                            .confirm(new ReadConfirmer.Read(
                                    local,
                                    result.unconfirmed(),
                                    null,
                                    deadlineNanos,
                                    result.bytes(),
                                    acceptsPart && result.outcomes().size() == gets.size(),
                                    () -> read.response.complete(found),
                                    () -> outgoingReads.add(read),
                                    read::reject));
                    return read.response;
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
        var read = new PendingRequest.KeyRead(partition, clock.nanos(), deadlineNanos, gets, level, acceptsPart);
        if (!isCold) {
            outgoingReads.add(read);
        } else if (Queries.needsOnlyValue(gets.get(0))) {
            coldReads.add(read);
        } else {
            // Not coalesced: a Redis command may need any number of rows, and all reads in one message wait until the
            // rows of every one of them are prefetched.
            sendToOwnReplica(read);
        }
        return read.response;
    }

    private void sendToOwnReplica(PendingRequest.KeyRead read) {
        sender.sendRead(
                read,
                chooser.isWorking(self, read.partition)
                        ? Optional.of(self)
                        : chooser.routeRead(read.partition, read.level));
    }

    private CompletionStage<BulkReply> bulkRead(
            PartitionId partition, Query query, ReadLevel level, long deadlineNanos) {
        var read = new PendingRequest.BulkRead(partition, clock.nanos(), deadlineNanos, query, level);
        var local = chooser.replicaUnlessStuck(partition);
        boolean isStarted = local != null
                && deadlineNanos - read.begunNanos > 0
                && chooser.stall().filter(Stall::blocksThreads).isEmpty()
                && (query.snapshot().isEmpty()
                        || chooser.nodeWithSnapshot(query).equals(Optional.of(self)))
                && !local.reads().waitsForEntry(query, level, clock.millis())
                && bulkReads.tryStart(
                        local,
                        query,
                        level,
                        deadlineNanos,
                        reply -> reply.ifPresentOrElse(
                                found -> sender.onBulkReply(read, found, self), () -> sender.sendRead(read)));
        if (!isStarted) {
            sender.sendRead(read);
        }
        return read.response;
    }
}
