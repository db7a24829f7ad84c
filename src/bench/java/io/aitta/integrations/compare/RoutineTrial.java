package io.aitta.integrations.compare;

import io.aitta.Await;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.tools.cli.command.Numbers;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.params.SetParams;
import redis.clients.jedis.util.SafeEncoder;

/** {@code tools/compare routine}: what the routine work of a cluster does to the tail latency of its clients. */
@Command(
        name = "routine",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the tail latency of three nodes of Aitta during routine work.",
            "An open loop sends GET and SET at a steady rate: to a quiet cluster, and during a full backup, an index build, a "
                    + "compaction, mass expiry, the first minute of a new primary, and a replica's move. The warm-up is "
                    + "--warm-up for each node. The quiet period is twice --duration, and that of a new primary six times. "
                    + "Needs Linux, and takes about twelve minutes.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a step failed, 2 for a wrong option.")
final class RoutineTrial implements Callable<Integer> {
    private static final String TABLE = "default";
    private static final int NODES = RecoveryCluster.INITIAL_NODES;
    private static final Duration STEP_TIMEOUT = Duration.ofMinutes(2);
    private static final int PIPELINE_DEPTH = 1_000;

    /** Frequent polling would itself be work for the nodes. */
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    @Option(
            names = "--keys",
            paramLabel = "N",
            defaultValue = "300000",
            description =
                    "The number of keys, at least 10,000. A tenth as many hashes are indexed, and a third as many "
                            + "further keys expire (default: ${DEFAULT-VALUE}).")
    private int keys;

    @Option(
            names = "--rate",
            paramLabel = "N",
            defaultValue = "500",
            description = "Requests a second (default: ${DEFAULT-VALUE}).")
    private int rate;

    @Mixin
    private WanOptions options;

    private final StringBuilder table = new StringBuilder();
    private RecoveryCluster cluster;
    private boolean hasFailed;

    /** Null until the quiet period has been measured. */
    private OpenLoop.Latencies quiet;

    private interface Step {
        void run(String name) throws IOException;
    }

    @Override
    public Integer call() throws IOException {
        Numbers.checkWithin("--keys", keys, 10_000, Integer.MAX_VALUE);
        Numbers.checkWithin("--rate", rate, 1, LatencyCompare.MAX_RATE);
        Report.header(
                table,
                List.of(
                        "during",
                        "time",
                        "`GET` p50, p99, p99.9",
                        "`SET` p50, p99, p99.9",
                        "maximum",
                        "p99 of `GET`, `SET` against quiet",
                        "busy cores",
                        "generator's p99"));
        String javaOptions = TableCluster.javaOptions("");
        var servers = options.servers(NODES + 1, "routine");
        try (var started = new RecoveryCluster(servers, options.launcher, javaOptions, null, STEP_TIMEOUT)) {
            cluster = started;
            servers.setNodesWarmUp(true);
            cluster.bootstrap();
            servers.awaitWarmUps(NODES);
            // The fourth node's warm-up would take the cores during the move.
            servers.setNodesWarmUp(false);
            runSteps();
        }
        String conditions = Report.format(
                "Three nodes (%s), one partition, %,d keys of %d bytes. %,d requests a second, half of them writes. Latencies in ms.",
                Deployment.settingsOfAitta(javaOptions), keys, Trial.VALUE_BYTES, rate);
        options.report("routine", conditions, table);
        return hasFailed ? 1 : 0;
    }

