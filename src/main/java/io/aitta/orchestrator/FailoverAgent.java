package io.aitta.orchestrator;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.RunningReplicas;
import io.aitta.platform.config.CborMessage;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.membership.Succession;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node's part in a {@link RegionFailover}: it reports where the logs of its replicas end, and moves to the new
 * cluster. On every node it must run under the user guardian with the name {@link #NAME}, on threads that may block.
 * Thread-safe.
 */
public final class FailoverAgent {
    /** Part of the protocol between nodes. */
    public static final String NAME = "failover-agent";

    /**
     * The most replicas in one response. Each takes at most about 1,000 bytes and the topology at most 800,000, so a
     * response fits into a message of 2 MiB.
     */
    static final int PAGE = 1_000;

    private static final Logger LOG = LoggerFactory.getLogger(FailoverAgent.class);

    public sealed interface Message {}

    /**
     * Requests one page of the list of the node's replicas.
     *
     * @param knownEpoch the epoch of the sender's topology
     * @param skip the number of replicas that the earlier pages have listed
     */
    record GetHoldings(long knownEpoch, int skip, ActorRef<Holdings> replyTo) implements Message, CborMessage {}

    public record Held(PartitionId partition, ReplicaEnd end) {}

    /**
     * @param replicas in the order of their ids; if there are {@link #PAGE}, more may follow
     * @param isStarting whether the node cannot tell yet where its logs end; it then reports no replicas
     * @param topology the encoded topology of the node, if it is newer than the requester's; otherwise empty
     * @param successorId see {@link Adopted}
     * @param isPassive whether the node's replicas do not vote, because they have not started or are fenced
     */
    public record Holdings(
            boolean isStarting,
            List<Held> replicas,
            ByteString topology,
            String successorId,
            boolean isPassive,
            Directory directory)
            implements CborMessage {
        Holdings with(List<Held> others) {
            return new Holdings(isStarting, others, topology, successorId, isPassive, directory);
        }
    }

    /**
     * The data directory of the responding process, which need not be the one that the requester expects at that address.
     *
     * @param clusterId empty if the directory belongs to no cluster
     */
    public record Directory(String incarnation, String clusterId) {}

    /** @param topology the encoded topology of the cluster that replaces the receiver's */
    record Adopt(ByteString topology, ActorRef<Adopted> replyTo) implements Message, CborMessage {}

    /**
     * @param successorId the id of the cluster to which the node moves; empty if there is none. It differs from the
     *     requested cluster if the node has adopted another one before
     */
    record Adopted(String successorId) implements CborMessage {}

    private final NodeId self;
    private final String incarnation;
    private final Supplier<Topology> topology;
    private final ClusterFile file;
    private final RunningReplicas replicas;
    private final Function<Topology, Map<PartitionId, ReplicaEnd>> stoppedEnds;
    private final Runnable restart;
    private volatile String successorId = "";

    /** The last result of {@link #stoppedEnds}, and the topology for which it was read. Used only by the actor. */
    private Map<PartitionId, ReplicaEnd> read = Map.of();

    private Topology readFor = Topology.EMPTY;

    /**
     * @param incarnation the id of this node's data directory
     * @param stoppedEnds reads the ends of the logs from the disk, while no replica runs; blocks
     * @param restart restarts the node, but leaves it time to send its responses; must not block
     */
    public FailoverAgent(
            NodeId self,
            String incarnation,
            Supplier<Topology> topology,
            ClusterFile file,
            RunningReplicas replicas,
            Function<Topology, Map<PartitionId, ReplicaEnd>> stoppedEnds,
            Runnable restart) {
        this.self = self;
        this.incarnation = incarnation;
        this.topology = topology;
        this.file = file;
        this.replicas = replicas;
        this.stoppedEnds = stoppedEnds;
        this.restart = restart;
    }

    public Behavior<Message> behavior() {
        return Behaviors.receiveMessage(message -> {
            if (message instanceof GetHoldings get) {
                report(get);
            } else if (message instanceof Adopt adopt) {
                adopt(TopologyCodec.decode(adopt.topology().toByteArray()));
                adopt.replyTo().tell(new Adopted(successorId));
            } else {
                throw Invariant.unknownKind(message);
            }
            return Behaviors.same();
        });
    }

    private void report(GetHoldings get) {
        Topology known = topology.get();
        ByteString newer = known.epoch().value() > get.knownEpoch()
                ? ByteString.copyFrom(TopologyCodec.encode(known))
                : ByteString.EMPTY;
        var local = replicas.participation();
        boolean isPassive = !hasStartedReplicas() || local.isFenced() || local.isSuspended();
        var directory = new Directory(incarnation, known.clusterId());
        ends(known).thenAccept(ends -> {
            var held = ends.orElse(Map.of()).entrySet().stream()
                    .skip(get.skip())
                    .limit(PAGE)
                    .map(end -> new Held(end.getKey(), end.getValue()))
                    .toList();
            get.replyTo().tell(new Holdings(ends.isEmpty(), held, newer, successorId, isPassive, directory));
        });
    }

    /** Empty while the replicas are starting. */
    private CompletionStage<Optional<Map<PartitionId, ReplicaEnd>>> ends(Topology known) {
        if (!hasStartedReplicas()) {
            return CompletableFuture.completedFuture(readFromDisk(known));
        }
        return replicas.areStarting() || !successorId.isEmpty()
                ? CompletableFuture.completedFuture(Optional.empty())
                : replicas.ends().thenApply(Optional::of);
    }

    /** No replica starts before the node has joined, which it may be unable to do while a region is lost. */
    private Optional<Map<PartitionId, ReplicaEnd>> readFromDisk(Topology known) {
        try {
            // The result is kept for the next page, and for a repeated request if reading has taken too long.
            if (!known.equals(readFor)) {
                read = stoppedEnds.apply(known);
                readFor = known;
            }
        } catch (RuntimeException failure) {
            LOG.warn("Failover: the binlogs cannot be read now", failure);
            return Optional.empty();
        }
        return hasStartedReplicas() ? Optional.empty() : Optional.of(read);
    }

    private boolean hasStartedReplicas() {
        return replicas.replicas().changes() > 0;
    }

    /** Whether the node has durably moved to a new cluster, into which it is about to restart. */
    public boolean hasAdopted() {
        return !successorId.isEmpty();
    }

    /**
     * Moves this node to a cluster that has replaced its own and lists its data directory. Only the first such cluster counts.
     * The decision is durable when this returns, and takes effect with the restart that follows. Blocks on the disk.
     *
     * @return whether the node moves to a new cluster, by this call or an earlier one
     */
    public synchronized boolean adopt(Topology successor) {
        String own = topology.get().clusterId();
        if (successorId.isEmpty() && new Succession(successor).admits(self, incarnation, own)) {
            file.storeSuccessor(successor);
            successorId = successor.clusterId();
            // If the lost region returns now, it must get no vote and no acknowledgement from this node.
            replicas.participation().suspend();
            LOG.warn("Failover: this node moves from cluster {} to cluster {}", own, successorId);
            restart.run();
        }
        return !successorId.isEmpty();
    }
}
