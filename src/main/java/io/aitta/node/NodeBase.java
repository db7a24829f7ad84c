package io.aitta.node;

import io.aitta.api.http.LogLevels;
import io.aitta.common.HeapBudget;
import io.aitta.common.NodeId;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.orchestrator.OrchestratorSettings;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.host.ReplicaSettings;
import io.aitta.platform.config.ClusterVersionFile;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.HealthSettings;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.QuotaSettings;
import io.aitta.platform.config.Settings;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.metrics.Tracing;
import io.aitta.platform.security.Security;
import io.aitta.platform.security.SecuritySettings;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.SecurityReport;
import io.aitta.redis.DataCommands;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.topology.Topology;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * What a node has before it opens any port: its settings, its credentials, its metrics and its storage.
 *
 * @param settings those with which the node has started; {@code live} has the changes since
 * @param startupState the state of the storage and the cluster port when the node started
 */
record NodeBase(
        Settings settings,
        LiveSettings live,
        Sections sections,
        DataDirectory directory,
        Lifecycle lifecycle,
        Security security,
        Metrics metrics,
        NodeResources resources,
        NodeStorage storage,
        StartupState startupState) {
    /** The sections of the settings that {@link Settings} does not validate. They are read before storage is opened. */
    record Sections(
            OrchestratorSettings orchestrator,
            ReplicaSettings replica,
            DataPlaneOptions dataPlane,
            HealthSettings health,
            MetricsSettings metrics,
            Duration warmUp) {
        static Sections read(LiveSettings live) {
            var settings = live.current();
            var replica = ReplicaSettings.read(live);
            return new Sections(
                    OrchestratorSettings.read(live),
                    replica,
                    DataPlaneOptions.read(live, replica),
                    HealthSettings.read(settings),
                    MetricsSettings.read(settings),
                    settings.section("aitta.node").duration("warm-up", Duration.ZERO, Duration.ofHours(1)));
        }
    }

    /**
     * @param forcing present if the node is to force a new cluster
     * @param hasData see {@link NodeStorage#hasData}
     * @param hasOrphanedBinlogs see {@link NodeStorage#markOrphanedBinlogs}
     * @param reserveBytes the free space that is kept for deleting data
     * @param hasFixedPort false if the cluster port has just been chosen among the free ports
     */
    record StartupState(
            Optional<ForcedRecovery> forcing,
            boolean hasData,
            boolean hasOrphanedBinlogs,
            long reserveBytes,
            boolean hasFixedPort) {}

    /** @param preparation see {@link End.Restart} */
    static NodeBase open(
            Settings settings,
            DataDirectory directory,
            Lifecycle lifecycle,
            boolean hasFixedPort,
            Consumer<NodeStorage> preparation) {
        ClusterVersionFile.claim(
                directory.path(),
                () -> new ClusterFile(directory.path()).cachedTopology().map(Topology::clusterVersion));
        String self = directory.identity().nodeId().value();
        var clock = new NodeClock();
        var security = lifecycle.opened(Security.open(settings, clock::credentialMillis));
        var live = new LiveSettings(settings);
        var sections = Sections.read(live);
        live.follow(QuotaSettings::read, security.protection().quotas()::replace);
        LogLevels.follow(live);
        var forced = new ForcedRecovery(settings, directory);
        var metrics = lifecycle.opened(new Metrics(sections.metrics(), Tracing.of(settings, self), self));
        live.follow(MetricsSettings::read, metrics.slowLog()::configure);
        var corruption = new Corruption();
        var storage = lifecycle.opened(NodeStorage.open(live, directory, metrics.journal(), corruption));
        var coldReads =
                new ColdReads(storage.store().diskLatency(), sections.replica().ioThreads());
        var resources = NodeResources.create(DataCommands.TABLE, clock, new HeapBudget(), coldReads, corruption);
        preparation.accept(storage);
        var startupState = new StartupState(
                Optional.of(forced).filter(recovery -> recovery.isDue(storage)),
                storage.hasData(),
                storage.markOrphanedBinlogs(),
                reserveOf(sections.health(), storage),
                hasFixedPort);
        if (startupState.hasOrphanedBinlogs() || storage.isScratch()) {
            resources.participation().suspend();
        }
        return new NodeBase(
                settings, live, sections, directory, lifecycle, security, metrics, resources, storage, startupState);
    }

    NodeId self() {
        return directory.identity().nodeId();
    }

    /**
     * Uses the node's files as they are now: see {@link AittaNode#reload}.
     *
     * @throws ConfigException if a setting is invalid, even one that needs a restart; nothing changes then
     */
    Settings reload(Supplier<Settings> files) {
        security.reloadSoon();
        return live.reload(() -> {
            Settings loaded = files.get();
            Sections.read(new LiveSettings(loaded));
            SecuritySettings.read(loaded);
            return loaded;
        });
    }

    /**
     * Reports which of the node's files are unusable now, including its configuration, and which certificates the node
     * trusts.
     */
    SecurityReport filesReport() {
        var report = security.report().toBuilder();
        if (live.hasRejectedFiles()) {
            // Leave out the reason. It may quote a secret, and any client with a token can read this report.
            report.addUnusableFiles("its configuration is invalid, and the node's log says why (the node reads it"
                    + " again at the next SIGHUP)");
        }
        return report.build();
    }

    /** See {@link Lifecycle#opened}. */
    <T extends AutoCloseable> T opened(T resource) {
        return lifecycle.opened(resource);
    }

    private static long reserveOf(HealthSettings healthSettings, NodeStorage storage) {
        Path smallest = Collections.min(
                storage.directories(),
                Comparator.comparingLong(path -> path.toFile().getTotalSpace()));
        return healthSettings.reserveFor(smallest, smallest.toFile().getTotalSpace());
    }
}
