package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.node.RebuildCheck.Safe;
import io.aitta.node.RebuildCheck.Unsafe;
import io.aitta.node.RebuildCheck.Verdict;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.Participation;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.platform.time.NodeClock;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The only recovery from a corrupt store or journal: discard both, and rebuild all replicas from their peers.
 *
 * <pre>
 *   report the fault, so that the primaries move
 *   repeatedly: ask the peers --safe--> suspend the replicas, ask again --safe--> save the {@link Rebuild}, restart
 * </pre>
 *
 * Only the second confirmation counts, because until then the replicas may vote ({@link RebuildCheck}). The first check
 * avoids suspending the replicas while their groups still need them. The node restarts only with a saved decision, and
 * decides at most once in {@link #MIN_INTERVAL}, so it cannot restart in a loop. Thread-safe.
 */
final class CorruptionRecovery implements AutoCloseable {
    /**
     * A disk that corrupts data again within this time must be replaced. Rebuilding on it would only burden the peers.
     */
    static final Duration MIN_INTERVAL = Duration.ofHours(1);

    private static final Logger LOG = LoggerFactory.getLogger(CorruptionRecovery.class);
    private static final Duration RETRY = Duration.ofMillis(500);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);

    private final NodeId self;
    private final Path dataDir;

    private final NodeClock clock;
    private final long startedNanos;

    /**
     * When this data directory was last rebuilt; empty unless that was within {@link #MIN_INTERVAL} before this start. The
     * interval then begins again. Rebuilds are dated by the machine's own clock, because a node that starts has no other yet.
     */
    private final Optional<Instant> recent;

    private final Set<PartitionId> unsure;
    private final Participation participation;
    private final Placements placements;
    private final NodeAgentClient agents;

    /**
     * The decision to rebuild. Null until the peers have confirmed that it is safe; from then on, the replicas stay
     * suspended.
     */
    private @Nullable Rebuild decided;

    private volatile boolean closed;

    /** @param unsure see {@code LocalReplicas.unsure} */
    CorruptionRecovery(
            NodeId self,
            Path dataDir,
            Set<PartitionId> unsure,
            Participation participation,
            Placements placements,
            NodeAgentClient agents,
            NodeClock clock) {
        this.self = self;
        this.dataDir = dataDir;
        this.clock = clock;
        this.startedNanos = clock.nanos();
        var now = Instant.ofEpochMilli(clock.reading().wallMillis());
        this.recent = Rebuild.lastIn(dataDir)
                .map(Rebuild::decidedAt)
                .filter(then -> Duration.between(then, now).abs().compareTo(MIN_INTERVAL) < 0);
        this.unsure = unsure;
        this.participation = participation;
        this.placements = placements;
        this.agents = agents;
    }

    /**
     * Runs the recovery on a dedicated thread as soon as corruption is reported, or now if it already was.
     *
     * @param onFault gets the description of the fault, and again whenever that changes
     * @param restart gets the reason for restarting the node
     */
    void start(Corruption corruption, Consumer<String> onFault, Consumer<String> restart) {
        corruption.whenFound(cause -> {
            var thread = new Thread(() -> run(cause, onFault, restart), "aitta-corruption-recovery");
            thread.setDaemon(true);
            thread.start();
        });
    }

    private void run(String cause, Consumer<String> onFault, Consumer<String> restart) {
        LOG.error("On this node, {}. It will be rebuilt if other nodes have intact copies of all its replicas", cause);
        onFault.accept(cause);
        String reported = "";
        while (!closed) {
            var obstacle = attempt();
            if (obstacle.isEmpty()) {
                restart.accept(cause + ", and its peers have intact copies of all its replicas");
                return;
            }
            if (!closed && !obstacle.get().equals(reported)) {
                reported = obstacle.get();
                onFault.accept(cause + "; the node keeps its data, because " + reported);
            }
            LockSupport.parkNanos(RETRY.toNanos());
        }
    }

    /**
     * Tries to decide on a rebuild. Blocks for a few seconds at most. Used by one thread.
     *
     * @return what prevents the rebuild; empty if the decision is durable
     */
    Optional<String> attempt() {
        if (decided == null) {
            var verdict = confirm();
            if (verdict instanceof Unsafe unsafe) {
                return Optional.of(unsafe.reason());
            }
            decided = new Rebuild(Instant.ofEpochMilli(clock.reading().wallMillis()), ((Safe) verdict).terms());
        }
        return save(decided);
    }

    private Verdict confirm() {
        if (recent.isPresent() && clock.nanos() - startedNanos < MIN_INTERVAL.toNanos()) {
            return new Unsafe("it was already rebuilt at " + recent.get() + ", and waits until it has run for an hour."
                    + " Its disk or memory may be failing: replace the node");
        }
        var verdict = askPeers();
        if (verdict instanceof Safe && !participation.isSuspended()) {
            participation.suspend();
            verdict = askPeers();
            if (verdict instanceof Unsafe) {
                participation.resume();
            }
        }
        return verdict;
    }

    private Verdict askPeers() {
        if (!placements.isKnown(self)) {
            return new Unsafe("it does not know yet which replicas it holds");
        }
        var holders = holders();
        var byPeer = new HashMap<NodeId, List<PartitionId>>();
        holders.forEach((partition, nodes) -> nodes.forEach(
                node -> byPeer.computeIfAbsent(node, first -> new ArrayList<>()).add(partition)));
        byPeer.remove(self);
        var groups = byPeer.entrySet().stream()
                .map(peer -> agents.reports(peer.getKey(), peer.getValue(), REQUEST_TIMEOUT)
                        .toCompletableFuture())
                .toList();
        var peers = agents.statuses(
                        byPeer.keySet(),
                        peer -> NodeAgentClient.replicasOf(byPeer.getOrDefault(peer, List.of()))
                                // For its load, a peer queries its journal. Only the final decision needs that proof.
                                .setLoad(participation.isSuspended())
                                .build(),
                        REQUEST_TIMEOUT)
                .toCompletableFuture();
        var check = new RebuildCheck(
                self,
                groups.stream()
                        .flatMap(group -> await(group, List.of()).stream())
                        .toList(),
                await(peers, Map.of()));
        return check.decide(holders);
    }

    /** Adds a timeout, because the request's own timeout never fires if the actor system terminates. */
    private static <T> T await(CompletableFuture<T> response, T nothing) {
        return response.completeOnTimeout(nothing, 2 * REQUEST_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .join();
    }

    /** The partitions for which this node may have live data, mapped to the nodes that hold them. */
    private Map<PartitionId, List<NodeId>> holders() {
        var partitions = new HashSet<>(placements.heldBy(self));
        partitions.addAll(unsure);
        partitions.removeIf(placements::isGone);
        var holders = new HashMap<PartitionId, List<NodeId>>();
        partitions.forEach(partition -> holders.put(partition, placements.holdersOf(partition)));
        return holders;
    }

    private synchronized Optional<String> save(Rebuild rebuild) {
        if (closed) {
            // The node may have restarted, and its replicas may have voted again, so the decision is no longer safe.
            return Optional.of("it is stopping");
        }
        try {
            rebuild.savePending(dataDir);
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of("it cannot write to " + dataDir + ": " + e.getMessage());
        }
    }

    /** No decision is saved after this has returned. */
    @Override
    public synchronized void close() {
        closed = true;
    }
}
