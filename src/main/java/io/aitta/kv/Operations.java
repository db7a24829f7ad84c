package io.aitta.kv;

import com.google.common.base.Ascii;
import com.google.common.collect.Iterables;
import com.google.common.primitives.Bytes;
import com.google.protobuf.ByteString;
import com.google.protobuf.WireFormat;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.OperationOrBuilder;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PutBack;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionRequest;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Encodes client writes. An operation is serialized once, here, and reaches the primary's {@link Evaluator} unchanged.
 * The caller validates sizes.
 *
 * <p>The parameter {@code session} is the stamp of a write session: the client id and sequence number that deduplicate
 * retries. It is null for an operation that is not protected against being applied twice. A stamp identifies one
 * operation: the operations of a request with many keys need stamps that differ in {@code item}.
 */
public final class Operations {
    /** See {@link #slotsOf}. */
    public static final int EVERY_SLOT = -1;

    private static final byte[] MAY_WAIT =
            Operation.newBuilder().setMayWait(true).build().toByteArray();

    private Operations() {}

    /** Stores a value that never expires. */
    public static byte[] set(ByteString key, ByteString value, SessionStamp session) {
        return set(key, value, 0, session);
    }

    /** @param timeToLiveMillis counts from the timestamp of the operation's batch; 0 if the value never expires */
    public static byte[] set(ByteString key, ByteString value, long timeToLiveMillis, @Nullable SessionStamp session) {
        var set = SetRequest.newBuilder().setKey(key).setValue(value);
        if (timeToLiveMillis != 0) {
            set.setTimeToLiveMillis(timeToLiveMillis);
        }
        return encode(Operation.newBuilder().setSet(set), session);
    }

    public static byte[] delete(ByteString key, @Nullable SessionStamp session) {
        return delete(key, null, false, session);
    }

    /** @param condition null: no condition; otherwise it must have a kind */
    public static byte[] delete(
            ByteString key, @Nullable Condition condition, boolean returnPrevious, @Nullable SessionStamp session) {
        var delete = DeleteRequest.newBuilder().setKey(key).setReturnPrevious(returnPrevious);
        if (condition != null) {
            delete.setCondition(condition);
        }
        return encode(Operation.newBuilder().setDelete(delete), session);
    }

    /** Removes all keys of a span, whichever slots the partition owns. */
    public static byte[] deleteRange(KeySpan span, @Nullable SessionStamp session) {
        var deleteRange = DeleteRangeOperation.newBuilder().setFrom(span.from()).setTo(span.to());
        return encode(Operation.newBuilder().setDeleteRange(deleteRange), session);
    }

    /**
     * Removes expired keys, the oldest expiry first. It is safe to apply twice, so it needs no session.
     *
     * @param limit maximum number of entries of the expiry index to check, 1 to
     *     {@link OperationType#MAX_LOOKED_AT}
     */
    public static byte[] removeExpired(int limit) {
        return encode(
                Operation.newBuilder()
                        .setRemoveExpired(RemoveExpiredOperation.newBuilder().setLimit(limit)),
                null);
    }

    /**
     * An operation that changes no data. It marks a position in the log that all replicas can find.
     *
     * @param name unique, not empty
     */
    public static byte[] marker(ByteString name) {
        return marker(name, null);
    }

    /** Like {@link #marker(ByteString)}, with a session stamp, which may be null. */
    public static byte[] marker(ByteString name, @Nullable SessionStamp session) {
        return encode(Operation.newBuilder().setMarker(name), session);
    }

    /**
     * Evaluates the comparisons, then atomically applies one of two lists of writes. All keys must be in one partition.
     */
    public static byte[] transaction(TransactionRequest transaction, SessionStamp session) {
        return encode(Operation.newBuilder().setTransaction(transaction), session);
    }

    /**
     * Whether an encoded operation adds data, and so may be rejected for a full disk without being evaluated. False for
     * a blocking command or an operation with a request id, because an earlier attempt may already have an outcome.
     */
    public static boolean adds(byte[] encoded, CommandTable commands) {
        return OperationType.decode(encoded, commands)
                .filter(operation -> !operation.hasWait() && !operation.hasRequestId() && adds(operation, commands))
                .isPresent();
    }

    /** Whether an operation can make the data larger. */
    public static boolean adds(Operation operation, CommandTable commands) {
        return OperationType.of(operation).adds().test(operation, commands);
    }