    /**
     * RocksDB compacts by itself after eight checkpoints, which take two minutes, and after mass expiry. The unmeasured
     * compactions keep that work out of the other steps.
     */
    private void runSteps() throws IOException {
        System.err.println("loading ...");
        Duration hashesTime = loadHashes();
        SteadyData.load(cluster.primaryRedisPort(), keys);
        System.err.println("warming up ...");
        try (var target = new RedisTarget(cluster.primaryRedisPort(), false)) {
            OpenLoop.during(target, LatencyCompare.WARM_UP_SPEED * rate, keys, () -> {
                Await.pass(options.warmUp.multipliedBy(NODES));
                prepareCompaction().run();
            });
        }
        measure("nothing (quiet)", () -> Await.pass(options.duration.multipliedBy(2)));
        step(
                "a full backup",
                name -> measure(name, () -> cluster.aittaAtLowPriority("backup", "create", cluster.scratch("backup"))));
        step(Report.format("an index build, %,d hashes", keys / 10), this::buildIndex);
        step("a compaction on all nodes", name -> measure(name, prepareCompaction()));
        step(Report.format("the expiry of %,d keys", keys / 3), name -> expire(name, hashesTime.plusSeconds(8)));
        int firstPrimary = primary();
        step("a new primary, on a node that has never had clients", name -> transferPrimary(name, aSecondary()));
        step("a new primary, on a warm node", name -> transferPrimary(name, firstPrimary));
        step("a replica's move to a new node", this::moveReplica);
    }

    private void step(String name, Step step) {
        try {
            step.run(name);
        } catch (IOException | RuntimeException | AssertionError e) {
            hasFailed = true;
            addRow(List.of(name, "**FAILED: " + Compare.describe(e).strip().replace('\n', ' ') + "**"));
        }
    }

    private Duration loadHashes() {
        Instant begin = Instant.now();
        SteadyData.pipelined(
                cluster.primaryRedisPort(),
                keys / 10,
                PIPELINE_DEPTH,
                (pipeline, number) -> pipeline.hset(
                        "hash:" + number,
                        Map.of(
                                "tag",
                                "t" + number % 1_000,
                                "price",
                                Integer.toString(number),
                                "text",
                                SteadyData.value().replaceAll("...(?=.)", "$0 "))));
        return Duration.between(begin, Instant.now());
    }

    private void buildIndex(String name) throws IOException {
        try (var redis = connect()) {
            measure(name, () -> {
                send(redis, "FT.CREATE", "hashes ON HASH PREFIX 1 hash: SCHEMA tag TAG price NUMERIC text TEXT");
                poll("the primary has built the index", () -> {
                    var info = (List<?>) SafeEncoder.encodeObject(send(redis, "FT.INFO", "hashes"));
                    return info.get(info.indexOf("num_docs") + 1).equals((long) keys / 10);
                });
            });
            send(redis, "FT.DROPINDEX", "hashes");
        }
        cluster.usage().settle(options.duration);
    }

    private static Object send(Jedis redis, String command, String arguments) {
        return redis.sendCommand(() -> SafeEncoder.encode(command), arguments.split(" "));
    }

    /**
     * Returns the work of one compaction. No command starts a compaction, but dropping a table does. The table's tombstone
     * shares a file with the load's random writes, and that file overlaps all other files of a store of this size.
     */
    private Runnable prepareCompaction() {
        var admin = cluster.client().admin();
        admin.createTable(CreateTableRequest.newBuilder()
                .setName("dropped")
                .setPartitions(1)
                .setReplicas(NODES)
                .build());
        poll("the new table is healthy", cluster::isHealthy);
        LongSupplier cpuNanos = cluster.usage().cpuNanosOfThreads("rocksdb:low");
        return () -> {
            Await.pass(POLL_INTERVAL);
            long before = cpuNanos.getAsLong();
            var last = new AtomicLong(before);
            admin.dropTable(DropTableRequest.newBuilder().setName("dropped").build());
            poll("a compaction has begun and ended", () -> {
                long now = cpuNanos.getAsLong();
                return last.getAndSet(now) == now && now > before;
            });
        };
    }

