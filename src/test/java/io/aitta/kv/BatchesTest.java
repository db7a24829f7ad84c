package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.AppendOperation;
import io.aitta.proto.record.v1.Batch;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.Condition;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.HashField;
import io.aitta.proto.record.v1.IncrementOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.TransactionOperation;
import io.aitta.proto.record.v1.TransactionWrite;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BatchesTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");

    @Test
    void theBytesOfABatchNeverChange() {
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("c"))
                .setSequence(7)
                .setAcknowledgedBelow(5)
                .setStartedMillis(300)
                .setItem(2)
                .build();
        var batch = Batches.encode(
                1000,
                List.of(
                        Operations.set(KEY, ByteString.copyFromUtf8("v"), 60_000, stamp),
                        Operations.delete(KEY, null)));
        assertThat(HexFormat.of().formatHex(batch))
                .isEqualTo("0804" + "10e807"
                        + "1a1a" + "0a0a" + "0a016b" + "120176" + "18e0d403" + "7a0c" + "0a0163" + "1007" + "1805"
                        + "20ac02" + "2802"
                        + "1a05" + "1203" + "0a016b");
    }

    @Test
    void theBytesOfOperationsNeverChange() {
        var present = Condition.newBuilder().setExists(true).build();
        var none = Condition.newBuilder().setVersion(0).build();
        var value = ByteString.copyFromUtf8("v");
        assertThat(hex(Operations.set(KEY, value, 0, present, true, null)))
                .isEqualTo("0a0c" + "0a016b" + "120176" + "22020801" + "2801");
        assertThat(hex(Operations.delete(KEY, none, true, null))).isEqualTo("1209" + "0a016b" + "12021000" + "1801");
        assertThat(hex(Operations.append(KEY, value, 1000, 512, null)))
                .isEqualTo("220c" + "0a016b" + "120176" + "18e807" + "208004");
        assertThat(hex(Operations.increment(KEY, -2, 1000, null))).isEqualTo("2a08" + "0a016b" + "1003" + "18e807");
        assertThat(hex(Operations.expire(KEY, 1000, null))).isEqualTo("3206" + "0a016b" + "10e807");
        assertThat(hex(Operations.deleteRange(new KeySpan(KEY, value), null))).isEqualTo("3a06" + "0a016b" + "120176");
        assertThat(hex(Operations.removeExpired(256))).isEqualTo("4203" + "088002");
    }

    @Test
    void theBytesOfWhatClientsOfRedisNeedNeverChange() {
        var name = ByteString.copyFromUtf8("f");
        var value = ByteString.copyFromUtf8("v");
        var operation = Operation.newBuilder();
        operation
                .getHashSetBuilder()
                .setKey(KEY)
                .addFields(HashField.newBuilder().setName(name).setValue(value))
                .setOnlyMissing(true)
                .setTimeToLiveMillis(1000);
        assertThat(hex(Operations.encode(operation, null)))
                .isEqualTo("4a10" + "0a016b" + "1206" + "0a0166" + "120176" + "1801" + "20e807");
        operation.getHashDeleteBuilder().setKey(KEY).addFields(name);
        assertThat(hex(Operations.encode(operation, null))).isEqualTo("5206" + "0a016b" + "120166");
        operation.getMoveBuilder().setKey(KEY).setTo(value).setKeep(true).setOnlyMissing(true);
        assertThat(hex(Operations.encode(operation, null))).isEqualTo("5a0a" + "0a016b" + "120176" + "1801" + "2001");
        operation.getGetBuilder().setKey(KEY).addFields(name);
        operation
                .getGetBuilder()
                .getPageBuilder()
                .setAfter(ByteString.EMPTY)
                .setMaxFields(2)
                .setNamesOnly(true);
        operation.getGetBuilder().setWithoutValue(true);
        assertThat(hex(Operations.encode(operation, null)))
                .isEqualTo("6210" + "0a016b" + "120166" + "1a06" + "0a00" + "1002" + "1801" + "2001");
        operation.getAppendBuilder().setKey(KEY).setValue(value).setOffset(0);
        assertThat(hex(Operations.encode(operation, null))).isEqualTo("2208" + "0a016b" + "120176" + "2800");
        operation.getIncrementBuilder().setKey(KEY).setDecimal("1").setField(name);
        assertThat(hex(Operations.encode(operation, null))).isEqualTo("2a09" + "0a016b" + "220131" + "2a0166");
        operation
                .getSetBuilder()
                .setKey(KEY)
                .setValue(value)
                .setKeepTimeToLive(true)
                .setExpiresAtMillis(1000);
        assertThat(hex(Operations.encode(operation, null))).isEqualTo("0a0b" + "0a016b" + "120176" + "3001" + "38e807");
        operation
                .getExpireBuilder()
                .setKey(KEY)
                .setExpiresAtMillis(1000)
                .setOnlyWithoutExpiry(true)
                .setOnlyWithExpiry(true)
                .setOnlyLater(true)
                .setOnlyEarlier(true)
                .setReturnValue(true);
        assertThat(hex(Operations.encode(operation, null)))
                .isEqualTo("3210" + "0a016b" + "18e807" + "2001" + "2801" + "3001" + "3801" + "4001");
        operation
                .getTransactionBuilder()
                .addOperationsBuilder()
                .getDeleteBuilder()
                .setKey(KEY);
        assertThat(hex(Operations.encode(operation, null))).isEqualTo("1a07" + "2205" + "1203" + "0a016b");
    }

    @Test
    void theBytesOfATransactionNeverChange() {
        var transaction = TransactionOperation.newBuilder()
                .addCompares(Compare.newBuilder().setKey(KEY).setVersion(3))
                .addThenWrites(TransactionWrite.newBuilder()
                        .setGet(GetOperation.newBuilder().setKey(KEY)))
                .addThenWrites(TransactionWrite.newBuilder()
                        .setExpire(ExpireOperation.newBuilder().setKey(KEY).setTimeToLiveMillis(9)))
                .addElseWrites(TransactionWrite.newBuilder()
                        .setIncrement(
                                IncrementOperation.newBuilder().setKey(KEY).setAmount(1)))
                .addElseWrites(TransactionWrite.newBuilder()
                        .setAppend(AppendOperation.newBuilder().setKey(KEY).setMaxValueBytes(9)))
                .build();
        assertThat(hex(Operations.transaction(transaction, null)))
                .isEqualTo("1a29" + "0a05" + "0a016b" + "1803" + "1205" + "3203" + "0a016b" + "1207" + "2a05" + "0a016b"
                        + "1009" + "1a07" + "2205" + "0a016b" + "1002" + "1a07" + "1a05" + "0a016b" + "2009");
    }

    private static String hex(byte[] bytes) {
        return HexFormat.of().formatHex(bytes);
    }

    @Property
    void whatIsEncodedIsDecodedAndFitsTheOverheadPromised(
            @ForAll long timestamp, @ForAll @Size(max = 20) List<byte[]> operations)
            throws InvalidProtocolBufferException {
        var bytes = Batches.encode(timestamp, operations);
        int own = operations.stream().mapToInt(operation -> operation.length).sum();
        assertThat(bytes.length).isLessThanOrEqualTo(own + Batches.overheadBytes(operations.size()));

        var batch = Batches.decode(bytes);
        assertThat(batch.getTimestampMillis()).isEqualTo(timestamp);
        assertThat(batch.getOperationsList().stream().map(ByteString::toByteArray))
                .containsExactlyElementsOf(operations);
        assertThat(Batch.parseFrom(bytes)).isEqualTo(batch);
    }

    @ParameterizedTest
    @ValueSource(ints = {Batches.RECORD_VERSION - 1, Batches.RECORD_VERSION + 1})
    void aBatchOfAnotherVersionStopsTheNode(int version) {
        var batch = Batch.newBuilder().setRecordVersion(version).build().toByteArray();
        assertThatThrownBy(() -> Batches.decode(batch))
                .isInstanceOf(IllegalStateException.class)
                .hasMessage("a batch of record version " + version + "; this release reads version 4");
    }

    @Test
    void aBatchWithoutAVersionIsNoBatch() {
        assertThatThrownBy(() -> Batches.decode(new byte[0])).isInstanceOf(InvalidProtocolBufferException.class);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 100, 200_000})
    void setsThatSurelyFitAreNotRejected(int valueBytes) {
        var set = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFrom(new byte[valueBytes]), 1, null);
        var sets = Collections.nCopies(2 * SizeLimits.ENTRY_CHANGES / set.length, set);
        int sure = Batches.surelyFitting(sets);
        var outcomes = new MemoryState().applyBatch(Batches.encode(System.currentTimeMillis(), sets));
        long applied =
                outcomes.stream().takeWhile(outcome -> !outcome.hasRejected()).count();
        assertThat(applied).isLessThan(sets.size());
        assertThat((long) sure).isBetween(applied / 3 + 1, applied);
    }

    @Test
    void nothingSurelyFitsAfterAnOperationWhoseChangesAreNotKnown() {
        var key = ByteString.copyFromUtf8("k");
        var delete = Operations.delete(key, null);
        assertThat(Batches.surelyFitting(List.of(delete, Operations.delete(key, null, true, null), delete)))
                .isEqualTo(2);
        assertThat(Batches.surelyFitting(List.of(delete, Operations.append(key, key, 0, 10, null), delete)))
                .isEqualTo(2);
    }
}
