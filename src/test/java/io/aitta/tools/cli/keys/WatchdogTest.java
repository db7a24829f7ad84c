package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** A frozen supervisor sends nothing, and the input of a killed one's watchdog ends. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@EnabledOnOs(OS.LINUX)
class WatchdogTest {
    private static final Duration LONG = Duration.ofMinutes(2);

    /** Has an orphan, and a child without the marker. All of them keep the pipe to cat open. */
    private static final String COMMAND = "trap '' TERM; (sleep 100 &); env -i sleep 100 & echo; wait";

    @Test
    void theCommandAndItsDescendantsAreKilledWhenTheSupervisorIsSilent() throws Exception {
        try (var watchdog = new Watchdog()) {
            var pipeline = start(watchdog);

            watchdog.killAfter(Duration.ofMillis(10), List.of(pipeline.get(0).toHandle()));

            assertThat(pipeline.get(1).waitFor()).isZero();
        }
    }

    @Test
    void theCommandAndItsDescendantsAreKilledWhenTheSupervisorIsGone() throws Exception {
        List<Process> pipeline;
        try (var watchdog = new Watchdog()) {
            pipeline = start(watchdog);
        }
        assertThat(pipeline.get(1).waitFor()).isZero();
    }

    @Test
    void aDismissedWatchdogKillsNothing() throws Exception {
        Process cat;
        try (var watchdog = new Watchdog()) {
            cat = new ProcessBuilder("cat").start();
            watchdog.killAfter(LONG, List.of(cat.toHandle()));
            watchdog.dismiss();
        }
        cat.getOutputStream().close();
        assertThat(cat.waitFor()).isZero();
    }

    private static List<Process> start(Watchdog watchdog) throws IOException {
        var command = new ProcessBuilder("sh", "-c", COMMAND);
        watchdog.mark(command.environment());
        var pipeline = ProcessBuilder.startPipeline(List.of(command, new ProcessBuilder("cat")));
        watchdog.killAfter(LONG, List.of(pipeline.get(0).toHandle()));
        assertThat(pipeline.get(1).getInputStream().read()).isEqualTo('\n');
        return pipeline;
    }
}
