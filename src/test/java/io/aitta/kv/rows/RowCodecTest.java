package io.aitta.kv.rows;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.MemoryState;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.redis.commands.Replies;
import java.util.HexFormat;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The rows and row keys that are written by hand must equal those of the generated classes and of their definitions. */
class RowCodecTest {
    private final Random random = new Random(1);
    private final RowReader source = new MemoryState();

    private long anyNumber() {
        return random.nextInt(4) == 0 ? 0 : random.nextLong() >>> random.nextInt(Long.SIZE);
    }

    private ByteString anyBytes() {
        int[] sizes = {0, 1, 127, 128, 16_383, 16_384};
        byte[] bytes = new byte[sizes[random.nextInt(sizes.length)]];
        random.nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }

    @Test
    void rowsHaveTheBytesOfTheGeneratedClasses() {
        for (int i = 0; i < 500; i++) {
            var row = StoredValue.newBuilder()
                    .setValue(anyBytes())
                    .setVersion(anyNumber())
                    .setExpiresAtMillis(anyNumber())
                    .setFields(anyNumber())
                    .setTypeValue((int) anyNumber())
                    .setPackedRows(anyBytes())
                    .setLease(anyNumber())
                    .build();
            var change = Change.newBuilder()
                    .setVersion(row.getVersion())
                    .setExpiresAtMillis(row.getExpiresAtMillis())
                    .setFieldCount(row.getFields())
                    .setPackedRows(row.getPackedRows())
                    .setLease(row.getLease())
                    .build();
            assertThat(RowCodec.encodeValue(change, row.getValue(), row.getTypeValue()))
                    .isEqualTo(row.toByteArray());

            byte[] field =
                    StoredField.newBuilder().setValue(row.getValue()).build().toByteArray();
            assertThat(RowCodec.encodeField(row.getValue())).isEqualTo(field).isNotSameAs(RowBatch.TOMBSTONE);
            assertThat(RowCodec.decodeField(field, source).equals(row.getValue()))
                    .isTrue();
        }
    }

    @Test
    void theSizeOfAStreamEntryIsThatOfItsReply() {
        for (int i = 0; i < 100; i++) {
            var fields = Stream.generate(this::anyBytes).limit(i % 4).toList();
            assertThat(Replies.serializedSizeOfBulks(fields))
                    .isEqualTo(Replies.bulks(fields).getSerializedSize());
        }
    }

    @Test
    void aNewFieldOfARowMustBeAddedToTheCodec() {
        assertThat(StoredValue.getDescriptor().getFields()).hasSize(7);
        assertThat(StoredField.getDescriptor().getFields()).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"0a", "0a02ff", "0a01ffff", "0a80", "0affffffffff01", "0001ff"})
    void aCorruptElementIsReported(String hex) {
        assertThatThrownBy(() -> RowCodec.decodeField(HexFormat.of().parseHex(hex), source))
                .isInstanceOf(RowReader.Failure.class);
    }

    @Test
    void rowKeysHaveTheBucketOfTheKeyAlone() {
        byte[] alphabet = {0, (byte) 255, '{', '}', 'a', 'b'};
        for (int i = 0; i < 2_000; i++) {
            byte[] bytes = new byte[1 + random.nextInt(6)];
            for (int at = 0; at < bytes.length; at++) {
                bytes[at] = alphabet[random.nextInt(alphabet.length)];
            }
            var key = ByteString.copyFrom(bytes);
            var name = ByteString.copyFromUtf8(random.nextBoolean() ? "x}" : "{y}");
            int bucket = KeyHash.bucketOf(bytes);
            // In this time, the bytes of the braces enclose a byte.
            long millis = 0x7b017d;

            assertThat(RowLayout.value(key)).isEqualTo(RowLayout.row(bucket, RowLayout.VALUE, key));
            assertThat(RowLayout.field(key, name))
                    .isEqualTo(RowLayout.row(bucket, RowLayout.FIELD, new FieldKey(key, name).row()));
            assertThat(new RowLayout.ExpiryEntry(millis, key).rowKey())
                    .isEqualTo(ByteString.copyFrom(RowLayout.expiryBound(bucket, millis))
                            .concat(key)
                            .toByteArray());
        }
    }
}
