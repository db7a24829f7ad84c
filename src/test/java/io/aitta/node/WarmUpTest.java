package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.http.HealthChecks;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The warm-up without a node. {@code WarmUpIT} has it in the nodes of a cluster. */
@Tag("slow")
@Timeout(120)
class WarmUpTest {
    private static final Duration LONG = Duration.ofMinutes(5);

    private final HealthChecks health = new HealthChecks();

    @TempDir
    Path dir;

    @BeforeEach
    void markTheNodeAsStarted() {
        health.startedUnless(Optional::empty);
    }

    @AfterEach
    void noFileIsLeft() {
        assertThat(dir).isEmptyDirectory();
    }

    /** In so many passes, each client reconnects, and each kind of request is all but certain to occur. */
    @Test
    void everyRequestSucceedsOnPortsThatRequireAToken() throws IOException {
        var host = new WarmUp.Host(() -> true, () -> false, () -> false, () -> 0, true, true, health);

        assertThat(warmUp(host, LONG, 250).run()).isEqualTo(250);
    }

    @Test
    void whileTheNodeHasTrafficNothingIsStartedUntilTheTimeLimit() throws IOException {
        var requests = new AtomicInteger();
        LongSupplier traffic = () -> {
            assertThat(dir).isEmptyDirectory();
            return requests.incrementAndGet();
        };
        var host = new WarmUp.Host(() -> true, () -> false, () -> false, traffic, false, true, health);

        assertThat(warmUp(host, Duration.ofMillis(200), 1).run()).isZero();
    }

    @Test
    void aStarvedNodeSendsNothingUntilTheTimeLimit() throws IOException {
        var host = new WarmUp.Host(() -> true, () -> false, () -> true, () -> 0, false, true, health);

        assertThat(warmUp(host, Duration.ofMillis(200), 1).run()).isZero();
    }

    @Test
    void aStopInTheMiddleOfTheStartEndsTheWarmUp() throws IOException {
        var checks = new AtomicInteger();
        BooleanSupplier isStopping = () -> checks.incrementAndGet() > 4;
        var host = new WarmUp.Host(() -> true, isStopping, () -> false, () -> 0, false, false, health);

        assertThat(warmUp(host, LONG, 1).run()).isZero();
        assertThat(checks).hasValue(5);
    }

    private WarmUp warmUp(WarmUp.Host host, Duration limit, int passes) {
        return new WarmUp(host, dir.resolve(WarmUp.DIRECTORY), limit, Duration.ofMillis(10), passes);
    }
}
