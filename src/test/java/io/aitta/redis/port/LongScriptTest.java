package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A script that changes many rows, such as the one with which BullMQ drains a queue, gets its reply however long it takes. */
@Tag("slow")
class LongScriptTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.limits.execution-time", "2 s")
            .set("aitta.grpc.default-deadline", "2 s");

    /** Its rows earn 16 s. Time stands still within a script, so the caller says how much to compute. */
    private static final String SCRIPT = """
            for i = 1, 40000 do redis.call('set', i, i) end
            local text = string.rep('x', 100000)
            for i = 1, tonumber(ARGV[1]) do redis.sha1hex(text) end
            return redis.call('incr', 'runs')""";

    @Test
    void aScriptThatChangesManyRowsRunsOnceBeyondTheTimeLimitAndTheDeadline() {
        try (var client = new RespClient(aitta.redisAddress())) {
            Duration took = Duration.ZERO;
            for (long run = 1; took.toMillis() < 3_000; run++) {
                long begun = System.nanoTime();
                assertThat(client.call("EVAL", SCRIPT, "0", Long.toString(500L << run)))
                        .isEqualTo(run);
                took = Duration.ofNanos(System.nanoTime() - begun);
            }
        }
    }
}
