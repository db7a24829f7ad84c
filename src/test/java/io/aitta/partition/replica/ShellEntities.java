package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.partition.replica.host.HostWiring;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.sim.VirtualProcess;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.BehaviorSignalInterceptor;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.Signal;
import org.apache.pekko.actor.typed.TypedActorContext;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Takes the place of Cluster Sharding in a {@link ShellProcess}, and plants the bugs of proposers. */
final class ShellEntities implements ReplicaHost.Entities {
    private final ShellWorld world;
    private final NodeId id;
    private final VirtualProcess virtual;
    private final ActorSystem system;
    private final Set<PartitionId> leaving;
    private final Map<PartitionId, ActorRef<Replica.Command>> entities = new HashMap<>();

    /** The messages that wait for the start, or for the end of a passivation. */
    private final Map<PartitionId, List<Replica.Command>> buffered = new TreeMap<>();

    private int passivations;

    /** Null until {@link #start}. */
    private ReplicaHost.EntityFactory factory;

    ShellEntities(ShellWorld world, NodeId id, VirtualProcess virtual, ActorSystem system, Set<PartitionId> leaving) {
        this.world = world;
        this.id = id;
        this.virtual = virtual;
        this.system = system;
        this.leaving = leaving;
    }

    @Override
    public void start(ReplicaHost.EntityFactory given) {
        factory = given;
        for (var partition : List.copyOf(buffered.keySet())) {
            buffered.remove(partition).forEach(message -> tell(partition, message));
        }
    }

    @Override
    public void tell(PartitionId partition, Replica.Command message) {
        if (factory == null || buffered.containsKey(partition)) {
            buffered.computeIfAbsent(partition, first -> new ArrayList<>()).add(message);
        } else {
            entities.computeIfAbsent(partition, this::startEntity).tell(message);
        }
    }

    /** Only n1 guesses. On the other nodes, every attempt of a coordinator waits for its rows. */
    private int guesses() {
        return id.value().equals("n1") ? Reconnaissance.TRIES : 0;
    }

    /** The real entities, with the simulator's proposers. */
    ReplicaHost.EntityFactory factoryOf(LogWiring wiring) {
        Replica.LogFactory logs = (local, inFlight) -> {
            var partition = local.id();
            var log = wiring.create(
                    local,
                    inFlight,
                    proposing -> partition.isCoordinator()
                            ? wiring.turnProposer(proposing, new SimulatedAttemptThreads(world, virtual), guesses())
                            : new FaultyProposer(proposing, wiring.node(), world.planted));
            // A planted bug must be found by its consequences, and not only by an invariant.
            return world.planted == ShellBug.NONE
                    ? InvariantWatch.around(log, broken -> world.failed(partition + " on " + id + ": " + broken))
                    : log;
        };
        return (partition, passivate) -> new HostWiring(wiring.node()).absent(partition, passivate, logs);
    }

    private ActorRef<Replica.Command> startEntity(PartitionId of) {
        String name = of.table() + "-" + of.tableEpoch() + "-" + of.partition()
                + (passivations == 0 ? "" : "-" + passivations);
        var front = factory.create(of, ref -> passivate(of));
        var props = Props.empty().withDispatcherFromConfig(Replica.DISPATCHER);
        return Adapter.spawn(system, Behaviors.intercept(() -> stopListener(of), front), "replica-" + name, props);
    }

    /** Stops a replica that has moved away. Other idle entities stay. */
    private void passivate(PartitionId of) {
        if (leaving.contains(of) && buffered.putIfAbsent(of, new ArrayList<>()) == null) {
            entities.get(of).tell(Replica.Signal.STOP);
        }
    }

    /** Not a death watch: the host watches too, and Pekko notifies watchers in the order of their random ids. */
    private BehaviorSignalInterceptor<Replica.Command> stopListener(PartitionId of) {
        return new BehaviorSignalInterceptor<>() {
            @Override
            public Behavior<Replica.Command> aroundSignal(
                    TypedActorContext<Replica.Command> context, Signal signal, SignalTarget<Replica.Command> target) {
                if (signal instanceof PostStop) {
                    virtual.execute(() -> onStopped(of));
                }
                return target.apply(context, signal);
            }
        };
    }

    /** Ends the simulation if the front of the replica has failed, because only the next request would restart it. */
    private void onStopped(PartitionId of) {
        var waiting = buffered.remove(of);
        if (waiting == null) {
            throw world.failed("the front of the replica on " + id + " has stopped");
        }
        passivations++;
        entities.remove(of);
        waiting.forEach(message -> tell(of, message));
    }
}
