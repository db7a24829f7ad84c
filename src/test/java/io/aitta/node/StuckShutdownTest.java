package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.health.Fault;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class StuckShutdownTest {
    @Test
    void aNodeWithAStuckReplicaStopsWithoutClosingItsStore() throws InterruptedException {
        var blocked = new CountDownLatch(1);
        var released = new CountDownLatch(1);
        Behavior<Void> stuck = Behaviors.setup(context -> {
            blocked.countDown();
            released.await();
            return Behaviors.empty();
        });
        var fault = Fault.ofStuck(new NodeId("n1"), List.of(new Fault.StuckReplica(PartitionId.META, 0)));
        var isClosed = new AtomicBoolean();
        try (var lifecycle = new Lifecycle()) {
            lifecycle.started(ActorSystem.create(stuck, "stuck", ConfigFactory.defaultReference()));
            lifecycle.<AutoCloseable>opened(() -> isClosed.set(true));
            lifecycle.endDespiteStuckReplica(() -> Optional.of(fault));
            blocked.await();
            lifecycle.leave(new Lifecycle.End.Stopped());
            assertThat(lifecycle.awaitEnd()).isInstanceOf(Lifecycle.End.Stuck.class);
        } finally {
            released.countDown();
        }
        assertThat(isClosed).isFalse();
    }
}
