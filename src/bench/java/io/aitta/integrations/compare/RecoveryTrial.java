package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.Report.format;

import com.fasterxml.jackson.databind.JsonNode;
import io.aitta.Await;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.tools.cli.text.ByteSizes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare recovery}: the operations whose duration grows with a partition, and their rates. */
@Command(
        name = "recovery",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures how three nodes of Aitta restart, replace, back up and restore one large partition.",
            "A client writes 2 MB/s meanwhile. A rolling restart must need no snapshot, and the snapshot for a new node "
                    + "must resume after its connections are reset, which needs Linux, root and 'ss'. After each step, "
                    + "a sample of the keys is checked. If a step fails, the others still run. The disk needs up to "
                    + "twelve times --size.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a step failed, 2 for a wrong option.")
final class RecoveryTrial implements Callable<Integer> {
    /** Enough for the binlog to grow by more than release 0.1.0 kept for a replica. */
    private static final Duration DOWNTIME = Duration.ofSeconds(10);

    private static final int RESET_FROM_PERCENT = 25;
    private static final int RESET_UNTIL_PERCENT = 75;
    private static final String SNAPSHOTS = "aitta_snapshots_installed_total";
    private static final String RESUMED = "aitta_snapshots_resumed_total";

    @Option(
            names = "--size",
            paramLabel = "SIZE",
            defaultValue = "5GiB",
            converter = LargeOptions.Size.class,
            description = "The size of all keys and values (default: ${DEFAULT-VALUE}).")
    private long bytes;

    @Option(
            names = "--step-time",
            paramLabel = "TIME",
            defaultValue = "10m",
            description = "A step fails if one of its waits takes longer (default: ${DEFAULT-VALUE}).")
    private Duration stepTime;

    @Option(names = "--config", paramLabel = "FILE", description = "Settings for the nodes (default: none).")
    private Path config;

    @Mixin
    private LargeOptions options;

    @Mixin
    private DocsOption docs;

    private final StringBuilder table = new StringBuilder();
    private boolean hasFailed;
    private RecoveryCluster cluster;
    private SteadyWriter writer;
    private Dataset dataset;
    /** The backup has at least the keys below this number; 0 while there is no backup. */
    private long backedUpKeys;

    /**
     * @param bytes the size of the keys and values that the step has moved; 0 if its time does not grow with them
     * @param check throws if the step has not achieved what it must
     */
    private record Outcome(long bytes, Duration time, String remark, Runnable check) {}

    @Override
    public Integer call() throws IOException {
        dataset = options.dataset(bytes);
        Files.createDirectories(options.output);
        String machine = Machine.describe(Files.createDirectories(options.dataDir));
        table.append(format(
                "%s in one partition, under 2 MB/s of writes. All nodes and clients on one machine. %s.\n%s\n%s\n\n",
                ByteSizes.approximate(bytes), LocalDate.now(), dataset.description(), machine));
        table.append("| step | time | rate | 1 TB at that rate | |\n| --- | ---: | ---: | ---: | --- |\n");
        Path log = options.output.resolve("recovery.log");
        try (var started = new RecoveryCluster(options.dataDir, log, config, stepTime)) {
            cluster = started;
            cluster.bootstrap();
            step("loading", this::load);
            if (!hasFailed) {
                runUnderWrites();
            }
        } finally {
            Files.copy(Files.writeString(options.output.resolve("recovery.md"), table), System.out);
        }
        docs.update("compare recovery", table.toString(), !hasFailed);
        return hasFailed ? 1 : 0;
    }

    private void runUnderWrites() {
        try (var started = new SteadyWriter(dataset, cluster.redisPorts())) {
            writer = started;
            step("rolling restart", this::restart);
            step("replacing a node", this::replace);
            step("backup", this::backUp);
            step("restore", this::restore);
        }
    }

    /** The figures are recorded before the step is checked, so that a failed check does not lose them. */
    private void step(String name, Callable<Outcome> step) {
        System.err.println(name + " ...");
        var cells = new ArrayList<>(List.of(name, Report.NOTHING, Report.NOTHING, Report.NOTHING, ""));
        try {
            Outcome outcome = step.call();
            double seconds = outcome.time.toMillis() / 1e3;
            cells.set(1, format("%.0f s", seconds));
            if (outcome.bytes > 0) {
                cells.set(2, format("%.0f MB/s", outcome.bytes / 1e6 / seconds));
                cells.set(3, format("%.1f h", 1e12 / outcome.bytes * seconds / 3_600));
            }
            cells.set(4, outcome.remark + (writer == null ? "" : " " + writer.takeSummary()));
            outcome.check.run();
        } catch (Exception | AssertionError e) {
            hasFailed = true;
            cells.set(4, "**FAILED: " + Compare.describe(e).strip().replace('\n', ' ') + "** " + cells.get(4));
        }
        System.err.println(String.join(" | ", cells));
        Report.row(table, cells);
    }

    private Outcome load() throws InterruptedException {
        Instant begin = Instant.now();
        long loadedKeys = Loader.load("loading", cluster.primaryRedisPort(), dataset, begin.plus(stepTime));
        return new Outcome(
                loadedKeys * Dataset.ENTRY_BYTES,
                since(begin),
                "With `MSET`, into three replicas.",
                () -> require(loadedKeys == dataset.keys(), "--step-time ran out"));
    }

