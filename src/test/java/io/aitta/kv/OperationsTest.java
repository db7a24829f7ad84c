package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.DeleteOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SetOperation;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionWrite;
import java.util.List;
import org.junit.jupiter.api.Test;

class OperationsTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final SessionStamp SESSION =
            SessionStamp.newBuilder().setSequence(7).build();

    @Test
    void whatCanMakeTheDataLargerIsKnownByItsBytes() {
        assertThat(Operations.adds(Operations.set(KEY, KEY, SESSION))).isTrue();
        assertThat(Operations.adds(Operations.append(KEY, KEY, 0, 100, SESSION)))
                .isTrue();
        assertThat(Operations.adds(Operations.increment(KEY, 1, 0, SESSION))).isTrue();

        assertThat(Operations.adds(Operations.delete(KEY, SESSION))).isFalse();
        assertThat(Operations.adds(Operations.expire(KEY, 1, SESSION))).isFalse();
        assertThat(Operations.adds(Operations.deleteRange(KeySpan.ALL, SESSION)))
                .isFalse();
        assertThat(Operations.adds(Operations.removeExpired(1))).isFalse();
        assertThat(Operations.adds(new byte[0])).isFalse();
        assertThat(Operations.adds(new byte[1])).isFalse();
    }

    @Test
    void aTransactionAddsIfAnyOfItsWritesDoes() {
        var delete = TransactionWrite.newBuilder()
                .setDelete(DeleteOperation.newBuilder().setKey(KEY))
                .build();
        var set = TransactionWrite.newBuilder()
                .setSet(SetOperation.newBuilder().setKey(KEY).setValue(KEY))
                .build();
        var transaction = TransactionOperation.newBuilder().addThenWrites(delete);
        assertThat(Operations.adds(Operations.transaction(transaction.build(), SESSION)))
                .isFalse();
        transaction.addElseWrites(set);
        assertThat(Operations.adds(Operations.transaction(transaction.build(), SESSION)))
                .isTrue();
        }

    @Test
    void aRedisRequestAddsIfAnyOfItsCommandsDoes() {
        var delete = Commands.command("hdel", KEY, KEY);
        var set = Commands.command("hset", KEY, KEY, KEY);

        assertThat(Operations.adds(Commands.write(Commands.request(delete)))).isFalse();
        assertThat(Operations.adds(Commands.write(Commands.request(set)))).isTrue();
        assertThat(Operations.adds(Commands.write(Commands.multi(List.of(delete, delete))))).isFalse();
        assertThat(Operations.adds(Commands.write(Commands.multi(List.of(delete, set))))).isTrue();
        assertThat(Operations.adds(Commands.write("nosuch"))).isFalse();

        var fields = Operation.newBuilder();
        fields.getHashSetBuilder().setKey(KEY);
        assertThat(Operations.adds(Operations.encode(fields, SESSION))).isTrue();
    }
}
