package io.aitta.platform.internals;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.PoisonPill;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.SystemGuardian;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.junit.jupiter.api.Test;

class SilentShutdownTest {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    /** Artery's termination hook sometimes never responds after its streams have been aborted. */
    @Test
    void aTerminationHookThatNeverRespondsDoesNotDelayTheEnd() {
        var system = (ExtendedActorSystem) ActorSystem.create("silent", ConfigFactory.parseString("""
                pekko.actor.provider = remote
                pekko.remote.artery.canonical { hostname = 127.0.0.1, port = 0 }
                """));
        ActorRef hook = system.systemActorOf(Props.empty(), "silent-hook");
        try {
            system.systemGuardian().tell(SystemGuardian.RegisterTerminationHook$.MODULE$, hook);

            SilentShutdown.begin(Adapter.toTyped(system));

            assertThat(system.getWhenTerminated()).succeedsWithin(LIMIT);
        } finally {
            hook.tell(PoisonPill.getInstance(), ActorRef.noSender());
        }
    }
}
