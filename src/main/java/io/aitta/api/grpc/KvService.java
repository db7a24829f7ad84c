package io.aitta.api.grpc;

import com.google.common.collect.Lists;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.Routing;
import io.aitta.api.keys.BatchService;
import io.aitta.api.keys.ExpiryClock;
import io.aitta.api.keys.Reads;
import io.aitta.api.keys.WriteService;
import io.aitta.api.leases.LeaseService;
import io.aitta.api.leases.RoutedTables;
import io.aitta.api.locks.LeaseRecordService;
import io.aitta.api.locks.LeaseUpgrade;
import io.aitta.api.scan.ListingSnapshots;
import io.aitta.api.scan.RangeService;
import io.aitta.api.scan.ScanService;
import io.aitta.api.scan.SnapshotService;
import io.aitta.api.watch.OpenWatches;
import io.aitta.api.watch.WatchService;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.AppendResponse;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.CloseSnapshotResponse;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.CountResponse;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteRangeResponse;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.DescribeLeaseResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExecuteResponse;
import io.aitta.proto.v1.ExistsRequest;
import io.aitta.proto.v1.ExistsResponse;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.ExpireResponse;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.FlushResponse;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.GetTimeResponse;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.GrantLeaseResponse;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.IncrementResponse;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KeepAliveResponse;
import io.aitta.proto.v1.KeyDelete;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.KeyRead;
import io.aitta.proto.v1.KeyWrite;
import io.aitta.proto.v1.Kv;
import io.aitta.proto.v1.ListLeasesRequest;
import io.aitta.proto.v1.ListLeasesResponse;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiDeleteResponse;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.MultiGetResponse;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.MultiSetResponse;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.PersistResponse;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.RevokeLeaseResponse;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetFieldsResponse;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.TakeSnapshotResponse;
import io.aitta.proto.v1.TimeToLiveRequest;
import io.aitta.proto.v1.TimeToLiveResponse;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * The Kv service for one call. Each method delegates to the class for its kind of operation. If a request fails, the
 * method throws an {@link io.aitta.api.ApiException}, or its stage or stream fails with one.
 */
