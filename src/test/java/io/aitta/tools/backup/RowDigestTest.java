package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import org.junit.jupiter.api.Test;

class RowDigestTest {
    /** Release 0.6.0 has computed the expected value. The sizes cover every tail of a block, and items that are hashed in steps. */
    @Test
    void rowsOfAnySizeHaveTheDigestsThatEarlierReleasesHaveStored() {
        long folded = 0;
        for (int step = 0; step < 604; step++) {
            byte[] bytes = new byte[step <= 600 ? step : (step - 600) * 65_536 + step - 602];
            for (int i = 0; i < bytes.length; i++) {
                bytes[i] = (byte) (31 * i + step);
            }
            var value = ByteString.copyFrom(bytes);
            var string = Event.newBuilder()
                    .setKind(Event.Kind.KIND_SET)
                    .setKey(ByteString.copyFromUtf8("key"))
                    .setValue(value)
                    .setExpiresAtMillis(-step);
            var fields = string.clone()
                    .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                    .addFields(HashField.newBuilder().setName(value).setValue(value));
            folded = 31 * folded + RowDigest.of(string.build()) + RowDigest.of(fields.build());
        }
        assertThat(folded).isEqualTo(-4932106062412974870L);
    }
}
