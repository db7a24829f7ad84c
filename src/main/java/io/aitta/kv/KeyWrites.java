package io.aitta.kv;

import static io.aitta.kv.GrpcWrite.Growth.GROW;
import static io.aitta.kv.GrpcWrite.Growth.SHRINK;
import static io.aitta.kv.GrpcWrite.ofKey;

import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.kv.GrpcWrite.Checks;
import io.aitta.kv.leases.LeaseMembers;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.HashValue;
import io.aitta.kv.types.Strings;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.AppendResponse;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.ExpireResponse;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.IncrementResponse;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.PersistResponse;
import io.aitta.proto.v1.PreviousValue;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetFieldsResponse;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The writes of the gRPC API that go to one partition. Each is an entry in {@link #ALL}, and a function from its request
 * to its response, without the header. Expired keys are treated as missing.
 *
 * @param commands null in a view of values, which has no ranges
 */
record KeyWrites(
        KeySpace keys, TableSettings table, @Nullable CommandTable commands) {
    static final List<GrpcWrite<?>> ALL = List.of(
            new GrpcWrite<>(
                            SetRequest.getDefaultInstance(),
                            KeyWrites::keysOf,
                            set -> true,
                            KeyWrites::checkSet,
                            KeyWrites::set)
                    .ifFast(set -> SetResponse.newBuilder()
                            .setApplied(!set.hasCondition())
                            .build()),
            ofKey(DeleteRequest.getDefaultInstance(), SHRINK, KeyWrites::checkDelete, KeyWrites::delete)
                    .ifFast(delete -> DeleteResponse.newBuilder()
                            .setApplied(!delete.hasCondition())
                            .build()),
            ofKey(AppendRequest.getDefaultInstance(), GROW, KeyWrites::checkAppend, KeyWrites::append),
            ofKey(IncrementRequest.getDefaultInstance(), GROW, (request, checks) -> {}, KeyWrites::increment),
            ofKey(ExpireRequest.getDefaultInstance(), SHRINK, KeyWrites::checkExpire, KeyWrites::expire),
            ofKey(PersistRequest.getDefaultInstance(), SHRINK, (request, checks) -> {}, KeyWrites::persist),
            ofKey(SetFieldsRequest.getDefaultInstance(), GROW, KeyWrites::checkSetFields, KeyWrites::setFields),
            Transactions.WRITE);

    private static final String NEEDS_FIELDS = "there must be a field, and each must have a value";

    private static List<ByteString> keysOf(SetRequest set) {
        return set.getLease().isEmpty() ? List.of(set.getKey()) : List.of(set.getKey(), LeaseKeys.of(set.getLease()));
    }

    private static void checkSet(SetRequest request, Checks checks) {
        checks.key(request.getKey(), "key");
        checkLease(request.getLease(), request.getKeepLease(), "", checks);
        checks.value(request.getValue(), "value");
        if (request.hasCondition()) {
            checks.condition(request.getCondition(), "condition");
        }
    }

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
        put(key, request.getValue(), timeToLive, request.getLease(), request.getKeepLease());
        return response.setApplied(true).setVersion(keys.version()).build();
    }

    /** @param path of the message that has these two fields */
    static void checkLease(String lease, boolean keepsLease, String path, Checks checks) {
        checks.lease(lease, path + "lease");
        if (keepsLease) {
            checks.feature(Feature.LEASE_TIMERS, path + "keep_lease");
            if (!lease.isEmpty()) {
                checks.reject(
                        ErrorReason.BAD_LEASE,
                        path + "keep_lease",
                        "a write either names a lease, or keeps the key's own");
            }
        }
    }

    /** @param lease empty for none */
    void put(ByteString key, ByteString value, long timeToLiveMillis, String lease, boolean keepsLease)
            throws Rejected {
        if (keepsLease) {
            keys.putKeepingLease(key, value, keys.expiresAt(timeToLiveMillis), KeyspaceEvent.IMPLIED);
        } else if (lease.isEmpty()) {
            keys.put(key, value, keys.expiresAt(timeToLiveMillis));
        } else {
            LeaseMembers.put(keys, lease, table.getUser(), key, value, keys.expiresAt(timeToLiveMillis));
        }
    }

    private static void checkDelete(DeleteRequest request, Checks checks) {
        if (request.hasCondition()) {
            checks.condition(request.getCondition(), "condition");
        }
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

    private static void checkAppend(AppendRequest request, Checks checks) {
        checks.value(request.getValue(), "value");
    }

    AppendResponse append(AppendRequest request) throws Rejected {
        int length = append(request.getKey(), request.getValue());
        return AppendResponse.newBuilder()
                .setVersion(keys.version())
                .setLength(length)
                .build();
    }

    int append(ByteString key, ByteString bytes) throws Rejected {
        return Strings.append(keys, key, bytes, table.getMaxValueBytes(), table.getDefaultTimeToLiveMillis());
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

    private static void checkExpire(ExpireRequest request, Checks checks) {
        checks.timeToLive(request.getTimeToLiveMillis(), "time_to_live_millis");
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

    private static void checkSetFields(SetFieldsRequest request, Checks checks) {
        if (!hasFields(request)) {
            checks.reject(ErrorReason.MALFORMED_REQUEST, "fields", NEEDS_FIELDS);
        }
        for (HashField field : request.getFieldsList()) {
            checks.fieldName(field.getName(), "fields");
            checks.value(field.getValue(), "fields");
        }
    }

    private static boolean hasFields(SetFieldsRequest request) {
        return request.getFieldsCount() > 0 && request.getFieldsList().stream().allMatch(HashField::hasValue);
    }

    SetFieldsResponse setFields(SetFieldsRequest request) throws Rejected {
        if (!hasFields(request)) {
            throw new Rejected(ErrorReason.MALFORMED_OPERATION, NEEDS_FIELDS);
        }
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
