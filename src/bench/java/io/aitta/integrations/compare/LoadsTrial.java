package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.Report.format;

import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.node.NodePlan;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.util.SafeEncoder;

/** {@code tools/compare loads}: the rates of the commands that move a whole table. */
@Command(
        name = "loads",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the import of an RDB file, a backup, a restore and a merge, on one node of Aitta.",
            "Redis writes the file, and loads it for comparison. After the import, the restore and the merge, the keys are "
                    + "counted, and a sample of their values is checked. Each step runs once, on a node that is not warmed up, so "
                    + "--warm-up has no effect. The node gets up to --duration to finish its compactions after a step. Needs "
                    + "Linux, and takes about five minutes.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a step failed or its result was wrong, 2 for a wrong option.")
final class LoadsTrial implements Callable<Integer> {
    private static final Duration STEP_TIMEOUT = Duration.ofHours(1);
    private static final int PIPELINE_DEPTH = 1_000;
    private static final int CHECKED_BATCHES = 20;
    private static final int BATCH_KEYS = 500;
    private static final String RESTORED = "restored";

    @Option(
            names = "--small-keys",
            paramLabel = "N",
            defaultValue = "2000000",
            description = "The number of keys in the run with values of 100 bytes (default: ${DEFAULT-VALUE}).")
    private int smallKeys;

    @Option(
            names = "--large-keys",
            paramLabel = "N",
            defaultValue = "1000000",
            description = "The number of keys in the run with values of 1,000 bytes. Redis holds them in memory "
                    + "(default: ${DEFAULT-VALUE}).")
    private int largeKeys;

    @Mixin
    private WanOptions options;

    private final StringBuilder table = new StringBuilder();

    /** Strings whose values follow from their numbers. The values are random hex digits, which compress to half. */
    record Data(int keys, int valueBytes) {
        String value(int number) {
            var bytes = new byte[valueBytes / 2];
            new SplittableRandom(number).nextBytes(bytes);
            return HexFormat.of().formatHex(bytes);
        }

        long bytes() {
            return (long) keys * (SteadyData.key(0).length() + valueBytes);
        }

        /** The time of a step, and its rates. */
        List<String> rates(Duration time) {
            double seconds = time.toNanos() / 1e9;
            return List.of(
                    format("%.1f s", seconds),
                    format("%.0f", bytes() / 1e6 / seconds),
                    Measurement.rounded(keys / seconds));
        }
    }

    @Override
    public Integer call() throws IOException {
        Numbers.checkWithin("--small-keys", smallKeys, 1, Integer.MAX_VALUE);
        Numbers.checkWithin("--large-keys", largeKeys, 1, Integer.MAX_VALUE);
        String javaOptions = TableCluster.javaOptions("");
        String conditions = format(
                "One node of %s (%s), and Redis %s.",
                Deployment.nameOfAitta(options.launcher),
                Deployment.settingsOfAitta(javaOptions),
                Deployment.version("redis-server"));
        try {
            measure(new Data(smallKeys, 100), javaOptions);
            table.append('\n');
            measure(new Data(largeKeys, 1_000), javaOptions);
        } finally {
            options.report("loads", conditions, table);
        }
        return 0;
    }

    private void measure(Data data, String javaOptions) throws IOException {
        String title = format("%,d values of %,d bytes, %,.0f MB", data.keys, data.valueBytes, data.bytes() / 1e6);
        Report.header(table, List.of(title, "time", "MB/s", "keys a second", "CPU time, server + command"));
        try (var redis = options.servers(1, "loads-redis");
                var aitta = options.servers(1, "loads-aitta")) {
            String file = writeAndReloadRdb(redis, data);
            int port = Deployment.startAitta(aitta, options.launcher, javaOptions);
            String backup = aitta.scratch("backup").toString();
            String temporary = "--temp-dir=" + aitta.scratch("");
            step(aitta, data, "import of the RDB file", "import", file, temporary);
            check(port, "default", data);
            step(aitta, data, "backup", "backup", "create", backup, "--table=default");
            step(aitta, data, "restore", "restore", backup, "--table=default", "--as=" + RESTORED, temporary);
            check(port, RESTORED, data);
            run(aitta, "table", "split", RESTORED, "--partitions=4", "--wait", "--yes");
            aitta.usage().settle(options.duration);
            step(aitta, data, "merge of four partitions", "table", "merge", RESTORED, "--yes");
            check(port, RESTORED, data);
        }
    }

