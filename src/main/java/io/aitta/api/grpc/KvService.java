package io.aitta.api.grpc;

import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.keys.BatchService;
import io.aitta.api.keys.ExpiryClock;
import io.aitta.api.keys.Reads;
import io.aitta.api.keys.RedisCalls;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.keys.WriteService;
import io.aitta.api.pubsub.Publisher;
import io.aitta.api.scan.RangeService;
import io.aitta.api.scan.ScanService;
import io.aitta.api.scripts.ScriptRegistry;
import io.aitta.api.watch.WatchService;
import io.aitta.config.LimitSettings;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.AppendResponse;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.CountResponse;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteRangeResponse;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DeleteResponse;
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
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.IncrementResponse;
import io.aitta.proto.v1.Kv;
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
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetFieldsResponse;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TimeToLiveRequest;
import io.aitta.proto.v1.TimeToLiveResponse;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * The Kv service for one call. Each method delegates to the class for its kind of operation. If a request fails, the
 * method throws an {@link io.aitta.api.ApiException}, or its stage or stream fails with one.
 */
record KvService(
        PartitionAccess partitions,
        Reads reads,
        WriteService writes,
        BatchService batches,
        RedisCalls redis,
        ScanService scans,
        RangeService ranges,
        WatchService watches,
        ExpiryClock clock,
        Call call)
        implements Kv {
    static Function<Call, KvService> factory(
            PartitionAccess partitions,
            ChangeAccess changes,
            Publisher publisher,
            ScriptRegistry scripts,
            Routing routing,
            LimitSettings limits) {
        var validator = new RequestValidator(limits);
        var clock = new ExpiryClock(partitions);
        var reads = new Reads(routing, validator, clock);
        var writes = new WriteService(partitions, routing, validator);
        var batches = new BatchService(partitions, routing, validator, clock);
        var redis = new RedisCalls(partitions, routing, validator, publisher, scripts);
        var scans = new ScanService(partitions, routing, limits);
        var ranges = new RangeService(partitions, routing, validator);
        var watches = new WatchService(changes, routing, validator);
        return call -> new KvService(partitions, reads, writes, batches, redis, scans, ranges, watches, clock, call);
    }

    @Override
    public CompletionStage<GetResponse> get(GetRequest request) {
        return reads.get(request).send(partitions, call);
    }

    @Override
    public CompletionStage<ExistsResponse> exists(ExistsRequest request) {
        return reads.exists(request).send(partitions, call);
    }

    @Override
    public CompletionStage<TimeToLiveResponse> timeToLive(TimeToLiveRequest request) {
        return reads.timeToLive(request).send(partitions, call);
    }

    @Override
    public CompletionStage<SetResponse> set(SetRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<SetFieldsResponse> setFields(SetFieldsRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<DeleteResponse> delete(DeleteRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<AppendResponse> append(AppendRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<IncrementResponse> increment(IncrementRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<ExpireResponse> expire(ExpireRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<PersistResponse> persist(PersistRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<MultiGetResponse> multiGet(MultiGetRequest request) {
        return batches.multiGet(request, call);
    }

    @Override
    public CompletionStage<MultiSetResponse> multiSet(MultiSetRequest request) {
        return batches.multiSet(request, call);
    }

    @Override
    public CompletionStage<MultiDeleteResponse> multiDelete(MultiDeleteRequest request) {
        return batches.multiDelete(request, call);
    }

    @Override
    public CompletionStage<TransactionResponse> transaction(TransactionRequest request) {
        return writes.send(request, call);
    }

    @Override
    public CompletionStage<ExecuteResponse> execute(ExecuteRequest request) {
        return redis.execute(request, call);
    }

    @Override
    public Source<ScanResponse, NotUsed> scan(ScanRequest request) {
        return scans.scan(request, call);
    }

    @Override
    public CompletionStage<ScanResponse> scanPage(ScanRequest request) {
        return scans.scanPage(request, call);
    }

    @Override
    public CompletionStage<DeleteRangeResponse> deleteRange(DeleteRangeRequest request) {
        return ranges.deleteRange(request, call);
    }

    @Override
    public CompletionStage<FlushResponse> flush(FlushRequest request) {
        return ranges.flush(request, call);
    }

    @Override
    public CompletionStage<CountResponse> count(CountRequest request) {
        return ranges.count(request, call);
    }

    @Override
    public Source<WatchResponse, NotUsed> watch(WatchRequest request) {
        return watches.watch(request, call);
    }

    @Override
    public CompletionStage<GetTimeResponse> getTime(GetTimeRequest request) {
        return clock.getTime(request);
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
