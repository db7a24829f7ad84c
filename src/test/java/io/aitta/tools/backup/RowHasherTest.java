package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.tools.transfer.ItemHash;
import java.util.List;
import org.junit.jupiter.api.Test;

class RowHasherTest {
    @Test
    void givesTheHashesThatEarlierReleasesHaveStoredInManifests() {
        var hasher = new RowHasher();
        var key = ByteString.copyFromUtf8("key");
        for (int step = 0; step < 601; step++) {
            // Long and short values alternate, so that stale bytes in the padding would show.
            byte[] bytes = new byte[step * 251 % 601];
            for (int i = 0; i < bytes.length; i++) {
                bytes[i] = (byte) (31 * i + step);
            }
            var value = ByteString.copyFrom(bytes);
            assertThat(hasher.start(2)
                            .putItem(key)
                            .putItem(value)
                            .putInt(step)
                            .putLong(-step)
                            .hash())
                    .isEqualTo(ItemHash.start(List.of(key, value))
                            .putInt(step)
                            .putLong(-step)
                            .hash()
                            .asLong());
        }
    }
}
