package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.AppendOperation;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.DeleteOperation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionOutcome;
import io.aitta.proto.record.v1.TransactionWrite;
import io.aitta.proto.record.v1.WriteResult;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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
        assertThat(state.values.get(bytes("a")).getVersion()).isEqualTo(4);
        assertThat(state.values.get(bytes("b")).getVersion()).isEqualTo(2);
    }

    @Test
    void aDeleteSaysWhetherTheKeyExistedEvenWithinItsBatch() {
        assertThat(existed(state.apply(1, delete("a"), set("a", "1"), delete("a"), delete("a"))))
                .containsExactly(false, false, true, false);
        state.apply(2, set("b", "1"));
        assertThat(existed(state.apply(3, delete("b"), delete("b")))).containsExactly(true, false);
        assertThat(state.read("b")).isEmpty();
    }

    /** A batch of small appends to large values would otherwise change gigabytes, on every replica. */
    @Test
    void whatOneEntryChangesIsBoundedAndTheRestIsRejectedForNow() {
        state.apply(1, Operations.set(bytes("log"), ByteString.copyFrom(new byte[100_000]), null));
        var appends = Collections.nCopies(4_096, Operations.append(bytes("log"), bytes("x"), 0, 512 << 10, null));
        var outcomes = state.applyBatch(Batches.encode(2, appends));
        long applied = outcomes.stream().filter(Outcome::hasAppend).count();
        assertThat(applied).isBetween(5L, 10L);
        assertThat(outcomes.subList(0, (int) applied)).allMatch(Outcome::hasAppend);
        assertThat(outcomes.subList((int) applied, outcomes.size()))
                .allMatch(outcome -> outcome.getRejected().getReason().equals(ErrorReason.OVERLOADED));
        assertThat(state.values.get(bytes("log")).getValue().size()).isEqualTo(100_000 + (int) applied);
        assertThat(state.changes).hasSize((int) applied);
    }

    /** Otherwise neither a snapshot nor a watcher on another node could get the changes of the entry. */
    @Test
    void theChangesOfAnEntryFitIntoAMessageHoweverManyTheyAre() {
        state.revision = 1L << 40;
        state.apply(1, setFor("a", "x".repeat(157), Long.MAX_VALUE), setFor("b", "x".repeat(98), Long.MAX_VALUE));
        var append = TransactionWrite.newBuilder()
                .setAppend(AppendOperation.newBuilder().setKey(bytes("b")).setMaxValueBytes(98))
                .build();
        for (int writes : new int[] {7_000, 10_000}) {
            var operations = new ArrayList<>(
                    Collections.nCopies(4_095, Operations.append(bytes("a"), ByteString.EMPTY, 0, 157, null)));
            operations.add(transaction(List.of(), Collections.nCopies(writes, append), List.of()));
            state.applyBatch(Batches.encode(2, operations));
            assertThat(state.changes).hasSizeGreaterThan(3_000);
            assertThat(StoredChanges.newBuilder()
                            .addAllChanges(state.changes)
                            .build()
                            .getSerializedSize())
                    .isLessThan(SizeLimits.ENTRY_CHANGES + SizeLimits.TRANSACTION_CHANGES);
        }
    }

    @Test
    void aPlainSetReadsNothing() {
        var unread = new KvReader() {
            @Override
            public boolean mayHoldHashes() {
                return false;
            }

            @Override
            public HashFields fields(ByteString key) {
                throw new AssertionError("there are no hashes");
            }

            @Override
            public List<Optional<StoredValue>> read(List<ByteString> keys) {
                throw new AssertionError("read " + keys);
            }

            @Override
            public List<Expiring> expired(long nowMillis, int limit) {
                throw new AssertionError("read the expiry index");
            }
        };
        var batch = Batches.encode(1, List.of(set("a", "1")));
        var effects = Evaluator.apply(batch, 0, 0, new SessionTable(Map.of(), 0), unread);
        assertThat(effects.writes()).containsOnlyKeys(bytes("a"));
    }

    @Test
    void aKeyIsAbsentFromItsExpiryOnAndDoesNotComeBackWithAnEarlierTimestamp() {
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
    void aBatchStampedByAWrongClockDoesNotMoveTheTimeAheadForGood() {
        long day = 24 * 60 * 60 * 1000;
        state.apply(1_000_000, setFor("a", "1", 60_000));
        state.apply(1_000_000 + day, set("b", "1"));
        state.apply(1_000_010, setFor("c", "1", 60_000));
        assertThat(state.timestampMillis).isEqualTo(1_000_010);
        assertThat(state.values.get(bytes("c")).getExpiresAtMillis()).isEqualTo(1_060_010);
        assertThat(existed(state.apply(1_000_020, delete("a")))).containsExactly(true);
        // The time never goes back while the clocks of primaries differ by no more than this limit.
        state.apply(1_000_020 - Evaluator.MAX_AHEAD_MILLIS, set("b", "2"));
        assertThat(state.timestampMillis).isEqualTo(1_000_020);
    }

    @Test
    void aTimeToLiveBeyondAllTimeIsForEver() {
        state.apply(1000, setFor("a", "1", Long.MAX_VALUE), setFor("b", "1", -1));
        assertThat(state.values.get(bytes("a")).getExpiresAtMillis()).isEqualTo(Long.MAX_VALUE);
        assertThat(state.values.get(bytes("b")).getExpiresAtMillis()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void aTransactionChoosesByAllItsComparesAndWritesAllAtOneVersion() {
        state.apply(1, set("a", "1"));
        var all =
                List.of(exists("a", true), version("a", 1), value("a", "1"), version("missing", 0), exists("b", false));
        var outcome = state.apply(2, transaction(all, List.of(put("b", "x"), put("c", "y"), remove("a")), List.of()))
                .get(0)
                .getTransaction();
        assertThat(outcome)
                .isEqualTo(TransactionOutcome.newBuilder()
                        .setSucceeded(true)
                        .setVersion(2)
                        .addResults(WriteResult.newBuilder().setVersion(2))
                        .addResults(WriteResult.newBuilder().setVersion(2))
                        .addResults(WriteResult.newBuilder().setExisted(true))
                        .build());
        assertThat(state.read("a")).isEmpty();
        assertThat(state.values.get(bytes("b")).getVersion()).isEqualTo(2);
        assertThat(state.values.get(bytes("c")).getVersion()).isEqualTo(2);
        assertThat(state.revision).isEqualTo(2);
    }

    @Test
    void oneCompareThatDoesNotHoldChoosesTheOtherWrites() {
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
        assertThat(outcome.getTransaction()).isEqualTo(TransactionOutcome.getDefaultInstance());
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
                transaction(List.of(), List.of(put("b", "1"), TransactionWrite.getDefaultInstance()), List.of());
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
                .allSatisfy(
                        outcome -> assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.MALFORMED_OPERATION));
        assertThat(outcomes.get(6).getSet().getVersion()).isEqualTo(2);
        assertThat(state.values).containsOnlyKeys(bytes("a"), bytes("c"));
    }

    @Property
    void garbageIsRejectedOperationByOperation(@ForAll @Size(max = 5) List<byte[]> garbage) {
        assertThat(state.apply(1, garbage.toArray(byte[][]::new))).hasSize(garbage.size());
    }

    @Test
    void aBatchThatDoesNotDecodeIsOneRejection() {
        var batch = Batches.encode(1, List.of(set("a", "1")));
        assertThat(state.applyBatch(Arrays.copyOf(batch, batch.length - 1)))
                .extracting(outcome -> outcome.getRejected().getReason())
                .containsExactly(ErrorReason.MALFORMED_OPERATION);
        assertThat(state.values).isEmpty();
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
            List<Compare> compares, List<TransactionWrite> thenWrites, List<TransactionWrite> elseWrites) {
        return Operations.transaction(
                TransactionOperation.newBuilder()
                        .addAllCompares(compares)
                        .addAllThenWrites(thenWrites)
                        .addAllElseWrites(elseWrites)
                        .build(),
                null);
    }

    private static Compare exists(String key, boolean exists) {
        return Compare.newBuilder().setKey(bytes(key)).setExists(exists).build();
    }

    private static Compare version(String key, long version) {
        return Compare.newBuilder().setKey(bytes(key)).setVersion(version).build();
    }

    private static Compare value(String key, String value) {
        return Compare.newBuilder().setKey(bytes(key)).setValue(bytes(value)).build();
    }

    private static TransactionWrite put(String key, String value) {
        return TransactionWrite.newBuilder()
                .setSet(SetOperation.newBuilder().setKey(bytes(key)).setValue(bytes(value)))
                .build();
    }

    private static TransactionWrite remove(String key) {
        return TransactionWrite.newBuilder()
                .setDelete(DeleteOperation.newBuilder().setKey(bytes(key)))
                .build();
    }
}
