package io.aitta.kv.coordinator;

import com.google.protobuf.ByteString;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.kv.Pins;
import io.aitta.kv.RangeUse;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.TurnNumber;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * An operation at the coordinator, with what it declares: its keys, its ranges, its watched keys and its write session.
 *
 * @param keys the declared keys, without the watched ones
 * @param session the operation's place in its client's write session, without an outcome; null if it has none
 */
record TurnOperation(
        Operation operation,
        CommandTable commands,
        List<ByteString> keys,
        List<RangeUse> ranges,
        @Nullable SessionRecord session) {

    /** Empty if the bytes are not an operation that a coordinator takes. */
    static Optional<TurnOperation> decode(byte[] encoded, CommandTable commands, TurnNumber turn) {
        return Operations.decode(encoded, commands)
                .filter(operation -> !operation.hasPoll() && !operation.hasLock())
                .map(operation -> operation.hasPin() ? Pins.inTurn(operation, turn) : operation)
                .map(operation -> new TurnOperation(
                        operation,
                        commands,
                        Operations.keysOf(operation, commands),
                        Operations.rangesOf(operation),
                        sessionOf(operation, commands)));
    }

    /** Whether a single partition would serve the operation as a read, which may read any number of bytes. */
    boolean isRead() {
        var request = operation.getRedis();
        return operation.hasRedis() && !request.getTransaction() && commands.isRead(request.getCommands(0));
    }

    /** Whether the operation may run twice. A snapshot that is taken twice has two names, and its client closes both. */
    boolean isRepeatable() {
        return session == null
                && !operation.hasRequestId()
                && (operation.getIsRepeatable() || Pins.opens(operation.getPin().getPin()));
    }

    private static @Nullable SessionRecord sessionOf(Operation operation, CommandTable commands) {
        return !operation.hasSession() || operation.hasMarker()
                ? null
                : SessionRecord.newBuilder()
                        .setStamp(operation.getSession())
                        .setKeysChecksum(Operations.checksum(operation, commands))
                        .build();
    }

    /**
     * The key whose partition keeps the write session, and whose lock orders the attempts of this operation. An earlier
     * attempt may have run in that partition alone, before a split.
     */
    ByteString firstKey() {
        return keys.isEmpty() ? ByteString.EMPTY : keys.get(0);
    }

    /** Whether the operation concerns the coordinator itself, and none of the table's keys. */
    boolean isInternal() {
        return operation.hasUnlockWanted()
                || operation.hasRemoveExpired()
                || operation.hasCancel()
                || operation.hasMarker();
    }

    /** Records everything that the operation declares as needed, and returns whether the turn has all of it. */
    boolean need(TurnRows rows) {
        boolean isMet = !operation.hasSlots() || rows.needSlots(SlotRanges.decode(operation.getSlots()));
        for (var key : keys) {
            isMet &= rows.needKey(key);
        }
        for (var range : ranges) {
            isMet &= rows.needSlots(range.keys().slots());
        }
        for (var watched : operation.getRedis().getWatchedList()) {
            isMet &= rows.needWatch(watched);
        }
        if (operation.hasPin()) {
            isMet &= rows.needPins(operation.getPin());
        }
        if (operation.hasRequestId()) {
            isMet &= rows.needKey(firstKey());
        }
        if (session != null) {
            isMet &= rows.needSession(firstKey(), session);
        }
        return isMet;
    }

    /**
     * Returns this operation with its WATCH conditions reduced to comparisons of versions. Only a key's partition has
     * the history of removals, so the partition checked the key when it locked it. A key that has changed gets a
     * version that never matches. Any other key keeps its watched version, so that EXEC still notices its expiry.
     *
     * @param hasChanged whether a key has changed before its lock, or has been written in this turn
     */
    Operation withComparedWatches(Predicate<WatchedKey> hasChanged) {
        if (operation.getRedis().getWatchedCount() == 0) {
            return operation;
        }
        var request = operation.getRedis().toBuilder().clearWatched();
        for (var watched : operation.getRedis().getWatchedList()) {
            long impossibleVersion = -1;
            request.addWatched(WatchedKey.newBuilder()
                    .setKey(watched.getKey())
                    .setVersion(hasChanged.test(watched) ? impossibleVersion : watched.getVersion()));
        }
        return operation.toBuilder().setRedis(request).build();
    }

    /** Whether a change of this operation must be rejected if the disk of its partition is nearly full. */
    boolean addsData(Change change) {
        boolean writesValue = change.getKind() == Change.Kind.SET
                || change.getFieldsList().stream().anyMatch(HashField::hasValue);
        return writesValue && (Operations.adds(operation, commands) || Operations.hasScript(operation));
    }
}
