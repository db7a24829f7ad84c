package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class CoverageTest {
    @Test
    void longOutdatedKeysDoNotFillTheProgressFile() {
        var coverage = new Coverage(Coverage.allSlots(), List.of());
        skipLongKeys(coverage, 1_000);
        skipLongKeys(coverage, 1_000);
        assertThat(coverage.outdatedCount()).isEqualTo(1_000);

        skipLongKeys(coverage, 1_400);
        assertThat(coverage.outdatedCount()).isZero();
        assertThat(coverage.slots().isEmpty()).isTrue();
    }

    private static void skipLongKeys(Coverage coverage, int count) {
        for (int i = 0; i < count; i++) {
            var words = Stream.of("INCR", "{t}" + i + "k".repeat(8_000))
                    .map(ByteString::copyFromUtf8)
                    .toList();
            coverage.skip(0, new FollowedTable.Command(new Coverage.Key(0, words.get(1)).slot(), words));
        }
    }
}