    /** Returns the path of the file. Redis is stopped afterwards. */
    private String writeAndReloadRdb(Servers servers, Data data) throws IOException {
        int port = servers.startRedis(List.of("enable-debug-command local"));
        SteadyData.pipelined(
                port,
                data.keys,
                PIPELINE_DEPTH,
                (pipeline, number) -> pipeline.set(SteadyData.key(number), data.value(number)));
        try (var redis = connect(port)) {
            redis.save();
            // Otherwise the time would include freeing the keys.
            redis.flushDB();
            Duration cpuBefore = servers.usage().cpuTime();
            long begin = System.nanoTime();
            redis.sendCommand(() -> SafeEncoder.encode("DEBUG"), "RELOAD", "NOSAVE");
            Duration time = Duration.ofNanos(System.nanoTime() - begin);
            Duration cpu = servers.usage().cpuTime().minus(cpuBefore);
            addRow("Redis loads the RDB file into memory", data, time, format("%.0f s", cpu.toMillis() / 1e3));
        }
        check(port, "0", data);
        servers.kill(servers.onlyProcess());
        return servers.directory(0).resolve("dump.rdb").toString();
    }

    /** The node's CPU time includes the compactions that follow the step. */
    private void step(Servers servers, Data data, String name, String... arguments) {
        Duration nodeBefore = servers.usage().cpuTime();
        Duration commandsBefore = Usage.cpuTimeOfExitedChildren();
        long begin = System.nanoTime();
        run(servers, arguments);
        Duration time = Duration.ofNanos(System.nanoTime() - begin);
        Duration command = Usage.cpuTimeOfExitedChildren().minus(commandsBefore);
        servers.usage().settle(options.duration);
        Duration node = servers.usage().cpuTime().minus(nodeBefore);
        addRow(name, data, time, format("%.0f + %.0f s", node.toMillis() / 1e3, command.toMillis() / 1e3));
    }

    private void run(Servers servers, String... arguments) {
        var command = new ArrayList<>(List.of(
                options.launcher.toAbsolutePath().toString(),
                "--endpoints=" + NodePlan.HOST + ":" + servers.port(0, "grpc")));
        command.addAll(List.of(arguments));
        servers.run(command, STEP_TIMEOUT);
    }

    private void addRow(String name, Data data, Duration time, String cpuTime) {
        var cells = new ArrayList<>(List.of(name));
        cells.addAll(data.rates(time));
        cells.add(cpuTime);
        System.err.println(String.join(" | ", cells));
        Report.row(table, cells);
    }

    private static void check(int port, String database, Data data) {
        try (var redis = connect(port)) {
            redis.sendCommand(Protocol.Command.SELECT, database);
            long keys = redis.dbSize();
            if (keys != data.keys) {
                throw new IllegalStateException(format("%s has %d keys instead of %d", database, keys, data.keys));
            }
            for (int batch = 0; batch < CHECKED_BATCHES; batch++) {
                List<Integer> numbers = ThreadLocalRandom.current()
                        .ints(BATCH_KEYS, 0, data.keys)
                        .boxed()
                        .toList();
                var values = redis.mget(numbers.stream().map(SteadyData::key).toArray(String[]::new));
                if (!values.equals(numbers.stream().map(data::value).toList())) {
                    throw new IllegalStateException(database + " has a missing or a wrong value");
                }
            }
        }
    }

    private static Jedis connect(int port) {
        return Servers.jedis(port, STEP_TIMEOUT);
    }
}
