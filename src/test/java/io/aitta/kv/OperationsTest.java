package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.redis.DataCommands;
import java.util.List;
import org.junit.jupiter.api.Test;

class OperationsTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final SessionStamp SESSION =
            SessionStamp.newBuilder().setSequence(7).build();

    @Test
    void everyKindOfOperationIsRegistered() {
        for (var kind : Operation.getDescriptor().getOneofs().get(0).getFields()) {
            var operation = Operation.newBuilder();
            operation.setField(kind, operation.getField(kind));
            assertThat(OperationType.of(operation.build())).as(kind.getName()).isNotNull();
        }
    }

    @Test
    void operationsThatCanAddDataAreRecognizedFromTheirEncoding() {
        assertThat(Operations.adds(Operations.set(KEY, KEY, SESSION), DataCommands.TABLE))
                .isTrue();
        assertThat(Operations.adds(TestOperations.append(KEY, KEY, 0, 100, SESSION), DataCommands.TABLE))
                .isTrue();
        assertThat(Operations.adds(TestOperations.increment(KEY, 1, 0, SESSION), DataCommands.TABLE))
                .isTrue();

        assertThat(Operations.adds(Operations.delete(KEY, SESSION), DataCommands.TABLE))
                .isFalse();
        assertThat(Operations.adds(TestOperations.expire(KEY, 1, SESSION), DataCommands.TABLE))
                .isFalse();
        assertThat(Operations.adds(Operations.deleteRange(KeySpan.ALL, SESSION), DataCommands.TABLE))
                .isFalse();
        assertThat(Operations.adds(Operations.removeExpired(1), DataCommands.TABLE))
                .isFalse();
        assertThat(Operations.adds(new byte[0], DataCommands.TABLE)).isFalse();
        assertThat(Operations.adds(new byte[1], DataCommands.TABLE)).isFalse();
    }

    @Test
    void aTransactionAddsDataIfAnyOfItsWritesDoes() {
        var delete = TransactionOperation.newBuilder()
                .setDelete(TransactionOperation.Delete.newBuilder().setKey(KEY))
                .build();
        var set = TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder().setKey(KEY).setValue(KEY))
                .build();
        var transaction = TransactionRequest.newBuilder().addThenOperations(delete);
        assertThat(Operations.adds(Operations.transaction(transaction.build(), SESSION), DataCommands.TABLE))
                .isFalse();
        transaction.addElseOperations(set);
        assertThat(Operations.adds(Operations.transaction(transaction.build(), SESSION), DataCommands.TABLE))
                .isTrue();
    }

    @Test
    void aRedisRequestAddsDataIfAnyOfItsCommandsDoes() {
        var delete = Commands.command("hdel", KEY, KEY);
        var set = Commands.command("hset", KEY, KEY, KEY);

        assertThat(Operations.adds(Commands.write(Commands.request(delete)), DataCommands.TABLE))
                .isFalse();
        assertThat(Operations.adds(Commands.write(Commands.request(set)), DataCommands.TABLE))
                .isTrue();
        assertThat(Operations.adds(Commands.write(Commands.multi(List.of(delete, delete))), DataCommands.TABLE))
                .isFalse();
        assertThat(Operations.adds(Commands.write(Commands.multi(List.of(delete, set))), DataCommands.TABLE))
                .isTrue();
        assertThat(Operations.adds(Commands.write("nosuch"), DataCommands.TABLE))
                .isFalse();

        var fields = Operation.newBuilder();
        fields.getSetFieldsBuilder().setKey(KEY).addFieldsBuilder().setName(KEY).setValue(KEY);
        assertThat(Operations.adds(Operations.encode(fields, SESSION), DataCommands.TABLE))
                .isTrue();
    }
}
