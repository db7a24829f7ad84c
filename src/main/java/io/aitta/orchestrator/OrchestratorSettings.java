package io.aitta.orchestrator;

import com.typesafe.config.Config;
import io.aitta.partition.agent.UsageMeter;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.LiveSettings;
import io.aitta.topology.reconciler.LoadSupervisor;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.SplitPolicy;
import io.aitta.topology.rules.TopologyState;
import java.time.Duration;
import java.util.List;
import java.util.function.LongSupplier;

/**
 * The settings of this package, checked once. reference.conf explains each key.
 *
 * @param seeds the cluster addresses of the seed nodes. If there are none, no new cluster is bootstrapped
 * @param settle how long to wait for further nodes after the first one that remembers a cluster
 * @param duplicateGrace how long to wait for an older process with the same node id to exit
 * @param repairAfterNanos the live value of {@code repair-after}; {@code reconciler} has the one with which the node started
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
        LongSupplier repairAfterNanos,
        LoadSupervisor.Timeouts loads,
        Reconciler.Settings reconciler) {
    /** How often a node repeats its registration until the orchestrator responds. */
    private static final Duration HELLO_INTERVAL = Duration.ofSeconds(1);

    /** After this wait for more than half of the nodes of a restarted cluster, the nodes that have responded decide. */
    private static final Duration SETTLE = Duration.ofSeconds(2);

    /** Longer than it takes to detect a killed node. */
    private static final Duration DUPLICATE_GRACE = Duration.ofSeconds(8);

    /** Further topology changes are rejected with OVERLOADED. */
    private static final int MAX_QUEUED_CHANGES = 1_000;

    /** After this timeout, the outcome of a write to {@code _meta} is unknown, and the orchestrator reads the table. */
    private static final Duration META_TIMEOUT = Duration.ofSeconds(3);

    private static final Duration META_RETRY_DELAY = Duration.ofMillis(200);

    /** In the whole cluster. A primary transfer delays its partition's writes by a few milliseconds. */
    private static final int MAX_CONCURRENT_TRANSFERS = 32;

    /** If a new replica has not caught up after this time, writes are throttled until it has. */
    private static final Duration SLOW_DOWN_AFTER = Duration.ofSeconds(10);

    /** @throws ConfigException with the name of the key, if one is missing or out of range */
    public static OrchestratorSettings read(LiveSettings live) {
        return from(live.current().config(), live.follow(settings -> repairAfterOf(settings.config()))::get);
    }

    /** Like {@link #read}, for settings that never change. */
    public static OrchestratorSettings from(Config config) {
        long repairAfterNanos = repairAfterOf(config);
        return from(config, () -> repairAfterNanos);
    }

    private static OrchestratorSettings from(Config config, LongSupplier repairAfterNanos) {
        var meta = ConfigSection.of(config, "aitta.meta");
        var table = ConfigSection.of(config, "aitta.table");
        var orchestrator = ConfigSection.of(config, "aitta.orchestrator");
        int metaReplicas = meta.integer("replicas", 1, TopologyState.MAX_REPLICAS);
        meta.require(metaReplicas % 2 == 1, "replicas", "an odd number; one less is just as safe");
        // The node's agent reads this setting when it starts, which is too late for a clear error.
        UsageMeter.loadWindow(config);
        return new OrchestratorSettings(
                config.getStringList("aitta.node.seeds"),
                ConfigSection.of(config, "aitta.bootstrap").integer("expect-nodes", 1, 1_000),
                metaReplicas,
                table.integer("default-partitions", 1, TopologyState.MAX_PARTITIONS),
                table.integer("default-replicas", 1, TopologyState.MAX_REPLICAS),
                HELLO_INTERVAL,
                SETTLE,
                DUPLICATE_GRACE,
                MAX_QUEUED_CHANGES,
                orchestrator.duration("report-window", Duration.ZERO, Duration.ofMinutes(1)),
                META_TIMEOUT,
                META_RETRY_DELAY,
                repairAfterNanos,
                LoadSupervisor.Timeouts.withMergeTimeout(orchestrator
                        .duration("merge-timeout", Duration.ofSeconds(5), Duration.ofMinutes(10))
                        .toNanos()),
                new Reconciler.Settings(
                        orchestrator.integer("max-concurrent-moves", 1, 1_000),
                        orchestrator.integer("max-moves-per-node", 1, 1_000),
                        MAX_CONCURRENT_TRANSFERS,
                        repairAfterNanos.getAsLong(),
                        waitNanos(orchestrator, "return-primary-after"),
                        waitNanos(orchestrator, "target-timeout"),
                        SLOW_DOWN_AFTER.toNanos(),
                        orchestrator.flag("auto-balance"),
                        splits(config)));
    }

    private static long repairAfterOf(Config config) {
        // With 0, the nodes that are up would count as lost too.
        return Math.max(1, waitNanos(ConfigSection.of(config, "aitta.orchestrator"), "repair-after"));
    }

    private static long waitNanos(ConfigSection section, String key) {
        return section.duration(key, Duration.ZERO, Duration.ofDays(36_500)).toNanos();
    }

    public static SplitPolicy.Settings splits(Config config) {
        var split = ConfigSection.of(config, "aitta.split");
        return new SplitPolicy.Settings(
                split.flag("auto"),
                split.longBytes("max-size", 1 << 20, 1L << 50),
                split.number("max-busy", 0.1, 1),
                split.duration("busy-for", Duration.ofSeconds(15), Duration.ofDays(1))
                        .toNanos(),
                split.duration("interval", Duration.ofSeconds(1), Duration.ofHours(1))
                        .toNanos(),
                split.integer("max-concurrent", 1, 256));
    }
}
