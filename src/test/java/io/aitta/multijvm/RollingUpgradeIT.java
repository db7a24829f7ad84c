package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertAll;

import io.aitta.Await;
import io.aitta.common.Release;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.FinalizeUpgradeRequest;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Upgrades a cluster to a {@link NextRelease} as docs/operating/upgrading.md says, and restarts another zone by zone,
 * while clients use them.
 */
@Timeout(900)
@Tag("timing")
@Tag("forked")
class RollingUpgradeIT {
    private static final Path SCRIPT = Path.of("deploy", "rolling-restart").toAbsolutePath();
    /** The default deadline of clients. */
    private static final Duration DEADLINE = Timing.allowed(Duration.ofSeconds(5));

    private static final Duration LIMIT = Duration.ofMinutes(3);
    private static final String THIS_NAME = Release.CURRENT.name();
    private static final Optional<Path> THIS_RELEASE = Optional.empty();
    private static final String NOT_FINALIZED = "needs cluster version " + NextRelease.VERSION;
    private static final String IN_SCRIPT = "EVAL return(redis.call('" + NextRelease.COMMAND + "',KEYS[1])) 1 counter";

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    Path dir;

    private Cluster cluster;
    private Shell shell;
    private Load load;
    private Optional<Path> nextRelease;

    @Test
    void noRequestFailsInAnUpgradeADowngradeAndTheFinalization() throws Exception {
        nextRelease = Optional.of(NextRelease.build(dir));
        cluster = stage.cluster(Cluster.Plan.of(3)).start();
        cluster.awaitWhole();
        shell = new Shell(cluster.endpoints());
        run("table create load --partitions 3 --replicas 3");
        try (var clients = Load.on(cluster, "load", stage.random(), DEADLINE)) {
            load = clients;
            upgradeWithTheScript();
            allNodesAreUpgradedAndTheFeatureIsDisabled();

            aNodeIsDowngradedAndUpgradedAgain();
            finalizingEnablesTheFeature();
            thisReleaseIsRejected();

            load.awaitProgress();
            stage.say("%s", load.summary());
            assertAll(load::verify, () -> assertThat(load.failures()).isEmpty());
        }
    }

    private void upgradeWithTheScript() throws Exception {
        var script = script("--endpoints", cluster.endpoints(), "--one-by-one", "--restart", restartByThisTest());
        try {
            for (var node : cluster.nodes()) {
                awaitTurnOf(node);
                if (node == cluster.node(3)) {
                    // The checks need n3 as a primary. The script then restarts a node without maintenance.
                    run("node end-maintenance n3");
                    theReleasesAreMixed();
                }
                stop(node);
                begin(node, nextRelease);
                Files.createFile(dir.resolve(node.id + ".done"));
            }
            assertThat(script.waitFor()).as(output()).isZero();
        } finally {
            script.descendants().forEach(ProcessHandle::destroy);
            script.destroy();
        }
        stage.say("upgraded");
    }

    /** A restart command that leaves the work to this test, instead of systemd. */
    private String restartByThisTest() {
        return "touch " + dir + "/{}.please; until [ -e " + dir + "/{}.done ]; do sleep 0.1; done";
    }

    private void awaitTurnOf(ClusterNode node) {
        Await.until(
                () -> node + " is to be restarted: " + output(),
                LIMIT,
                () -> Files.exists(dir.resolve(node.id + ".please")));
    }

    @Test
    void sixNodesRestartZoneByZoneWithoutAFailedRequestOrASnapshot() throws Exception {
        cluster = stage.cluster(Cluster.Plan.of(6));
        cluster.nodes().forEach(this::beginInZone);
        cluster.awaitWhole();
        shell = new Shell(cluster.endpoints());
        run("table create load --partitions 4 --replicas 3");
        run("wait-healthy");
        String moves = run("migrations --all");
        try (var clients = Load.on(cluster, "load", stage.random(), DEADLINE)) {
            load = clients;
            var script = script("--endpoints", cluster.endpoints(), "--restart", restartByThisTest());
            try {
                for (int first = 1; first <= 3; first++) {
                    restartTogether(List.of(cluster.node(first), cluster.node(first + 3)), cluster.node(first % 3 + 1));
                }
                assertThat(script.waitFor()).as(output()).isZero();
            } finally {
                script.descendants().forEach(ProcessHandle::destroy);
                script.destroy();
            }
            load.awaitProgress();
            stage.say("%s", load.summary());
            assertAll(load::verify, () -> assertThat(load.failures()).isEmpty());
        }
        // Each counter has begun at its node's restart.
        assertThat(cluster.nodes()).allMatch(node -> node.metric("aitta_snapshots_installed_total") == 0);
        assertThat(run("migrations --all").lines()).hasSameSizeAs(moves.lines().toList());
    }

