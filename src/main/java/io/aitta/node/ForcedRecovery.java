package io.aitta.node;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.orchestrator.PartialTransactions;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.config.Settings;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.rules.ForcedTopology;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * {@code --force-new-cluster}: moves a surviving data directory to a new cluster, of which it is the only node.
 *
 * <pre>
 *   look for other nodes with data --none--> restart --> write the {@link ForcedTopology} --> discard _meta, write cluster.bin
 * </pre>
 *
 * Writing the topology is the decision: after a crash, the next start completes the remaining steps, with or without
 * the option. The orchestrator then fills the empty {@code _meta}, and recovers the partitions as for
 * {@code aitta partition recover}. The new cluster has another id, which fences the nodes of the old one. A failover to
 * another region ends in the same way: each of its survivors starts with a forced topology, and this class completes
 * the remaining steps.
 *
 * <p>The option acts only once. A marker file is written when the option has acted, was rejected, or found an empty
 * directory. The marker disables the option until the node has been started once without it.
 */
final class ForcedRecovery {
    private static final Logger LOG = LoggerFactory.getLogger(ForcedRecovery.class);
    private static final String MARKER = "force-new-cluster.used";
    private static final String REPORT = "force-new-cluster.txt";

    private final DataDirectory directory;
    private final NodeId self;
    private final ClusterFile file;
    private final Path marker;
    private final boolean isRequested;

    /** @throws ConfigException if the setting is invalid */
    ForcedRecovery(Settings settings, DataDirectory directory) {
        this.directory = directory;
        self = directory.identity().nodeId();
        file = new ClusterFile(directory.path());
        marker = directory.path().resolve(MARKER);
        isRequested = isRequested(settings.section("aitta.node").string("force-new-cluster"));
    }

    private boolean isRequested(String setting) {
        if (Set.of("off", "false", "no").contains(setting)) {
            return false;
        }
        try {
            if (Set.of("on", "true", "yes").contains(setting) || new NodeId(setting).equals(self)) {
                return true;
            }
        } catch (IllegalArgumentException illegal) {
            throw new ConfigException(
                    "--force-new-cluster takes no value, or the id of the surviving node: " + illegal.getMessage(),
                    illegal);
        }
        LOG.info("--force-new-cluster is for node {}, and has no effect on node {}", setting, self);
        return false;
    }

    /**
     * Completes an interrupted recovery, and maintains the marker. Call it at each start, before the node reads its cluster.
     *
     * @return whether a new cluster is to be forced
     * @throws ResourceUnavailableException if a new cluster is to be forced, but this data directory cannot be used for
     *     one
     */
    boolean isDue(NodeStorage storage) {
        file.installSuccessor();
        var known = file.knownCluster().map(KnownCluster::clusterId);
        var last = file.cachedTopology();
        if (known.isPresent()
                && last.isPresent()
                && last.get().formerClusterIds().contains(known.get())) {
            complete(last.get(), storage);
        } else if (isRequested && Files.exists(marker)) {
            LOG.warn(
                    "--force-new-cluster acts only once, and is ignored from now on: remove it. To use it again, start the"
                            + " node once without it, or delete {}",
                    marker);
        } else if (isRequested && !storage.hasData()) {
            LOG.info("--force-new-cluster has no effect, because this node has no data");
            write(marker, "");
        } else if (isRequested) {
            requireUsable(last.filter(topology -> known.equals(Optional.of(topology.clusterId()))), storage);
            LOG.warn("--force-new-cluster: this node first checks that no other node is running with its data");
            return true;
        }
        if (!isRequested) {
            delete(marker);
        }
        return false;
    }

    /**
     * Writes the marker that disables the option. Call it when the option is rejected because another node has data.
     * Otherwise automatic restarts would retry the option until the other nodes happen to be down.
     */
    void disable() {
        write(marker, "");
    }

    private void requireUsable(Optional<Topology> last, NodeStorage storage) {
        String incarnation = directory.identity().incarnation();
        if (storage.isScratch()) {
            throw unusable("its store or journal is corrupt");
        } else if (last.isEmpty()) {
            throw unusable("its topology.bin is missing or corrupt");
        } else if (last.get().node(self).isEmpty() || last.get().isFenced(self, incarnation)) {
            throw unusable("its cluster has removed it");
        }
    }

    private ResourceUnavailableException unusable(@Nullable String why) {
        return new ResourceUnavailableException("no cluster can be forced from " + directory.path() + ", because " + why
                + ". Use another surviving node, 'aitta backup salvage', or a backup");
    }

