package io.aitta.partition.replica.host;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.platform.health.ClusterHealth;
import java.util.ArrayList;
import java.util.List;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.cluster.sharding.ClusterSharding;
import org.apache.pekko.cluster.sharding.ClusterShardingSettings;
import org.apache.pekko.cluster.sharding.ShardRegion;
import org.apache.pekko.cluster.typed.Cluster;
import org.jspecify.annotations.Nullable;

/**
 * Replicas as entities of Cluster Sharding. There is one shard for each node, named by the node's id and allocated to
 * that node alone ({@link OwnNodeAllocation}); an entity is named by its persistence id, {@code NODE|PARTITION}. Thread-safe.
 */
public final class ReplicaEntities implements ReplicaHost.Entities {
    private static final String TYPE = "replica";
    private static final char SEPARATOR = '|';

    private record Envelope(String entityId, Replica.Command message) {}

    private final ActorSystem<?> system;
    private final NodeId self;
    private final ClusterHealth health;

    /** The messages that have arrived before the region was started, in order. */
    @GuardedBy("this")
    private final List<Envelope> early = new ArrayList<>();

    /** This node's shard region; null until {@link #start} has been called. */
    @GuardedBy("this")
    private @Nullable ActorRef region;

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
        var envelope = new Envelope(ReplicaLog.persistenceId(self, partition), message);
        if (region == null) {
            early.add(envelope);
        } else {
            region.tell(envelope, ActorRef.noSender());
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
    public void start(ReplicaActors actors) {
        var classic = system.classicSystem();
        started(ClusterSharding.get(classic)
                .start(
                        TYPE,
                        actors.props(() -> hasShard = true),
                        ClusterShardingSettings.create(classic),
                        new Extractor(),
                        new OwnNodeAllocation(Cluster.get(system).selfMember().address(), health),
                        Replica.Signal.STOP));
    }

    private synchronized void started(ActorRef ref) {
        region = ref;
        early.forEach(envelope -> ref.tell(envelope, ActorRef.noSender()));
        early.clear();
    }

    private static final class Extractor implements ShardRegion.MessageExtractor {
        /** Null for a message that is not for an entity, as Pekko expects. */
        @Override
        public @Nullable String entityId(Object message) {
            return message instanceof Envelope envelope ? envelope.entityId() : null;
        }

        @Override
        public String shardId(Object message) {
            String entityId = ((Envelope) message).entityId();
            return entityId.substring(0, entityId.indexOf(SEPARATOR));
        }

        @Override
        public Object entityMessage(Object message) {
            return ((Envelope) message).message();
        }
    }
}
