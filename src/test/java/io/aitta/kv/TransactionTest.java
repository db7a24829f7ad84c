package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResult;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Checks transactions: writes to many keys are applied together or not at all. */
class TransactionTest {
    private final MemoryState state = new MemoryState();

    @Test
    void eachWriteSeesEarlierWritesAndHasItsOwnResult() {
        var results = apply(1, set("a", "1"), increment("a", 4), append("a", "0"), get("a"), delete("a"), get("a"))
                .getTransaction()
                .getResultsList();
        assertThat(results)
                .containsExactly(
                        result(false, 1).build(),
                        result(true, 1).setNumber(5).build(),
                        result(true, 1).setLength(2).build(),
                        result(true, 1).setValue(bytes("50")).build(),
                        result(true, 0).build(),
                        result(false, 0).build());
        assertThat(state.revision).isEqualTo(1);
        assertThat(state.changes)
                .extracting(Change::getKind)
                .containsExactly(Change.Kind.SET, Change.Kind.SET, Change.Kind.SET, Change.Kind.DELETE);
    }

    /** One request of 10,000 small appends to a value of 400 kB would log a chunk each, and 40 MB in all. */
    @Test
    void aTransactionThatWritesALargeValueAgainAndAgainIsRejectedAsAWhole() {
        state.apply(1, Operations.set(bytes("log"), ByteString.copyFrom(new byte[400_000]), null));
        var append = TransactionOperation.newBuilder()
                .setAppend(TransactionOperation.Append.newBuilder()
                        .setKey(bytes("log"))
                        .setValue(bytes("x")))
                .build();
        var rejected = state.apply(
                        2, transaction(Collections.nCopies(10_000, append).toArray(TransactionOperation[]::new)))
                .get(0)
                .getRejected();
        assertThat(rejected.getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(rejected.getMessage()).contains("more than 1000000 bytes");
        assertThat(state.read("log").orElseThrow()).hasSize(400_000);
        assertThat(state.changes).isEmpty();
    }

    @Test
    void aRejectedWriteUndoesAllEarlierWritesAndIsNamedByItsPosition() {
        state.apply(1, Operations.set(bytes("a"), bytes("x"), null), Operations.set(bytes("b"), bytes("y"), null));
        var outcomes = state.apply(
                2,
                Operations.set(bytes("a"), bytes("2"), null),
                transaction(
                        set("a", "3"),
                        delete("a"),
                        set("new", "1"),
                        delete("b"),
                        increment("text", 1),
                        increment("b2", 1),
                        set("text", "z"),
                        increment("text", 1)),
                TestOperations.append(bytes("a"), bytes("!"), 0, 10, null));
        assertThat(outcomes.get(1).getRejected().getReason()).isEqualTo(ErrorReason.NOT_A_NUMBER);
        assertThat(outcomes.get(1).getRejected().getMessage())
                .startsWith("operation 7 of the then operations: the value is no number");
        assertThat(outcomes.get(2).getAppend().getVersion()).isEqualTo(4);
        assertThat(state.read("a")).contains("2!");
        assertThat(state.read("b")).contains("y");
        assertThat(state.values()).containsOnlyKeys(bytes("a"), bytes("b"));
        assertThat(state.changes).hasSize(2);
    }

    @Test
    void aRejectionSaysThatTheOperationIsInTheElseBranch() {
        var never = Compare.newBuilder()
                .setKey(bytes("a"))
                .setCondition(Condition.newBuilder().setExists(true));
        var outcome = state.apply(
                        1,
                        TestOperations.transaction(
                                10,
                                TransactionRequest.newBuilder()
                                        .addCompares(never)
                                        .addElseOperations(append("a", "12345678901"))
                                        .build()))
                .get(0);
        assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.VALUE_TOO_LARGE);
        assertThat(outcome.getRejected().getMessage()).startsWith("operation 0 of the else operations: ");
    }

