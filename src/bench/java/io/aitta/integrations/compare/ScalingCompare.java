package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.LiveFiles;
import io.aitta.client.AittaTable;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.bench.BenchReport;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * {@code tools/compare scaling}: what a split takes off the busiest node. All nodes share one machine, so their maximum
 * rate would say nothing. Both clusters get the same steady load instead.
 */
@Command(
        name = "scaling",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the CPU time and the disk space of the busiest node, for 1 partition on 3 nodes and for 12 "
                    + "partitions on 6.",
            "Both get the same steady load: transfers between two accounts, and reads and writes of single keys.%n"
        },
        footer =
                "%nExit code: 0 on success, 1 if an operation failed or the rate was not reached, 2 for a wrong option.")
final class ScalingCompare implements Callable<Integer> {
    private static final int CLIENTS = 256;
    private static final int VALUE_BYTES = 1_000;
    private static final int KEYS_AT_ONCE = 200;
    private static final double MIN_SHARE_OF_RATE = 0.97;

    /** On a small machine, the optimizing compilers of six JVMs would take more CPU time than the load, for many minutes. */
    static final String JAVA_OPTIONS = TableCluster.javaOptions("-Xms1g -Xmx1g -XX:TieredStopAtLevel=1");

    @Option(
            names = "--rate",
            paramLabel = "N",
            defaultValue = "300",
            description = "Requests a second (default: ${DEFAULT-VALUE}).")
    private int rate;

    @Option(
            names = "--transfers",
            paramLabel = "PERCENT",
            defaultValue = "10",
            description = "The share of transfers among the requests (default: ${DEFAULT-VALUE}).")
    private int percentTransfers;

    @Option(
            names = "--keys",
            paramLabel = "N",
            defaultValue = "100000",
            description = "The number of keys, with 1,000 random bytes each (default: ${DEFAULT-VALUE}).")
    private int keys;

    @Mixin
    private WanOptions options;

    private final StringBuilder table = new StringBuilder();

    @Override
    public Integer call() throws IOException {
        Report.header(
                table,
                List.of(
                        "",
                        "requests a second",
                        "p50, p99 in ms",
                        "CPU time of the busiest node, in ms a second",
                        "of all nodes",
                        "disk space of the fullest node, in MiB"));
        try {
            measure("1 partition on 3 nodes", 1, 3);
            measure("12 partitions on 6 nodes", 12, 6);
        } finally {
            String conditions = Report.format(
                    "%,d keys of 1,000 bytes with three replicas, and `%s`. %d %% of the requests are transfers, all of"
                            + " which cross partitions if there are several. The others read or write one key, half each.",
                    keys, JAVA_OPTIONS, percentTransfers);
            options.report("scaling", conditions, table);
        }
        return 0;
    }

    private void measure(String name, int partitions, int nodes) throws IOException {
        try (var cluster =
                new TableCluster(options.servers(nodes, "scaling-" + nodes), options.launcher, JAVA_OPTIONS)) {
            var data = cluster.create("data", partitions);
            fill(data, keys, ScalingCompare::key, ScalingCompare::value);
            var load = new RequestLoad(() -> request(data));
            // At full speed, the JVMs compile sooner. The steady load then lets their compilers finish.
            load.run(CLIENTS, 0, options.warmUp.dividedBy(2));
            load.run(CLIENTS, rate, options.warmUp.dividedBy(2));
            List<Duration> before = cluster.cpuTimes();
            long beginNanos = System.nanoTime();
            BenchReport report = load.run(CLIENTS, rate, options.duration);
            double seconds = (System.nanoTime() - beginNanos) / 1e9;
            List<Duration> after = cluster.cpuTimes();
            var millis = IntStream.range(0, nodes)
                    .mapToDouble(node -> after.get(node).minus(before.get(node)).toMillis() / seconds)
                    .summaryStatistics();
            long bytes = IntStream.range(0, nodes)
                    .mapToLong(node -> LiveFiles.bytesIn(cluster.servers.directory(node)))
                    .max()
                    .orElseThrow();
            cluster.servers.requireAlive();
            Accounts.checkTotal(data);
            if (report.perSecond() < MIN_SHARE_OF_RATE * rate) {
                throw new IllegalStateException(Report.format(
                        "%s served only %,.0f of %,d requests a second. Repeat this with a lower --rate",
                        name, report.perSecond(), rate));
            }
            var cells = List.of(
                    name,
                    Report.format("%,.0f", report.perSecond()),
                    WanOptions.latencies(report),
                    Report.format("%,.0f", millis.getMax()),
                    Report.format("%,.0f", millis.getSum()),
                    Report.format("%,d", bytes >> 20));
            System.err.println(String.join(" | ", cells));
            Report.row(table, cells);
        }
    }

    static void fill(AittaTable data, int keys, IntFunction<ByteString> names, Supplier<ByteString> values) {
        for (int from = 0; from < keys; from += KEYS_AT_ONCE) {
            var entries = IntStream.range(from, Math.min(keys, from + KEYS_AT_ONCE))
                    .mapToObj(number -> Map.entry(names.apply(number), values.get()))
                    .toList();
            for (WriteOutcome outcome : data.multiSet(entries).await()) {
                if (!(outcome instanceof WriteOutcome.Written)) {
                    throw new IllegalStateException("a key was not written: " + outcome);
                }
            }
        }
    }

    private CompletionStage<?> request(AittaTable data) {
        var random = ThreadLocalRandom.current();
        if (random.nextInt(100) < percentTransfers) {
            return Accounts.transfer(data, Accounts.payer());
        }
        return random.nextBoolean()
                ? data.get(key(random.nextInt(keys)))
                : data.set(key(random.nextInt(keys)), value());
    }

    private static ByteString key(int number) {
        return ByteString.copyFromUtf8("key-" + number);
    }

    private static ByteString value() {
        byte[] bytes = new byte[VALUE_BYTES];
        ThreadLocalRandom.current().nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }
}
