package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.partition.replica.host.CriticalActors;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.ActorPath;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.MemberStatus;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class AittaDowningProviderTest {
    private final ActorTestKit kit = ActorTestKit.create(
            ConfigFactory.parseResources("cluster-in-a-test.conf").withFallback(ConfigFactory.load()));
    private final Cluster cluster = Cluster.get(kit.system());

    @AfterEach
    void stop() {
        kit.shutdownTestKit();
    }

    @Test
    void singletonsAndShardsMoveWithoutARemovalMargin() {
        assertThat(cluster.downingProvider()).isInstanceOf(AittaDowningProvider.class);
        assertThat(cluster.downingProvider().downRemovalMargin().toNanos()).isZero();
    }

    @Test
    void theNodeStopsIfItsDowningActorFails() {
        AittaDowningProvider.start(kit.system(), Behaviors.setup(context -> {
            context.getSelf().tell("hello");
            return Behaviors.receiveMessage(message -> {
                throw new IllegalStateException("a bug, made for this test");
            });
        }));

        assertThat(awaitShutdownReason()).isEqualTo(new CriticalActors.Failed("aitta-downing"));
    }

    @Test
    void theRemovalOfTheNodeDoesNotCountAsAFailureOfItsDowningActor() throws Exception {
        var started = new CompletableFuture<ActorPath>();
        AittaDowningProvider.start(kit.system(), Behaviors.setup(context -> {
            started.complete(context.getSelf().path());
            return Behaviors.ignore();
        }));
        assertThat(started.get(20, TimeUnit.SECONDS).toStringWithoutAddress()).startsWith("/system/cluster/");
        cluster.join(cluster.selfAddress());
        Await.until("the node is up", () -> cluster.selfMember().status().equals(MemberStatus.up()));

        cluster.down(cluster.selfAddress());

        assertThat(awaitShutdownReason()).isEqualTo(CoordinatedShutdown.clusterDowningReason());
    }

    private CoordinatedShutdown.Reason awaitShutdownReason() {
        var shutdown = CoordinatedShutdown.get(kit.system());
        Await.until("the shutdown has begun", () -> shutdown.getShutdownReason().isPresent());
        return shutdown.getShutdownReason().orElseThrow();
    }
}