    /**
     * Forces the new cluster. No replica may be running.
     *
     * @param contacts the cluster endpoints at which nodes of the former cluster may be told that it was replaced
     */
    void force(NodeStorage storage, Set<String> contacts) {
        var cached = file.cachedTopology();
        requireUsable(cached, storage);
        Topology last = cached.orElseThrow();
        var ends = ends(storage, last);
        ForcedTopology forced;
        try {
            forced = ForcedTopology.of(
                    new ForcedTopology.Survivors(last, Map.of(self, ends), contacts),
                    UUID.randomUUID().toString(),
                    System.currentTimeMillis());
        } catch (IllegalArgumentException contradiction) {
            throw unusable(contradiction.getMessage());
        }
        List<String> report = report(last, forced);
        write(directory.path().resolve(REPORT), String.join("\n", report) + "\n");
        file.cacheTopology(forced.topology());
        report.forEach(LOG::warn);
        complete(forced.topology(), storage);
    }

    /** The ends of the node's logs, except that of {@code _meta}. No replica may be running. Blocks. */
    static Map<PartitionId, ReplicaEnd> ends(NodeStorage storage, Topology topology) {
        return storage.stoppedReplicas().ends(id -> initialSlotsOf(id, topology));
    }

    /**
     * The slots with which a partition's log begins; empty for {@code _meta} and for unknown tables. They matter only
     * for a partition that was created with its table, because the child of a split has no log from the first entry on.
     */
    private static Optional<SlotRange> initialSlotsOf(PartitionId id, Topology topology) {
        if (id.equals(PartitionId.META) || topology.partition(id.sibling(0)).isEmpty()) {
            return Optional.empty();
        }
        int roots = (int) topology.partitionsOf(id.table()).stream()
                .filter(partition -> !partition.message().hasParent())
                .count();
        return Optional.of(id.partition() < roots ? SlotRange.evenPart(id.partition(), roots) : SlotRange.ALL);
    }

    /** Moves the data directory to the cluster of the forced topology. Each step is safe to repeat after a crash. */
    private void complete(Topology forced, NodeStorage storage) {
        storage.stoppedReplicas().drop(PartitionId.META);
        // A replica without entries may still know the old voters. It would wait for them instead of bootstrapping.
        ForcedTopology.replacedCoordinators(forced).forEach(storage.stoppedReplicas()::drop);
        // The record of an earlier rebuild would keep the new _meta from bootstrapping.
        delete(Rebuild.lastFileIn(directory.path()));
        write(marker, "");
        file.replaceCluster(KnownCluster.of(forced));
    }

    private List<String> report(Topology last, ForcedTopology forced) {
        var lines = new ArrayList<String>();
        lines.add("Node " + self + " has forced the new cluster "
                + forced.topology().clusterId() + " from epoch "
                + last.epoch() + " of cluster " + last.clusterId() + ". Later changes of tables and users are lost, and"
                + " so are stored scripts. This report is in "
                + directory.path().resolve(REPORT));
        for (PartitionInfo partition : forced.topology().partitions()) {
            PartitionId id = partition.id();
            var end = Optional.ofNullable(forced.sources().get(id)).map(ForcedTopology.Source::end);
            if (id.isCoordinator()) {
                lines.add(id.label() + ": "
                        + end.map(ForcedRecovery::kept).orElse("replaced with an empty one; it holds no keys"));
            } else if (!id.equals(PartitionId.META)) {
                lines.add(id.label() + " (slots "
                        + partition.slots().first() + " to "
                        + partition.slots().last() + "): "
                        + end.map(ForcedRecovery::kept)
                                .orElse("LOST, because this node has no replica of it. Its keys are unavailable until"
                                        + " you drop the table and restore it from a backup"));
            }
        }
        PartialTransactions.of(forced)
                .forEach((table, first) -> lines.add("The " + AffectedTurns.warning(table, first)));
        return lines;
    }

    private static String kept(ReplicaEnd end) {
        return "kept up to log index " + end.lastIndex()
                + (end.lastMillis() == 0
                        ? ", without any write"
                        : ", last written at " + Instant.ofEpochMilli(end.lastMillis()))
                + ". Any later write is lost";
    }

    private static void write(Path file, String text) {
        try {
            DurableFile.replace(file, text.getBytes(UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException("cannot write " + file + ": " + e.getMessage(), e);
        }
    }

    private static void delete(Path file) {
        try {
            Files.deleteIfExists(file);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot delete " + file + ": " + e.getMessage(), e);
        }
    }
}