    @Test
    void aReadOnlyTransactionIsNotAWrite() {
        state.apply(1000, Operations.set(bytes("a"), bytes("1"), 10, null));
        var outcome = apply(1005, get("a"), expire("missing", 10), expire("a", 5), get("missing"))
                .getTransaction();
        assertThat(outcome.getSucceeded()).isTrue();
        assertThat(outcome.getVersion()).isZero();
        assertThat(outcome.getResultsList())
                .containsExactly(
                        result(true, 1)
                                .setValue(bytes("1"))
                                .setRemainingMillis(5)
                                .build(),
                        result(false, 0).build(),
                        result(true, 1).build(),
                        result(false, 0).build());
        assertThat(state.revision).isEqualTo(1);
        assertThat(state.changes).isEmpty();
    }

    @Test
    void anExpiredKeyIsMissingForComparesAndWrites() {
        state.apply(1000, Operations.set(bytes("n"), bytes("5"), 10, null));
        var outcome = state.apply(
                        1010,
                        Operations.transaction(
                                TransactionRequest.newBuilder()
                                        .addCompares(Compare.newBuilder()
                                                .setKey(bytes("n"))
                                                .setCondition(
                                                        Condition.newBuilder().setExists(false)))
                                        .addThenOperations(increment("n", 1))
                                        .build(),
                                null))
                .get(0)
                .getTransaction();
        assertThat(outcome.getSucceeded()).isTrue();
        assertThat(outcome.getResults(0).getNumber()).isEqualTo(1);
        assertThat(outcome.getResults(0).getExisted()).isFalse();
    }

    @Test
    void resultsTooLargeForAResponseAreRejectedAndNothingChanges() {
        var large = ByteString.copyFrom(new byte[512 << 10]);
        state.apply(1, Operations.set(bytes("large"), large, null));
        assertThat(apply(2, get("large")).hasTransaction())
                .as("the largest value fits")
                .isTrue();
        var rejected = apply(3, set("a", "1"), get("large"), get("large")).getRejected();
        assertThat(rejected.getReason()).isEqualTo(ErrorReason.RESPONSE_TOO_LARGE);
        assertThat(rejected.getMessage()).startsWith("operation 2 of the then operations: ");
        assertThat(state.read("a")).isEmpty();
    }

    private Outcome apply(long timestampMillis, TransactionOperation... writes) {
        return state.apply(timestampMillis, transaction(writes)).get(0);
    }

    private static byte[] transaction(TransactionOperation... writes) {
        return Commands.limited(TestOperations.transaction(
                512 << 10,
                TransactionRequest.newBuilder()
                        .addAllThenOperations(List.of(writes))
                        .build()));
    }

    private static TransactionResult.Builder result(boolean existed, long version) {
        return TransactionResult.newBuilder().setExisted(existed).setVersion(version);
    }

    private static TransactionOperation set(String key, String value) {
        return TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder().setKey(bytes(key)).setValue(bytes(value)))
                .build();
    }

    private static TransactionOperation delete(String key) {
        return TransactionOperation.newBuilder()
                .setDelete(TransactionOperation.Delete.newBuilder().setKey(bytes(key)))
                .build();
    }

    private static TransactionOperation append(String key, String value) {
        return TransactionOperation.newBuilder()
                .setAppend(TransactionOperation.Append.newBuilder()
                        .setKey(bytes(key))
                        .setValue(bytes(value)))
                .build();
    }

    private static TransactionOperation increment(String key, long amount) {
        return TransactionOperation.newBuilder()
                .setIncrement(TransactionOperation.Increment.newBuilder()
                        .setKey(bytes(key))
                        .setAmount(amount))
                .build();
    }

    private static TransactionOperation expire(String key, long timeToLiveMillis) {
        return TransactionOperation.newBuilder()
                .setExpire(TransactionOperation.Expire.newBuilder()
                        .setKey(bytes(key))
                        .setTimeToLiveMillis(timeToLiveMillis))
                .build();
    }

    private static TransactionOperation get(String key) {
        return TransactionOperation.newBuilder()
                .setGet(TransactionOperation.Get.newBuilder().setKey(bytes(key)))
                .build();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
