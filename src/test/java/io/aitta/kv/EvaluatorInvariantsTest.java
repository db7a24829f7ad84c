package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredSession;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.DataCommands;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

/** Breaks the invariants of the evaluator, the sessions and the waiters, to show that their checks notice. */
class EvaluatorInvariantsTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("jobs");
    private static final byte[] OUTCOME = {1, 2, 3};

    private final MemoryState state = new MemoryState();
    private final HeapPool pool = new HeapPool(Long.MAX_VALUE);
    private final SessionTable sessions = new SessionTable(state, SlotRange.ALL, 0, SessionTable.Limits.DEFAULT, pool);
    private final Deduplicator retries = new Deduplicator(sessions);
    private final Waiters waiters = new Waiters(pool);
    private final Invariant.Broken broken = Invariant.broken("as the test wants it");

    @Test
    void aBrokenInvariantInAnOperationStopsTheEvaluatorAndReleasesItsMemory() {
        var memory = new WorkMemory(Long.MAX_VALUE);
        var claimedBytes = new AtomicLong();
        var evaluator = new EvaluatorBuilder(state, state.applied.build())
                .chargedTo(new HeapBudget(share -> 0))
                .sharing(memory)
                .countingSubscribers(message -> {
                    claimedBytes.set(memory.usedBytes());
                    throw broken;
                })
                .build();
        byte[] operation = Commands.write(Commands.multi(List.of(
                Commands.command("set", "k", "x".repeat(400_000)), Commands.command("publish", "channel", "message"))));

        assertThatThrownBy(() -> evaluator.evaluate(List.of(operation), 1, SizeLimits.BATCH))
                .isSameAs(broken);
        assertThat(claimedBytes).hasPositiveValue();
        assertThat(memory.usedBytes()).isZero();
    }

    @Test
    void aScriptCannotCatchABrokenInvariant() {
        var evaluator = new EvaluatorBuilder(state, state.applied.build())
                .countingSubscribers(message -> {
                    throw broken;
                })
                .build();
        var script = Commands.script("pcall(redis.pcall, 'publish', 'channel', 'message')");
        byte[] operation = Commands.write(Commands.request(script));

        assertThatThrownBy(() -> evaluator.evaluate(List.of(operation), 1, SizeLimits.BATCH))
                .isSameAs(broken);
    }

    @Test
    void theStoreAppliesOnlyEntriesOfTheEvaluator() {
        var evaluator = new EvaluatorBuilder(state, state.applied.build()).build();
        evaluator.evaluate(List.of(Commands.write("set", "k", "v")), 1, SizeLimits.BATCH);
        evaluator.applied();

        assertBreaks(evaluator::applied, "has not produced");
    }

    @Test
    void anOperationIsNotAppliedTwice() {
        retries.remember(stamp(1, 0), 0, OUTCOME, 1);

        assertBreaks(() -> retries.remember(stamp(1, 0), 0, OUTCOME, 1), "applied twice");
    }

    @Test
    void anAcknowledgedOperationIsNotAppliedAgain() {
        retries.remember(stamp(5, 5), 0, OUTCOME, 1);

        assertBreaks(() -> retries.remember(stamp(4, 0), 0, OUTCOME, 1), "has acknowledged all below 5");
    }

    @Test
    void aSessionIsNotUnloadedBeforeItsChangesAreInTheLog() {
        retries.remember(stamp(1, 0), 0, OUTCOME, 1);

        assertBreaks(() -> sessions.unloadIfIdle(List.of()), "before their changes are in the log");
    }

    @Test
    void anEvictedSessionIsNotUsed() {
        retries.remember(stamp(1, 0), 0, OUTCOME, 1);
        var session = sessions.find(stamp(1, 0).getClientId());
        long later = 1 + SessionTable.MAX_UNUSED_MILLIS;
        sessions.evictUnused(1, 0);
        sessions.evictUnused(later, SessionTable.MAX_UNUSED_MILLIS * 1_000_000);

        assertBreaks(() -> sessions.use(session, stamp(2, 0), later), "after it was unloaded or forgotten");
    }

    /** A client can reuse the id and a sequence number of its evicted session before the old session's row is stored. */
    @Test
    void theRowOfAnEvictedSessionDoesNotChangeItsSuccessor() {
        var successor = new Session(ByteString.copyFromUtf8("client"), false);
        var small = RememberedOutcome.newBuilder().setSequence(1).setOutcome(ByteString.copyFromUtf8("OK"));
        successor.remember(small.build());
        var large = small.clone().setOutcome(ByteString.copyFrom(new byte[Session.MAX_RESIDENT_BYTES + 1]));

        successor.keepOnDisk(0, StoredSession.newBuilder().addOutcomes(large).build());

        assertThat(successor.outcomesFrom(1)).containsExactly(small.build());
        successor.use(SessionStamp.newBuilder().setAcknowledgedBelow(2).build(), 1);
        assertThat(successor.bytes()).isZero();
    }

    @Test
    void aWaiterIsRegisteredOnce() {
        block(1);

        assertBreaks(() -> block(1), "registered twice");
    }

    @Test
    void aWaiterIsRemovedOnce() {
        var waiter = block(1);
        waiters.remove(waiter);

        assertBreaks(() -> waiters.remove(waiter), "was not registered");
    }

    @Test
    void theOldestWaiterIsServedFirst() {
        block(1);
        var younger = block(2);
        push();

        assertBreaks(() -> waiters.served(younger), "out of order");
    }

    @Test
    void anElementIsHeldOnlyWhileALaneIsAsked() {
        var waiter = block(1);
        push();
        waiters.hold(lane -> true);
        assertThat(waiters.hasAskedLane()).isTrue();

        waiter.lane().isAsked = false;

        assertBreaks(waiters::hasAskedLane, "no lane is asked");
    }

    private static void assertBreaks(ThrowingCallable bug, String message) {
        assertThatThrownBy(bug).isInstanceOf(Invariant.Broken.class).hasMessageContaining(message);
    }

    private static SessionStamp stamp(long sequence, long acknowledgedBelow) {
        return SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("client"))
                .setSequence(sequence)
                .setAcknowledgedBelow(acknowledgedBelow)
                .build();
    }

    private Waiters.Waiter block(int id) {
        var wait = Wait.newBuilder().setLane(ByteString.copyFromUtf8("lane")).build();
        var lane = waiters.heardFrom(wait, 1, 1);
        var blocking = DataCommands.blocking(Commands.command("blpop", KEY, 0)).orElseThrow();
        waiters.add(lane, id, Operation.getDefaultInstance(), blocking, id);
        return lane.waiters.get(id);
    }

    private void push() {
        waiters.changed(List.of(Change.newBuilder()
                .setKind(Change.Kind.FIELDS_CHANGED)
                .setType(ValueType.VALUE_TYPE_LIST)
                .setKey(KEY)
                .build()));
    }
}
