package io.aitta.node;

import io.aitta.common.PartitionId;
import io.aitta.platform.config.HealthSettings;
import io.aitta.platform.health.Fault;
import io.aitta.raft.Status;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Implements the startup, readiness and liveness probes. Probes are frequent and have short timeouts, so this class
 * only reads cached state and never blocks. Thread-safe.
 */
final class NodeProbes {
    /**
     * The state of a running node. The functions are cheap, and none blocks.
     *
     * @param joinProblem why the node has not joined its cluster yet; empty if it has
     * @param isRegistered whether the topology knows this node by its data directory
     * @param canStartReplicas whether the node has its shard of Cluster Sharding
     * @param held the partitions of which this node has a replica
     * @param replica returns the status of this node's replica of a partition; empty while its binlog is being
     *     replayed, or after the replica has failed
     * @param fault this node's fault according to the health monitor
     * @param journalTrouble why the journal fails writes
     * @param diskTrouble why the store's disk fails or has too little free space; empty if all is well
     * @param storeNeedsReopening whether the store has failed and cannot recover without being opened again
     * @param stuckNanos for how long a replica has been reported as stuck; 0 if none is
     */
    record State(
            boolean isStopping,
            Optional<String> joinProblem,
            boolean knowsTopology,
            boolean isRegistered,
            boolean canStartReplicas,
            Supplier<Set<PartitionId>> held,
            Predicate<PartitionId> isLearner,
            Function<PartitionId, Optional<Status>> replica,
            Optional<Fault> fault,
            Optional<String> journalTrouble,
            long journalBusyNanos,
            Optional<String> diskTrouble,
            long diskBusyNanos,
            boolean storeNeedsReopening,
            long stuckNanos) {}

    /** How long a new replica of a ready node may take to start. Otherwise each split would make all its nodes unready. */
    private static final long START_GRACE_NANOS = Duration.ofSeconds(5).toNanos();

    private final Supplier<State> state;
    private final HealthSettings settings;
    /** Whether the startup probe has succeeded. Never reset, so that later problems do not fail that probe. */
    private volatile boolean started;

    /** For each replica, the monotonic time from which it affects readiness; see {@link #START_GRACE_NANOS}. */
    private final Map<PartitionId, Long> countsFromNanos = new ConcurrentHashMap<>();

    private volatile boolean wasReady;

    NodeProbes(Supplier<State> state, HealthSettings settings) {
        this.state = state;
        this.settings = settings;
    }

    /** Returns empty when the node has joined the cluster and its replicas have replayed their binlogs. */
    Optional<String> startupProblem() {
        if (started) {
            return Optional.empty();
        }
        var reason = startupProblem(state.get());
        if (reason.isEmpty()) {
            started = true;
        }
        return reason;
    }

    private static Optional<String> startupProblem(State now) {
        return joinProblem(now).or(() -> {
            var held = now.held().get();
            long recovered = held.stream()
                    .filter(partition -> now.replica().apply(partition).isPresent())
                    .count();
            return recovered == held.size()
                    ? Optional.empty()
                    : Optional.of("the binlogs are being replayed: " + recovered + " of " + held.size()
                            + " replicas have been recovered");
        });
    }

    private static Optional<String> joinProblem(State now) {
        if (now.joinProblem().isPresent()) {
            return now.joinProblem().map(why -> "the node has not joined the cluster: " + why);
        }
        var rejoining = now.fault().filter(fault -> fault.kind() == Fault.Kind.REJOINING);
        if (rejoining.isPresent()) {
            return rejoining.map(Fault::message);
        }
        if (!now.knowsTopology()) {
            return Optional.of(
                    "the node has not received the topology yet; a new cluster begins when all nodes listed in --seeds"
                            + " are running");
        }
        return now.isRegistered() ? Optional.empty() : Optional.of("the cluster does not know this node yet");
    }

    /** Returns empty if the node can serve all requests. */
    Optional<String> readinessProblem() {
        var now = state.get();
        if (now.isStopping()) {
            return Optional.of("the node is stopping"
                    + now.fault()
                            .filter(fault -> fault.kind() == Fault.Kind.CORRUPT)
                            .map(fault -> ": " + fault.message())
                            .orElse(""));
        }
        var reason = joinProblem(now).or(() -> healthProblem(now)).or(() -> replicaProblem(now));
        // Ready implies started, even if the startup probe has not run yet.
        if (reason.isEmpty()) {
            wasReady = true;
            started = true;
        }
        return reason;
    }

    private static Optional<String> healthProblem(State now) {
        // Corruption comes first, because it may be the cause of the other problems.
        return now.fault()
                .filter(fault -> fault.kind() == Fault.Kind.CORRUPT)
                .map(Fault::message)
                .or(() -> now.journalTrouble().map(why -> "the journal cannot be written: " + why))
                .or(() -> now.fault().map(Fault::message))
                .or(now::diskTrouble);
    }

    private Optional<String> replicaProblem(State now) {
        if (!now.canStartReplicas()) {
            return Optional.of("the node cannot start replicas yet: the oldest member has not assigned it its shard");
        }
        var held = now.held().get();
        long nanos = System.nanoTime();
        countsFromNanos.keySet().retainAll(held);
        held.forEach(partition -> countsFromNanos.putIfAbsent(partition, nanos + (wasReady ? START_GRACE_NANOS : 0)));
        for (var partition : held) {
            if (wasReady && nanos - countsFromNanos.getOrDefault(partition, nanos) < 0) {
                continue;
            }
            if (now.isLearner().test(partition)) {
                // Learners are not needed for availability, so one that is still fetching a snapshot does not affect
                // readiness.
                continue;
            }
            var status = now.replica().apply(partition);
            if (status.isEmpty()) {
                return Optional.of("the replica of " + partition + " has not been recovered");
            }
            if (status.get().primary().isEmpty()) {
                return Optional.of("partition " + partition + " has no primary");
            }
            if (!status.get().quorumReachable()) {
                return Optional.of("partition " + partition + " cannot reach a majority of its replicas");
            }
        }
        return Optional.empty();
    }

    /** Returns empty if the node is working or can recover without a restart. */
    Optional<String> livenessProblem() {
        var now = state.get();
        if (now.storeNeedsReopening()) {
            return Optional.of(now.diskTrouble().orElse("the store has failed") + "; restart the node");
        }
        return hangProblem("the journal", now.journalBusyNanos(), settings.hungAfter())
                .or(() -> hangProblem("the store's disk", now.diskBusyNanos(), settings.hungAfter()))
                .or(() -> stuckProblem(Duration.ofNanos(now.stuckNanos())));
    }

    private Optional<String> stuckProblem(Duration stuck) {
        return stuck.compareTo(settings.hungAfter()) <= 0
                ? Optional.empty()
                : Optional.of("a replica has been stuck for " + stuck.toMillis() + " ms; restart the node");
    }

    private static Optional<String> hangProblem(String who, long nanos, Duration limit) {
        return nanos <= limit.toNanos()
                ? Optional.empty()
                : Optional.of(who + " has not completed a write for "
                        + Duration.ofNanos(nanos).toMillis() + " ms");
    }
}
