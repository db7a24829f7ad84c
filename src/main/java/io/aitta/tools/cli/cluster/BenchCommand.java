package io.aitta.tools.cli.cluster;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaTable;
import io.aitta.client.ScanOptions;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.tools.bench.Bench;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Distribution;
import io.aitta.tools.bench.Workload;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.keys.ReadMixin;
import io.aitta.tools.cli.keys.WriteMixin;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** Benchmarks a cluster. */
@Command(
        name = "bench",
        description = {
            "Measures throughput and latency of a cluster.",
            "The workloads are those of YCSB: a (half reads, half updates), b (95 %% reads), c (only "
                    + "reads), d (95 %% reads of the latest keys, 5 %% inserts), e (95 %% short scans, 5 %% "
                    + "inserts), f (half reads, half conditional read-modify-writes); and write and read (only "
                    + "these, with random keys).",
            "Each client is a loop: it sends --batch operations at once, and the next ones after all of "
                    + "these complete. At most CLIENTS times BATCH operations are in flight. All clients share "
                    + "one connection to each node, as the threads of a program do. With --target, the latency "
                    + "counts from the time at which an operation was due, so that a cluster that stalls cannot "
                    + "hide the waiting (coordinated omission).",
            "The table is 'bench' unless -t names another. It is created if it does not exist, and kept "
                    + "afterwards. Ctrl-C stops the run and prints the result so far."
        },
        footerHeading = """
        With --verify, exit code 4 also means that a value was wrong or lost.

        JSON: {"workload","distribution","transport","table","clients","batch","multi","keys",
          "value_bytes","target","seconds","operations","operations_per_second","latency_micros":{"read":
          {"count","mean","p50","p90","p99","p99.9","p99.99","max"},..},"errors":{"read REASON":n,..},
          "missing","conflicts","behind","timed_out"}
        """,
        footer = {
            "  aitta bench                                   workload a for ten seconds",
            "  aitta bench --workload write --clients 8 --batch 64",
            "  aitta bench --workload c --transport unary --clients 64 --no-load",
            "  aitta bench --workload b --target 5000 --duration 1m -o json",
            "  aitta -t big bench --workload a --keys 1000000 --partitions 64 --verify"
        })
final class BenchCommand extends CliCommand {
    static final String TABLE = "bench";

    private static final Duration MAX_DURATION = Duration.ofDays(30);
    private static final int MAX_CLIENTS = 100_000;
    private static final int MAX_IN_FLIGHT = 1_000_000;
    private static final long MAX_KEYS = 1_000_000_000_000L;

    @Option(names = "--workload", paramLabel = "W", description = "a to f, write or read (default: a).")
    private String workload = "a";

    @Option(
            names = "--transport",
            paramLabel = "T",
            description = "pipeline (one streaming session to each node, the clients' default) or unary (one gRPC call "
                    + "for each operation).")
    private String transport = "pipeline";

    @Option(names = "--clients", paramLabel = "N", description = "The number of clients (default: 64).")
    private int clients = 64;

    @Option(
            names = "--batch",
            paramLabel = "N",
            description = "The operations that a client sends at once (default: 1).")
    private int batch = 1;

    @Option(
            names = "--multi",
            description = "Send the reads of a batch as one MultiGet, and its writes as one MultiSet.")
    private boolean multi;

    @Option(names = "--keys", paramLabel = "N", description = "The number of keys (default: 100000).")
    private long keys = 100_000;

    @Option(
            names = "--value-size",
            paramLabel = "BYTES",
            description = "The size of each value in bytes (default: 100).")
    private int valueSize = 100;

    @Option(
            names = "--distribution",
            paramLabel = "D",
            description = "The distribution of keys: uniform, zipfian or latest (default: the workload's).")
    private @Nullable String distribution;

    @Option(names = "--duration", paramLabel = "TIME", description = "The time to measure (default: 10s).")
    private Duration duration = Duration.ofSeconds(10);

    @Option(
            names = "--warm-up",
            paramLabel = "TIME",
            converter = WarmUp.class,
            description = "The time to run before measuring (default: 3s; 0: none).")
    private Duration warmUp = Duration.ofSeconds(3);

    @Option(
            names = "--target",
            paramLabel = "RATE",
            description = "The operations a second of all clients together (default: no limit).")
    private @Nullable Double target;

    @Mixin
    private ReadMixin reads;

    @Mixin
    private WriteMixin writes;

    @Option(
            names = "--ordered",
            description = "Scan in key order, as YCSB specifies. A short scan then reads 256 buckets of slots "
                    + "instead of one, unless the table was created with --ordered-index.")
    private boolean ordered;

    @Option(names = "--partitions", paramLabel = "N", description = "For a new table (default: 1).")
    private @Nullable Integer partitions;

    @Option(names = "--replicas", paramLabel = "R", description = "For a new table (default: the cluster's).")
    private @Nullable Integer replicas;

    @Option(names = "--load", negatable = true, description = "Write all keys first (default: if the workload reads).")
    private @Nullable Boolean load;

    @Option(
            names = "--verify",
            description = "Check that each value is one that was written for its key. A missing key is an error.")
    private boolean verify;

    @Mixin
    private ProgressMixin progress;

    @Override
    public Integer call() throws InterruptedException {
        BenchPlan plan = plan();
        var output = new BenchOutput(plan, tableName(), transport);
        CliSettings settings = settings();
        var builder = AittaClient.builder()
                .endpoints(settings.parsedEndpoints())
                .deadline(settings.timeout())
                // The callbacks do not block, and a thread switch would add to the measured latency.
                .callbackExecutor(Runnable::run)
                .pipelining(pipelining());
        settings.security().applyTo(builder);
        try (AittaClient client = builder.build()) {
            AittaTable table = writes.applyTo(reads.applyTo(client.table(tableName())));
            prepareTable(client);
            return measure(output, table);
        }
    }

