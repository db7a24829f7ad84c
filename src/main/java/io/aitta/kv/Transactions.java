package io.aitta.kv;

import com.google.common.base.Ascii;
import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.kv.GrpcWrite.Checks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RangeDigest;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * A transaction of the gRPC API runs first its comparisons, then its operations. Each operation sees the writes of the
 * earlier ones, and all written keys get the same version. If one operation is rejected, the whole transaction is
 * rejected. {@link TransactionRanges} has the parts that concern ranges.
 */
final class Transactions {
    static final GrpcWrite<TransactionRequest> WRITE = new GrpcWrite<>(
                    TransactionRequest.getDefaultInstance(),
                    Transactions::keys,
                    Transactions::adds,
                    Transactions::check,
                    Transactions::run)
            .ifFast(request -> TransactionResponse.newBuilder()
                    .setSucceeded(request.getComparesCount() == 0)
                    .build());

    private Transactions() {}

    /** Each range is represented by its {@linkplain RangeUse#anchor anchor}. */
    private static List<ByteString> keys(TransactionRequest request) {
        var keys = new ArrayList<ByteString>();
        request.getComparesList()
                .forEach(compare -> keys.add(
                        compare.hasRangeCondition()
                                ? RangeUse.of(compare.getRangeCondition()).anchor()
                                : compare.getKey()));
        operations(request).forEach(operation -> keys.add(keyOf(operation)));
        for (var operation : operations(request)) {
            if (!operation.getSet().getLease().isEmpty()) {
                keys.add(LeaseKeys.of(operation.getSet().getLease()));
            }
        }
        return keys;
    }

    /** What a transaction may read of ranges. The {@linkplain SharedSeeks shared pass} is first, because it may cover the others. */
    static List<RangeUse> reads(TransactionRequest request) {
        var reads = ranges(request);
        if (reads.size() > 1) {
            new SharedSeeks(request.getComparesList()).pass().ifPresent(reads::addFirst);
        }
        return reads;
    }

    /** The ranges of the compares and of both branches. */
    static List<RangeUse> ranges(TransactionRequest request) {
        var ranges = new ArrayList<RangeUse>(0);
        for (var compare : request.getComparesList()) {
            if (compare.hasRangeCondition()) {
                ranges.add(RangeUse.of(compare.getRangeCondition()));
            }
        }
        for (var operation : operations(request)) {
            RangeUse.of(operation).ifPresent(ranges::add);
        }
        return ranges;
    }

    private static Iterable<TransactionOperation> operations(TransactionRequest request) {
        return Iterables.concat(request.getThenOperationsList(), request.getElseOperationsList());
    }

    /** Empty if the operation has no kind. */
    private static ByteString keyOf(TransactionOperation operation) {
        return switch (operation.getKindCase()) {
            case SET -> operation.getSet().getKey();
            case DELETE -> operation.getDelete().getKey();
            case APPEND -> operation.getAppend().getKey();
            case INCREMENT -> operation.getIncrement().getKey();
            case EXPIRE -> operation.getExpire().getKey();
            case PERSIST -> operation.getPersist().getKey();
            case GET -> operation.getGet().getKey();
            case SCAN, COUNT, DELETE_RANGE ->
                RangeUse.of(operation).orElseThrow().anchor();
            case KIND_NOT_SET -> ByteString.EMPTY;
        };
    }

    static boolean onlyReads(TransactionRequest request) {
        return Iterables.all(operations(request), read -> read.hasGet() || read.hasScan() || read.hasCount());
    }

    /** The keys of which a transaction that only reads needs more than the version. */
    static Set<ByteString> keysWithReadValues(TransactionRequest request) {
        var keys = new HashSet<ByteString>();
        request.getComparesList().stream()
                .filter(compare -> compare.getCondition().hasValue())
                .forEach(compare -> keys.add(compare.getKey()));
        operations(request).forEach(operation -> keys.add(keyOf(operation)));
        return keys;
    }

