package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.Report.format;
import static io.aitta.proto.v1.ReadConsistency.READ_CONSISTENCY_EVENTUAL;
import static io.aitta.proto.v1.ReadConsistency.READ_CONSISTENCY_STRONG;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.integrations.compare.WanCluster.Place;
import io.aitta.multijvm.Load;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Workload;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare regions}: voters in one region, learners in another, and both ways to move between them. */
@Command(
        name = "regions",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures three nodes of Aitta in the region east, with two learners in the distant region west.",
            "It then moves the cluster to the west and back under the linearizability checker, and finally destroys the "
                    + "east. It needs Linux, root, python3 and iproute2.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a step failed, 2 for a wrong option.")
final class RegionsTrial implements Callable<Integer> {
    private static final int EAST = 0;
    private static final int WEST = 1;
    private static final List<Integer> EAST_NODES = List.of(0, 1, 2);
    private static final List<Integer> WEST_NODES = List.of(3, 4);
    private static final List<Place> PLACES = List.of(
            new Place(EAST, "east.a"),
            new Place(EAST, "east.b"),
            new Place(EAST, "east.c"),
            new Place(WEST, "west.a"),
            new Place(WEST, "west.b"));

    private static final int WRITERS = 64;
    private static final int LARGE_VALUE_BYTES = 100_000;
    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

    @Option(
            names = "--round-trip",
            paramLabel = "TIME",
            defaultValue = "80ms",
            description = "Between the regions. It varies by a tenth (default: ${DEFAULT-VALUE}).")
    private Duration roundTrip;

    @Option(
            names = "--loss",
            paramLabel = "PERCENT",
            defaultValue = "0.1",
            description = "The share of the packets that are lost (default: ${DEFAULT-VALUE}).")
    private double lossPercent;

    @Option(
            names = "--bandwidth",
            paramLabel = "MBIT",
            defaultValue = "200",
            description = "Between the regions, in Mbit/s (default: ${DEFAULT-VALUE}).")
    private int megabits;

    @Option(
            names = "--size",
            paramLabel = "SIZE",
            defaultValue = "256MiB",
            converter = LargeOptions.Size.class,
            description = "The data for the snapshot, and again for catching up (default: ${DEFAULT-VALUE}).")
    private long bytes;

    @Option(
            names = "--steady-time",
            paramLabel = "TIME",
            defaultValue = "10m",
            description = "The time in which elections are counted (default: ${DEFAULT-VALUE}).")
    private Duration steadyTime;

    @Mixin
    private WanOptions options;

    private final StringBuilder results = new StringBuilder("| | |\n| --- | --- |\n");
    private Wan wan;
    private WanCluster cluster;
    private AittaTable table;
    private long largeValues;

    @Override
    public Integer call() throws Exception {
        var link = new Wan.Link(roundTrip, roundTrip.dividedBy(10), lossPercent, megabits);
        try (var network = new Wan(2, link);
                var nodes = new WanCluster(network, PLACES, options.launcher, options.servers(5, "regions"))) {
            wan = network;
            cluster = nodes;
            runSteps();
        } finally {
            String conditions = "Three nodes and two, with " + link + ". Latencies are p50, p99 in ms.";
            options.report("regions", conditions, results);
        }
        return 0;
    }

    private void runSteps() throws Exception {
        cluster.start(EAST_NODES);
        cluster.aitta("wait-healthy", "--timeout=2m");
        cluster.aitta("region", "place", "--voters=east", "--wait");
        cluster.start(WEST_NODES);
        table = cluster.client(Trial.TIMEOUT).table("default");
        write(WRITERS, 0, options.warmUp);
        report("writes without learners", writeLatencies());
        writeLargeValues();
        report("snapshot for a learner", linkUsage(() -> placeLearners(1)));
        report("catching up from the binlog", catchUp());
        placeLearners(2);
        write(WRITERS, 0, options.warmUp.dividedBy(2));
        report("writes with two learners", writeLatencies());
        report("lag of the learners under " + WRITERS + " writers", lagUnderLoad());
        report("reads in the west", readLatencies());
        report("in " + Durations.format(steadyTime) + " with 200 writes a second", countFlaps());
        report("planned move to the west", move("west"));
        report("planned move back", move("east"));
        report("loss of the east", destroyEast());
    }