    /**
     * Serializes an operation, adding the session stamp unless it is null.
     *
     * @param operation must not have a session stamp yet
     */
    public static byte[] encode(Operation.Builder operation, @Nullable SessionStamp session) {
        if (session != null) {
            operation.setSession(session);
        }
        return operation.build().toByteArray();
    }

    /**
     * The kind of a serialized {@code Outcome}, read from the tag of its first field without parsing the message.
     * {@code KIND_NOT_SET} if the outcome is empty, and null if the first field is not a kind.
     */
    public static Outcome.@Nullable KindCase kindOf(byte[] outcome) {
        // A protobuf tag has one byte for field numbers up to 15, and two bytes for higher numbers.
        int tag = outcome.length == 0 ? 0 : outcome[0] >= 0 ? outcome[0] : outcome[0] & 0x7f | outcome[1] << 7;
        return Outcome.KindCase.forNumber(WireFormat.getTagFieldNumber(tag));
    }

    /**
     * Whether a serialized {@code Outcome} says that its operation has had no effect, because the operation or its
     * whole batch was rejected, or because the operation was set aside.
     */
    public static boolean isRejection(byte[] outcome) {
        var kind = kindOf(outcome);
        return kind == Outcome.KindCase.REJECTED
                || kind == Outcome.KindCase.BATCH_REJECTED
                || kind == Outcome.KindCase.DEFERRED
                || kind == Outcome.KindCase.LOCKED;
    }

    /** @param mayWait see {@link #mayWait} */
    public static byte[] lock(LockRequest request, boolean mayWait) {
        byte[] encoded = Operation.newBuilder().setLock(request).build().toByteArray();
        // Concatenated messages decode as one.
        return mayWait ? Bytes.concat(MAY_WAIT, encoded) : encoded;
    }

    /** Whether an encoded operation is a release of locks that may wait a moment to share a log entry. */
    public static boolean mayWait(byte[] encoded) {
        return encoded.length > MAY_WAIT.length
                && Arrays.equals(encoded, 0, MAY_WAIT.length, MAY_WAIT, 0, MAY_WAIT.length);
    }

    /** Whether an encoded operation is a {@link #removeExpired removal of expired keys}. */
    public static boolean removesExpired(byte[] encoded) {
        return encoded.length > 0 && WireFormat.getTagFieldNumber(encoded[0]) == Operation.REMOVE_EXPIRED_FIELD_NUMBER;
    }

    /** The poll in an encoded operation; empty if the operation is not a poll. */
    public static Optional<Wait> pollOf(byte[] encoded, CommandTable commands) {
        return OperationType.decode(encoded, commands)
                .filter(Operation::hasPoll)
                .map(Operation::getPoll);
    }

    /**
     * Encodes the operation that undoes a blocking pop, by putting the popped elements back.
     *
     * @param command an encoded blocking command
     * @return empty if the outcome took nothing, or the command is not a blocking pop
     */
    public static Optional<byte[]> putBack(byte[] command, Outcome outcome, CommandTable commands) {
        var request = OperationType.decode(command, commands).orElseThrow().getRedis();
        return commands.undo(request.getCommands(0), outcome.getRedis())
                .map(undo -> Operation.newBuilder()
                        .setRedis(request.toBuilder().setCommands(0, undo))
                        .setPutBack(PutBack.newBuilder().setExpiresAtMillis(outcome.getSourceExpiresAtMillis()))
                        .build()
                        .toByteArray());
    }

    /**
     * Adds protobuf fields to an encoded operation without decoding it: concatenated messages are merged when they are
     * parsed.
     */
    public static byte[] with(byte[] encoded, Operation.Builder fields) {
        return Bytes.concat(encoded, fields.build().toByteArray());
    }

    /** The first key of an encoded operation; empty if it has none, or is not valid. */
    public static Optional<ByteString> firstKeyOf(byte[] encoded, CommandTable commands) {
        return OperationType.decode(encoded, commands)
                .flatMap(operation -> keysOf(operation, commands).stream().findFirst());
    }

