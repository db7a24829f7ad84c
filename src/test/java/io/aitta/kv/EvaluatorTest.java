package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.BiPredicate;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

class EvaluatorTest {
    private final MemoryState state = new MemoryState();

    @Test
    void everyWriteRaisesTheRevisionAndAKeysVersionIsThatOfItsLastWrite() {
        var outcomes = state.apply(1, set("a", "1"), set("b", "1"), delete("c"), set("a", "2"));
        assertThat(outcomes)
                .extracting(outcome -> outcome.getSet().getVersion())
                .containsExactly(1L, 2L, 0L, 4L);
        assertThat(state.revision).isEqualTo(4);
        assertThat(state.values().get(bytes("a")).getVersion()).isEqualTo(4);
        assertThat(state.values().get(bytes("b")).getVersion()).isEqualTo(2);
    }

    @Test
    void aDeleteReportsWhetherTheKeyExistedEvenWithinItsBatch() {
        assertThat(existed(state.apply(1, delete("a"), set("a", "1"), delete("a"), delete("a"))))
                .containsExactly(false, false, true, false);
        state.apply(2, set("b", "1"));
        assertThat(existed(state.apply(3, delete("b"), delete("b")))).containsExactly(true, false);
        assertThat(state.read("b")).isEmpty();
    }

    @Test
    void theChangesOfAnEntryAreWithinTheLimitHoweverManyTheyAre() {
        state.applied.setRevision(1L << 40);
        state.apply(1, setFor("a", "x".repeat(157), Long.MAX_VALUE), setFor("b", "x".repeat(98), Long.MAX_VALUE));
        var append = TransactionOperation.newBuilder()
                .setAppend(TransactionOperation.Append.newBuilder().setKey(bytes("b")))
                .build();
        for (int writes : new int[] {7_000, 10_000}) {
            var operations = new ArrayList<>(
                    Collections.nCopies(4_095, TestOperations.append(bytes("a"), ByteString.EMPTY, 0, 157, null)));
            operations.add(Commands.limited(transaction(List.of(), Collections.nCopies(writes, append), List.of())));
            state.apply(2, operations);
            assertThat(state.changes).hasSizeGreaterThan(3_000);
            assertThat(state.entries).hasSizeGreaterThan(1).allMatch(entry -> entry.length <= Commands.MAX_BYTES + 100);
        }
    }

    @Test
    void aKeyThatIsDeletedAfterItsExpiryIsGoneForASlowerClockToo() {
        state.apply(1000, setFor("a", "1", 50));

        assertThat(existed(state.apply(1060, delete("a")))).containsExactly(false);

        assertThat(state.get(GetOperation.newBuilder().setKey(bytes("a")).build(), 1040)
                        .hasValue())
                .isFalse();
    }

    @Test
    void aPlainSetReadsNothing() {
        state.apply(1, set("a", "1"));
        state.reads = 0;

        state.apply(2, set("a", "2"), set("b", "2"));

        assertThat(state.reads).isZero();
        assertThat(state.read("a")).contains("2");
    }

    @Test
    void operationsSeeUncommittedEntriesAndANewPrimaryDoesNot() {
        var increment = List.of(TestOperations.increment(bytes("n"), 1, 0, null));
        state.evaluate(1, increment);
        state.evaluate(1, increment);
        state.commit(1);

        assertThat(state.evaluate(1, increment).get(0).getIncrement().getValue())
                .isEqualTo(3);
        assertThat(state.read("n")).contains("1");

        state.reload();
        assertThat(state.apply(1, increment).get(0).getIncrement().getValue()).isEqualTo(2);
    }

    @Test
    void aWriteInASessionCostsTheSameHoweverManyAreUnacknowledged() {
        var sizes = new ArrayList<Integer>();
        for (int sequence = 1_000; sequence < 2_000; sequence++) {
            var stamp = SessionStamp.newBuilder().setClientId(bytes("client")).setSequence(sequence);
            state.apply(
                    1,
                    Operations.set(
                            bytes("k"),
                            bytes("v"),
                            stamp.setAcknowledgedBelow(sequence - 500).build()));
            sizes.add(state.entries.get(0).length);
        }

        assertThat(Collections.max(sizes)).isLessThan(80);
        assertThat(state.sessionRows().get(bytes("client")))
                .as("slots are reused")
                .hasSize(501);
    }