    private static boolean adds(TransactionRequest request) {
        return Iterables.any(operations(request), write -> write.hasSet() || write.hasAppend() || write.hasIncrement());
    }

    private static void check(TransactionRequest request, Checks checks) {
        checks.transactionSize((long) request.getComparesCount()
                + request.getThenOperationsCount()
                + request.getElseOperationsCount());
        for (int i = 0; i < request.getComparesCount(); i++) {
            checkCompare(request.getCompares(i), "compares[" + i + "]", checks);
        }
        for (int i = 0; i < request.getThenOperationsCount(); i++) {
            checkOperation(request.getThenOperations(i), "then_operations[" + i + "]", checks);
        }
        for (int i = 0; i < request.getElseOperationsCount(); i++) {
            checkOperation(request.getElseOperations(i), "else_operations[" + i + "]", checks);
        }
        var ranges = ranges(request);
        if (ranges.size() > TransactionRanges.MAX_WIDE_RANGES
                && ranges.stream().filter(RangeUse::isWide).count() > TransactionRanges.MAX_WIDE_RANGES) {
            checks.reject(
                    ErrorReason.BAD_TRANSACTION,
                    "compares",
                    "a transaction has at most " + TransactionRanges.MAX_WIDE_RANGES
                            + " ranges that are not within one hash tag,"
                            + " in its compares and operations together; use fewer and wider ranges, or larger pages");
        }
    }

    private static void checkCompare(Compare compare, String place, Checks checks) {
        if (!compare.hasRangeCondition()) {
            checks.condition(compare.getCondition(), place + ".condition");
            checks.key(compare.getKey(), place + ".key");
            return;
        }
        var condition = compare.getRangeCondition();
        String field = place + ".range_condition";
        checkRange(condition.getRange(), field, checks);
        if (!compare.getKey().isEmpty() || compare.hasCondition()) {
            checks.reject(
                    ErrorReason.BAD_CONDITION,
                    place,
                    "a compare has a key with a condition, or a range condition, not both");
        } else if (!condition.hasEmpty() && !condition.hasDigest()) {
            checks.reject(ErrorReason.BAD_CONDITION, field, "a range condition has one of empty and digest");
        } else if (condition.hasDigest() && condition.getDigest().size() != RangeDigest.BYTES) {
            checks.reject(
                    ErrorReason.BAD_CONDITION,
                    field + ".digest",
                    "a digest has " + RangeDigest.BYTES + " bytes; take the compare from a scan with with_condition");
        }
    }

    /** @param place of the message that has the range */
    private static void checkRange(KeyRange range, String place, Checks checks) {
        checks.range(range, place + ".range");
    }

    private static void checkDeletion(KeyRange range, String place, Checks checks) {
        checkRange(range, place, checks);
        var keys = TaggedSpan.of(range);
        if (keys.tag() == null && keys.span().equals(KeySpan.ALL)) {
            checks.reject(
                    ErrorReason.BAD_RANGE,
                    place + ".range",
                    "an empty range is the whole table; use Flush to remove all of its keys");
        }
    }

    private static void checkOperation(TransactionOperation operation, String place, Checks checks) {
        String field = place + "." + Ascii.toLowerCase(operation.getKindCase().name());
        switch (operation.getKindCase()) {
            case GET, DELETE, INCREMENT, PERSIST -> {}
            case SET -> {
                checks.value(operation.getSet().getValue(), field + ".value");
                KeyWrites.checkLease(
                        operation.getSet().getLease(), operation.getSet().getKeepLease(), field + ".", checks);
            }
            case APPEND -> checks.value(operation.getAppend().getValue(), field + ".value");
            case EXPIRE ->
                checks.timeToLive(operation.getExpire().getTimeToLiveMillis(), field + ".time_to_live_millis");
            case SCAN -> checkRange(operation.getScan().getRange(), field, checks);
            case COUNT -> checkRange(operation.getCount().getRange(), field, checks);
            case DELETE_RANGE -> checkDeletion(operation.getDeleteRange().getRange(), field, checks);
            case KIND_NOT_SET ->
                checks.reject(
                        ErrorReason.BAD_TRANSACTION,
                        place,
                        place + " has no operation; it must be one of get, set, delete, append, increment,"
                                + " expire, persist, scan, count and delete_range");
        }
        if (RangeUse.of(operation).isEmpty()) {
            checks.key(keyOf(operation), field + ".key");
        }
    }