    private void report(String step, String result) {
        System.err.println(step + ": " + result);
        Report.row(results, List.of(step, result));
    }

    private void placeLearners(int count) {
        cluster.aitta("region", "place", "--voters=east", "--learners=west=" + count, "--wait");
        cluster.aitta("wait-healthy", "--timeout=2m");
    }

    private String write(int clients, int rate, Duration time) {
        return WanOptions.latencies(WanOptions.run(BenchStore.of(table), Workload.WRITE, clients, rate, time));
    }

    private String writeLatencies() {
        return format(
                "one writer: %s; %d writers: %s",
                write(1, 0, options.duration), WRITERS, write(WRITERS, 0, options.duration));
    }

    private String readLatencies() {
        var eventual = cluster.through(WEST_NODES.get(0), READ_CONSISTENCY_EVENTUAL);
        var strong = cluster.through(WEST_NODES.get(0), READ_CONSISTENCY_STRONG);
        WanOptions.run(eventual, Workload.READ, WRITERS, 0, options.warmUp.dividedBy(3));
        return format(
                "`EVENTUAL`: %s; `STRONG`: %s",
                WanOptions.latencies(WanOptions.run(eventual, Workload.READ, 1, 0, options.duration)),
                WanOptions.latencies(WanOptions.run(strong, Workload.READ, 1, 0, options.duration)));
    }

    private String lagUnderLoad() throws Exception {
        var load = inBackground(() -> write(WRITERS, 0, options.duration));
        var seconds = new DoubleSummaryStatistics();
        for (Await.pass(Duration.ofSeconds(1)); !load.isDone(); Await.pass(Duration.ofSeconds(1))) {
            seconds.accept(cluster.metric("aitta_learner_lag_seconds").max().orElseThrow());
        }
        load.get();
        return format("%.2f s on average, %.2f s at most", seconds.getAverage(), seconds.getMax());
    }

    // ---- filling the link ---------------------------------------------------------------------------------------

    private void writeLargeValues() {
        var random = new Random();
        var value = new byte[LARGE_VALUE_BYTES];
        for (long written = 0; written < bytes; written += value.length) {
            random.nextBytes(value);
            table.set(ByteString.copyFromUtf8("large-" + largeValues++), ByteString.copyFrom(value))
                    .await();
        }
    }

    private String catchUp() throws Exception {
        WEST_NODES.forEach(cluster::stop);
        writeLargeValues();
        String usage = linkUsage(() -> {
            cluster.start(WEST_NODES);
            cluster.aitta("wait-healthy", "--timeout=2m");
        });
        long snapshots =
                (long) cluster.metric("aitta_snapshots_installed_total").sum();
        return usage + "; " + snapshots + " snapshots";
    }

    private interface Transfer {
        void run() throws IOException;
    }

    /** Describes the rate at which the west receives the middle 80 % of a transfer, and so leaves out the waits around it. */
    private String linkUsage(Transfer transfer) throws Exception {
        long before = wan.receivedBytes(WEST);
        var running = inBackground(() -> {
            transfer.run();
            return null;
        });
        var nanosByBytes = new TreeMap<Long, Long>();
        long deadline = System.nanoTime() + WanCluster.TIMEOUT.toNanos();
        // A few large entries do not count as lag, so the cluster may be healthy before the transfer has ended.
        while (!running.isDone() || nanosByBytes.isEmpty() || nanosByBytes.lastKey() < bytes) {
            if (running.isDone()) {
                running.get();
                if (System.nanoTime() - deadline > 0) {
                    throw new IllegalStateException("the west has not received the data");
                }
            }
            nanosByBytes.put(wan.receivedBytes(WEST) - before, System.nanoTime());
            Await.pass(POLL_INTERVAL);
        }
        running.get();
        var first = nanosByBytes.ceilingEntry(bytes / 10);
        var last = nanosByBytes.ceilingEntry(bytes * 9 / 10);
        double megabitsPerSecond = (last.getKey() - first.getKey()) * 8e3 / (last.getValue() - first.getValue());
        return format(
                "%.0f Mbit/s; the link carried %.2f times the data",
                megabitsPerSecond, (double) nanosByBytes.lastKey() / bytes);
    }

