package io.aitta.partition.replica.host;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.platform.health.FakeHealth;
import java.util.LinkedHashMap;
import java.util.Optional;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.Props;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import scala.collection.immutable.IndexedSeq;
import scala.collection.immutable.Vector$;
import scala.jdk.javaapi.OptionConverters;

class OwnNodeAllocationTest {
    private final ActorSystem system =
            ActorSystem.create("allocation", ConfigFactory.parseString("pekko.actor.provider = local"));
    private final OwnNodeAllocation allocation =
            new OwnNodeAllocation(AddressFromURIString.parse(FakeHealth.addressOf("n1")), new FakeHealth() {
                @Override
                public Optional<String> addressOf(NodeId node) {
                    return Optional.of(FakeHealth.addressOf(node.value()));
                }
            });

    @AfterEach
    void stop() {
        system.terminate();
        system.getWhenTerminated().toCompletableFuture().join();
    }

    @Test
    void aShardGoesToTheRegionThatAsksAndNotToAFormerOneAtItsAddress() {
        ActorRef former = system.actorOf(Props.empty());
        ActorRef current = system.actorOf(Props.empty());

        assertThat(allocate("n1", current, former, current)).contains(current);
        assertThat(allocate("n1", current, former)).isEmpty();
        assertThat(allocate("n2", current, former, current)).isEmpty();
    }

    /** Empty if the allocation does not complete. */
    private Optional<ActorRef> allocate(String shard, ActorRef requester, ActorRef... registered) {
        var regions = new LinkedHashMap<ActorRef, IndexedSeq<String>>();
        for (ActorRef region : registered) {
            regions.put(region, Vector$.MODULE$.empty());
        }
        return OptionConverters.toJava(
                        allocation.allocateShard(requester, shard, regions).value())
                .map(result -> result.get());
    }
}