    /** @param writeTime enough to write the keys, which all expire at its end */
    private void expire(String name, Duration writeTime) throws IOException {
        Instant expiry = Instant.now().plus(writeTime);
        var atExpiry = SetParams.setParams().pxAt(expiry.toEpochMilli());
        SteadyData.pipelined(
                cluster.primaryRedisPort(),
                keys / 3,
                PIPELINE_DEPTH,
                (pipeline, number) -> pipeline.set("expiring:" + number, SteadyData.value(), atExpiry));
        try (var redis = connect();
                var target = new RedisTarget(cluster.primaryRedisPort(), false)) {
            BooleanSupplier isDone = () -> redis.info("stats").contains("expired_keys:" + keys / 3 + "\r");
            if (isDone.getAsBoolean() || Instant.now().isAfter(expiry)) {
                throw new IllegalStateException("the keys were not written before their expiry time");
            }
            OpenLoop.during(target, rate, keys, () -> Await.pass(Duration.between(Instant.now(), expiry)));
            measure(name, target, () -> poll("the expired keys are removed", isDone));
        }
        prepareCompaction().run();
    }

    /** The clients move with the primary, as those of Sentinel do. */
    private void transferPrimary(String name, int node) throws IOException {
        var request = TransferPrimaryRequest.newBuilder()
                .setTable(TABLE)
                .setNode("n" + node)
                .build();
        try (var target = new RedisTarget(cluster.redisPorts().get(node), false)) {
            measure(name, target, () -> {
                if (!cluster.client().admin().transferPrimary(request).getDone()) {
                    throw new IllegalStateException("n" + node + " has not become the primary");
                }
                Await.pass(options.duration.multipliedBy(6));
            });
        }
    }

    private void moveReplica(String name) throws IOException {
        cluster.start(NODES);
        cluster.usage().settle(options.duration);
        var request = MigrateRequest.newBuilder()
                .setTable(TABLE)
                .setFrom("n" + aSecondary())
                .setTo("n" + NODES)
                .build();
        measure(name, () -> {
            cluster.client().admin().migrate(request);
            poll(
                    "the replica has moved",
                    () -> cluster.movesTo(NODES).stream()
                            .anyMatch(move -> move.getPhase() == MigrationPhase.MIGRATION_PHASE_DONE));
        });
    }

    private int primary() {
        return cluster.redisPorts().indexOf(cluster.primaryRedisPort());
    }

    private int aSecondary() {
        return (primary() + 1) % NODES;
    }

    private Jedis connect() {
        return Servers.jedis(cluster.primaryRedisPort(), Trial.TIMEOUT);
    }

    private static void poll(String what, BooleanSupplier condition) {
        Await.until(what, STEP_TIMEOUT, () -> {
            Await.pass(POLL_INTERVAL);
            return condition.getAsBoolean();
        });
    }

    private void measure(String name, Runnable work) throws IOException {
        try (var target = new RedisTarget(cluster.primaryRedisPort(), false)) {
            // The first requests of new connections are slower, and are not part of the work.
            OpenLoop.during(target, rate, keys, () -> Await.pass(Duration.ofSeconds(1)));
            measure(name, target, work);
        }
    }

    private void measure(String name, RedisTarget target, Runnable work) {
        System.err.println(name + " ...");
        Duration cpuBefore = cluster.usage().cpuTime();
        long beginNanos = System.nanoTime();
        var latencies = OpenLoop.during(target, rate, keys, work);
        double nanos = System.nanoTime() - beginNanos;
        quiet = quiet == null ? latencies : quiet;
        var reads = Percentiles.of(latencies.reads());
        var writes = Percentiles.of(latencies.writes());
        addRow(List.of(
                name,
                Report.format("%.0f s", nanos / 1e9),
                reads.text(),
                writes.text(),
                Percentiles.rounded(Math.max(reads.max(), writes.max())),
                Report.format(
                        "**%.1f×, %.1f×**",
                        reads.p99() / Percentiles.of(quiet.reads()).p99(),
                        writes.p99() / Percentiles.of(quiet.writes()).p99()),
                Report.format("%.1f", cluster.usage().cpuTime().minus(cpuBefore).toNanos() / nanos),
                Percentiles.rounded(Percentiles.of(latencies.lateness()).p99())));
    }

    private void addRow(List<String> cells) {
        System.err.println(String.join(" | ", cells));
        Report.row(table, cells);
    }
}
