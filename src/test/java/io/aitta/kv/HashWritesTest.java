package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.Condition;
import io.aitta.proto.record.v1.DeleteOperation;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.HashDeleteOperation;
import io.aitta.proto.record.v1.HashField;
import io.aitta.proto.record.v1.HashSetOperation;
import io.aitta.proto.record.v1.IncrementOperation;
import io.aitta.proto.record.v1.KeyMoveOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Checks operations on hashes, and on several keys. */
class HashWritesTest {
    private static final ByteString H = bytes("h");

    private final MemoryState state = new MemoryState();

    @Test
    void theLastFieldTakesTheKeyWithIt() {
        assertThat(apply(set("a", "1", "b", "2")).getHashSet().getAdded()).isEqualTo(2);
        assertThat(apply(set("b", "3", "c", "4")).getHashSet().getAdded()).isEqualTo(1);
        assertThat(apply(delete("a", "a", "x")).getHashDelete().getRemoved()).isEqualTo(1);
        var last = apply(delete("b", "c")).getHashDelete();
        assertThat(last.getRemoved()).isEqualTo(2);
        assertThat(last.getVersion()).isZero();
        assertThat(state.values()).isEmpty();
        assertThat(state.changes).extracting(Change::getKind).containsExactly(Change.Kind.DELETE);
    }

    @Test
    void onlyMissingFieldsAreSetIfThatIsAskedFor() {
        apply(set("a", "1"));
        var again = Operation.newBuilder();
        again.getHashSetBuilder().setKey(H).addFields(field("a", "2")).setOnlyMissing(true);
        var outcome = apply(again).getHashSet();
        assertThat(outcome.getAdded()).isZero();
        assertThat(outcome.getVersion()).isEqualTo(1);
        assertThat(state.fields().get(H)).containsEntry(bytes("a"), bytes("1"));
        assertThat(state.revision).isEqualTo(1);
    }

    @Test
    void anOperationOnTheWrongTypeIsRejectedAndChangesNothing() {
        apply(set("a", "1"));
        var value = Condition.newBuilder().setValue(bytes("1"));
        for (Operation.Builder wrong : List.of(
                Operation.newBuilder()
                        .setIncrement(IncrementOperation.newBuilder().setKey(H)),
                Operation.newBuilder()
                        .setSet(SetOperation.newBuilder().setKey(H).setReturnPrevious(true)),
                Operation.newBuilder()
                        .setSet(SetOperation.newBuilder().setKey(H).setCondition(value)),
                Operation.newBuilder()
                        .setDelete(DeleteOperation.newBuilder().setKey(H).setReturnPrevious(true)),
                Operation.newBuilder()
                        .setExpire(ExpireOperation.newBuilder().setKey(H).setReturnValue(true)))) {
            assertThat(apply(wrong).getRejected().getReason()).as("%s", wrong).isEqualTo(ErrorReason.WRONG_TYPE);
        }
        assertThat(apply(Operations.append(H, H, 0, 10, null)).getRejected().getReason())
                .isEqualTo(ErrorReason.WRONG_TYPE);
        assertThat(state.fields().get(H)).hasSize(1);
        apply(Operations.set(H, bytes("1"), null));
        assertThat(apply(set("a", "1")).getRejected().getReason()).isEqualTo(ErrorReason.WRONG_TYPE);
        assertThat(apply(delete("a")).getRejected().getReason()).isEqualTo(ErrorReason.WRONG_TYPE);
        assertThat(state.read("h")).contains("1");
    }

    @Test
    void fieldsAreIncrementedLikeValues() {
        var increment = IncrementOperation.newBuilder().setKey(H).setField(bytes("n"));
        assertThat(apply(Operation.newBuilder().setIncrement(increment.setAmount(5)))
                        .getIncrement()
                        .getValue())
                .isEqualTo(5);
        assertThat(apply(Operation.newBuilder().setIncrement(increment.setDecimal("0.25")))
                        .getIncrement()
                        .getDecimal())
                .isEqualTo("5.25");
        assertThat(apply(Operation.newBuilder().setIncrement(increment.clearDecimal()))
                        .getRejected()
                        .getReason())
                .isEqualTo(ErrorReason.NOT_A_NUMBER);
        assertThat(state.fields().get(H)).containsOnlyKeys(bytes("n"));
    }

