package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.node.health.ClusterHealth;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorRefResolver;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.cluster.sharding.typed.ClusterShardingSettings;
import org.apache.pekko.cluster.sharding.typed.ShardingEnvelope;
import org.apache.pekko.cluster.sharding.typed.ShardingMessageExtractor;
import org.apache.pekko.cluster.sharding.typed.javadsl.ClusterSharding;
import org.apache.pekko.cluster.sharding.typed.javadsl.Entity;
import org.apache.pekko.cluster.sharding.typed.javadsl.EntityTypeKey;
import org.apache.pekko.cluster.typed.Cluster;

/**
 * Replicas as entities of Cluster Sharding. There is one shard for each node, named by the node's id and allocated to
 * that node alone ({@link OwnNodeAllocation}); an entity is named {@code NODE|PARTITION}. Thread-safe.
 */
public final class ReplicaEntities implements ReplicaRefs {
    private static final EntityTypeKey<Replica.Command> TYPE = EntityTypeKey.create(Replica.Command.class, "replica");
    private static final char SEPARATOR = '|';

    /** A region's path on every node, by the name of {@link #TYPE}. */
    private static final String REGION = "/system/sharding/replica";

    private final ActorSystem<?> system;
    private final ClusterHealth health;
    private final String own;
    private final CompletableFuture<ActorRef<ShardingEnvelope<Replica.Command>>> region = new CompletableFuture<>();

    public ReplicaEntities(ActorSystem<?> system, ClusterHealth health) {
        this.system = system;
        this.health = health;
        this.own = Cluster.get(system).selfMember().address().toString();
    }

    /**
     * A node's shard is always on that node, so messages go directly to its region. The shard coordinator is not asked,
     * because its node may be lost. This node's region buffers messages for nodes that have not started.
     */
    @Override
    public Ref of(PartitionId partition, NodeId node) {
        return message -> {
            var envelope = new ShardingEnvelope<>(entityId(partition, node), message);
            health.addressOf(node)
                    .filter(address -> !address.equals(own))
                    .map(this::regionAt)
                    .ifPresentOrElse(
                            there -> there.tell(envelope), () -> region.thenAccept(here -> here.tell(envelope)));
        };
    }

    private ActorRef<ShardingEnvelope<Replica.Command>> regionAt(String address) {
        return ActorRefResolver.get(system).resolveActorRef(address + REGION);
    }

    /** Starts hosting this node's replicas. Must be called once. */
    void start(ReplicaContext replicaContext) {
        var sharding = ClusterSharding.get(system);
        region.complete(sharding.init(Entity.of(TYPE, entity -> {
                    int separator = entity.getEntityId().indexOf(SEPARATOR);
                    var node = new NodeId(entity.getEntityId().substring(0, separator));
                    if (!node.equals(replicaContext.self())) {
                        throw new IllegalStateException(
                                "replica " + entity.getEntityId() + " was sent to node " + replicaContext.self());
                    }
                    var partition = PartitionId.parse(entity.getEntityId().substring(separator + 1));
                    Consumer<ActorRef<Replica.Command>> passivate =
                            self -> entity.getShard().tell(new ClusterSharding.Passivate<>(self));
                    // The request may have arrived before the topology, after the replica was removed, or at a
                    // different node with the same id.
                    return AbsentReplica.mayBegin(partition, replicaContext)
                            ? Replica.create(partition, replicaContext, passivate)
                            : AbsentReplica.create(partition, replicaContext, passivate);
                })
                .withMessageExtractor(new Extractor())
                .withAllocationStrategy(new OwnNodeAllocation(system, replicaContext.health()))
                .withSettings(ClusterShardingSettings.create(system))
                .withStopMessage(Replica.Signal.STOP)
                .withEntityProps(Props.empty().withDispatcherFromConfig(ReplicaContext.DISPATCHER))));
    }

    private static String entityId(PartitionId partition, NodeId node) {
        return node.value() + SEPARATOR + partition;
    }

    private static final class Extractor
            extends ShardingMessageExtractor<ShardingEnvelope<Replica.Command>, Replica.Command> {
        @Override
        public String entityId(ShardingEnvelope<Replica.Command> envelope) {
            return envelope.entityId();
        }

        @Override
        public String shardId(String entityId) {
            return entityId.substring(0, entityId.indexOf(SEPARATOR));
        }

        @Override
        public Replica.Command unwrapMessage(ShardingEnvelope<Replica.Command> envelope) {
            return envelope.message();
        }
    }
}
