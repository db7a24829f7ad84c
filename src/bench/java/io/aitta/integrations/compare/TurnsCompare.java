package io.aitta.integrations.compare;

import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.ListMultimap;
import com.google.common.collect.Streams;
import com.google.common.io.Closer;
import com.google.common.math.Quantiles;
import io.aitta.client.AittaClient;
import io.aitta.tools.bench.Bench;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.cli.node.NodePlan;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare turns}: Aitta, etcd and perhaps another build run at once, so that a drift of the machine meets all. */
@Command(
        name = "turns",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures writes, transfers and a lock through gRPC, in tables of 1 to 256 partitions, beside etcd.",
            "All systems stay up, with three nodes each, and take turns at each load. With --aitta, the other build "
                    + "runs beside this one. Each build needs a warm-up of over three minutes.%n"
        },
        footer = "%nExit code: 0 on success, 1 if an operation failed, 2 for a wrong option.")
final class TurnsCompare implements Callable<Integer> {
    private static final int NODES = 3;
    private static final int ROUNDS = 5;
    private static final Duration WARM_UP_SLICE = Duration.ofSeconds(1);

    private record Row(TurnsLoad load, int partitions) {}

    private static final List<Row> WRITE_ROWS = List.of(
            new Row(TurnsLoad.UNARY_WRITES, 1),
            new Row(TurnsLoad.UNARY_WRITES, 3),
            new Row(TurnsLoad.UNARY_WRITES, 16),
            new Row(TurnsLoad.UNARY_WRITES, 256),
            new Row(TurnsLoad.BATCHED_WRITES, 1),
            new Row(TurnsLoad.BATCHED_WRITES, 16),
            new Row(TurnsLoad.SERIAL_WRITES, 1),
            new Row(TurnsLoad.SERIAL_WRITES, 16),
            new Row(TurnsLoad.LARGE_WRITES, 1),
            new Row(TurnsLoad.TRANSFERS, 16),
            new Row(TurnsLoad.SERIAL_TRANSFERS, 16),
            new Row(TurnsLoad.LOCK, 1),
            new Row(TurnsLoad.STEADY_WRITES, 16));

    private static final List<Row> READ_ROWS = Stream.of(
                    TurnsLoad.UNARY_READS,
                    TurnsLoad.SERIAL_READS,
                    TurnsLoad.GET,
                    TurnsLoad.SERIAL_GET,
                    TurnsLoad.PIPELINED_GET)
            .flatMap(load -> Stream.of(new Row(load, 1), new Row(load, 16)))
            .toList();

    /** @param stores by row, without those that the system lacks */
    private record Rival(String name, Servers servers, Map<Row, BenchStore> stores, ListMultimap<Row, Run> runs) {
        Rival(String name, Servers servers, Map<Row, BenchStore> stores) {
            this(name, servers, stores, ArrayListMultimap.create());
        }

        double median(Row row, ToDoubleFunction<Run> figure) {
            return Quantiles.median()
                    .compute(runs.get(row).stream().mapToDouble(figure).toArray());
        }
    }

    private record Run(double perSecond, double cpuMicros, double p999Millis) {}

    @Option(names = "--reads", description = "Measure strong reads instead, through gRPC and the Redis port.")
    private boolean measuresReads;

    @Mixin
    private WanOptions options;

    @Mixin
    private DocsOption docs;

    @Override
    public Integer call() throws IOException, InterruptedException {
        var rivals = new ArrayList<Rival>();
        try (var running = Closer.create()) {
            Path own = Compare.HOME.resolve("aitta");
            rivals.add(startAitta(own, "turns-aitta", running));
            if (!options.launcher.equals(own)) {
                rivals.add(startAitta(options.launcher, "turns-other", running));
            }
            rivals.add(startEtcd(running));
            for (int round = 1; round <= ROUNDS; round++) {
                for (Row row : rows()) {
                    for (Rival rival : rivals) {
                        if (rival.stores.containsKey(row)) {
                            Run run = run(rival, row, options.duration);
                            rival.runs.put(row, run);
                            System.err.println("round " + round + ": " + rival.name + ", " + row + ": " + run);
                        }
                    }
                }
            }
        }
        String conditions = Report.format(
                "Three nodes each, %,d keys of %d bytes, the median of %d runs of %s. Aitta has `%s`.",
                TurnsLoad.KEYS,
                Trial.VALUE_BYTES,
                ROUNDS,
                Durations.format(options.duration),
                TableCluster.javaOptions(Deployment.JAVA_OPTIONS));
        String command = measuresReads ? "compare turns --reads" : "compare turns";
        docs.update(command, options.report("turns", conditions, table(rivals)), true);
        return 0;
    }

    private List<Row> rows() {
        return measuresReads ? READ_ROWS : WRITE_ROWS;
    }