    private Outcome restart() throws IOException {
        cluster.awaitHealthy();
        Instant begin = Instant.now();
        var returnSeconds = new ArrayList<String>();
        var snapshots = new AtomicLong();
        for (int node : cluster.running()) {
            // A node's counters begin again at its restart.
            long before = cluster.sumOf(SNAPSHOTS) - cluster.metric(node, SNAPSHOTS);
            cluster.stop(node);
            Await.pass(DOWNTIME);
            Instant started = Instant.now();
            cluster.start(node);
            cluster.awaitHealthy();
            returnSeconds.add(Long.toString(since(started).toSeconds()));
            snapshots.addAndGet(cluster.sumOf(SNAPSHOTS) - before);
        }
        String remark = format(
                "Each node was down for %d s, and had caught up %s s after its start. %d snapshots.",
                DOWNTIME.toSeconds(), String.join(", ", returnSeconds), snapshots.get());
        return new Outcome(0, since(begin), remark, () -> {
            cluster.checkReplicas(dataset, "default", writer.keys());
            require(snapshots.get() == 0, "a restarted node needed a snapshot");
        });
    }

    private Outcome replace() throws IOException {
        int old = RecoveryCluster.INITIAL_NODES - 1;
        int added = RecoveryCluster.INITIAL_NODES;
        cluster.start(added);
        long keys = writer.keys();
        Instant begin = Instant.now();
        cluster.aitta("node", "replace", "n" + old, "n" + added);
        var transfer = new Transfer(added);
        Await.until("the replica has moved", stepTime, transfer::poll);
        Duration time = since(begin);
        return new Outcome(keys * Dataset.ENTRY_BYTES, time, transfer.describe(), () -> {
            cluster.aitta("node", "remove", "n" + old, "--drain");
            cluster.discard(old);
            cluster.awaitHealthy();
            cluster.checkReplicas(dataset, "default", writer.keys());
            require(transfer.resetAtBytes > 0, "the snapshot ended before its connections could be reset");
            require(!transfer.hasStartedAgain, "the snapshot began again");
            require(cluster.metric(added, RESUMED) > 0, "the reset did not interrupt the snapshot");
        });
    }

    /** Follows the move of the replica of {@code default}, and resets the new node's connections once on the way. */
    private final class Transfer {
        private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

        private final int node;
        private long receivedBytes;
        private final Instant begin = Instant.now();

        // When the snapshot's progress was first and last seen to grow.
        private Duration firstProgress = Duration.ZERO;
        private Duration lastProgress = Duration.ZERO;

        private long resetAtBytes;
        private int resetConnections;
        private boolean hasStartedAgain;

        Transfer(int node) {
            this.node = node;
        }

        /** Returns whether the move is done. */
        boolean poll() {
            Await.pass(POLL_INTERVAL);
            List<Migration> moves = cluster.movesTo(node);
            hasStartedAgain |= moves.size() > 1;
            for (Migration move : moves) {
                // The bytes are 0 whenever the progress is not known.
                if (move.getReceivedBytes() > 0 && move.getPhase() == MigrationPhase.MIGRATION_PHASE_SNAPSHOT) {
                    hasStartedAgain |= move.getReceivedBytes() < receivedBytes;
                    firstProgress = receivedBytes == 0 ? since(begin) : firstProgress;
                    lastProgress = move.getReceivedBytes() > receivedBytes ? since(begin) : lastProgress;
                    receivedBytes = move.getReceivedBytes();
                    long percent = 100 * receivedBytes / Math.max(1, move.getSnapshotBytes());
                    if (resetAtBytes == 0 && percent >= RESET_FROM_PERCENT && percent <= RESET_UNTIL_PERCENT) {
                        resetConnections = cluster.resetPeerConnectionsOf(node);
                        resetAtBytes = receivedBytes;
                    }
                }
            }
            return moves.stream().anyMatch(move -> move.getPhase() == MigrationPhase.MIGRATION_PHASE_DONE);
        }

        String describe() {
            return resetAtBytes == 0
                    ? ""
                    : format(
                            "The snapshot itself took %d s. %d connections were reset after %s of the snapshot, which %s.",
                            lastProgress.minus(firstProgress).toSeconds(),
                            resetConnections,
                            ByteSizes.approximate(resetAtBytes),
                            hasStartedAgain ? "began again" : "resumed there");
        }
    }

    private Outcome backUp() {
        long keys = writer.keys();
        Instant begin = Instant.now();
        JsonNode backup = cluster.aitta("backup", "create", cluster.scratch("backup"));
        backedUpKeys = keys;
        String size = ByteSizes.approximate(backup.path("bytes").asLong());
        return new Outcome(
                keys * Dataset.ENTRY_BYTES,
                since(begin),
                "To a directory, which has " + size + ".",
                () -> require(backup.path("events").asLong() >= keys, "the backup lacks keys: " + backup));
    }

    private Outcome restore() {
        require(backedUpKeys > 0, "there is no backup");
        Instant begin = Instant.now();
        JsonNode restored = cluster.aitta(
                "restore",
                cluster.scratch("backup"),
                "--table=default",
                "--as=restored",
                "--temp-dir=" + cluster.scratch(""));
        long keys = restored.path("rows").asLong();
        return new Outcome(keys * Dataset.ENTRY_BYTES, since(begin), "Into three replicas of another table.", () -> {
            require(keys >= backedUpKeys, "keys are missing: " + restored);
            cluster.checkReplicas(dataset, "restored", backedUpKeys);
            cluster.checkReplicas(dataset, "default", writer.keys());
        });
    }

    private static Duration since(Instant begin) {
        return Duration.between(begin, Instant.now());
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new IllegalStateException(otherwise);
        }
    }
}
