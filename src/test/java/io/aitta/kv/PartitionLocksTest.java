package io.aitta.kv;

import static io.aitta.proto.record.v1.LockOutcome.Status.FENCED;
import static io.aitta.proto.record.v1.LockOutcome.Status.GRANTED;
import static io.aitta.proto.record.v1.LockOutcome.Status.MOVED;
import static io.aitta.proto.record.v1.LockOutcome.Status.YIELDED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.Invariant;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.Turns;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.DeclinedPin;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.RowsRequest;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TurnWrites;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.redis.DataCommands;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The rules by which a partition treats its coordinator's lock requests, and its own requests beside them. */
class PartitionLocksTest {
    private static final ByteString LANE = bytes("lane");

    private final MemoryState state = new MemoryState();
    private Evaluator evaluator = newPrimary();
    private long nowMillis = 1_000;
    private long batches;
    private Evaluator.Result result;
    private Effects entry;

    private Evaluator newPrimary() {
        return new EvaluatorBuilder(state, state.applied.build()).build();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static TurnNumber turn(long counter) {
        return TurnNumber.newBuilder().setTerm(1).setCounter(counter).build();
    }

    private static LockRequest.Builder lock(long turn, String... keys) {
        var lockRequest = LockRequest.newBuilder().setTurn(turn(turn));
        List.of(keys).forEach(key -> lockRequest.addKeys(bytes(key)));
        return lockRequest;
    }

    private static LockRequest.Builder lockAll(long turn) {
        return lock(turn).setAll(SlotRanges.encode(SlotRange.ALL));
    }

    private static TurnWrites.Builder setting(long turn, String key, String value, long version) {
        return TurnWrites.newBuilder()
                .setTurn(turn(turn))
                .setRevision(version)
                .addChanges(Change.newBuilder()
                        .setKind(Change.Kind.SET)
                        .setKey(bytes(key))
                        .setValue(bytes(value))
                        .setVersion(version));
    }

    private List<Outcome> commit(Evaluator.Request request) {
        result = evaluator.evaluate(List.of(request), nowMillis, Long.MAX_VALUE, Integer.MAX_VALUE);
        assertThat(result.bugs()).isEmpty();
        entry = EffectsCodec.decode(result.entry());
        state.write(entry);
        evaluator.applied();
        return result.outcomes().stream()
                .map(outcome -> state.parse(Outcome.parser(), outcome))
                .toList();
    }

    private Outcome write(byte[] operation) {
        return commit(new Evaluator.Request(null, List.of(operation))).get(0);
    }

    private Outcome redis(Object... words) {
        return write(Commands.write(words));
    }

    private LockOutcome lockRequest(LockRequest.Builder lockRequest) {
        return write(Operations.encode(Operation.newBuilder().setLock(lockRequest), null))
                .getLock();
    }

    /** Sends a lane's batch, in which the operation at each position belongs to the connection at that position. */
    private List<Outcome> batch(List<Integer> connections, byte[]... operations) {
        var stamp = SessionStamp.newBuilder().setClientId(LANE).setSequence(++batches);
        var tags = connections.stream().map(each -> Deferral.tag(each, false)).toList();
        return commit(new Evaluator.Request(stamp.build(), List.of(operations), tags));
    }

    @Test
    void theVersionsOfAWriteSetThatARecoveredCoordinatorHasLostAreNotIssuedAgain() {
        long granted = lockRequest(lock(1, "a")).getRevision();

        lockRequest(LockRequest.newBuilder()
                .setTurn(TurnNumber.newBuilder().setTerm(RecoveryEpochs.TERMS).setCounter(1)));
        redis("set", "a", "1");

        assertThat(RecoveryEpochs.ofRevision(entry.getChanges(0).getVersion()))
                .isGreaterThan(RecoveryEpochs.ofRevision(granted));
    }

    @Test
    void aPartitionWithoutLockRequestsLogsNothingAboutLocks() {
        redis("set", "a", "1");

        assertThat(entry.getRecordVersion()).isEqualTo(EffectsCodec.RECORD_VERSION);
        assertThat(entry.hasLocks() || state.applied.hasLocks()).isFalse();
    }

    @Test
    void aLockRequestReturnsTheRowsOfItsKeysAndTheirWatches() throws InvalidProtocolBufferException {
        redis("set", "a", "1");
        var unchanged = WatchedKey.newBuilder().setKey(bytes("a")).setVersion(1);
        redis("set", "b", "came and went");
        redis("del", "b");
        var wasMissing = WatchedKey.newBuilder().setKey(bytes("b")).setRevision(1);

        var granted = lockRequest(lock(1, "a", "b").addWatched(unchanged).addWatched(wasMissing));

        assertThat(granted.getStatus()).isEqualTo(GRANTED);
        assertThat(granted.getRevision()).isEqualTo(3);
        assertThat(StoredValue.parseFrom(granted.getRows(0).getRow()).getValue())
                .isEqualTo(bytes("1"));
        assertThat(granted.getRows(1).getRow()).isEmpty();
        assertThat(granted.getChangedList()).containsExactly(false, true);
    }

    @Test
    void oneEntryAppliesTheWriteSetAndTakesTheNextLocks() {
        lockRequest(lock(1, "a"));

        lockRequest(lock(2, "b").setWrites(setting(1, "a", "new", 70).setTimestampMillis(1_500)));

        assertThat(entry.getChangesList()).map(Change::getKey).containsExactly(bytes("a"));
        assertThat(entry.getAppliedWrites().getTurn()).isEqualTo(turn(1));
        assertThat(entry.getLocks().getKeysList()).containsExactly(bytes("b"));
        assertThat(entry.getTimestampMillis()).isEqualTo(1_500);
        redis("append", "a", "er");
        assertThat(state.read("a")).contains("newer");
        assertThat(state.values().get(bytes("a")).getVersion()).isEqualTo(71);
    }

    @Test
    void aWriteSetIsAppliedOnceAndAnOldTurnIsFencedAlsoAfterAFailover() {
        lockRequest(lock(1, "a"));
        lockRequest(lock(2).setWrites(setting(1, "a", "turn", 1)));
        redis("set", "a", "later");
        evaluator = newPrimary();

        assertThat(lockRequest(lock(1, "a")).getStatus()).isEqualTo(FENCED);
        assertThat(lockRequest(lock(3).setWrites(setting(1, "a", "turn", 1))).getStatus())
                .isEqualTo(GRANTED);
        assertThat(state.read("a")).contains("later");
        assertThat(evaluator.holdsLocks()).isFalse();
    }

    @Test
    void locksAddUpWithinATurnAndSurviveAFailover() {
        lockRequest(lock(1, "a"));
        lockRequest(lock(1, "b"));
        lockRequest(lock(1, "a"));
        evaluator = newPrimary();

        assertThat(redis("set", "a", "1").hasLocked()).isTrue();
        assertThat(redis("rpush", "b", "1").hasLocked()).isTrue();
        assertThat(redis("set", "c", "1").hasLocked()).isFalse();
        assertThatThrownBy(() -> evaluator.split(Split.getDefaultInstance())).isInstanceOf(Invariant.Broken.class);
    }

    @Test
    void operationsThatDeclareNoKeyRespectALockToo() {
        redis("rpush", "list", "1");
        redis("set", "weight1", "5");
        lockRequest(lock(1, "weight1"));

        assertThat(redis("sort", "list", "by", "weight*", "store", "out").hasLocked())
                .isTrue();
        assertThat(write(Operations.deleteRange(KeySpan.ALL, null)).hasLocked()).isTrue();
        assertThat(state.values()).containsOnlyKeys(bytes("list"), bytes("weight1"));
    }

    @Test
    void writesThatHaveWaitedRunBeforeTheNextTurnLocksTheirKeyAgain() {
        byte[] append = Commands.write("append", "a", "!");
        lockRequest(lock(1, "a"));
        var outcomes =
                batch(List.of(7, 7, 8), append, Commands.write("set", "b", "1"), Commands.write("set", "c", "1"));
        assertThat(outcomes).map(Outcome::hasLocked).containsExactly(true, true, false);

        var next = lock(2, "a").setWrites(setting(1, "a", "turn", 5));
        assertThat(lockRequest(next).getStatus()).isEqualTo(YIELDED);
        assertThat(result.recalled()).containsExactly(new LockWaits.Connection(LANE, 7));
        assertThat(lockRequest(next).getStatus()).isEqualTo(YIELDED);
        batch(List.of(7), append);

        assertThat(lockRequest(next).getStatus()).isEqualTo(GRANTED);
        assertThat(state.read("a")).contains("turn!");
    }

    @Test
    void aConnectionThatNeverReturnsDelaysOneTurnOnly() {
        lockRequest(lock(1, "a"));
        batch(List.of(7), Commands.write("set", "a", "1"));
        assertThat(lockRequest(lock(2, "a")).getStatus()).isEqualTo(YIELDED);

        nowMillis += PartitionLocks.MAX_YIELD_MILLIS;

        assertThat(lockRequest(lock(2, "a")).getStatus()).isEqualTo(GRANTED);
        assertThat(lockRequest(lock(3, "a")).getStatus()).isEqualTo(GRANTED);
    }

    @Test
    void aLockRequestYieldsToASplitAndThenLearnsOfIt() {
        lockRequest(lock(1, "a"));
        evaluator.yieldLocks(true);
        assertThat(lockRequest(lock(1, "b")).getStatus()).isEqualTo(GRANTED);
        assertThat(lockRequest(lock(2, "a")).getStatus()).isEqualTo(YIELDED);

        var upper = SlotRanges.encode(new SlotRange(8192, 16383));
        state.write(EffectsCodec.decode(
                evaluator.split(Split.newBuilder().setChild(1).setSlots(upper).build())));
        evaluator = newPrimary();

        // The slot of "a" is 15495, and that of "b" is 3300.
        assertThat(lockRequest(lock(2, "a", "b")).getStatus()).isEqualTo(MOVED);
        assertThat(lockRequest(lockAll(2)).getStatus()).isEqualTo(MOVED);
        assertThat(evaluator.holdsLocks()).isFalse();
        assertThat(lockRequest(lock(2, "b")).getStatus()).isEqualTo(GRANTED);
    }

    @Test
    void expirySkipsLockedKeys() {
        redis("set", "a", "1", "px", 1);
        redis("set", "b", "1", "px", 1);
        lockRequest(lock(1, "a"));
        nowMillis += 10;

        write(Operations.removeExpired(10));
        assertThat(state.values()).containsOnlyKeys(bytes("a"));
        lockRequest(lockAll(2));
        assertThat(write(Operations.removeExpired(10)).getRemoveExpired().getLookedAt())
                .isZero();
        lockRequest(lock(3));
        write(Operations.removeExpired(10));
        assertThat(state.values()).isEmpty();
    }

    @Test
    void aFullDiskIsReportedButNeverRejectsAWriteSet() {
        lockRequest(lock(1, "a"));
        evaluator.rejectGrowth(Optional.of("full"));

        var granted = lockRequest(lock(2, "a").setWrites(setting(1, "a", "new", 1)));

        assertThat(granted.getGrowthRejection()).isEqualTo("full");
        assertThat(state.read("a")).contains("new");
    }

    @Test
    void aRetryOfTheCoordinatorsOperationFindsItsOutcomeOnEitherPath() throws InvalidProtocolBufferException {
        var stamp = SessionStamp.newBuilder()
                .setClientId(bytes("client"))
                .setSequence(1)
                .build();
        byte[] operation = Operations.set(bytes("a"), bytes("again"), stamp);
        var probe = SessionRecord.newBuilder()
                .setStamp(stamp)
                .setKeysChecksum(Operations.checksum(Operation.parseFrom(operation), DataCommands.TABLE));
        var outcome = Outcome.newBuilder().setMarker(true).build();

        assertThat(lockRequest(lock(1, "a").addSessions(probe)).getKnownOutcomesList())
                .containsExactly(ByteString.EMPTY);
        assertThat(write(operation).hasLocked()).isTrue();
        var writes = setting(1, "a", "once", 1).addSessions(probe.clone().setOutcome(outcome.toByteString()));

        assertThat(lockRequest(lock(2, "a").addSessions(probe).setWrites(writes))
                        .getKnownOutcomesList())
                .containsExactly(outcome.toByteString());
        assertThat(write(operation)).isEqualTo(outcome);
        assertThat(state.read("a")).contains("once");
    }

    /** The write set would otherwise break an invariant of the session at every primary, for ever. */
    @Test
    void aWriteSetIsAppliedAlthoughItsClientHasReusedOrAcknowledgedTheStamp() {
        var stamp = SessionStamp.newBuilder().setClientId(bytes("client"));
        var writes = setting(1, "a", "new", 9);
        for (long sequence = 1; sequence <= 2; sequence++) {
            writes.addSessions(SessionRecord.newBuilder().setStamp(stamp.setSequence(sequence)));
        }
        lockRequest(lock(1, "a"));
        write(Operations.set(
                bytes("b"), bytes("1"), stamp.setAcknowledgedBelow(2).build()));

        lockRequest(lock(2).setWrites(writes));

        assertThat(state.read("a")).contains("new");
    }

    @Test
    void anElementOfAWriteSetGoesToAWaiterBeforeTheNextTurn() {
        var elsewhere = new MemoryState();
        elsewhere.apply(1, Commands.write("rpush", "queue", "job"));
        var push = EffectsCodec.decode(elsewhere.entries.get(0)).getChangesList();
        var wait = Wait.newBuilder().setLane(LANE).setWaiter(1);
        write(Operations.with(
                Commands.write("blpop", "queue", 0), Operation.newBuilder().setWait(wait)));
        lockRequest(lock(1, "queue"));

        var granted = lockRequest(lock(2, "queue")
                .setWrites(TurnWrites.newBuilder().setTurn(turn(1)).addAllChanges(push)));

        assertThat(granted.getRows(0).getRow()).isEmpty();
        assertThat(state.unacknowledged())
                .singleElement()
                .satisfies(delivery -> assertThat(Commands.texts(
                                Outcome.parseFrom(delivery.getOutcome()).getRedis()))
                        .containsExactly("queue", "job"));
    }

    @Test
    void aWriteSetMayDeleteAllKeysOnlyUnderALockOfAll() {
        redis("set", "a", "1");
        var flush = Change.newBuilder().setKind(Change.Kind.RANGE_DELETED).setVersion(2);
        lockRequest(lockAll(1));
        assertThat(redis("set", "any", "1").hasLocked()).isTrue();

        lockRequest(
                lock(2, "a").setWrites(TurnWrites.newBuilder().setTurn(turn(1)).addChanges(flush)));

        assertThat(state.values()).isEmpty();
        var unlocked =
                lock(3).setWrites(TurnWrites.newBuilder().setTurn(turn(2)).addChanges(flush));
        assertThatThrownBy(() -> lockRequest(unlocked)).isInstanceOf(Invariant.Broken.class);
    }

    @Test
    void aKeyThatATurnWithoutAnEntryHasFoundExpiredDoesNotReappearUnderTheNextCoordinator() {
        redis("set", "a", "brief", "px", Turns.UNLOGGED_MILLIS - 1);
        assertThat(lockRequest(lock(1, "a")).getLockedSinceMillis()).isEqualTo(nowMillis);

        lockRequest(lock(1).setTurn(turn(1).toBuilder().setTerm(2)));

        assertThat(redis("append", "a", "x").getRedis().getInteger()).isOne();
    }

    @Test
    void aPinBeyondTheLimitIsDeclinedUnlessItsEntryClosesAnother() {
        evaluator = new EvaluatorBuilder(state, state.applied.build())
                .limitingPins(more -> Optional.of("full").filter(why -> more > 0))
                .build();
        var pin = Pin.newBuilder().setLifetimeMillis(1);

        var outcome = lockRequest(lockAll(1)
                .addPins(Pins.closing(bytes("old")))
                .addPins(pin.setName(bytes("first")))
                .addPins(pin.setName(bytes("second"))));

        assertThat(outcome.getDeclinedPinsList()).map(DeclinedPin::getName).containsExactly(bytes("second"));
        assertThat(entry.getPinsList()).map(Pin::getName).containsExactly(bytes("old"), bytes("first"));
        assertThat(write(Pins.take(pin, SlotRange.ALL)).getLocked()).isTrue();
        lockRequest(lock(2));
        assertThat(write(Pins.take(pin, SlotRange.ALL)).getRejected().getReason())
                .isEqualTo(ErrorReason.TOO_MANY_SNAPSHOTS);
    }

    @Test
    void theResponseToARetriedPinDoesNotDescribeItsStateBecauseItHasALaterIndex() {
        var stamp = SessionStamp.newBuilder().setClientId(LANE).setSequence(1).build();
        var take = new Evaluator.Request(
                stamp, List.of(Pins.take(Pin.newBuilder().setName(bytes("s")).setLifetimeMillis(1), SlotRange.ALL)));

        assertThat(commit(take).getFirst().hasParts()).isTrue();
        assertThat(commit(take).getFirst())
                .isEqualTo(Outcome.newBuilder().setPinned(bytes("s")).build());
    }

    private void forceRecovery() {
        evaluator = new EvaluatorBuilder(state, state.applied.build())
                .inRecoveryEpoch(1)
                .build();
    }

    /** The write set is one that release 0.3.0 has stored: it has no recovery epoch. */
    @Test
    void aRecoveredPartitionThatLacksALockDropsTheWholeWriteSetAndUnlocks() {
        lockRequest(lock(1, "a"));
        forceRecovery();

        lockRequest(lock(2).setWrites(setting(1, "a", "new", 9)
                .mergeFrom(setting(1, "b", "new", 9).build())));

        assertThat(state.values()).isEmpty();
        assertThat(evaluator.holdsLocks()).isFalse();
    }

    @Test
    void aRecoveredPartitionThatHasKeptItsLocksAppliesTheWriteSet() {
        lockRequest(lock(1, "a"));
        forceRecovery();
        lockRequest(lock(1, "a"));

        lockRequest(lock(2).setWrites(setting(1, "a", "new", 9).setRecoveryEpoch(0)));

        assertThat(state.read("a")).contains("new");
    }

    @Test
    void aLostLockThatIsTakenAgainAdmitsNoWriteSetFromBeforeTheRecovery() {
        forceRecovery();
        redis("set", "a", "after the recovery");
        lockRequest(lockAll(1));

        lockRequest(lock(2).setWrites(setting(1, "a", "stale", 9).setRecoveryEpoch(0)));

        assertThat(state.read("a")).contains("after the recovery");
    }

    @Test
    void aRecoveryExcusesNoMissingLockOfALaterTurn() {
        forceRecovery();
        lockRequest(lock(1, "a"));

        var unlocked = lock(2).setWrites(setting(1, "b", "new", 9).setRecoveryEpoch(1));

        assertThatThrownBy(() -> lockRequest(unlocked)).isInstanceOf(Invariant.Broken.class);
    }

    @Test
    void aRecoveredReplicaServesNoRowsForLocksFromBeforeTheRecovery() {
        lockRequest(lock(1, "a"));
        var locks = new LockedKeys(state.applied.getLocks());
        var read = RowsRequest.newBuilder().setTurn(turn(1));

        assertThat(locks.permit(read.build(), RecoveryEpochs.TERMS)).isTrue();
        assertThat(locks.permit(read.setRecoveryEpoch(0).build(), 1)).isTrue();
        assertThat(locks.permit(read.build(), RecoveryEpochs.TERMS)).isFalse();
    }

    @Test
    void theCoordinatorReadsRangesOfRowsInParts() {
        redis("mset", "{t}1", "x", "{t}2", "y", "{t}3", "z");
        int bucket = RowLayout.bucketOf(RowLayout.value(bytes("{t}1")));
        var range = RowsRequest.Range.newBuilder()
                .setFrom(ByteString.copyFrom(RowLayout.start(bucket, RowLayout.VALUE)))
                .setTo(ByteString.copyFrom(RowLayout.end(bucket, RowLayout.VALUE)));
        var request = RowsRequest.newBuilder()
                .addKeys(ByteString.copyFrom(RowLayout.value(bytes("missing"))))
                .addRanges(range.setLimit(2))
                .addRanges(range.setLimit(3));

        var rows =
                state.get(GetOperation.newBuilder().setRows(request).build(), 1).getRows();

        assertThat(rows.getFound(0).hasRow()).isFalse();
        assertThat(rows.getRunsList()).map(Rows.Run::getRowsCount).containsExactly(2, 3);
        assertThat(rows.getRunsList()).map(Rows.Run::getIsComplete).containsExactly(false, true);
    }
}
