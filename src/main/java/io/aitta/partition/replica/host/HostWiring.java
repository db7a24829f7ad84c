package io.aitta.partition.replica.host;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import java.util.function.Predicate;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Builds the {@link ReplicaHost} of a node, and the entities that it starts. */
public record HostWiring(ReplicaWiring node) {
    ReplicaActors actors(Replica.LogFactory logs, Predicate<PartitionId> mayBegin) {
        var resources = node.resources();
        return new ReplicaActors(
                node.self(),
                node.storage().binlogs(),
                resources.stalls().stuck(),
                node.tuning().limits().executionNanos(),
                mayBegin,
                (id, actor) -> new AbsentReplica(id, actor, policy(), node.routes(), resources.clock()),
                (id, actor) -> node.replica(id, actor, logs));
    }

    public Behavior<ReplicaHost.Command> host(ReplicaHost.Entities entities, Replica.LogFactory logs) {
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
                actors(logs, policy()::mayBegin))));
    }

    private StartPolicy policy() {
        var resources = node.resources();
        return new StartPolicy(
                node.self(), node.placements(), resources.replicas(), resources.participation(), node.splits());
    }
}
