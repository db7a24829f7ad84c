package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class OpenLoopTest {
    @Test
    void aPauseCountsForEveryRequestThatBecomesDueDuringIt() {
        var paused = new CompletableFuture<Void>();
        OpenLoop.Target pausesOnce = (slot, isWrite, key) -> {
            if (!paused.isDone()) {
                Await.pass(Duration.ofMillis(300));
                paused.complete(null);
            }
            slot.succeed();
        };

        var latencies = OpenLoop.during(pausesOnce, 10_000, 1, paused::join);

        // About 1,000 reads were due in the first 200 ms. A closed loop would have seen one slow request.
        assertThat(latencies.reads().getCountBetweenValues(100_000, TimeUnit.HOURS.toMicros(1)))
                .isGreaterThan(500);
    }

    @Test
    void aFailedRequestFailsTheMeasurement() {
        var sent = new CompletableFuture<Void>();
        OpenLoop.Target failing = (slot, isWrite, key) -> {
            slot.fail(new IOException("no such key"));
            sent.complete(null);
        };

        assertThatThrownBy(() -> OpenLoop.during(failing, 1_000, 1, sent::join)).hasMessageContaining("no such key");
    }
}
