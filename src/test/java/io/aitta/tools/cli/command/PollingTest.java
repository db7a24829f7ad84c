package io.aitta.tools.cli.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.tools.cli.command.Polling.Status;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class PollingTest {
    private static final Duration BRIEF = Duration.ofMillis(1);

    @Test
    void pollsUntilTheWorkIsDone() {
        var polls = new AtomicInteger();
        var result = Polling.poll(
                Optional.empty(), BRIEF, () -> polls.incrementAndGet() < 3 ? Status.pending("more") : Status.done(7));
        assertThat(result.last().value()).isEqualTo(7);
        assertThat(polls).hasValue(3);
    }

    @Test
    void aTimeoutReportsTheRemainingWork() {
        assertThatThrownBy(() -> Polling.await(Optional.of(BRIEF), () -> Status.pending("2 moves")))
                .isInstanceOfSatisfying(
                        CommandException.class, e -> assertThat(e.status()).isEqualTo(ExitStatus.NOT_FOUND))
                .hasMessage("not done within 1ms, but the work continues: 2 moves");
    }

    @Test
    void ctrlCAtAPromptStopsTheWait() {
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> Polling.await(Optional.empty(), () -> Status.pending("2 moves")))
                .isInstanceOfSatisfying(
                        CommandException.class, e -> assertThat(e.status()).isEqualTo(ExitStatus.INTERRUPTED));
        assertThat(Thread.interrupted()).isTrue();
    }
}
