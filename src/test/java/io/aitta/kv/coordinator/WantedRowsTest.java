package io.aitta.kv.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.TurnNumber;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class WantedRowsTest {
    @Test
    void aRequestForLongKeysFitsIntoOneFrame() {
        var wanted = new WantedRows();
        for (int i = 0; i < 500; i++) {
            wanted.add(key(i));
            wanted.add(WantedRows.Range.of(key(i), key(i + 1), false, 1).orElseThrow());
        }
        assertThat(wanted.next().toRequest(TurnNumber.getDefaultInstance(), 0).getSerializedSize())
                .isBetween(SizeLimits.FRAME / 4, SizeLimits.FRAME);
    }

    private static byte[] key(int number) {
        return ByteBuffer.allocate(8 << 10).putInt(number).array();
    }
}
