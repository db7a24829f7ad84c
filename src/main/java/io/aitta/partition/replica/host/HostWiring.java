package io.aitta.partition.replica.host;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LogWiring;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Builds the {@link ReplicaHost} of a node, and the entities that it starts. */
public record HostWiring(ReplicaWiring node) {
    /** The entities of a real node. */
    public static ReplicaHost.EntityFactory entities(LogWiring logs) {
        var wiring = new HostWiring(logs.node());
        // The request may have arrived before the topology, after the replica was removed, or at a
        // different node with the same id.
        return (id, passivate) -> wiring.policy().mayBegin(id)
                ? logs.node().replica(id, passivate, logs)
                : wiring.absent(id, passivate, logs);
    }

    public Behavior<ReplicaHost.Command> host(ReplicaHost.Entities entities, ReplicaHost.EntityFactory factory) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> new ReplicaHost(
                context,
                timers,
                node.self(),
                node.resources().replicas(),
                node.placements(),
                node.storage().store(),
                node.storage().binlogs(),
                node.splits(),
                policy(),
                entities,
                factory)));
    }

    /** Returns an entity that becomes a replica when the host wakes it. */
    public Behavior<Replica.Command> absent(
            PartitionId id, Consumer<ActorRef<Replica.Command>> passivate, Replica.LogFactory logs) {
        var clock = node.resources().clock();
        var replica = node.replica(id, passivate, logs);
        return Behaviors.withStash(
                AbsentReplica.WAITING,
                waiting -> Behaviors.setup(context -> Behaviors.withTimers(timers -> new AbsentReplica(
                        context, timers, id, policy(), node.routes(), clock, passivate, replica, waiting))));
    }

    private StartPolicy policy() {
        var resources = node.resources();
        return new StartPolicy(
                node.self(), node.placements(), resources.replicas(), resources.participation(), node.splits());
    }
}
