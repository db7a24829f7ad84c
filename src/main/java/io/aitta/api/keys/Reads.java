package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.TableRoutes;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.types.Value;
import io.aitta.proto.v1.ExistsRequest;
import io.aitta.proto.v1.ExistsResponse;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TimeToLiveRequest;
import io.aitta.proto.v1.TimeToLiveResponse;
import java.util.Optional;
import java.util.function.BiFunction;

/** Single-key reads. Each method throws {@link ApiException} if the request is invalid. */
public record Reads(Routing routing, RequestValidator checks, ExpiryClock expiryClock) {
    public PartitionRequest.Read<GetResponse> get(GetRequest request) {
        return read(
                request.getTable(),
                request.getKey(),
                request.getConsistency(),
                request.getMaxStalenessMillis(),
                request.getHeader(),
                false,
                this::getResponse);
    }

    public PartitionRequest.Read<ExistsResponse> exists(ExistsRequest request) {
        return read(
                request.getTable(),
                request.getKey(),
                request.getConsistency(),
                request.getMaxStalenessMillis(),
                request.getHeader(),
                true,
                (header, value) -> ExistsResponse.newBuilder()
                        .setHeader(header)
                        .setFound(value.isPresent())
                        .setVersion(value.map(Value::version).orElse(0L))
                        .build());
    }

    public PartitionRequest.Read<TimeToLiveResponse> timeToLive(TimeToLiveRequest request) {
        return read(
                request.getTable(),
                request.getKey(),
                request.getConsistency(),
                request.getMaxStalenessMillis(),
                request.getHeader(),
                true,
                this::timeToLiveResponse);
    }

    private <R extends Message> PartitionRequest.Read<R> read(
            String tableName,
            ByteString key,
            ReadConsistency consistency,
            long maxStalenessMillis,
            RequestHeader header,
            boolean omitsBytes,
            BiFunction<ResponseHeader, Optional<Value>, R> toResponse) {
        TableRoutes table = routing.now().table(tableName);
        checks.key(key, "key");
        byte[] bytes = key.toByteArray();
        var freshness = ReadFreshness.of(consistency, maxStalenessMillis, header, table);
        return new PartitionRequest.Read<>(
                new Target(routing, table, SlotRange.ofKey(bytes), header.getEpoch()),
                bytes,
                omitsBytes,
                checks.limits().requestBytes(),
                freshness,
                toResponse);
    }

    private GetResponse getResponse(ResponseHeader header, Optional<Value> found) {
        var response = GetResponse.newBuilder().setHeader(header);
        found.ifPresent(value -> {
            if (value.isCollection()) {
                throw ApiException.wrongType(value.type());
            } else if (value.isHeaderOfString()) {
                throw ApiException.bitmapTooLarge(value.length());
            }
            response.setFound(true)
                    .setValue(UnsafeByteOperations.unsafeWrap(value.bytes()))
                    .setLease(LeaseIds.idIn(value.lease()))
                    .setVersion(value.version());
            expiryClock.remainingMillis(value.expiresAtMillis()).ifPresent(response::setRemainingMillis);
        });
        return response.build();
    }

    private TimeToLiveResponse timeToLiveResponse(ResponseHeader header, Optional<Value> found) {
        var response = TimeToLiveResponse.newBuilder().setHeader(header);
        found.ifPresent(value -> {
            response.setFound(true).setVersion(value.version()).setLease(LeaseIds.idIn(value.lease()));
            expiryClock.remainingMillis(value.expiresAtMillis()).ifPresent(response::setRemainingMillis);
        });
        return response.build();
    }
}
