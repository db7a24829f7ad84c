package io.aitta.partition.replica;

import com.google.common.collect.BiMap;
import com.google.common.collect.HashBiMap;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.partition.replica.host.ReplicaActors;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.sim.VirtualProcess;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.pekko.actor.AbstractActor;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Props;
import org.apache.pekko.cluster.sharding.ShardRegion;

/** Takes the place of Cluster Sharding in a {@link ShellProcess}, and plants the bugs of proposers. */
final class ShellEntities implements ReplicaHost.Entities {
    private final ShellWorld world;
    private final NodeId id;
    private final VirtualProcess virtual;
    private final ActorSystem system;
    private final Set<PartitionId> leaving;
    private final List<Envelope> early = new ArrayList<>();

    /** Null until {@link #start}. */
    private ActorRef shard;

    private record Envelope(PartitionId partition, Replica.Command message) {}

    private record Stopped(PartitionId partition) {}

    ShellEntities(ShellWorld world, NodeId id, VirtualProcess virtual, ActorSystem system, Set<PartitionId> leaving) {
        this.world = world;
        this.id = id;
        this.virtual = virtual;
        this.system = system;
        this.leaving = leaving;
    }

    @Override
    public void start(ReplicaActors actors) {
        shard = system.actorOf(Props.create(Shard.class, () -> new Shard(actors)), "shard");
        early.forEach(envelope -> shard.tell(envelope, ActorRef.noSender()));
    }

    @Override
    public void tell(PartitionId partition, Replica.Command message) {
        if (shard == null) {
            early.add(new Envelope(partition, message));
        } else {
            shard.tell(new Envelope(partition, message), ActorRef.noSender());
        }
    }

    /** Only n1 guesses. On the other nodes, every attempt of a coordinator waits for its rows. */
    private int guesses() {
        return id.value().equals("n1") ? Reconnaissance.TRIES : 0;
    }

    /** The real logs, with the simulator's proposers. */
    Replica.LogFactory logsOf(LogWiring wiring) {
        return (actor, local, inFlight) -> {
            var partition = local.id();
            var log = wiring.open(
                    actor,
                    local,
                    inFlight,
                    proposing -> partition.isCoordinator()
                            ? wiring.turnProposer(proposing, new SimulatedAttemptThreads(world, virtual), guesses())
                            : new FaultyProposer(proposing, wiring.node(), world.planted));
            // A planted bug must be found by its consequences, and not only by an invariant.
            return world.planted == ShellBug.NONE
                    ? new InvariantWatch(log, local, broken -> world.failed(partition + " on " + id + ": " + broken))
                    : log;
        };
    }

    private final class Shard extends AbstractActor {
        private final ReplicaActors actors;
        private final BiMap<PartitionId, ActorRef> entities = HashBiMap.create();
        /** The messages that wait for the end of a passivation. */
        private final Map<PartitionId, List<Envelope>> buffered = new HashMap<>();

        Shard(ReplicaActors actors) {
            this.actors = actors;
        }

        @Override
        public Receive createReceive() {
            return receiveBuilder()
                    .match(Envelope.class, this::deliver)
                    .match(
                            ShardRegion.Passivate.class,
                            passivate -> passivate(entities.inverse().get(getSender())))
                    .match(Stopped.class, stopped -> onStopped(stopped.partition()))
                    .build();
        }

        private void deliver(Envelope envelope) {
            var partition = envelope.partition();
            if (buffered.containsKey(partition)) {
                buffered.get(partition).add(envelope);
                return;
            }
            if (!entities.containsKey(partition)) {
                var entity = getContext().actorOf(actors.props(() -> {}), actors.nameOf(partition));
                entities.put(partition, getContext().watchWith(entity, new Stopped(partition)));
            }
            entities.get(partition).tell(envelope.message(), ActorRef.noSender());
        }

        /** Stops a replica that has moved away. Other idle entities stay. */
        private void passivate(PartitionId of) {
            if (of != null && leaving.contains(of) && buffered.putIfAbsent(of, new ArrayList<>()) == null) {
                entities.get(of).tell(Replica.Signal.STOP, ActorRef.noSender());
            }
        }

        /** A failure of the log must only restart the actor, or the requests in its mailbox would be lost. */
        private void onStopped(PartitionId of) {
            var waiting = buffered.remove(of);
            if (waiting == null) {
                world.failed("the actor of " + of + " on " + id + " has stopped");
                return;
            }
            entities.remove(of);
            waiting.forEach(this::deliver);
        }
    }
}