    @Test
    void anExpiredKeyDoesNotReturnWithAnEarlierTimestamp() {
        state.apply(1000, setFor("a", "1", 50));
        assertThat(existed(state.apply(1049, delete("x")))).containsExactly(false);
        assertThat(succeeded(state.apply(1049, transaction(List.of(exists("a", true)), List.of(), List.of()))))
                .isTrue();
        assertThat(succeeded(state.apply(1050, transaction(List.of(exists("a", true)), List.of(), List.of()))))
                .isFalse();
        // The new primary's clock is behind.
        assertThat(succeeded(state.apply(1001, transaction(List.of(exists("a", false)), List.of(), List.of()))))
                .isTrue();
        assertThat(existed(state.apply(1001, delete("a")))).containsExactly(false);
        assertThat(state.timestampMillis).isEqualTo(1050);
    }

    @Test
    void aWrongTimeStepsBackOnlyWhenTheKeysThatExpiredByItAreRemoved() {
        long day = 24 * 60 * 60 * 1000;
        state.apply(1_000_000, setFor("a", "1", 60_000));
        state.apply(1_000_000 + day, set("b", "1"));
        assertThat(succeeded(state.apply(1_000_001, transaction(List.of(exists("a", false)), List.of(), List.of()))))
                .isTrue();
        assertThat(state.timestampMillis).isEqualTo(1_000_000 + day);
        state.apply(1_000_002, Operations.removeExpired(10));
        state.apply(1_000_010, setFor("c", "1", 60_000));
        assertThat(state.timestampMillis).isEqualTo(1_000_010);
        assertThat(state.values().get(bytes("c")).getExpiresAtMillis()).isEqualTo(1_060_010);
        assertThat(existed(state.apply(1_000_020, delete("a")))).containsExactly(false);
        // The time never goes back while the clocks of primaries differ by no more than this limit.
        state.apply(1_000_020 - Evaluator.MAX_AHEAD_MILLIS, set("b", "2"));
        assertThat(state.timestampMillis).isEqualTo(1_000_020);
    }