record KvService(
        PartitionAccess partitions,
        Routing routing,
        Reads reads,
        WriteService writes,
        BatchService batches,
        CommandService commands,
        ScanService scans,
        RangeService ranges,
        SnapshotService snapshots,
        ListingSnapshots listings,
        WatchService watches,
        ExpiryClock clock,
        RoutedTables tables,
        Call call)
        implements Kv {
    static Function<Call, KvService> factory(
            ChangeAccess changes,
            CommandService commands,
            CollectionCodec collections,
            ListingSnapshots listings,
            OpenWatches open,
            RoutedTables tables) {
        var partitions = tables.partitions();
        var routing = tables.routing();
        var validator = tables.validator();
        var limits = validator.limits();
        var clock = new ExpiryClock(partitions);
        var reads = new Reads(routing, validator, clock);
        var writes = new WriteService(partitions, routing, validator);
        var batches = new BatchService(partitions, routing, validator, clock, commands);
        var scans = new ScanService(partitions, routing, limits, collections);
        var ranges = new RangeService(partitions, routing, validator, commands);
        var snapshots = new SnapshotService(partitions, routing, validator);
        var watches = new WatchService(partitions, changes, routing, validator, collections, open);
        return call -> new KvService(
                partitions,
                routing,
                reads,
                writes,
                batches,
                commands,
                scans,
                ranges,
                snapshots,
                listings,
                watches,
                clock,
                tables,
                call);
    }

    /** Runs a request that waits out the switch of a load. */
    private <R> CompletionStage<R> acrossSwitch(String table, Supplier<CompletionStage<R>> attempt) {
        var planned = routing.now().find(table);
        return planned == null
                ? attempt.get()
                : routing.acrossSwitch(planned, call.deadlineNanos(), routes -> attempt.get());
    }

    private <R> CompletionStage<R> read(String table, Supplier<CompletionStage<R>> attempt) {
        return repeatable(acrossSwitch(table, attempt));
    }

    private <R> CompletionStage<R> write(String table, RequestHeader header, Supplier<CompletionStage<R>> attempt) {
        var response = write(table, attempt);
        return header.getRequestId().isEmpty() ? response : repeatable(response);
    }

    private static <R> CompletionStage<R> repeatable(CompletionStage<R> response) {
        return response.exceptionally(failure -> {
            throw ApiException.of(failure).ofRepeatableRequest();
        });
    }

    /** A write of a streaming session is not repeated, because later writes would overtake it. Its client retries it. */
    private <R> CompletionStage<R> write(String table, Supplier<CompletionStage<R>> attempt) {
        var planned = call.isInStream() ? null : routing.now().find(table);
        if (planned == null) {
            return attempt.get();
        }
        return routing.isSwitching(planned) && Routing.hasTimeForSwitch(call.deadlineNanos())
                ? routing.awaitSwitch(planned, call.deadlineNanos()).thenCompose(due -> acrossSwitch(table, attempt))
                : routing.acrossSwitch(planned, call.deadlineNanos(), routes -> attempt.get());
    }

    /**
     * Runs a request whose keys have errors of their own. A read is repeated if the switch has rejected any key, and a write
     * if it has rejected all.
     */
    private <R> CompletionStage<R> batch(
            String table, boolean isRead, Supplier<CompletionStage<R>> attempt, Function<R, List<KeyError>> errors) {
        var planned = routing.now().find(table);
        return attempt.get().thenCompose(response -> {
            var all = errors.apply(response);
            if (planned == null || all.isEmpty() || !isRead && call.isInStream()) {
                return CompletableFuture.completedFuture(response);
            }
            Predicate<KeyError> isPaused = error -> error.getKind() == KeyError.Kind.KIND_UNAVAILABLE
                    && routing.isPausedBySwitch(
                            planned, ApiException.of(ErrorReason.valueOf(error.getReason()), error.getMessage()));
            return (isRead ? all.stream().anyMatch(isPaused) : all.stream().allMatch(isPaused))
                            && Routing.hasTimeForSwitch(call.deadlineNanos())
                    ? routing.awaitSwitch(planned, call.deadlineNanos())
                            .thenCompose(due -> batch(table, isRead, attempt, errors))
                    : CompletableFuture.completedFuture(response);
        });
    }

    /** With a request id, the whole call fails if a retry may help some key, because gRPC retries only by the call's status. */
    private <R> CompletionStage<R> writeBatch(
            String table,
            RequestHeader header,
            Supplier<CompletionStage<R>> attempt,
            Function<R, List<KeyError>> errors) {
        var done = batch(table, false, attempt, errors);
        return header.getRequestId().isEmpty()
                ? done
                : done.thenApply(response -> {
                    requireFinal(errors.apply(response));
                    return response;
                });
    }

    private void requireFinal(List<KeyError> errors) {
        List<KeyError> open = errors.stream()
                .filter(error -> error.getKind() == KeyError.Kind.KIND_UNAVAILABLE
                        || error.getKind() == KeyError.Kind.KIND_OUTCOME_UNKNOWN)
                .toList();
        if (open.isEmpty()) {
            return;
        }
        KeyError first = open.get(0);
        if (open.size() == errors.size()
                && open.stream().allMatch(error -> error.getKind() == KeyError.Kind.KIND_UNAVAILABLE)) {
            throw ApiException.of(ErrorReason.valueOf(first.getReason()), first.getMessage());
        }
        String message =
                open.size() + " of " + errors.size() + " keys may not be written; send the same request again. "
                        + first.getReason() + ": " + first.getMessage();
        throw ApiException.outcomeUnknown(message, call.isExpired()).ofRepeatableRequest();
    }

    @Override
    public CompletionStage<GetResponse> get(GetRequest request) {
        return read(request.getTable(), () -> reads.get(request).send(partitions, call));
    }

    @Override
    public CompletionStage<ExistsResponse> exists(ExistsRequest request) {
        return read(request.getTable(), () -> reads.exists(request).send(partitions, call));
    }

    @Override
    public CompletionStage<TimeToLiveResponse> timeToLive(TimeToLiveRequest request) {
        return read(request.getTable(), () -> reads.timeToLive(request).send(partitions, call));
    }

    @Override
    public CompletionStage<SetResponse> set(SetRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<SetFieldsResponse> setFields(SetFieldsRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<DeleteResponse> delete(DeleteRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<AppendResponse> append(AppendRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<IncrementResponse> increment(IncrementRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<ExpireResponse> expire(ExpireRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<PersistResponse> persist(PersistRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<MultiGetResponse> multiGet(MultiGetRequest request) {
        return batch(
                request.getTable(),
                true,
                () -> batches.multiGet(request, call),
                response -> Lists.transform(response.getReadsList(), KeyRead::getError));
    }

    @Override
    public CompletionStage<MultiSetResponse> multiSet(MultiSetRequest request) {
        return writeBatch(
                request.getTable(),
                request.getHeader(),
                () -> batches.multiSet(request, call),
                response -> Lists.transform(response.getWritesList(), KeyWrite::getError));
    }

    @Override
    public CompletionStage<MultiDeleteResponse> multiDelete(MultiDeleteRequest request) {
        return writeBatch(
                request.getTable(),
                request.getHeader(),
                () -> batches.multiDelete(request, call),
                response -> Lists.transform(response.getDeletesList(), KeyDelete::getError));
    }

    @Override
    public CompletionStage<TransactionResponse> transaction(TransactionRequest request) {
        return write(request.getTable(), request.getHeader(), () -> writes.send(request, call));
    }

    @Override
    public CompletionStage<ExecuteResponse> execute(ExecuteRequest request) {
        Supplier<CompletionStage<ExecuteResponse>> attempt = () -> commands.execute(request, call);
        return commands.mayWrite(request)
                ? write(request.getTable(), request.getHeader(), attempt)
                : read(request.getTable(), attempt);
    }

    @Override
    public Source<ScanResponse, NotUsed> scan(ScanRequest request) {
        return scans.scan(request, call);
    }

    @Override
    public CompletionStage<ScanResponse> scanPage(ScanRequest request) {
        return read(request.getTable(), () -> scans.scanPage(request, call));
    }

    @Override
    public CompletionStage<DeleteRangeResponse> deleteRange(DeleteRangeRequest request) {
        return write(request.getTable(), request.getHeader(), () -> ranges.deleteRange(request, call));
    }

    @Override
    public CompletionStage<FlushResponse> flush(FlushRequest request) {
        return write(request.getTable(), request.getHeader(), () -> ranges.flush(request, call));
    }

    @Override
    public CompletionStage<CountResponse> count(CountRequest request) {
        return read(request.getTable(), () -> ranges.count(request, call));
    }

    @Override
    public CompletionStage<TakeSnapshotResponse> takeSnapshot(TakeSnapshotRequest request) {
        return read(request.getTable(), () -> snapshots.take(request, call));
    }

    @Override
    public CompletionStage<CloseSnapshotResponse> closeSnapshot(CloseSnapshotRequest request) {
        return read(request.getTable(), () -> snapshots.close(request, call));
    }

    @Override
    public Source<WatchResponse, NotUsed> watch(WatchRequest request) {
        return Listings.lists(request)
                ? new Listings(snapshots, listings, scans, watches).watch(request, call)
                : watches.watch(request, call);
    }

    @Override
    public CompletionStage<GetTimeResponse> getTime(GetTimeRequest request) {
        return clock.getTime(request);
    }

    @Override
    public CompletionStage<GrantLeaseResponse> grantLease(GrantLeaseRequest request) {
        return LeaseUpgrade.isFinalized(routing)
                ? leases().grant(request)
                : oldLeases().grant(request, call);
    }

    @Override
    public CompletionStage<KeepAliveResponse> keepAlive(KeepAliveRequest request) {
        return LeaseUpgrade.isInMeta(routing, request.getLease())
                ? oldLeases().keepAlive(request, call)
                : leases().keepAlive(request);
    }

    @Override
    public CompletionStage<RevokeLeaseResponse> revokeLease(RevokeLeaseRequest request) {
        return LeaseUpgrade.isInMeta(routing, request.getLease())
                ? oldLeases().revoke(request, call)
                : leases().revoke(request);
    }

    @Override
    public CompletionStage<RevokeLeaseResponse> endLease(RevokeLeaseRequest request) {
        return leases().end(request);
    }

    @Override
    public CompletionStage<ListLeasesResponse> listLeases(ListLeasesRequest request) {
        return leases().list(request);
    }

    @Override
    public CompletionStage<DescribeLeaseResponse> describeLease(DescribeLeaseRequest request) {
        return leases().describe(request);
    }

    private LeaseService leases() {
        return new LeaseService(tables, call);
    }

    private LeaseRecordService oldLeases() {
        return new LeaseRecordService(sameCall -> this, partitions, routing, writes.validator(), tables.threads());
    }

    /**
     * Never called. {@link PipelineStage} serves this method from the undecoded messages, because one decoded message
     * can take a hundred times its size on the wire.
     */
    @Override
    public Source<PipelineResponse, NotUsed> pipeline(Source<PipelineRequest, NotUsed> requests) {
        throw new UnsupportedOperationException("PipelineStage serves streaming sessions");
    }
}