    /** Names an operation for the slow log: like its request in the metrics, or by its first script. */
    public static String nameOf(byte[] encoded, CommandTable commands) {
        var operation = OperationType.decode(encoded, commands).orElse(Operation.getDefaultInstance());
        var redis = operation.getRedis();
        for (var command : redis.getCommandsList()) {
            if (command.hasScript()) {
                return "script " + Ascii.truncate(command.getScript().getSha(), 8, "");
            }
        }
        if (!operation.hasRedis()) {
            return Ascii.toLowerCase(operation.getKindCase().name());
        }
        return "redis_"
                + (redis.getTransaction()
                        ? "exec"
                        : redis.getCommands(0).getArguments(0).toStringUtf8());
    }

    /**
     * The distinct slots of the keys that an operation declares, in ascending order; only {@link #EVERY_SLOT} if it
     * {@link #hasWideRange}.
     */
    public static int[] slotsOf(byte[] encoded, CommandTable commands) {
        var operation = OperationType.decode(encoded, commands).orElse(Operation.getDefaultInstance());
        if (hasWideRange(operation)) {
            return new int[] {EVERY_SLOT};
        }
        return keysOf(operation, commands).stream()
                .mapToInt(key -> KeyHash.slotOf(key.toByteArray()))
                .sorted()
                .distinct()
                .toArray();
    }

    /** Decodes an operation; empty if the bytes are not a complete operation. */
    public static Optional<Operation> decode(byte[] encoded, CommandTable commands) {
        return OperationType.decode(encoded, commands);
    }

    /** Whether an operation is a gRPC transaction that cannot write, whichever of its branches runs. */
    public static boolean onlyReads(OperationOrBuilder operation) {
        return operation.hasTransaction() && Transactions.onlyReads(operation.getTransaction());
    }

    /** The ranges that an operation declares. Only a gRPC transaction has any. */
    public static List<RangeUse> rangesOf(OperationOrBuilder operation) {
        return operation.hasTransaction() ? Transactions.reads(operation.getTransaction()) : List.of();
    }

    /** Whether an operation needs all slots, whatever keys it declares. */
    public static boolean hasWideRange(OperationOrBuilder operation) {
        return Iterables.any(rangesOf(operation), RangeUse::isWide);
    }

    public static boolean hasScript(Operation operation) {
        return operation.getRedis().getCommandsList().stream().anyMatch(RedisCommand::hasScript);
    }

    /** Whether an operation is a Redis transaction or script whose superseded changes may be left out of the log. */
    static boolean logsNetEffect(Operation operation) {
        var request = operation.getRedis();
        return request.getTransaction()
                || request.getCommandsCount() == 1 && request.getCommands(0).hasScript();
    }

    /** The keys that an operation declares, without the watched ones. */
    public static List<ByteString> keysOf(Operation operation, CommandTable commands) {
        return OperationType.of(operation).keys().apply(operation, commands);
    }

    /** See {@link KeySpace#maxBytes}. */
    public static int maxBytes(Operation operation) {
        return KeySpace.maxBytes(table(operation));
    }

    /** The table settings that an operation carries; the defaults for an internal operation, which carries none. */
    static TableSettings table(Operation operation) {
        return operation.hasRedis() ? operation.getRedis().getTable() : operation.getTable();
    }

    /**
     * A checksum of the operation's keys, to recognize a session stamp that is used again for other keys. It is stored
     * in sessions, so it must never change.
     */
    public static int checksum(Operation operation, CommandTable commands) {
        var crc = new CRC32C();
        if (operation.hasDeleteRange()) {
            addRange(
                    crc,
                    operation.getDeleteRange().getFrom(),
                    operation.getDeleteRange().getTo());
        } else if (operation.hasMarker()) {
            // Checksummed as a range, to distinguish it from an operation on a key with the same bytes.
            addRange(crc, operation.getMarker(), operation.getMarker());
        } else if (operation.hasRedis()) {
            // The name and the first argument, which is the key of most commands.
            for (var command : operation.getRedis().getCommandsList()) {
                add(crc, command.getArgumentsList().subList(0, Math.min(2, command.getArgumentsCount())));
            }
        } else {
            add(crc, keysOf(operation, commands));
        }
        return (int) crc.getValue();
    }

    private static void addRange(CRC32C crc, ByteString from, ByteString to) {
        crc.update(from.asReadOnlyByteBuffer());
        // Include the length, so that the boundary between the two bounds is unambiguous.
        crc.update(from.size());
        crc.update(to.asReadOnlyByteBuffer());
    }

    private static void add(CRC32C crc, List<ByteString> keys) {
        keys.forEach(key -> crc.update(key.asReadOnlyByteBuffer()));
    }
}
