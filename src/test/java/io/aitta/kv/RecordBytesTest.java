package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.redis.commands.Replies;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Pins the bytes of log entries, and of the operations that nodes send to a primary. */
class RecordBytesTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");

    @Test
    void theBytesOfAnEntryNeverChange() {
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("c"))
                .setSequence(7)
                .setAcknowledgedBelow(5)
                .setStartedMillis(300)
                .setItem(2)
                .build();
        var set = Operations.set(KEY, ByteString.copyFromUtf8("v"), 60_000, stamp);
        var state = new MemoryState();
        state.apply(1000, set, Operations.delete(KEY, null), Operations.marker(KEY));

        assertThat(hex(set))
                .isEqualTo("0a0a" + "1a016b" + "220176" + "28e0d403" + "7a0c" + "0a0163" + "1007" + "1805" + "20ac02"
                        + "2802");
        String changes = "1a0e" + "0801" + "12016b" + "1a0176" + "2001" + "28c8dc03" + "1a0b" + "0802" + "12016b"
                + "2002" + "48c8dc03";
        String outcome = "1a11" + "0807" + "1002" + "1d086b32aa" + "2206" + "0a0410011801";
        String session = "2220" + "0a0163" + "221b" + "08e807" + "1005" + outcome + "20ac02";
        assertThat(hex(state.entries.get(0))).isEqualTo("0807" + "10e807" + changes + session + "2802" + "3a016b");
    }

    @Test
    void theBytesOfAPackedCollectionNeverChange() {
        var state = new MemoryState();
        state.apply(1000, Commands.write("hset", KEY, "b", "22", "a", "1"));

        String packed = "0001" + "0001" + "61" + "31" + "0001" + "0002" + "62" + "3232";
        assertThat(hex(state.get(RowLayout.value(KEY)))).isEqualTo("1001" + "2002" + "2802" + "320d" + packed);
        String fields = "3a06" + "0a0161" + "120131" + "3a07" + "0a0162" + "12023232";
        String change = "0806" + "12016b" + "2001" + fields + "4002" + "6002" + "7a0468736574" + "82020d" + packed;
        assertThat(hex(state.entries.get(0))).isEqualTo("0808" + "10e807" + "1a32" + change + "2801");

        state.apply(1000, Commands.write("hset", KEY, "b", "x".repeat(PackedRows.MAX_BYTES)));
        assertThat(hex(state.entries.get(0))).startsWith("0808").endsWith("8a0206" + "0a0161" + "120131" + "2802");
    }

    @Test
    void theBytesOfOperationsNeverChange() {
        var present = Condition.newBuilder().setExists(true).build();
        var none = Condition.newBuilder().setVersion(0).build();
        var value = ByteString.copyFromUtf8("v");
        assertThat(hex(TestOperations.set(KEY, value, 0, present, true, null)))
                .isEqualTo("0a0e" + "1a016b" + "220176" + "2800" + "32020801" + "3801");
        assertThat(hex(Operations.delete(KEY, none, true, null))).isEqualTo("1209" + "1a016b" + "22021000" + "2801");
        assertThat(hex(TestOperations.append(KEY, value, 1000, 512, null)))
                .isEqualTo("2206" + "1a016b" + "220176" + "7206" + "08e807" + "188004");
        assertThat(hex(TestOperations.increment(KEY, -2, 1000, null)))
                .isEqualTo("2a05" + "1a016b" + "2003" + "7203" + "08e807");
        assertThat(hex(TestOperations.expire(KEY, 1000, null))).isEqualTo("3206" + "1a016b" + "20e807");
        assertThat(hex(TestOperations.expire(KEY, 0, null))).isEqualTo("5a03" + "1a016b");
        assertThat(hex(Operations.deleteRange(new KeySpan(KEY, value), null))).isEqualTo("3a06" + "0a016b" + "120176");
        assertThat(hex(Operations.removeExpired(256))).isEqualTo("4203" + "088002");
    }

    @Test
    void theBytesOfRedisOperationsAndRepliesNeverChange() {
        var name = ByteString.copyFromUtf8("f");
        var value = ByteString.copyFromUtf8("v");
        var operation = Operation.newBuilder();
        operation
                .getSetFieldsBuilder()
                .setKey(KEY)
                .addFields(HashField.newBuilder().setName(name).setValue(value))
                .setTimeToLiveMillis(1000);
        assertThat(hex(Operations.encode(operation, null)))
                .isEqualTo("4a0e" + "1a016b" + "2206" + "0a0166" + "120176" + "28e807");

        var request = operation.getRedisBuilder().setTransaction(true);
        request.addCommandsBuilder().addArguments(KEY).setCursor(name).setMaxItems(2);
        request.addWatchedBuilder().setKey(KEY).setVersion(3);
        request.getTableBuilder()
                .setDefaultTimeToLiveMillis(1)
                .setMaxKeyBytes(2)
                .setMaxValueBytes(3)
                .setMaxNameBytes(4)
                .setIsDefault(true);
        assertThat(hex(Operations.encode(operation, null)))
                .isEqualTo("521f" + "0a08" + "0a016b" + "120166" + "1802" + "120a" + "08011002180320042801" + "1801"
                        + "2205" + "0a016b" + "1003");

        var reply = Replies.array()
                .addElements(Replies.bulk(value))
                .addElements(Replies.integer(-1))
                .addElements(Replies.NIL)
                .setNext(name);
        assertThat(hex(Outcome.newBuilder().setRedis(reply).build().toByteArray()))
                .isEqualTo("5a14" + "0806" + "2205" + "0805120176" + "2204" + "08041801" + "2200" + "2a0166");
    }

    @Test
    void theBytesOfATransactionNeverChange() {
        var transaction = TransactionRequest.newBuilder()
                .addCompares(Compare.newBuilder()
                        .setKey(KEY)
                        .setCondition(Condition.newBuilder().setVersion(3)))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setGet(TransactionOperation.Get.newBuilder().setKey(KEY)))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setExpire(TransactionOperation.Expire.newBuilder()
                                .setKey(KEY)
                                .setTimeToLiveMillis(9)))
                .addElseOperations(TransactionOperation.newBuilder()
                        .setIncrement(TransactionOperation.Increment.newBuilder()
                                .setKey(KEY)
                                .setAmount(1)))
                .addElseOperations(TransactionOperation.newBuilder()
                        .setAppend(TransactionOperation.Append.newBuilder().setKey(KEY)))
                .build();
        assertThat(hex(Operations.transaction(transaction, null)))
                .isEqualTo("1a29" + "1a07" + "0a016b" + "12021003" + "2205" + "0a03" + "0a016b" + "2207" + "3205"
                        + "0a016b" + "1009" + "2a07" + "2a05" + "0a016b" + "1002" + "2a05" + "2203" + "0a016b");
    }

    private static String hex(byte[] bytes) {
        return HexFormat.of().formatHex(bytes);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, EffectsCodec.RECORD_VERSION - 1, EffectsCodec.WINDOWS_RECORD_VERSION + 1})
    void anEntryOfAnotherVersionIsNotApplied(int version) {
        var entry = Effects.newBuilder().setRecordVersion(version).build().toByteArray();

        assertThatThrownBy(() -> EffectsCodec.decode(entry))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("a log entry has record version " + version + "; this release reads versions 7 to 12");
    }
}