    // ---- stability and moves ------------------------------------------------------------------------------------

    private String countFlaps() throws IOException {
        double elections = cluster.metric("aitta_elections_won_total").sum();
        long disconnections = disconnections();
        write(WRITERS, 200, steadyTime);
        return format(
                "%.0f elections, %d disconnections between nodes",
                cluster.metric("aitta_elections_won_total").sum() - elections, disconnections() - disconnections);
    }

    private long disconnections() throws IOException {
        try (var lines = Files.lines(options.log("regions"))) {
            return lines.filter(line -> line.contains("is disconnected")).count();
        }
    }

    private String move(String region) {
        String name = "move-" + region;
        cluster.aitta("table", "create", name);
        cluster.aitta("wait-healthy", "--timeout=2m");
        try (var load = Load.on(cluster::client, name, new Random(), Trial.TIMEOUT)) {
            long begun = System.nanoTime();
            cluster.aitta("region", "move", region, "--wait");
            double seconds = secondsSince(begun);
            load.awaitProgress();
            load.verify();
            return format("%.0f s, linearizable; %s", seconds, load.summary());
        }
    }

    private String destroyEast() throws Exception {
        cluster.aitta("wait-healthy", "--timeout=2m");
        var counter = table.withDeadline(Duration.ofSeconds(2));
        var writer = inBackground(() -> incrementUntilFailure(counter));
        Await.pass(options.duration);
        if (writer.isDone()) {
            throw new IllegalStateException("a write has failed before the east was destroyed");
        }
        wan.disconnect(EAST);
        long destroyed = System.nanoTime();
        EAST_NODES.forEach(cluster::kill);
        List<Long> acknowledgedNanos = writer.get();
        // The command is rejected until the west has noticed the loss.
        String[] failover = {"region", "failover", "west", "--yes-i-accept-loss"};
        if (!Await.isSo(WanCluster.TIMEOUT, () -> cluster.failureOf(failover).isEmpty())) {
            cluster.aitta(failover);
        }
        var survivor = cluster.client(WanCluster.TIMEOUT).table("default");
        int kept = (int) survivor.increment("counter", 1).await().value() - 1;
        double outageSeconds = secondsSince(destroyed);
        var lost = acknowledgedNanos.subList(Math.min(kept, acknowledgedNanos.size()), acknowledgedNanos.size());
        return format(
                "writes succeed after %.0f s; %d acknowledged writes of the last %.2f s were lost",
                outageSeconds, lost.size(), lost.isEmpty() ? 0 : (lost.get(lost.size() - 1) - lost.get(0)) / 1e9);
    }

    /** Returns when each increment was acknowledged. */
    private static List<Long> incrementUntilFailure(AittaTable table) {
        var acknowledgedNanos = new ArrayList<Long>();
        try {
            while (true) {
                table.increment("counter", 1).await();
                acknowledgedNanos.add(System.nanoTime());
            }
        } catch (AittaException regionIsGone) {
            return acknowledgedNanos;
        }
    }

    private static <T> FutureTask<T> inBackground(Callable<T> work) {
        var task = new FutureTask<>(work);
        var thread = new Thread(task);
        thread.setDaemon(true);
        thread.start();
        return task;
    }

    private static double secondsSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e9;
    }
}
