package io.aitta.platform.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunQueueDelayTest {
    private static final long MILLI = 1_000_000;

    @TempDir
    Path threads;

    @Test
    void theDelayFollowsTheRatioOfWaitingToRunningUnlessTheProcessIsIdle() throws IOException {
        write("1", 5_000, 70);
        write("2", 0, 0);
        var delay = new RunQueueDelay(threads.toFile(), 0);

        write("1", 5_150, 7_570);
        write("2", 50, 2_500);
        assertThat(delay.nanos(1_000 * MILLI)).isZero();
        assertThat(delay.nanos(2_000 * MILLI)).isEqualTo(50 * 8 * MILLI);

        Files.delete(threads.resolve("1/schedstat"));
        write("2", 51, 2_550);
        assertThat(delay.nanos(4_000 * MILLI)).isEqualTo(4 * MILLI);
    }

    @Test
    void withoutStatisticsThereIsNoDelay() {
        assertThat(new RunQueueDelay(threads.resolve("absent").toFile(), 0).nanos(2_000 * MILLI))
                .isZero();
    }

    private void write(String thread, long runMillis, long waitMillis) throws IOException {
        Files.writeString(
                Files.createDirectories(threads.resolve(thread)).resolve("schedstat"),
                runMillis * MILLI + " " + waitMillis * MILLI + " 7\n");
    }
}
