package io.aitta.platform.internals;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import java.time.Duration;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.remote.DefaultFailureDetectorRegistry;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class LenientFailureDetectorTest {
    private final ActorSystem<Void> system = ActorSystem.create(
            Behaviors.empty(), "detector", ConfigFactory.parseString("pekko.actor.provider = local"));

    @AfterEach
    void stop() {
        system.terminate();
        system.getWhenTerminated().toCompletableFuture().join();
    }

    @Test
    void aSilentMemberStaysAvailableForItsOwnGracePeriod() throws InterruptedException {
        var config = ConfigFactory.parseString(
                "threshold = 1, max-sample-size = 9, min-std-deviation = 1 ms, acceptable-heartbeat-pause = 0 s,"
                        + " heartbeat-interval = 4 ms");
        var registry = new DefaultFailureDetectorRegistry<String>(
                () -> new LenientFailureDetector(config, system.classicSystem().eventStream()));
        registry.heartbeat("slow");
        registry.heartbeat("dead");
        Await.until(
                "both are unreachable",
                Duration.ofSeconds(20),
                () -> !registry.isAvailable("slow") && !registry.isAvailable("dead"));

        LenientFailureDetector.setGracePeriods(system, member -> Duration.ofHours(member.equals("slow") ? 1 : 0));

        assertThat(registry.isAvailable("slow")).isTrue();
        assertThat(registry.isAvailable("dead")).isFalse();
    }
}