    private void beginInZone(ClusterNode node) {
        cluster.begin(
                node, cluster.nodes(), "aitta.node.zone=z" + cluster.nodes().indexOf(node) % 3);
    }

    private void restartTogether(List<ClusterNode> zone, ClusterNode other) throws IOException {
        zone.forEach(this::awaitTurnOf);
        Await.until("the primaries have left", LIMIT, () -> zone.stream().allMatch(n -> cluster.primariesOn(n) == 0));
        zone.forEach(ClusterNode::requestStop);
        zone.forEach(cluster::stop);
        load.awaitProgress();

        var second = shell.runLine("--timeout 2m node maintenance --for 1m --zone z"
                + cluster.nodes().indexOf(other));
        assertThat(second.status()).as(second.err()).isEqualTo(1);
        assertThat(second.err()).contains("is in maintenance");
        Await.pollingSlowly(() -> "the absence counts as planned: " + shell.runLine("check"), LIMIT, () -> {
            var check = shell.runLine("check");
            return check.status() == 0 && check.out().contains("is away, and in maintenance until");
        });
        String series = "aitta_node_in_maintenance{node=\"" + zone.get(0).id + "\"} 1";
        assertThat(cluster.nodes())
                .filteredOn(ClusterNode::isAlive)
                .anyMatch(node -> node.get("/metrics").orElseThrow().body().contains(series));

        for (var node : zone) {
            beginInZone(node);
            Files.createFile(dir.resolve(node.id + ".done"));
        }
    }

    /** Only n3 runs this release. */
    private void theReleasesAreMixed() {
        assertThat(run("node list")).containsPattern("n2 .* next ").containsPattern("n3 .* " + THIS_NAME);
        assertThat(shell.runLine("check").out())
                .contains("different releases: " + THIS_NAME + " on n3 and next on n1, n2");
        rejected("upgrade finalize --yes", "not supported by release " + THIS_NAME + " on n3");
        for (String primary : List.of("n1", "n3")) {
            run("transfer-primary default 0 " + primary);
            assertThatThrownBy(() -> redis(1, NextRelease.COMMAND + " counter")).hasMessageContaining(NOT_FINALIZED);
            assertThatThrownBy(() -> redis(3, NextRelease.COMMAND + " counter"))
                    .hasMessageContaining("unknown command");
            // Only the primary learns which commands a script sends.
            for (int node : List.of(1, 3)) {
                assertThatThrownBy(() -> redis(node, IN_SCRIPT))
                        .hasMessageFindingMatch(NOT_FINALIZED + "|Unknown Redis command");
            }
        }
        run("wait-healthy");
    }

    private void allNodesAreUpgradedAndTheFeatureIsDisabled() {
        assertThat(run("upgrade status")).contains("ready to finalize: every node supports");
        assertThat(shell.runLine("check").out()).contains("is not finalized").doesNotContain("different releases");
        rejected("set " + NextRelease.GATED_NAME + " value", NOT_FINALIZED);
        rejected("node set-zone n1 " + NextRelease.GATED_NAME, NOT_FINALIZED);
        rejected("redis " + NextRelease.COMMAND + " counter", NOT_FINALIZED);
        assertThatThrownBy(() -> redis(1, IN_SCRIPT)).hasMessageContaining(NOT_FINALIZED);
        try (var redis = new EveryType(cluster.node(2).redisAddress())) {
            redis.run("MULTI");
            redis.run("INCR counter");
            assertThatThrownBy(() -> redis.run(NextRelease.COMMAND + " counter"))
                    .hasMessageContaining(NOT_FINALIZED);
            assertThatThrownBy(() -> redis.run("EXEC")).hasMessageContaining("EXECABORT");
        }
    }

    /** The node reads what the next release has written, and becomes primary again. */
    private void aNodeIsDowngradedAndUpgradedAgain() {
        var node = cluster.orchestrator();
        restart(node, THIS_RELEASE);
        run("transfer-primary load 0 " + node.id);
        load.awaitProgress();
        assertThat(run("upgrade status")).contains("not ready to finalize", THIS_NAME + " on " + node.id);
        var request = FinalizeUpgradeRequest.newBuilder()
                .setClusterVersion(NextRelease.VERSION)
                .build();
        assertThatThrownBy(() -> AdminGrpc.newBlockingStub(node.channel()).finalizeUpgrade(request))
                .hasMessageContaining("not supported by release " + THIS_NAME + " on " + node.id);
        stage.say("downgraded %s", node);
        restart(node, nextRelease);
    }

