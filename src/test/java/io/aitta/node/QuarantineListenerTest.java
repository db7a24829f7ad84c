package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.time.Duration;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.remote.UniqueAddress;
import org.apache.pekko.remote.artery.ThisActorSystemQuarantinedEvent;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class QuarantineListenerTest {
    @Test
    void aNodeThatIsQuarantinedBeforeItHasJoinedRestarts() throws InterruptedException {
        try (var node = AittaNode.builder().seeds("127.0.0.1:1").start()) {
            var first = node.current();
            var system = first.link().system();
            var address = new UniqueAddress(Cluster.get(system).selfMember().address(), 1);

            // The listener may not have subscribed yet, so the event is repeated, as it is by Pekko.
            Await.until("the node has restarted", Duration.ofMinutes(2), () -> {
                system.classicSystem().eventStream().publish(new ThisActorSystemQuarantinedEvent(address, address));
                return node.current() != first;
            });

            assertThat(node.readinessProblem().orElseThrow()).contains("has not joined");
        }
    }
}
