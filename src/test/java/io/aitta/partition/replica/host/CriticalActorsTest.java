package io.aitta.partition.replica.host;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.Test;

class CriticalActorsTest {
    private static final Behavior<String> FAILS = Behaviors.receiveMessage(message -> {
        throw new IllegalStateException("a bug, made for this test: " + message);
    });

    /** Without application.conf, with which a system would open a fixed port. */
    private static final Config LOCAL = ConfigFactory.defaultReference();

    private final ActorSystem<Void> system = ActorSystem.create(Behaviors.empty(), "essential", LOCAL);

    @Test
    void theNodeStopsWithAnActorThatItNeeds() throws Exception {
        CriticalActors.start(system, FAILS, "needed", Props.empty()).tell("hello");
        awaitEnd();
        assertThat(reason()).isEqualTo(new CriticalActors.Failed("needed"));
    }

    @Test
    void theNodeStopsWithAnotherSystemThatItNeeds() throws Exception {
        var other = ActorSystem.create(FAILS, "other", LOCAL);
        CriticalActors.watchSystem(system, other);
        other.tell("hello");
        awaitEnd();
        assertThat(reason()).isEqualTo(new CriticalActors.Failed("other"));
    }

    @Test
    void theFirstReasonToStopIsKept() throws Exception {
        CriticalActors.start(system, FAILS, "needed", Props.empty());
        system.terminate();
        awaitEnd();
        assertThat(reason()).isNotInstanceOf(CriticalActors.Failed.class);
    }

    private void awaitEnd() throws Exception {
        system.getWhenTerminated().toCompletableFuture().get(20, TimeUnit.SECONDS);
    }

    private CoordinatedShutdown.Reason reason() {
        return CoordinatedShutdown.get(system).getShutdownReason().orElseThrow();
    }
}