    private Rival startAitta(Path launcher, String log, Closer running) throws IOException, InterruptedException {
        Servers servers = options.servers(NODES, log);
        running.register(servers::close);
        var tables = rows().stream().map(Row::partitions).distinct().toList();
        var deployment = Deployment.aitta(servers, running, launcher, Path.of(System.getProperty("java.home")), tables);
        var client = AittaClient.builder()
                .endpoints(NodePlan.HOST + ":" + servers.port(0, "grpc"))
                .callbackExecutor(Runnable::run)
                .deadline(Trial.TIMEOUT)
                .build();
        running.register(client::close);
        var stores = new HashMap<Row, BenchStore>();
        for (Row row : rows()) {
            BenchStore plain = deployment.stores().of(row.partitions, row.load.scenario);
            stores.put(row, row.load.onAitta(plain, client.table("bench" + row.partitions)));
        }
        return prepared(new Rival(deployment.name(), servers, stores), options.warmUp);
    }

    /** etcd has no partitions, so it runs the same load in several rows. */
    private Rival startEtcd(Closer running) throws IOException, InterruptedException {
        Servers servers = options.servers(NODES, "turns-etcd");
        running.register(servers::close);
        var etcd = running.register(new EtcdStore(servers.startEtcd()));
        var stores = new HashMap<Row, BenchStore>();
        rows().forEach(row -> row.load.onEtcd(etcd).ifPresent(store -> stores.put(row, store)));
        return prepared(new Rival("etcd " + Deployment.version("etcd"), servers, stores), Duration.ZERO);
    }

    /** Writes the keys that are read, and then runs all loads in rounds: at least one, and until the time has passed. */
    private Rival prepared(Rival rival, Duration warmUp) throws InterruptedException {
        Instant end = Instant.now().plus(warmUp);
        for (Row row : rows()) {
            if (row.load == TurnsLoad.UNARY_READS
                    && !bench(rival, row, WARM_UP_SLICE).load()) {
                throw new IllegalStateException(rival.name + ": the keys were not written");
            }
        }
        do {
            rows().stream()
                    .filter(row -> row.load != TurnsLoad.STEADY_WRITES && rival.stores.containsKey(row))
                    .forEach(row -> requireNoError(
                            rival, row, bench(rival, row, WARM_UP_SLICE).run()));
            System.err.println(rival.name + ": warming up ...");
        } while (Instant.now().isBefore(end));
        return rival;
    }

    private static Run run(Rival rival, Row row, Duration time) {
        Duration before = rival.servers.usage().cpuTime();
        BenchReport report = bench(rival, row, time).run();
        Duration used = rival.servers.usage().cpuTime().minus(before);
        requireNoError(rival, row, report);
        if (report.operations() == 0) {
            throw new IllegalStateException(rival.name + ", " + row + ": no operation succeeded in time");
        }
        long p999 = report.latencies().values().iterator().next().p999();
        return new Run(report.perSecond(), used.toNanos() / 1e3 / (double) report.operations(), p999 / 1e3);
    }

    private static Bench bench(Rival rival, Row row, Duration time) {
        BenchStore store = Objects.requireNonNull(rival.stores.get(row));
        return new Bench(store, row.load.plan(store, time), second -> {});
    }

    private static void requireNoError(Rival rival, Row row, BenchReport report) {
        if (report.errorCount() + report.missing() + report.timedOut() > 0) {
            throw new IllegalStateException(Report.format(
                    "%s, %s: errors %s, %d missing keys, %d timeouts",
                    rival.name, row, report.errors(), report.missing(), report.timedOut()));
        }
    }

    private StringBuilder table(List<Rival> rivals) {
        var text = new StringBuilder("A cell has operations a second, and in parentheses the CPU time of all nodes for"
                + " one, in microseconds. A ratio is the median of the rounds' ratios; above 1, " + rivals.get(0).name
                + " is faster.\n\n");
        var titles = new ArrayList<>(List.of("load", "partitions", rivals.get(0).name));
        rivals.stream().skip(1).forEach(rival -> titles.addAll(List.of(rival.name, "ratio")));
        Report.header(text, titles);
        for (Row row : rows()) {
            var cells = new ArrayList<>(List.of(row.load.label, "" + row.partitions, cell(rivals.get(0), row)));
            for (Rival rival : rivals.subList(1, rivals.size())) {
                var ratio = Optional.of(rival)
                        .filter(other -> other.stores.containsKey(row))
                        .map(other -> ratio(rivals.get(0), other, row));
                cells.addAll(List.of(ratio.isEmpty() ? Report.NOTHING : cell(rival, row), Report.times(ratio)));
            }
            Report.row(text, cells);
        }
        return text;
    }

    /** The median of the rounds' ratios. The two runs of a round are seconds apart, so they meet the same machine. */
    private static double ratio(Rival first, Rival other, Row row) {
        return Quantiles.median()
                .compute(Streams.zip(
                                first.runs.get(row).stream(),
                                other.runs.get(row).stream(),
                                (mine, theirs) -> row.load == TurnsLoad.STEADY_WRITES
                                        ? theirs.p999Millis / mine.p999Millis
                                        : mine.perSecond / theirs.perSecond)
                        .toList());
    }

    private static String cell(Rival rival, Row row) {
        String figure = row.load == TurnsLoad.STEADY_WRITES
                ? "p99.9 of " + Percentiles.rounded(rival.median(row, Run::p999Millis)) + " ms"
                : Measurement.rounded(rival.median(row, Run::perSecond));
        return figure + " (" + Measurement.rounded(rival.median(row, Run::cpuMicros)) + ")";
    }
}