    @Test
    void aHashTooLargeToBeMovedAtOnceStaysWhereItIs() {
        String large = "x".repeat(SizeLimits.OPERATION_CHANGES / 3);
        for (String name : List.of("a", "b", "c", "d")) {
            apply(set(name, large));
        }
        var move = KeyMoveOperation.newBuilder().setKey(H).setTo(bytes("to"));
        assertThat(apply(Operation.newBuilder().setMove(move)).getRejected().getReason())
                .isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(state.values()).containsOnlyKeys(H);
        apply(delete("a", "b"));
        assertThat(apply(Operation.newBuilder().setMove(move)).getMove().getExisted())
                .isTrue();
        assertThat(state.values()).containsOnlyKeys(bytes("to"));
    }

    @Test
    void operationsOfATransactionAreDoneThoughOneIsRejectedAndTellTheirOutcomes() {
        apply(Operations.set(bytes("text"), bytes("x"), null));
        var transaction = TransactionOperation.newBuilder()
                .addCompares(Compare.newBuilder().setKey(bytes("text")).setVersion(1))
                .addOperations(set("a", "1"))
                .addOperations(Operation.newBuilder()
                        .setIncrement(IncrementOperation.newBuilder()
                                .setKey(bytes("text"))
                                .setAmount(1)))
                .addOperations(Operation.newBuilder()
                        .setGet(GetOperation.newBuilder().setKey(H).addFields(bytes("a"))))
                .build();
        var done = apply(Operations.transaction(transaction, null)).getTransaction();
        assertThat(done.getSucceeded()).isTrue();
        assertThat(done.getOutcomes(0).getHashSet().getVersion()).isEqualTo(2);
        assertThat(done.getOutcomes(1).getRejected().getReason()).isEqualTo(ErrorReason.NOT_A_NUMBER);
        assertThat(done.getOutcomes(2).getGet().getFields(0).getValue()).isEqualTo(bytes("1"));
        apply(Operations.set(bytes("text"), bytes("y"), null));
        var notDone = apply(Operations.transaction(transaction, null)).getTransaction();
        assertThat(notDone.getSucceeded()).isFalse();
        assertThat(notDone.getOutcomesList()).isEmpty();
    }

    @Test
    void aTransactionThatChangesTooMuchLeavesNothingOfAHash() {
        apply(set("a", "1"));
        var large = "x".repeat(SizeLimits.OPERATION_CHANGES / 3);
        var transaction = TransactionOperation.newBuilder()
                .addOperations(delete("a"))
                .addOperations(set("b", large))
                .addOperations(set("c", large))
                .addOperations(set("d", large))
                .build();
        var rejected = apply(Operations.transaction(transaction, null)).getRejected();
        assertThat(rejected.getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(state.fields().get(H)).containsOnlyKeys(bytes("a"));
        assertThat(state.changes).isEmpty();
    }

    @Test
    void whatCannotBeAPartOfATransactionMakesItMalformed() {
        var nested = Operation.newBuilder().setTransaction(TransactionOperation.getDefaultInstance());
        var range = Operation.newBuilder();
        range.getDeleteRangeBuilder();
        var empty = Operation.newBuilder();
        empty.getHashSetBuilder().setKey(H);
        for (Operation.Builder part : List.of(nested, range, empty)) {
            var transaction =
                    TransactionOperation.newBuilder().addOperations(part).build();
            assertThat(apply(Operations.transaction(transaction, null))
                            .getRejected()
                            .getReason())
                    .isEqualTo(ErrorReason.MALFORMED_OPERATION);
        }
    }

    private Outcome apply(Operation.Builder operation) {
        return apply(Operations.encode(operation, null));
    }

    private Outcome apply(byte[] operation) {
        return state.apply(1000, operation).get(0);
    }

    /** @param fields names, each with its value after it */
    private static Operation.Builder set(String... fields) {
        var set = HashSetOperation.newBuilder().setKey(H);
        for (int i = 0; i < fields.length; i += 2) {
            set.addFields(field(fields[i], fields[i + 1]));
        }
        return Operation.newBuilder().setHashSet(set);
    }

    private static Operation.Builder delete(String... names) {
        var delete = HashDeleteOperation.newBuilder().setKey(H);
        for (String name : names) {
            delete.addFields(bytes(name));
        }
        return Operation.newBuilder().setHashDelete(delete);
    }

    private static HashField field(String name, String value) {
        return HashField.newBuilder()
                .setName(bytes(name))
                .setValue(bytes(value))
                .build();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
