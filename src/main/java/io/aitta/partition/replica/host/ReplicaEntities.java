package io.aitta.partition.replica.host;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.platform.health.ClusterHealth;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.cluster.sharding.typed.ClusterShardingSettings;
import org.apache.pekko.cluster.sharding.typed.ShardingEnvelope;
import org.apache.pekko.cluster.sharding.typed.ShardingMessageExtractor;
import org.apache.pekko.cluster.sharding.typed.javadsl.ClusterSharding;
import org.apache.pekko.cluster.sharding.typed.javadsl.Entity;
import org.apache.pekko.cluster.sharding.typed.javadsl.EntityTypeKey;
import org.apache.pekko.cluster.typed.Cluster;
import org.jspecify.annotations.Nullable;

/**
 * Replicas as entities of Cluster Sharding. There is one shard for each node, named by the node's id and allocated to
 * that node alone ({@link OwnNodeAllocation}); an entity is named {@code NODE|PARTITION}. Thread-safe.
 */
public final class ReplicaEntities implements ReplicaHost.Entities {
    private static final EntityTypeKey<Replica.Command> TYPE = EntityTypeKey.create(Replica.Command.class, "replica");
    private static final char SEPARATOR = '|';

    private final ActorSystem<?> system;
    private final NodeId self;
    private final ClusterHealth health;

    /** The messages that have arrived before the region was started, in order. */
    @GuardedBy("this")
    private final List<ShardingEnvelope<Replica.Command>> early = new ArrayList<>();

    /** This node's shard region; null until {@link #start} has been called. */
    @GuardedBy("this")
    private @Nullable ActorRef<ShardingEnvelope<Replica.Command>> region;

    private volatile boolean hasShard;

    public ReplicaEntities(ActorSystem<?> system, NodeId self, ClusterHealth health) {
        this.system = system;
        this.self = self;
        this.health = health;
    }

    /**
     * Sends a message to a replica entity of this node. The message is buffered until the shard region has started.
     * Requests from other nodes also arrive here, through {@link RequestTransport}. So no node has to ask the shard
     * coordinator, whose node may be down, for the location of another node's shard.
     */
    @Override
    public synchronized void tell(PartitionId partition, Replica.Command message) {
        var envelope = new ShardingEnvelope<>(entityId(partition, self), message);
        if (region == null) {
            early.add(envelope);
        } else {
            region.tell(envelope);
        }
    }

    /**
     * Whether the shard coordinator has given this node its shard, without which no replica can start. A shard never
     * moves, so the result stays true.
     */
    public boolean hasShard() {
        return hasShard;
    }

    /**
     * Requests the shard unless this node has it, also if the node holds no replica yet. Only a message does that, and the
     * message may be lost. So a member must call this repeatedly.
     */
    public void requestShard() {
        if (!hasShard) {
            tell(PartitionId.META, Replica.Signal.WAKE);
        }
    }

    @Override
    public void start(ReplicaHost.EntityFactory factory) {
        var sharding = ClusterSharding.get(system);
        started(sharding.init(Entity.of(TYPE, entity -> {
                    int separator = entity.getEntityId().indexOf(SEPARATOR);
                    var node = new NodeId(entity.getEntityId().substring(0, separator));
                    if (!node.equals(self)) {
                        throw new IllegalStateException(
                                "replica " + entity.getEntityId() + " was sent to node " + self);
                    }
                    hasShard = true;
                    var partition = PartitionId.parse(entity.getEntityId().substring(separator + 1));
                    Consumer<ActorRef<Replica.Command>> passivate =
                            actor -> entity.getShard().tell(new ClusterSharding.Passivate<>(actor));
                    return factory.create(partition, passivate);
                })
                .withMessageExtractor(new Extractor())
                .withAllocationStrategy(
                        new OwnNodeAllocation(Cluster.get(system).selfMember().address(), health))
                .withSettings(ClusterShardingSettings.create(system))
                .withStopMessage(Replica.Signal.STOP)
                .withEntityProps(Props.empty().withDispatcherFromConfig(Replica.DISPATCHER))));
    }

    private synchronized void started(ActorRef<ShardingEnvelope<Replica.Command>> ref) {
        region = ref;
        early.forEach(ref::tell);
        early.clear();
    }

    private static String entityId(PartitionId partition, NodeId node) {
        return node.value() + SEPARATOR + partition.encoded();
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
