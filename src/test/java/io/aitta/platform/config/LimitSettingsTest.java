package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The automatic size limits. All sizes are in MiB, and the heap includes the eighth that the node adds to it. */
class LimitSettingsTest {
    private static LimitSettings read(int heap, String setting) {
        var config = ConfigFactory.parseString("aitta.limits { " + setting + " }")
                .withFallback(ConfigFactory.defaultReference());
        return LimitSettings.read(ConfigSection.of(config, "aitta.limits"), false, (long) heap << 20);
    }

    private static List<Integer> sizes(LimitSettings limits) {
        return List.of(limits.valueBytes() >> 20, limits.nameBytes() >> 20, limits.requestBytes() >> 20);
    }

    @ParameterizedTest
    @CsvSource({
        "576, '', 8, 8, 32",
        "1151, '', 16, 16, 64",
        "1152, '', 32, 18, 72",
        "2304, '', 64, 36, 144",
        "9216, '', 64, 36, 144",
        "2304, value-bytes = 64 MiB, 64, 36, 144",
        "4608, value-bytes = 64 MiB, 64, 64, 256",
        "9216, value-bytes = 256 MiB, 256, 72, 288",
        "4608, request-bytes = 64 MiB, 16, 16, 64",
        "4608, request-bytes = 256 MiB, 64, 64, 256",
        "4608, 'request-bytes = 256 MiB, memory = 100 MiB', 16, 16, 256"
    })
    void aValueMayHave64MiBWhereTheHeapAllowsIt(int heap, String setting, int value, int name, int request) {
        assertThat(sizes(read(heap, setting))).containsExactly(value, name, request);
    }
}