    @Test
    void anOverflowingTimeToLiveNeverExpires() {
        state.apply(1000, setFor("a", "1", Long.MAX_VALUE), setFor("b", "1", -1));
        assertThat(state.values().get(bytes("a")).getExpiresAtMillis()).isEqualTo(Long.MAX_VALUE);
        assertThat(state.values().get(bytes("b")).getExpiresAtMillis()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void aTransactionEvaluatesAllItsComparesAndWritesAtOneVersion() {
        state.apply(1, set("a", "1"));
        var all =
                List.of(exists("a", true), version("a", 1), value("a", "1"), version("missing", 0), exists("b", false));
        var outcome = state.apply(2, transaction(all, List.of(put("b", "x"), put("c", "y"), remove("a")), List.of()))
                .get(0)
                .getTransaction();
        assertThat(outcome)
                .isEqualTo(TransactionResponse.newBuilder()
                        .setSucceeded(true)
                        .setVersion(2)
                        .addResults(TransactionResult.newBuilder().setVersion(2))
                        .addResults(TransactionResult.newBuilder().setVersion(2))
                        .addResults(TransactionResult.newBuilder().setExisted(true))
                        .build());
        assertThat(state.read("a")).isEmpty();
        assertThat(state.values().get(bytes("b")).getVersion()).isEqualTo(2);
        assertThat(state.values().get(bytes("c")).getVersion()).isEqualTo(2);
        assertThat(state.revision).isEqualTo(2);
    }

    @Test
    void oneFailedCompareSelectsTheElseOperations() {
        state.apply(1, set("a", "1"));
        for (Compare wrong : List.of(exists("a", false), version("a", 9), value("a", "2"), value("missing", ""))) {
            var outcomes = state.apply(
                    2,
                    transaction(
                            List.of(exists("a", true), wrong), List.of(put("a", "then")), List.of(put("b", "else"))));
            assertThat(succeeded(outcomes)).isFalse();
            assertThat(state.read("a")).contains("1");
            assertThat(state.read("b")).contains("else");
        }
    }

    @Test
    void aTransactionThatWritesNothingLeavesTheRevision() {
        var outcome = state.apply(1, transaction(List.of(exists("a", true)), List.of(put("a", "1")), List.of()))
                .get(0);
        assertThat(outcome.getTransaction()).isEqualTo(TransactionResponse.getDefaultInstance());
        assertThat(state.revision).isZero();
    }

    @Test
    void compareAndSetWithinOneBatchLetsExactlyOneWin() {
        var claim = transaction(List.of(exists("lock", false)), List.of(put("lock", "mine")), List.of());
        assertThat(state.apply(1, claim, claim, claim))
                .extracting(outcome -> outcome.getTransaction().getSucceeded())
                .containsExactly(true, false, false);
    }

    @Test
    void aBadOperationIsRejectedAndItsNeighboursAreApplied() {
        var withoutKind = new byte[0];
        var withoutKey = set("", "1");
        var halfTransaction =
                transaction(List.of(), List.of(put("b", "1"), TransactionOperation.getDefaultInstance()), List.of());
        var withoutExpectation = transaction(
                List.of(Compare.newBuilder().setKey(bytes("a")).build()), List.of(put("b", "1")), List.of());
        var outcomes = state.apply(
                1,
                set("a", "1"),
                new byte[] {1, 2, 3},
                withoutKind,
                withoutKey,
                halfTransaction,
                withoutExpectation,
                set("c", "1"));
        assertThat(outcomes.subList(1, 6))
                .allSatisfy(outcome ->
                        assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.MALFORMED_OPERATION));
        assertThat(outcomes.get(6).getSet().getVersion()).isEqualTo(2);
        assertThat(state.values()).containsOnlyKeys(bytes("a"), bytes("c"));
    }

    @Property
    void garbageIsRejectedOperationByOperation(@ForAll @Size(max = 5) List<byte[]> garbage) {
        assertThat(state.apply(1, garbage.toArray(byte[][]::new))).hasSize(garbage.size());
    }

    @Test
    void aBugRejectsItsOperationAloneAndUndoesItsWrites() throws Exception {
        var bug = new IllegalStateException("as the test wants it");
        var faulty = transaction(List.of(), List.of(put("b", "1"), remove("faulty")), List.of());

        var result = failingWith(bug).evaluate(List.of(set("a", "1"), faulty, set("c", "1")), 1, SizeLimits.BATCH);

        assertThat(result.bugs()).containsExactly(bug);
        assertThat(Outcome.parseFrom(result.outcomes().get(1)).getRejected().getReason())
                .isEqualTo(ErrorReason.INTERNAL);
        assertThat(EffectsCodec.decode(result.entry()).getChangesList())
                .extracting(change -> change.getKey().toStringUtf8() + change.getVersion())
                .containsExactly("a1", "c2");
    }

    @Test
    void aStoreThatCannotBeReadIsNotTheFaultOfTheOperation() {
        var failure = new RowReader.Failure("as the test wants it", null);

        assertThatThrownBy(() -> failingWith(failure).evaluate(List.of(delete("faulty")), 1, SizeLimits.BATCH))
                .isSameAs(failure);
    }

    /** An evaluator over an empty store, which throws when the key "faulty" is read. */
    private static Evaluator failingWith(RuntimeException failure) {
        var rows = new RowReader() {
            @Override
            public byte[] get(byte[] key) {
                if (Arrays.equals(key, RowLayout.value(bytes("faulty")))) {
                    throw failure;
                }
                return null;
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                return false;
            }

            @Override
            public Failure corrupt(String evidence) {
                throw new AssertionError(evidence);
            }
        };
        return new EvaluatorBuilder(rows, ApplyStateRecord.getDefaultInstance()).build();
    }

    private static boolean succeeded(List<Outcome> outcomes) {
        assertThat(outcomes.get(0).hasTransaction()).isTrue();
        return outcomes.get(0).getTransaction().getSucceeded();
    }

    private static List<Boolean> existed(List<Outcome> outcomes) {
        return outcomes.stream()
                .map(outcome -> outcome.getDelete().getExisted())
                .toList();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static byte[] set(String key, String value) {
        return Operations.set(bytes(key), bytes(value), null);
    }

    private static byte[] setFor(String key, String value, long timeToLiveMillis) {
        return Operations.set(bytes(key), bytes(value), timeToLiveMillis, null);
    }

    private static byte[] delete(String key) {
        return Operations.delete(bytes(key), null);
    }

    private static byte[] transaction(
            List<Compare> compares, List<TransactionOperation> thenWrites, List<TransactionOperation> elseWrites) {
        return TestOperations.transaction(
                98,
                TransactionRequest.newBuilder()
                        .addAllCompares(compares)
                        .addAllThenOperations(thenWrites)
                        .addAllElseOperations(elseWrites)
                        .build());
    }

    private static Compare exists(String key, boolean exists) {
        return Compare.newBuilder()
                .setKey(bytes(key))
                .setCondition(Condition.newBuilder().setExists(exists))
                .build();
    }

    private static Compare version(String key, long version) {
        return Compare.newBuilder()
                .setKey(bytes(key))
                .setCondition(Condition.newBuilder().setVersion(version))
                .build();
    }

    private static Compare value(String key, String value) {
        return Compare.newBuilder()
                .setKey(bytes(key))
                .setCondition(Condition.newBuilder().setValue(bytes(value)))
                .build();
    }

    private static TransactionOperation put(String key, String value) {
        return TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder().setKey(bytes(key)).setValue(bytes(value)))
                .build();
    }

    private static TransactionOperation remove(String key) {
        return TransactionOperation.newBuilder()
                .setDelete(TransactionOperation.Delete.newBuilder().setKey(bytes(key)))
                .build();
    }
}
