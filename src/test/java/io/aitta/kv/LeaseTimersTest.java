package io.aitta.kv;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.api.ApiException;
import io.aitta.api.leases.Expirations;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.api.leases.LeaseTable;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseReads;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.TimeLimit;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOperation.Ending;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.MutexOperation.Step;
import io.aitta.proto.record.v1.OpenGeneration;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.Claim;
import io.aitta.redis.DataCommands;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The leases and mutexes of one partition, whose clock and failovers the test controls. */
class LeaseTimersTest {
    private static final ByteString MUTEX = ByteString.copyFromUtf8("mutex");

    private final MemoryState state = new MemoryState();
    private final LeaseSteps steps = new LeaseSteps(new LeaseTable() {
        @Override
        public CompletionStage<Outcome> write(Operation.Builder operation) {
            writes++;
            var outcome = state.apply(1, Operations.encode(operation.setTable(Commands.TABLE), null))
                    .getFirst();
            return outcome.hasRejected()
                    ? CompletableFuture.failedFuture(ApiException.rejectedByReplica(outcome.getRejected()))
                    : completedFuture(outcome);
        }

        @Override
        public CompletionStage<LeaseAnswer> read(LeaseQuery query) {
            var get = GetOperation.newBuilder().setLeases(query).build();
            var limit = new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0);
            var fromRows = Queries.serve(
                    get,
                    DataCommands.TABLE,
                    state,
                    SlotRange.ALL,
                    state.revision,
                    ReadTime.at(1),
                    limit,
                    state.workMemory,
                    Queries::rethrow);
            return completedFuture(LeaseReads.withTimers(query, fromRows.getLeases(), state.leases(), state.revision));
        }
    });
    private final Expirations expirations = new Expirations(table -> steps);
    private int writes;
    private int leases;

    @Test
    void aLeaseThatIsRenewedInTimeCostsNoWriteAndASilentOneEnds() {
        String lease = grant(60_000);
        writes = 0;

        for (int i = 0; i < 50; i++) {
            pass(12_000);
            assertThat(renew(lease)).isEqualTo(State.HELD);
        }
        assertThat(writes).isZero();

        pass(59_750);
        assertThat(exists(lease)).isTrue();
        pass(250);
        assertThat(exists(lease)).isFalse();
        assertThat(expirations.lostLeases()).isEqualTo(1);
        assertThat(state.leases().isEmpty()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"30000, 20000, 40000", "86400000, 600000, 173000000", "3600000, 11000, 4000000"})
    void failoversDoNotKeepADeadHolderAlive(int millis, int termMillis, long goneWithinMillis) {
        String lease = grant(millis);

        long passed = 0;
        for (; exists(lease) && passed <= goneWithinMillis; passed += termMillis) {
            pass(termMillis);
            failOver();
        }

        assertThat(passed).isBetween((long) millis, goneWithinMillis);
    }

    /** A lease and a mutex each last for their duration after any renewal, and end in bounded time without one. */
    @Test
    void noSuccessorShortensADuration() {
        Seeds.each(30, seed -> {
            var random = new SplittableRandom(seed);
            String lease = grant(40_000);
            Claim claim = claim("c" + seed, 40_000);
            assertThat(run(Step.ACQUIRE, claim)).isEqualTo(State.HELD);
            for (int i = 0; i < 20; i++) {
                for (int left = random.nextInt(40) * 1_000, part; left > 0; left -= part) {
                    part = random.nextInt(1, left / 1_000 + 1) * 1_000;
                    pass(part);
                    if (random.nextBoolean()) {
                        failOver();
                    }
                }
                assertThat(renew(lease)).isEqualTo(State.HELD);
                assertThat(renew(claim)).isEqualTo(State.HELD);
            }
            pass(40_250);
            assertThat(renew(lease)).isEqualTo(State.GONE);
            assertThat(renew(claim)).isEqualTo(State.GONE);
        });
    }

    @Test
    void onlyTheFirstRenewalAfterALoggedAgeIsAWrite() {
        String lease = grant(60_000);
        pass(31_000);
        writes = 0;

        renew(lease);
        renew(lease);

        assertThat(writes).isEqualTo(1);
    }

    @Test
    void aLateHolderCanRenewWhileAMergePausesWrites() {
        String lease = grant(60_000);
        Claim claim = claim("late", 60_000);
        run(Step.ACQUIRE, claim);
        pass(31_000);
        var seal = Operation.newBuilder().setSeal(Seal.newBuilder().setWritesEpoch(1));
        state.apply(1, seal.build().toByteArray());

        assertThat(List.of(renew(lease), renew(claim))).containsOnly(State.HELD);

        // The rows still have their ages, which must not shorten the durations.
        failOver();
        pass(59_000);
        assertThat(List.of(renew(lease), renew(claim))).containsOnly(State.HELD);
    }

    @Test
    void anAgeFromBeforeAForcedRecoveryDoesNotCount() {
        String lease = grant(60_000);
        pass(31_000);
        // The renewal that has removed the age may be among the lost writes.
        state.recoveryEpoch = 1;
        failOver();

        pass(59_000);

        assertThat(exists(lease)).isTrue();
    }

    @Test
    void theEndThatOnePrimaryHasDecidedDoesNothingAtTheNext() {
        String lease = grant(5_000);
        state.pass(5_000);
        assertThat(state.leases().due(10)).hasSize(1);
        assertThat(renew(lease)).isEqualTo(State.GONE);
        failOver();

        steps.end(LeaseOperation.newBuilder().setId(lease).setEnd(Ending.IF_OVER));

        assertThat(renew(lease)).isEqualTo(State.HELD);
    }

    @Test
    void aGrantIsWithdrawnOnlyIfNobodyHasRenewedIt() {
        var ids = List.of(grant(5_000), grant(5_000));
        renew(ids.getLast());

        ids.forEach(id -> steps.end(LeaseOperation.newBuilder().setId(id).setEnd(Ending.IF_FRESH)));

        assertThat(ids).map(this::exists).containsExactly(false, true);
    }

    @Test
    void theWaitersOfAFailedNodeBlockALockForThreeSecondsInAll() {
        run(Step.ACQUIRE, claim("first", 3_600_000));
        IntStream.range(0, 100).forEach(i -> run(Step.ACQUIRE, claim("dead" + i, 3_600_000)));
        Claim live = claim("live", 3_600_000);
        run(Step.ACQUIRE, live);
        run(Step.RELEASE, claim("first", 3_600_000));

        var states = new ArrayList<State>();
        for (int i = 0; i < 7; i++) {
            pass(500);
            states.add(poll(live));
        }

        assertThat(states).startsWith(State.WAITING).endsWith(State.HELD);
        assertThat(state.leases().counts()).isEqualTo(new LeaseTimers.Counts(0, 1, 0));
        assertThat(expirations.lostLocks()).isZero();
        pass(3_599_000);
        assertThat(renew(live)).isEqualTo(State.HELD);
    }

    @Test
    void aLongQueueKeepsItsOrderThroughFailoversAndAFlush() {
        var claims =
                IntStream.range(0, 300).mapToObj(i -> claim("c" + i, 10_000)).toList();
        claims.forEach(claim -> run(Step.ACQUIRE, claim));
        state.apply(1, Operations.deleteRange(KeySpan.ALL, null));
        assertThat(renew(claims.getFirst())).isEqualTo(State.GONE);
        assertThat(poll(claims.get(1))).isEqualTo(State.WAITING);

        for (int i = 1; i < claims.size(); i++) {
            if (i % 50 == 0) {
                failOver();
            }
            run(Step.RELEASE, claims.get(i - 1));
            assertThat(poll(claims.get(i))).isEqualTo(State.HELD);
        }
        run(Step.RELEASE, claims.getLast());

        assertThat(state.rows).isEmpty();
    }

    @Test
    void newcomersAreRejectedWhileManyHoldersAreLate() {
        var held = IntStream.range(0, 200).mapToObj(i -> grant(10_000)).toList();
        pass(2_000);
        held.forEach(this::renew);
        pass(4_000);
        assertThat(held).map(this::renew).containsOnly(State.HELD);

        assertThatThrownBy(() -> grant(10_000)).hasMessageContaining("arrive late");
        assertThatThrownBy(() -> run(Step.ACQUIRE, claim("new", 10_000))).hasMessageContaining("arrive late");

        for (int i = 0; i < 2; i++) {
            pass(2_000);
            held.forEach(this::renew);
        }
        assertThat(exists(grant(10_000))).isTrue();
    }

    @Test
    void aNodeWithoutMemoryRejectsNewLeasesAndKeepsTheOthers() {
        state.heap = new HeapBudget(share -> share == HeapShare.WAITERS ? 320 : 1 << 20);
        String first = grant(5_000);

        assertThatThrownBy(() -> grant(5_000)).hasMessageContaining("no memory");
        assertThat(renew(first)).isEqualTo(State.HELD);
        pass(5_000);
        assertThat(state.heap.usedBytes(HeapShare.WAITERS)).isZero();
    }

    @Test
    void whatARestoreHasRevivedStaysEndedAtEveryLaterPrimary() {
        String alive = grant(60_000);
        Holders holders = state.leases().holders();
        Claim released = claim("released", 60_000);
        run(Step.ACQUIRE, released);
        var ended = IntStream.range(0, 20_000).mapToObj(_ -> grant(60_000)).toList();
        state.recoveryEpoch = 1;
        state.applied.getLoadBuilder().getProgressBuilder().setIsComplete(true);
        state.reload();

        byte[] open = Operation.newBuilder()
                .setOpen(OpenGeneration.newBuilder().setAlive(holders))
                .build()
                .toByteArray();
        int requests = 1;
        for (; state.apply(1, open).getFirst().getOpenAgain() && requests < 100; requests++) {
            failOver();
        }
        failOver();

        assertThat(requests).as("the ends do not fit into one log entry").isBetween(2, 99);
        assertThat(ended).allMatch(lease -> renew(lease) == State.GONE);
        assertThat(renew(released)).isEqualTo(State.GONE);
        assertThat(renew(alive)).isEqualTo(State.HELD);
        for (int i = 0; i < 20; i++) {
            pass(250);
        }
        assertThat(ended).noneMatch(this::exists);
    }

    @Test
    void theRowsOfALeaseAndAMutexAreInTheSlotsThatTheirNamesSay() {
        for (int slot = 0; slot < KeyHash.SLOTS; slot++) {
            String id = LeaseIds.of(slot, -1);
            assertThat(KeySlots.slotOf(LeaseKeys.of(id))).isEqualTo(slot);
            assertThat(LeaseKeys.idIn(LeaseKeys.of(id))).isEqualTo(id);
        }
        for (String name : List.of("a", "{a}b", "a}", "{", "{}x")) {
            var key = ByteString.copyFromUtf8(name);
            assertThat(KeySlots.slotOf(LeaseKeys.ofMutex(key))).isEqualTo(KeySlots.slotOf(key));
        }
    }

    /** Advances the clock, in at most 400 ticks of the node. */
    private void pass(long millis) {
        for (long left = millis, step = Math.max(250, millis / 400); left > 0; left -= step) {
            state.pass(Math.min(step, left));
            expirations.tick(Map.of(PartitionId.META, state.leases()));
        }
    }

    private void failOver() {
        state.reload();
        state.leases();
    }

    private String grant(int millis) {
        var grant = LeaseOperation.newBuilder()
                .setId(LeaseIds.of(++leases * 61 % KeyHash.SLOTS, leases << 8))
                .setGrant(StoredLease.newBuilder().setLeaseMillis(millis));
        return steps.run(grant).toCompletableFuture().join().getGranted();
    }

    private boolean exists(String lease) {
        return state.get(RowLayout.value(LeaseKeys.of(lease))) != null;
    }

    private State renew(String lease) {
        return steps.renewLease(lease, "").toCompletableFuture().join().getState();
    }

    private static Claim claim(String id, int millis) {
        return Claim.newBuilder().setId(id).setLeaseMillis(millis).build();
    }

    private State run(Step step, Claim claim) {
        return steps.run(
                        step,
                        MUTEX,
                        LeaseSteps.stored(claim).toBuilder().setCall(1).build())
                .toCompletableFuture()
                .join()
                .getState();
    }

    private State renew(Claim claim) {
        return steps.renewClaim(MUTEX, claim).toCompletableFuture().join().getState();
    }

    private State poll(Claim claim) {
        var query = LeaseQuery.newBuilder()
                .addClaims(LeaseQuery.Claim.newBuilder()
                        .setKey(MUTEX)
                        .setClaim(claim)
                        .setCall(1));
        return steps.ask(query.build())
                .toCompletableFuture()
                .join()
                .getClaims(0)
                .getState();
    }
}