    static TransactionResponse run(KeyWrites writes, TransactionRequest request) throws Rejected {
        var keys = writes.keys();
        var ranges = new TransactionRanges(writes, request.getComparesList());
        boolean succeeded = true;
        for (var compare : request.getComparesList()) {
            // A range is not read if an earlier compare has failed already.
            succeeded &= compare.hasRangeCondition()
                    ? succeeded && ranges.holds(compare.getRangeCondition())
                    : writes.holds(compare.getCondition(), compare.getKey());
        }
        var response = TransactionResponse.newBuilder().setSucceeded(succeeded);
        long resultBytes = 0;
        for (var operation : succeeded ? request.getThenOperationsList() : request.getElseOperationsList()) {
            try {
                var result = switch (operation.getKindCase()) {
                    case SCAN -> ranges.scan(operation.getScan());
                    case COUNT -> ranges.count(operation.getCount().getRange());
                    case DELETE_RANGE ->
                        ranges.delete(operation.getDeleteRange().getRange());
                    case GET, SET, DELETE, APPEND, INCREMENT, EXPIRE, PERSIST, KIND_NOT_SET ->
                        runOnKey(writes, operation);
                };
                resultBytes += result.getSerializedSize();
                if (resultBytes > KeySpace.maxBytes(writes.table())) {
                    throw Rejected.resultsTooLarge(KeySpace.maxBytes(writes.table()));
                }
                keys.hold(result.getSerializedSize());
                response.addResults(result);
            } catch (Rejected rejected) {
                throw rejected.in("operation " + response.getResultsCount() + " of the " + (succeeded ? "then" : "else")
                        + " operations");
            }
        }
        return response.setVersion(keys.hasWritten() ? keys.version() : 0).build();
    }

    private static TransactionResult runOnKey(KeyWrites writes, TransactionOperation operation) throws Rejected {
        var keys = writes.keys();
        var key = keyOf(operation);
        var result = TransactionResult.newBuilder().setExisted(keys.get(key).isPresent());
        switch (operation.getKindCase()) {
            case GET ->
                writes.previous(key).ifPresent(found -> {
                    result.setValue(found.getValue())
                            .setLease(LeaseIds.idIn(keys.get(key).orElseThrow().getLease()));
                    if (found.hasRemainingMillis()) {
                        result.setRemainingMillis(found.getRemainingMillis());
                    }
                });
            case SET -> {
                var set = operation.getSet();
                long timeToLive = writes.timeToLive(set.hasTimeToLiveMillis(), set.getTimeToLiveMillis());
                writes.put(key, set.getValue(), timeToLive, set.getLease(), set.getKeepLease());
            }
            case DELETE -> keys.delete(key);
            case APPEND ->
                result.setLength(writes.append(key, operation.getAppend().getValue()));
            case INCREMENT ->
                result.setNumber(writes.increment(key, operation.getIncrement().getAmount()));
            case EXPIRE -> keys.expire(key, keys.expiresAt(operation.getExpire().getTimeToLiveMillis()));
            case PERSIST -> keys.expire(key, 0);
            case SCAN, COUNT, DELETE_RANGE, KIND_NOT_SET -> throw new AssertionError("the operation has no key");
        }
        return result.setVersion(keys.versionOf(key)).build();
    }
}
