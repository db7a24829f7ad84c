package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

@Tag("slow")
class PipelinedReadsTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().set("aitta.limits.memory", "64 MiB");

    /** Each reply takes 5 MB of heap, so all of them together would exceed the budget. */
    @Test
    void largeRepliesAreBuiltAFewAtATimeAndBeforeALaterWrite() {
        try (var client = new RespClient(aitta.redisAddress())) {
            client.call(("XADD s 1" + " f v".repeat(20_000)).split(" "));
            // Small replies open the pipeline's window.
            for (int i = 0; i < 100; i++) {
                client.call("XLEN", "s");
            }
            client.write("XRANGE s - +\r\n".repeat(32) + "DEL s\r\n");
            for (int i = 0; i < 32; i++) {
                assertThat((List<?>) client.reply()).hasSize(1);
            }
            assertThat(client.reply()).isEqualTo(1L);
        }
    }
}
