package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.AppendResponse;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.ExpireResponse;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.IncrementResponse;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.PersistResponse;
import io.aitta.proto.v1.PreviousValue;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetFieldsResponse;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The single-key writes of the gRPC API. Each maps a request to its response, without the header. Expired keys are
 * treated as missing.
 */
record KeyWrites(KeySpace keys, TableSettings table) {
    SetResponse set(SetRequest request) throws Rejected {
        var key = request.getKey();
        var response = SetResponse.newBuilder();
        if (request.getReturnPrevious()) {
            previous(key).ifPresent(response::setPrevious);
        }
        if (request.hasCondition() && !holds(request.getCondition(), key)) {
            return response.setVersion(keys.versionOf(key)).build();
        }
        long timeToLive = timeToLive(request.hasTimeToLiveMillis(), request.getTimeToLiveMillis());
        keys.put(key, request.getValue(), keys.expiresAt(timeToLive));
        return response.setApplied(true).setVersion(keys.version()).build();
    }

    DeleteResponse delete(DeleteRequest request) throws Rejected {
        var key = request.getKey();
        var response = DeleteResponse.newBuilder().setExisted(keys.get(key).isPresent());
        if (request.getReturnPrevious()) {
            previous(key).ifPresent(response::setPrevious);
        }
        if (request.hasCondition() && !holds(request.getCondition(), key)) {
            return response.setVersion(keys.versionOf(key)).build();
        }
        keys.delete(key);
        return response.setApplied(true).build();
    }

    AppendResponse append(AppendRequest request) throws Rejected {
        int length = append(request.getKey(), request.getValue());
        return AppendResponse.newBuilder()
                .setVersion(keys.version())
                .setLength(length)
                .build();
    }

    int append(ByteString key, ByteString bytes) throws Rejected {
        return Strings.write(
                keys, key, OptionalLong.empty(), bytes, table.getMaxValueBytes(), table.getDefaultTimeToLiveMillis());
    }

    IncrementResponse increment(IncrementRequest request) throws Rejected {
        long sum = increment(request.getKey(), request.getAmount());
        return IncrementResponse.newBuilder()
                .setVersion(keys.version())
                .setValue(sum)
                .build();
    }

    long increment(ByteString key, long amount) throws Rejected {
        return Strings.increment(keys, key, amount, table.getDefaultTimeToLiveMillis());
    }

    ExpireResponse expire(ExpireRequest request) {
        var key = request.getKey();
        var response = ExpireResponse.newBuilder().setExisted(keys.get(key).isPresent());
        keys.expire(key, keys.expiresAt(request.getTimeToLiveMillis()));
        return response.setVersion(keys.versionOf(key)).build();
    }

    PersistResponse persist(PersistRequest request) {
        var key = request.getKey();
        var response = PersistResponse.newBuilder().setExisted(keys.get(key).isPresent());
        keys.expire(key, 0);
        return response.setVersion(keys.versionOf(key)).build();
    }

    SetFieldsResponse setFields(SetFieldsRequest request) throws Rejected {
        long timeToLive = timeToLive(request.hasTimeToLiveMillis(), request.getTimeToLiveMillis());
        HashValue.set(keys, request.getKey(), request.getFieldsList(), timeToLive);
        return SetFieldsResponse.newBuilder().setVersion(keys.version()).build();
    }

    /** The request's time to live if it has one, otherwise the table's default. */
    long timeToLive(boolean isNamed, long namedMillis) {
        return isNamed ? namedMillis : table.getDefaultTimeToLiveMillis();
    }

    /** A missing key has version 0 and equals no value. Comparing a collection with a value is rejected. */
    boolean holds(Condition condition, ByteString key) throws Rejected {
        return switch (condition.getKindCase()) {
            case EXISTS -> keys.get(key).isPresent() == condition.getExists();
            case VERSION -> keys.versionOf(key) == condition.getVersion();
            case VALUE -> Strings.isEqual(keys, key, condition.getValue());
            case KIND_NOT_SET -> throw new Rejected(ErrorReason.MALFORMED_OPERATION, "a condition has no kind");
        };
    }

    /** The value of a key as a client gets it; empty if the key is missing. A collection is rejected. */
    Optional<PreviousValue> previous(ByteString key) throws Rejected {
        return Strings.get(keys, key).map(value -> {
            var stored = keys.get(key).orElseThrow();
            var previous = PreviousValue.newBuilder().setValue(value).setVersion(stored.getVersion());
            Value.remainingMillis(stored.getExpiresAtMillis(), keys.nowMillis())
                    .ifPresent(previous::setRemainingMillis);
            return previous.build();
        });
    }
}
