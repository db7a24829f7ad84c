package io.aitta.partition.replica.host;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import java.time.Duration;
import org.apache.pekko.actor.SupervisorStrategy;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.testkit.javadsl.TestKit;

/** The actor of one replica, with a probe in the place of its shard. */
public record TestEntity(ActorRef<Replica.Command> ref, TestKit shard) {
    /** @param logs null for an entity whose replica never starts */
    public static TestEntity spawn(ActorTestKit kit, ReplicaWiring wiring, PartitionId id, Replica.LogFactory logs) {
        var actors = new HostWiring(wiring).actors(logs, any -> logs != null);
        var shard = new TestKit(kit.system().classicSystem());
        var props = actors.props(() -> {}).withDispatcher("pekko.actor.default-dispatcher");
        return new TestEntity(
                Adapter.toTyped(shard.childActorOf(props, actors.nameOf(id), SupervisorStrategy.defaultStrategy())),
                shard);
    }

    public void stop() {
        var classic = Adapter.toClassic(ref);
        var watcher = new TestKit(shard.getSystem());
        watcher.watch(classic);
        shard.getSystem().stop(classic);
        watcher.expectTerminated(Duration.ofSeconds(60), classic);
    }
}
