package io.aitta.kv.rows;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.LoadedRun;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

class RowRunTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final byte[] VALUE =
            StoredValue.newBuilder().setVersion(7).build().toByteArray();

    private static ByteString run(byte[]... keysAndRows) {
        var run = new RowRun.Builder();
        for (int i = 0; i < keysAndRows.length; i += 2) {
            run.put(keysAndRows[i], keysAndRows[i + 1]);
        }
        return run.build();
    }

    private static LoadedRun.Builder check(ByteString run) {
        return RowRun.check(run, SlotRange.ALL, 7, bytes -> {});
    }

    private static void assertRejected(ByteString run, String problem) {
        assertThatThrownBy(() -> check(run))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(problem);
    }

    @Test
    void rejectsRowsThatAReplicaCouldNotApplyOrRead() {
        byte[] key = RowLayout.value(KEY);
        int bucket = RowLayout.bucketOf(key);

        assertRejected(run(key, VALUE, key, VALUE), "ascending");
        assertRejected(run(RowLayout.row(bucket + 1, RowLayout.VALUE, KEY), VALUE), "bucket");
        assertRejected(run(RowLayout.session(bucket, KEY, 0), VALUE), "no key, element or entry");
        assertRejected(run(RowLayout.row(bucket, RowLayout.FIELD, KEY), VALUE), "not the key of a field");
        assertRejected(run(RowLayout.row(bucket, RowLayout.EXPIRY, KEY), VALUE), "has no key");
        assertRejected(run(key, new byte[] {7}), "does not decode");
        assertRejected(run(key, StoredValue.newBuilder().setVersion(8).build().toByteArray()), "version");
    }

    @Test
    void rejectsAHeaderWhoseLengthWouldExhaustTheHeapOfAReader() {
        var header = StoredValue.newBuilder().setVersion(7).setFields(1).setValue(Chunks.metadata(300 << 20));
        header.setType(ValueType.VALUE_TYPE_STRING);
        assertRejected(run(RowLayout.value(KEY), header.build().toByteArray()), "can read at most");

        header.setValue(Chunks.metadata(300 << 20, true));
        assertThat(check(run(RowLayout.value(KEY), header.build().toByteArray()))
                        .getHasCollections())
                .isTrue();

        header.setType(ValueType.VALUE_TYPE_JSON).setValue(BigEndian.encode(300 << 20, 6));
        assertRejected(run(RowLayout.value(KEY), header.build().toByteArray()), "can read at most");
    }

    @Test
    void aLoggedRunExpandsToAtMostTwiceTheTargetSize() {
        var small = run(RowLayout.value(KEY), rowOfZeros(RowRun.TARGET_BYTES));
        assertThat(check(small).getRows()).isEqualTo(small);

        for (int size = 5 << 20; size < (5 << 20) + 255; size += 51) {
            byte[] row = rowOfZeros(size);
            var logged = check(run(RowLayout.value(KEY), row)).getRows();
            assertThat(logged.size()).isGreaterThan(size);
            var rows = new RowRun.Reader(logged);
            assertThat(rows.next() && Arrays.equals(rows.row(), row)).isTrue();
        }
    }

    private static byte[] rowOfZeros(int bytes) {
        var zeros = ByteString.copyFrom(new byte[bytes]);
        return StoredValue.newBuilder().setVersion(7).setValue(zeros).build().toByteArray();
    }

    @Test
    void rejectsARunThatIsCutOffAnywhere() {
        var run = run(RowLayout.value(KEY), VALUE);

        assertThat(check(run).getTotals().getKeys()).isOne();
        for (int length = 0; length < run.size(); length++) {
            assertRejected(run.substring(0, length), length < Integer.BYTES ? "length" : "decompress");
        }
    }

    @Test
    void theDigestNoticesSwappedValues() {
        var one = new RowCounter();
        var other = new RowCounter();
        one.put(new byte[] {0, 3, 1}, new byte[] {1});
        one.put(new byte[] {0, 3, 2}, new byte[] {2});
        other.put(new byte[] {0, 3, 1}, new byte[] {2});
        other.put(new byte[] {0, 3, 2}, new byte[] {1});

        assertThat(one.totals()).isNotEqualTo(other.totals());
    }
}