    private void finalizingEnablesTheFeature() {
        rejected("upgrade finalize", "add --yes");
        load.beBusy(Duration.ofSeconds(2));
        assertThat(run("upgrade finalize --yes")).startsWith("the cluster version is now " + NextRelease.VERSION);
        Await.until(
                () -> "every node knows the new version",
                LIMIT,
                () -> cluster.nodes().stream()
                        .allMatch(node -> cluster.topologyOf(node)
                                .filter(known -> known.getClusterVersion() == NextRelease.VERSION)
                                .isPresent()));
        for (int node = 1; node <= 3; node++) {
            assertThat(redis(node, NextRelease.COMMAND + " counter")).isEqualTo((long) node);
        }
        assertThat(redis(1, IN_SCRIPT)).isEqualTo(4L);
        run("set " + NextRelease.GATED_NAME + " value");
        run("node set-zone n1 " + NextRelease.GATED_NAME);
        assertThat(shell.runLine("check").out()).doesNotContain("upgrade");
        stage.say("finalized");
    }

    private void thisReleaseIsRejected() throws IOException {
        var n3 = cluster.node(3);
        stop(n3);
        var files = modificationTimes(n3.dataDir());
        begin(n3, THIS_RELEASE);
        assertThat(n3.awaitExit()).isEqualTo(3);
        assertThat(n3.logTail()).contains("release " + THIS_NAME + " is too old for the data directory");
        assertThat(modificationTimes(n3.dataDir())).isEqualTo(files);

        var n4 = cluster.create();
        cluster.forget(n4);
        begin(n4, THIS_RELEASE);
        Await.until(() -> "n4 exits: " + n4.logTail(), LIMIT, () -> !n4.isAlive());
        assertThat(n4.awaitExit()).isEqualTo(3);
        assertThat(n4.logTail()).contains("release " + THIS_NAME + " is too old for the cluster");
        assertThat(run("node list")).doesNotContain("n4");
    }

    private void restart(ClusterNode node, Optional<Path> release) {
        stop(node);
        begin(node, release);
        node.awaitReady();
        run("wait-healthy");
    }

    private void stop(ClusterNode node) {
        load.beBusy(Duration.ofSeconds(2));
        // The primaries of a node in maintenance have left already.
        boolean isInMaintenance = cluster.topology().getNodesList().stream()
                .anyMatch(known -> known.getId().equals(node.id) && known.hasMaintenance());
        int loggedBefore = node.log().length();
        long begin = System.nanoTime();
        cluster.stop(node);
        Timing.check(stage, "the stop", Duration.ofNanos(System.nanoTime() - begin), Duration.ofSeconds(15));
        if (!isInMaintenance) {
            assertThat(node.log().substring(loggedBefore))
                    .contains("Node " + node.id + " has transferred all its primaries.");
        }
        Await.until(() -> "no primary is on " + node, LIMIT, () -> cluster.primariesOn(node) == 0);
        load.awaitProgress();
    }

    private void begin(ClusterNode node, Optional<Path> release) {
        node.patchWith(release);
        cluster.begin(node);
    }

    private String run(String line) {
        var result = shell.runLine("--timeout 2m " + line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }

    private void rejected(String line, String error) {
        var result = shell.runLine("--timeout 2m " + line);
        assertThat(result.err()).as(line).contains(error);
        assertThat(result.status()).as(line).isNotZero();
    }

    private Object redis(int node, String command) {
        try (var redis = new EveryType(cluster.node(node).redisAddress())) {
            return redis.run(command);
        }
    }

    private static Map<Path, Long> modificationTimes(Path directory) throws IOException {
        try (var files = Files.walk(directory)) {
            return files.collect(
                    Collectors.toMap(file -> file, file -> file.toFile().lastModified()));
        }
    }

    @Test
    void invalidArgumentsAreRejectedAndNothingIsRestarted() throws Exception {
        assertThat(script().waitFor()).isEqualTo(2);
        assertThat(output()).contains("--restart COMMAND is needed");
        assertThat(script("--restart", "touch " + dir + "/{}", "n1; rm").waitFor())
                .isEqualTo(2);
        assertThat(output()).contains("'n1; rm' is not a valid node id");
        assertThat(script(
                                "--restart",
                                "touch " + dir + "/restarted",
                                "--timeout",
                                "2s",
                                "--endpoints",
                                "127.0.0.1:1",
                                "n1")
                        .waitFor())
                .isEqualTo(3);
        assertThat(output()).contains("not healthy before n1 is restarted");
        assertThat(dir.resolve("restarted")).doesNotExist();
    }

    private Process script(String... words) throws IOException {
        var program = dir.resolve("aitta");
        Files.writeString(program, "#!/bin/sh\nexec '" + String.join("' '", Program.command()) + "' \"$@\"\n");
        var command = new java.util.ArrayList<>(List.of("sh", SCRIPT.toString()));
        command.addAll(List.of(words));
        var builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(dir.resolve("output").toFile());
        assertThat(program.toFile().setExecutable(true)).isTrue();
        builder.environment().put("AITTA", program.toString());
        return builder.start();
    }

    private String output() {
        try {
            return Files.readString(dir.resolve("output"));
        } catch (IOException none) {
            return "nothing was said";
        }
    }
}
