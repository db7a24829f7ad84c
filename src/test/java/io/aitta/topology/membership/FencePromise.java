package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.JoinerWorld.Run;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Checks the second promise of {@link Regions} with the knowledge of the whole world: a node that has restarted after it was
 * replaced acknowledges no write. The exceptions are those of docs/operating/second-site.md.
 */
final class FencePromise {
    /** A node has durably moved from this cluster to a new one. */
    private record Replacement(String cluster, NodeId node, String incarnation, long at) {}

    private final List<Replacement> replacements = new ArrayList<>();
    /** The processes that were entitled to run without a fence. */
    private final Set<Run> entitled = new HashSet<>();
    /** The processes that run without a fence although they were replaced. */
    private final Map<Run, Replacement> intruders = new HashMap<>();

    void replaced(Machine survivor, long now) {
        replacements.add(new Replacement(survivor.cluster(), survivor.id, survivor.incarnation, now));
    }

    /** Call this whenever a process is found without a fence. */
    void unfenced(Run run) {
        if (!entitled.contains(run) && !intruders.containsKey(run)) {
            replacementOf(run)
                    .filter(any -> !run.isOverridden && !hasKeptRunning(run))
                    .ifPresentOrElse(replacement -> intruders.put(run, replacement), () -> entitled.add(run));
        }
    }

    void acknowledged(Run run, PartitionId partition) {
        if (intruders.containsKey(run)) {
            throw new AssertionError(run.machine + " has acknowledged a write to " + partition
                    + ", although it has restarted after " + intruders.get(run));
        }
    }

    /** A replacement before the start of the process, by a node that it knows, and that is not with it among the voters. */
    private Optional<Replacement> replacementOf(Run run) {
        Topology topology = run.machine.topology;
        return replacements.stream()
                .filter(one -> one.cluster().equals(topology.clusterId()) && one.at() < run.startedAt)
                .filter(one -> topology.node(one.node())
                        .filter(node -> node.incarnation().equals(one.incarnation()) && !node.lost())
                        .isPresent())
                .filter(one -> run.machine.hasData()
                        && !(isWithVoters(topology, one.node()) && isWithVoters(topology, run.machine.id)))
                .findFirst();
    }

    private static boolean isWithVoters(Topology topology, NodeId node) {
        var regions = new Regions(topology).ofVoters();
        return regions.isEmpty() || regions.contains(Zones.regionOf(topology.zoneOf(node)));
    }

    /** Whether a majority of the voters of {@code _meta} has been running without a fence since the process started. */
    private boolean hasKeptRunning(Run run) {
        var voters =
                run.machine.topology.partition(PartitionId.META).orElseThrow().voters();
        long running = entitled.stream()
                .filter(other -> other.endedAt >= run.startedAt)
                .filter(other -> other.cluster.equals(run.machine.cluster()))
                .map(other -> other.machine.id)
                .distinct()
                .filter(voters::contains)
                .count();
        return 2 * running > voters.size();
    }
}