    @SuppressWarnings("try")
    private int measure(BenchOutput output, AittaTable table) throws InterruptedException {
        BenchPlan plan = output.plan();
        var scans = ordered ? ScanOptions.DEFAULT.ordered() : ScanOptions.DEFAULT;
        var bench = new Bench(BenchStore.of(table, scans), plan, second -> show(output, second));
        progress.start();
        try (var interrupts = InterruptHandler.onCtrlC(bench::stop)) {
            if (load == null ? plan.workload().isReading() : load) {
                if (!bench.load()) {
                    throw CommandException.rejected("stopped while keys were loaded; nothing was measured");
                }
                progress.finish(keys, keys * valueSize);
            }
            BenchReport report = bench.run();
            int status = print(() -> output.text(report), () -> output.json(report));
            if (report.errors().keySet().stream().anyMatch(BenchOutput::isWrongData)) {
                throw new CommandException(
                        ExitStatus.OUTCOME_UNKNOWN, "values were wrong or lost; the errors above say how many");
            }
            if (report.operations() == 0 && report.errorCount() > 0) {
                throw CommandException.rejected("no operation succeeded");
            }
            return status;
        }
    }

    private void show(BenchOutput output, BenchReport.IntervalReport second) {
        if (second.phase() == BenchReport.Phase.LOAD) {
            progress.update(second.done(), second.done() * valueSize, second.done(), keys);
        } else if (progress.isEnabled()) {
            progress().println(output.line(second));
        }
    }

    // ---- options

    private BenchPlan plan() {
        Workload work = named("--workload", workload, Workload.values(), Workload::word);
        Distribution keyDistribution = distribution == null
                ? work.distribution()
                : named("--distribution", distribution, Distribution.values(), Distribution::word);
        Numbers.checkWithin("--clients", clients, 1, MAX_CLIENTS);
        Numbers.checkWithin("--batch", batch, 1, MAX_CLIENTS);
        Numbers.checkWithin("--clients times --batch", (long) clients * batch, 1, MAX_IN_FLIGHT);
        Numbers.checkWithin("--keys", keys, 1, MAX_KEYS);
        Numbers.checkWithin(
                "--value-size", valueSize, verify ? BenchPlan.LEAST_VERIFIED_BYTES : 0, ValueFiles.MAX_BYTES);
        if (target != null && !(target > 0 && target <= 1e9)) {
            throw CommandException.badInput("--target must be above 0 and at most 1000000000 a second, not " + target);
        }
        if (duration.plus(warmUp).compareTo(MAX_DURATION) > 0) {
            throw CommandException.badInput(
                    "--duration and --warm-up are at most " + Durations.format(MAX_DURATION) + " together");
        }
        if (work == Workload.F && writes.isFast()) {
            throw CommandException.badInput(
                    "workload f does not go with --ack fast, which does not tell whether a condition held");
        }
        return new BenchPlan(
                work,
                keyDistribution,
                clients,
                batch,
                multi,
                keys,
                valueSize,
                duration,
                warmUp,
                target == null ? 0 : target,
                verify,
                settings().timeout().plusSeconds(1));
    }

    private boolean pipelining() {
        return switch (transport) {
            case "pipeline" -> true;
            case "unary" -> false;
            default -> throw oneOf("--transport", transport, List.of("pipeline", "unary"));
        };
    }

    /** Looks up a constant by name, ignoring case. */
    private static <E> E named(String option, String word, E[] all, Function<E, String> words) {
        return Stream.of(all)
                .filter(one -> words.apply(one).equalsIgnoreCase(word))
                .findFirst()
                .orElseThrow(() -> oneOf(option, word, Stream.of(all).map(words).toList()));
    }

    private static CommandException oneOf(String option, String word, List<String> right) {
        return CommandException.badInput(
                option + " is one of " + String.join(", ", right) + ", not " + Text.quote(word));
    }

    // ---- the table

    /** Returns the table that the user named, otherwise {@code bench}, to keep the default table clean. */
    private String tableName() {
        String table = settings().table();
        return tableOption().isPresent() || !table.equals(CliSettings.DEFAULT_TABLE) ? table : TABLE;
    }

    private void prepareTable(AittaClient client) {
        try {
            var request = DescribeTableRequest.newBuilder().setName(tableName());
            var table = client.admin().describeTable(request.build()).getTable();
            checkMatches("--partitions", partitions, table.getPartitions());
            checkMatches("--replicas", replicas, table.getReplicas());
        } catch (Rejected e) {
            if (e.kind() != Rejected.Kind.NOT_FOUND) {
                throw e;
            }
            client.admin()
                    .createTable(TableCommand.createRequest(tableName(), partitions, replicas)
                            .build());
        }
    }

    private void checkMatches(String option, @Nullable Integer wanted, int actual) {
        if (wanted != null && wanted != actual) {
            throw CommandException.badInput(option + " is " + wanted + ", but table " + Text.quote(tableName())
                    + " exists already and has " + actual + "; drop it, or name another with -t");
        }
    }

    /** Parses a duration that may be zero. */
    private static final class WarmUp implements ITypeConverter<Duration> {
        @Override
        public Duration convert(String text) {
            return Durations.parse(text)
                    .orElseThrow(
                            () -> new TypeConversionException("'" + text + "' is not a time, such as 0, 500ms or 30s"));
        }
    }
}
