package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_DISK;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_EPOCH;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_MOVE;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_ORCHESTRATOR;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_SPLIT;
import static io.aitta.proto.v1.CheckKind.CHECK_KIND_UPGRADE;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_HEALTHY;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Upgrade;
import io.aitta.topology.balancer.SpaceShortage;
import io.aitta.topology.legacy.LegacyTopology;
import io.aitta.topology.reconciler.SplitPolicy;
import java.time.Instant;

/** The rules of {@code aitta check} for changes of the topology: epochs, upgrades, moves, loads and splits. */
record TopologyChecks(ClusterState cluster, Findings findings) {
    /** How long a move may wait for a known reason, such as a node that restarts, before it counts as a problem. */
    private static final long MOVE_MAY_WAIT_MILLIS = 60_000;

    void epochs() {
        long newest = cluster.topology().epoch().value();
        for (NodeVitals vitals : cluster.vitals()) {
            newest = Math.max(newest, vitals.getEpoch());
        }
        for (NodeVitals vitals : cluster.vitals()) {
            if (vitals.getEpoch() < newest) {
                findings.about(
                        CHECK_VERDICT_DEGRADED,
                        CHECK_KIND_EPOCH,
                        vitals.getNode(),
                        "knows the topology of epoch " + vitals.getEpoch() + ", but the newest epoch is " + newest);
            }
        }
    }

    void orchestrator() {
        if (cluster.planned().movesPlanned().isEmpty()) {
            findings.about(
                    CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_ORCHESTRATOR,
                    "",
                    "the orchestrator does not respond: nothing is repaired, moved or changed meanwhile");
        } else if (cluster.planned().movesPlanned().getAsInt() > 0) {
            findings.about(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_MOVE,
                    "",
                    cluster.planned().movesPlanned().getAsInt() + " moves are planned and wait to start");
        } else if (cluster.planned().epoch() < cluster.topology().epoch().value()) {
            findings.about(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_MOVE,
                    "",
                    "the orchestrator has not planned the moves for epoch "
                            + cluster.topology().epoch() + " yet");
        }
    }

    /**
     * Reports a node that runs another release than the topology has recorded for it. Until the node has registered its
     * new release, finalizing an upgrade would be decided by the release that it ran before its restart.
     */
    void registration(NodeVitals vitals) {
        cluster.topology()
                .node(new NodeId(vitals.getNode()))
                .filter(node -> !vitals.getRelease().isEmpty()
                        && !vitals.getRelease().equals(node.release().name()))
                .ifPresent(node -> findings.about(
                        CHECK_VERDICT_HEALTHY,
                        CHECK_KIND_UPGRADE,
                        vitals.getNode(),
                        "has not registered its release " + vitals.getRelease() + " yet"));
    }

    void upgrade() {
        var upgrade = new Upgrade(cluster.topology());
        upgrade.mixedReleases()
                .ifPresent(releases -> findings.add(
                        CHECK_VERDICT_HEALTHY, CHECK_KIND_UPGRADE, "the nodes run different releases: " + releases));
        int target = upgrade.targetVersion();
        if (target > cluster.topology().clusterVersion() && upgrade.isSupportedByAll(target)) {
            findings.add(
                    CHECK_VERDICT_HEALTHY,
                    CHECK_KIND_UPGRADE,
                    "the upgrade to cluster version " + target + " is not finalized, so its features are disabled. When"
                            + " you no longer need a downgrade, run 'aitta upgrade finalize'");
        }
    }

    void balancing() {
        for (SpaceShortage shortage : cluster.planned().shortages()) {
            // An imbalance puts no data at risk.
            var severity = shortage.cause() == MOVE_CAUSE_BALANCE ? CHECK_VERDICT_HEALTHY : CHECK_VERDICT_DEGRADED;
            findings.add(severity, CHECK_KIND_DISK, shortage.message())
                    .setNode(shortage.node().value());
        }
        if (cluster.topology().moves().balancingPaused()) {
            findings.about(CHECK_VERDICT_HEALTHY, CHECK_KIND_MOVE, "", "balancing is paused");
        }
    }

    void move(Migration move) {
        boolean waits =
                !move.getMessage().isEmpty() && cluster.nowMillis() - move.getStartedMillis() > MOVE_MAY_WAIT_MILLIS;
        String message = waits
                ? "migration " + move.getId() + " makes no progress: " + move.getMessage()
                : "migration " + move.getId() + " is in progress, " + move.getPercent() + " %";
        findings.add(waits ? CHECK_VERDICT_DEGRADED : CHECK_VERDICT_HEALTHY, CHECK_KIND_MOVE, message)
                .setTable(move.getTable())
                .setPartition(move.getPartition());
    }

    /** Only the orchestrator knows whether the command of a load is still running, so every load is reported. */
    void load(LoadInfo load) {
        String pause = load.isSwitching() ? "reads and writes" : load.isMerge() ? "writes" : "";
        findings.add(
                        pause.isEmpty() ? CHECK_VERDICT_DEGRADED : CHECK_VERDICT_CRITICAL,
                        CheckKind.CHECK_KIND_LOAD,
                        load.advice() + ". It began at "
                                + Instant.ofEpochSecond(load.message().getStartedMillis() / 1_000)
                                + (pause.isEmpty() ? "" : ", and the table rejects " + pause + " until it ends"))
                .setTable(load.name());
    }

    /** Reports splits that are in progress or advisable. The verdict stays healthy, because no data is at risk. */
    void splits(TableInfo table) {
        boolean hasIndexes =
                IndexChecks.hasIndexes(table.name(), cluster.reports().nodes().values());
        if (table.message().hasMerge()) {
            findings.add(CHECK_VERDICT_CRITICAL, CHECK_KIND_SPLIT, LegacyTopology.unfinishedMerge(table.message()))
                    .setTable(table.name());
        }
        if (table.awaitsSplits()) {
            String state = hasIndexes
                    ? IndexChecks.heldSplit(table.name())
                    : "is being split: " + table.partitions() + " of " + table.partitionsWanted() + " partitions";
            findings.add(CHECK_VERDICT_HEALTHY, CHECK_KIND_SPLIT, "table " + table.name() + " " + state)
                    .setTable(table.name());
        }
        SplitPolicy.mergeAdvice(
                        cluster.splits(),
                        cluster.topology(),
                        table,
                        cluster.reports().usage())
                .ifPresent(advice -> findings.add(
                                CHECK_VERDICT_HEALTHY, CHECK_KIND_SPLIT, "table " + table.name() + " " + advice)
                        .setTable(table.name()));
        for (PartitionInfo partition : cluster.topology().groupsOf(table.name())) {
            partition
                    .splittingFrom()
                    .map(parent -> "is being split from partition " + parent.partition())
                    .or(() -> cluster.reports()
                            .usage()
                            .of(partition)
                            .flatMap(usage -> SplitPolicy.advice(
                                            cluster.splits(),
                                            table,
                                            usage,
                                            cluster.reports().usage().crossingIfSplit(usage))
                                    .or(() -> SplitPolicy.hotBucket(
                                            usage, cluster.reports().usage()))))
                    .ifPresent(what -> findings.add(
                                    CHECK_VERDICT_HEALTHY,
                                    CHECK_KIND_SPLIT,
                                    Findings.name(partition.message()) + " " + what)
                            .setTable(table.name())
                            .setPartition(partition.id().partition()));
        }
    }
}
