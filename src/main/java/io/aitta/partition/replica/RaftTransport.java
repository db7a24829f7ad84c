package io.aitta.partition.replica;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.common.round.Round;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.partition.transport.MessageBatch;
import io.aitta.partition.transport.MessageBatch.Envelope;
import io.aitta.partition.transport.PeerNetwork;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.time.NodeClock;
import io.aitta.raft.Input;
import io.aitta.raft.Jitter;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.ReadProbe;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Exchanges the messages of this node's replicas with other nodes. All messages of a {@link Round} for the same node
 * are sent as one batch. A message is delivered at most once, which is all that the replication protocol needs.
 * Thread-safe.
 */
public final class RaftTransport {
    private static final Logger LOG = LoggerFactory.getLogger(RaftTransport.class);

    /**
     * The longest time for which a received large entry holds back further bulk data while it waits to be persisted.
     * The limit matters if the receiving replica's binlog has stopped or hangs.
     */
    private static final long MAX_HOLD_MILLIS = 2_000;

    private final NodeId self;
    private final LocalReplicas replicas;
    private final ReadConfirmer confirmer;
    private final NodeClock clock;
    private final StallDetector stalls;
    private final RoundTrips roundTrips;
    private final DiskSpaceTracker disks;
    private final Supplier<Set<NodeId>> nodes;
    private final BiConsumer<NodeId, MessageBatch> network;

    @GuardedBy("this")
    private final Map<NodeId, List<Envelope>> outbox = new HashMap<>();

    /** A round of its own, so that the sockets are written after the lock is released. */
    @SuppressWarnings("UnnecessaryLambda") // Round.atEnd recognizes a repeated action by its identity.
    private final Runnable flush = () -> Round.run(this::flush);

    /** @param network sends a message to another node, best effort; never blocks */
    public RaftTransport(
            NodeId self,
            LocalReplicas replicas,
            ReadConfirmer confirmer,
            NodeClock clock,
            StallDetector stalls,
            RoundTrips roundTrips,
            DiskSpaceTracker disks,
            Supplier<Set<NodeId>> nodes,
            BiConsumer<NodeId, MessageBatch> network) {
        this.self = self;
        this.replicas = replicas;
        this.confirmer = confirmer;
        this.clock = clock;
        this.stalls = stalls;
        this.roundTrips = roundTrips;
        this.disks = disks;
        this.nodes = nodes;
        this.network = network;
    }

    /** Starts the connections, and from now on tells the replicas when the health of a node changes. */
    public void start(HealthMonitor health, PeerNetwork connections, ActorSystem<?> system, Jitter random) {
        var threads = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        confirmer.start(new ReadConfirmer.Environment(
                self,
                random.below(1L << 62),
                health,
                (to, probe) -> sendBatch(to, List.of(), probe),
                threads,
                (delay, task) -> {
                    try {
                        system.scheduler().scheduleOnce(delay, task, threads);
                    } catch (IllegalStateException terminated) {
                        LOG.debug("No task is scheduled, because the node has stopped", terminated);
                    }
                }));
        health.onNodeChanged(node -> {
            // Quarantine the stuck requests before notifying the replicas. Otherwise a replica could take over from a
            // stuck primary, run the same request, and get stuck too.
            stalls.stuck().quarantine(health.stuckReplicas());
            roundTrips.retain(health.nodes());
            confirmer.retain(health.nodes());
            if (!node.equals(health.self())) {
                replicas.tellReachability(node, health.isReachable(node));
            }
        });
        stalls.onChange(health::tick);
        connections.start(batch -> {
            receive(batch);
            if (batch.isBulk()) {
                // Read no more bulk data until this entry is persisted. Otherwise the journal's queue could hold a
                // large entry from every other node at once.
                connections.holdBulkUntil(persisted(batch));
            }
        });
    }

    /**
     * Sends a message of a local replica to the replica on another node, at the end of the caller's round. While this
     * node's disk hangs or the replica is stuck, the message is dropped: it would renew a primary's lease, and keep the others from electing a
     * new one.
     */
    synchronized void post(PartitionId partition, NodeId to, PeerMessage message) {
        if (!confirmer.maySend(partition)) {
            return;
        }
        outbox.computeIfAbsent(to, node -> new ArrayList<>(2)).add(new Envelope(partition, message));
        Round.atEnd(flush);
    }

    private synchronized void flush() {
        try {
            outbox.forEach(this::send);
        } finally {
            outbox.clear();
        }
    }

    /** Sends envelopes in as few batches as their size allows. */
    private void send(NodeId node, List<Envelope> envelopes) {
        int first = 0;
        while (first < envelopes.size()) {
            int end = SizeLimits.fittingEnd(envelopes, first, Envelope::size, SizeLimits.MESSAGE);
            sendBatch(node, envelopes.subList(first, end), null);
            first = end;
        }
    }

    /** @param envelopes must not change any more */
    private void sendBatch(NodeId to, List<Envelope> envelopes, @Nullable ReadProbe probe) {
        long nanos = clock.nanos();
        long echo = roundTrips.echoFor(to, nanos);
        var space = disks.of(self);
        network.accept(to, new MessageBatch(self, to, clock.reading(), nanos, echo, space, envelopes, probe));
    }

    /** Delivers a batch from another node to the local replicas. */
    void receive(MessageBatch batch) {
        if (!batch.to().equals(self)) {
            LOG.warn("Messages from {} for {} arrived at {}", batch.from(), batch.to(), self);
            return;
        }
        roundTrips.heard(batch, clock.nanos());
        clock.heard(batch.from(), batch.clocks(), batch.echoNanos());
        disks.heard(batch.from(), batch.space());
        Round.run(() -> {
            if (batch.probe() != null) {
                confirmer.receive(batch.from(), batch.probe());
            }
            for (var envelope : batch.envelopes()) {
                var replica = replicas.get(envelope.partition());
                if (replica != null && !replica.isStuck()) {
                    replica.decide(new Input.Receive(batch.from(), envelope.message()));
                }
            }
        });
    }

    /** Broadcasts this node's disk space level and clock. Call this at least once a second. */
    public synchronized void report(DiskSpace space) {
        disks.heard(self, space);
        nodes.get().stream().filter(node -> !node.equals(self)).forEach(node -> sendBatch(node, List.of(), null));
    }

    /** Completes when the received entry is in the journal. */
    private CompletableFuture<?> persisted(MessageBatch batch) {
        var response = new CompletableFuture<Void>();
        var replica = replicas.get(batch.envelopes().get(0).partition());
        if (replica == null) {
            return CompletableFuture.completedFuture(null);
        }
        replica.actor().tell(new ReplicaLog.AwaitWrites(response));
        return response.orTimeout(MAX_HOLD_MILLIS, TimeUnit.MILLISECONDS);
    }
}
