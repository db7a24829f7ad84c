package io.aitta.orchestrator;

import com.typesafe.config.Config;
import io.aitta.config.ConfigException;
import io.aitta.config.ConfigSection;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.SplitPolicy;
import io.aitta.topology.rules.TopologyState;
import java.time.Duration;
import java.util.List;

/**
 * The settings of this package, checked once. reference.conf explains each key.
 *
 * @param seeds the cluster addresses of the seed nodes. If there are none, no new cluster is bootstrapped
 * @param settle how long to wait for further nodes after the first one that remembers a cluster
 * @param duplicateGrace how long to wait for an older process with the same node id to exit
 * @param reconciler how replicas are moved
 */
public record OrchestratorSettings(
        List<String> seeds,
        int expectNodes,
        int metaReplicas,
        int firstTablePartitions,
        int defaultReplicas,
        Duration helloInterval,
        Duration settle,
        Duration duplicateGrace,
        int maxQueued,
        Duration reportWindow,
        Duration writeTimeout,
        Duration retryAfter,
        Reconciler.Settings reconciler) {
    /** @throws ConfigException with the name of the key, if one is missing or out of range */
    public static OrchestratorSettings from(Config config) {
        var meta = ConfigSection.of(config, "aitta.meta");
        var table = ConfigSection.of(config, "aitta.table");
        var orchestrator = ConfigSection.of(config, "aitta.orchestrator");
        int metaReplicas = meta.integer("replicas", 1, TopologyState.MAX_REPLICAS);
        meta.require(metaReplicas % 2 == 1, "replicas", "an odd number; one less is just as safe");
        return new OrchestratorSettings(
                config.getStringList("aitta.node.seeds"),
                ConfigSection.of(config, "aitta.bootstrap").integer("expect-nodes", 1, 1_000),
                metaReplicas,
                table.integer("default-partitions", 1, TopologyState.MAX_PARTITIONS),
                table.integer("default-replicas", 1, TopologyState.MAX_REPLICAS),
                config.getDuration("aitta.bootstrap.hello-interval"),
                config.getDuration("aitta.bootstrap.settle"),
                config.getDuration("aitta.bootstrap.duplicate-grace"),
                orchestrator.integer("max-queued", 1, 1_000_000),
                config.getDuration("aitta.orchestrator.report-window"),
                config.getDuration("aitta.orchestrator.write-timeout"),
                config.getDuration("aitta.orchestrator.retry-after"),
                new Reconciler.Settings(
                        orchestrator.integer("max-concurrent-moves", 1, 1_000),
                        orchestrator.integer("max-moves-per-node", 1, 1_000),
                        orchestrator.integer("max-concurrent-transfers", 1, 1_000),
                        config.getDuration("aitta.orchestrator.repair-after").toNanos(),
                        config.getDuration("aitta.orchestrator.return-primary-after")
                                .toNanos(),
                        config.getDuration("aitta.orchestrator.target-timeout").toNanos(),
                        config.getDuration("aitta.orchestrator.slow-down-after").toNanos(),
                        orchestrator.flag("auto-balance"),
                        splits(config)));
    }

    public static SplitPolicy.Settings splits(Config config) {
        var split = ConfigSection.of(config, "aitta.split");
        return new SplitPolicy.Settings(
                split.flag("auto"),
                split.longBytes("max-size", 1 << 20, 1L << 50),
                split.longBytes("spread-size", 256 << 10, 1L << 50),
                split.number("max-busy", 0.1, 1),
                split.duration("busy-for", Duration.ofSeconds(15), Duration.ofDays(1))
                        .toNanos(),
                split.duration("interval", Duration.ofSeconds(1), Duration.ofHours(1))
                        .toNanos(),
                split.integer("max-concurrent", 1, 256));
    }
}
