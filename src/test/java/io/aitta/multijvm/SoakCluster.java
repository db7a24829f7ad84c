package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.Cores;
import io.aitta.LauncherOptions;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.EndMaintenanceRequest;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.ResetSettingRequest;
import io.aitta.proto.v1.SetNodeWeightRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.storage.rocksdb.StoreSizing;
import io.aitta.tools.cli.Shell;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The real nodes of a {@link Soak}, and its rounds. In a round, a {@link Load} uses a new table while replicas move and
 * {@link RandomFaults} strike. Its history is then checked and dropped with the table, so the checkers' memory does not depend on
 * the length of the run. The {@link SoakApplication}s use one table for the whole run, so that leaks of a partition add up.
 * So do a {@link RetryingWriter}, the {@link LockContenders} and the {@link SoakMetadata}. One node has a {@link WrongClock}.
 * A {@link BackupProcess} follows all tables, and is checked after each round. Each round's table is also restored over
 * that of the previous round, and merged.
 */
final class SoakCluster implements AutoCloseable {
    /**
     * @param rate the most operations per second
     * @param cores the number of cores for which the nodes size their thread pools
     */
    record Options(Duration time, Duration round, int rate, int faultsPerRound, int cores, long seed) {}

    /** The subdirectory with the nodes' data and the backup. */
    static final String DATA = "data";

    private static final String LASTING_TABLE = "applications";
    private static final int NODES = 4;
    private static final int PARTITIONS = 4;
    private static final int REDIS_CLIENTS = 2;

    /** In the first of this many rounds, the first fault is the maintenance of a node. */
    private static final int ROUNDS_PER_MAINTENANCE = 4;

    /** The value of {@code repair-after} during maintenance. The node stays away for three times as long. */
    private static final Duration REPAIR_AFTER = Duration.ofSeconds(5);

    /** The limit of waits. It is long, because a busy machine is not a finding. */
    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    private final Path directory;
    private final Options options;
    private final SoakLog log;
    private final Random random;
    private final Cluster cluster;
    private final ClusterNode survivor;
    private final SoakSamples samples;
    private final AittaClient admin;
    private final List<SoakApplication> applications = new ArrayList<>();
    private final RetryingWriter writer;
    private final LockContenders lock = new LockContenders(LASTING_TABLE);
    private final SoakMetadata metadata = new SoakMetadata();
    /** Null until the nodes have started. */
    private MoveCounts moves;

    private int maintenances;
    private int undecidedHistories;

    SoakCluster(Path directory, Options options, SoakLog log) throws IOException {
        this.directory = directory;
        this.options = options;
        this.log = log;
        random = new Random(options.seed());
        cluster = new Cluster(
                planOfChart(directory.resolve("build/values.yaml"), options.cores()),
                directory.resolve(DATA),
                directory.resolve("logs"));
        cluster.allowDelay(TIMEOUT);
        survivor = cluster.node(1);
        cluster.node(2).addJvmOption(WrongClock.option(directory.resolve("build/wrong-clock.jar")));
        writer = new RetryingWriter(cluster.nodes(), LASTING_TABLE, new Random(random.nextLong()));
        samples = new SoakSamples(cluster, survivor, directory.resolve("samples.csv"));
        admin = AittaClient.builder()
                .endpoints(List.of(survivor.endpoint()))
                .deadline(TIMEOUT)
                .build();
    }

    /** Nodes as the launcher starts them in a pod of the Helm chart. */
    private static Cluster.Plan planOfChart(Path valuesFile, int cores) throws IOException {
        var values = new YAMLMapper().readTree(valuesFile.toFile());
        String limit = values.at("/resources/limits/memory").asText();
        long memoryBytes = ConfigFactory.parseMap(Map.of("limit", limit)).getBytes("limit");
        var jvm = new ArrayList<>(List.of("-XX:MaxRAM=" + memoryBytes));
        jvm.add("-XX:ActiveProcessorCount=" + cores);
        // The JVM's own threads follow the real machine. Twelve compilers in each node would starve a small one.
        int realCores = Math.min(cores, Cores.ofMachine());
        jvm.add("-XX:CICompilerCount=" + Math.max(2, realCores / 2));
        jvm.add("-XX:ParallelGCThreads=" + realCores);
        jvm.addAll(LauncherOptions.NODE);
        jvm.addAll(List.of(values.get("javaOptions").asText().split(" +")));
        // MaxRAM sizes only the heap. The store would size itself by the memory of this machine.
        var store = new StoreSizing(memoryBytes, memoryBytes / 2);
        return Cluster.Plan.forked(NODES)
                .withCuttableLinks()
                .withJvmOptions(jvm)
                .with(
                        "aitta.store.block-cache=" + store.blockCacheBytes(),
                        "aitta.store.write-buffer=" + store.writeBufferBytes(),
                        // By default, the balancer would always be waiting for measurements from a restarted node.
                        "aitta.orchestrator.load-window=20s",
                        // With the defaults, the journal would grow for longer than any run.
                        "aitta.replication.retention-size=16 MiB",
                        "aitta.replication.keep-age=5m",
                        "aitta.journal.segment-size=2 MiB",
                        "aitta.journal.compact-above=1 MiB");
    }

    /** Returns when the nodes are ready. */
    void start() {
        cluster.start();
        settle();
        moves = new MoveCounts(admin.admin());
        log.say("%d nodes are ready", NODES);
    }

    /** Without this, a clock that the {@link WrongClock} has missed would go unnoticed. */
    private void awaitClockFinding() {
        var shell = new Shell(survivor.endpoint().toString());
        Await.pollingSlowly(
                () -> "aitta check reports the wrong clock",
                TIMEOUT,
                () -> shell.run("check").out().lines().anyMatch(line -> line.matches(".*n2.* has a clock that is .*")));
        log.say("aitta check reports the wrong clock of n2");
    }

    void run() {
        createTable(LASTING_TABLE);
        applications.add(new SoakApplication(List.of(survivor), LASTING_TABLE, new Random(random.nextLong())));
        applications.add(new SoakApplication(cluster.nodes(), LASTING_TABLE, new Random(random.nextLong())));
        var location = directory.resolve(DATA).resolve("backup");
        String keys = directory.resolve(DATA).resolve("backup.key").toString();
        var created = new Shell(cluster.endpoints()).run("backup", "key", "create", keys);
        assertThat(created.status()).as(created.err()).isZero();
        try (var backup = new BackupProcess(
                cluster,
                location.toString(),
                Map.of("AITTA_BACKUP_KEY_FILE", keys),
                directory.resolve("logs"),
                TIMEOUT)) {
            backup.awaitRestorable(Instant.now());
            var lastRound = Duration.ZERO;
            for (int round = 1; round == 1 || isTimeLeftFor(lastRound); round++) {
                var begin = log.elapsed();
                runRound(round, backup);
                lastRound = log.elapsed().minus(begin);
            }
        } finally {
            samples.judge(log);
        }
        log.check("the applications", () -> SoakApplication.verify(applications, log));
        log.check("the request ids", () -> writer.verify(log));
        log.check("the metadata", () -> metadata.verify(admin.table(LASTING_TABLE), cluster.nodes(), TIMEOUT, log));
        log.say("%s; %d maintenances have started no repair; in all, %s", lock, maintenances, moves);
        if (moves.count(MoveCause.MOVE_CAUSE_BALANCE) == 0) {
            log.fail("the balancer has never moved a replica, although a node's weight has changed");
        }
        log.check("the wrong clock", this::awaitClockFinding);
        log.check("the comparison of replicas", this::compareReplicas);
        log.say("%d histories were too entangled to judge", undecidedHistories);
        log.say("the largest classes in the heap of %s:%n%s", survivor, survivor.heapHistogram(10));
        log.say("nodes have restarted by themselves %d times", cluster.restarts());
        for (var node : cluster.nodes()) {
            long errors =
                    node.log().lines().filter(line -> line.contains(" ERROR ")).count();
            log.say("%s has logged %d errors", node, errors);
        }
    }

    private boolean isTimeLeftFor(Duration next) {
        return log.elapsed().plus(next).compareTo(options.time()) <= 0;
    }

    private void runRound(int round, BackupProcess backup) {
        var begin = log.elapsed();
        var cpuBefore = cpuTime();
        String table = "round-" + round;
        createTable(table);
        boolean hasPassed = log.check("round " + round, () -> {
            verifyBackup(backup, table, loadWithFaults(round, table));
            backup.allowGapDuring(() -> merge(table));
        });
        if (!hasPassed) {
            recover();
        }
        cluster.closeClients();
        retry("the moves are counted", moves::update);
        dropTable(table);
        var sample = new AtomicReference<String>();
        // jcmd gives up if a busy node does not respond within ten seconds.
        retry("the nodes are sampled", () -> sample.set(samples.take(log.elapsed())));
        double cores = (double) cpuTime().minus(cpuBefore).toMillis()
                / log.elapsed().minus(begin).toMillis();
        log.say("round %d: %s; %.2f cores", round, sample.get(), cores);
        log.say("so far: %d topology epochs; %s; %s", cluster.topology().getEpoch(), moves, lock);
    }

    private void createTable(String name) {
        var request = CreateTableRequest.newBuilder().setName(name).setPartitions(PARTITIONS);
        retry("table " + name + " is created", () -> {
            if (!hasTable(name)) {
                admin.admin().createTable(request.build());
            }
        });
        settle();
    }

    private void dropTable(String name) {
        var request = DropTableRequest.newBuilder().setName(name);
        retry("table " + name + " is dropped", () -> {
            if (hasTable(name)) {
                admin.admin().dropTable(request.build());
            }
        });
        settle();
    }

    private boolean hasTable(String name) {
        return cluster.topology().getTablesList().stream()
                .anyMatch(table -> table.getName().equals(name));
    }

    /** Repeats a step between the checks. It may time out on a busy machine, or be rejected until a migration has caught up. */
    private static void retry(String what, Runnable step) {
        var lastFailure = new AtomicReference<Throwable>();
        Await.until(() -> what + "; the last failure: " + lastFailure, TIMEOUT, () -> {
            try {
                step.run();
                return true;
            } catch (AittaException | StatusRuntimeException | AssertionError failure) {
                lastFailure.set(failure);
                return false;
            }
        });
    }

    /** Returns a random time at which the load was running. */
    private Instant loadWithFaults(int round, String table) {
        long acquisitions = lock.acquisitions();
        // The contender behind this proxy reaches only one node, and so is cut off or paused together with that node.
        try (var proxy = new GrpcProxy(survivor.endpoint());
                var confined = proxy.connect()) {
            var others = new ArrayList<Load.Client>(applications);
            others.add(writer);
            others.addAll(metadata.clients(
                    () -> cluster.client(AittaClient.DEFAULT_DEADLINE).table(LASTING_TABLE), random));
            others.add(lock.contender(confined, new Random(random.nextLong())));
            for (int i = 0; i < 2; i++) {
                others.add(lock.contender(cluster.client(AittaClient.DEFAULT_DEADLINE), new Random(random.nextLong())));
            }
            var sometime = loadWithFaults(round, table, others);
            assertThat(lock.acquisitions()).as("acquisitions of the lock").isGreaterThan(acquisitions);
            return sometime;
        }
    }

    private Instant loadWithFaults(int round, String table, List<Load.Client> others) {
        var faults = new RandomFaults(cluster, random, fault -> log.say("%s", fault));
        try (var load = Load.paced(cluster, table, random, REDIS_CLIENTS, others, options.rate(), TIMEOUT)
                .withTransactions(random)) {
            changeWeight(round);
            var sometime = Instant.ofEpochMilli(
                    System.currentTimeMillis() + random.nextLong(options.round().toMillis()));
            // An admin command for about every 500 operations.
            var longestPause = Duration.ofSeconds(1_000).dividedBy(Math.min(options.rate(), 1_000));
            try (var restless = Restless.on(cluster, table, new Random(random.nextLong()), longestPause)) {
                var begin = log.elapsed();
                var interval = options.round().dividedBy(options.faultsPerRound() + 1);
                for (int fault = 1; fault <= options.faultsPerRound(); fault++) {
                    passUntil(begin.plus(interval.multipliedBy(fault)));
                    if (fault == 1 && round % ROUNDS_PER_MAINTENANCE == 1) {
                        maintain(cluster.allBut(survivor).get(random.nextInt(NODES - 1)));
                    } else {
                        faults.injectSparing(survivor);
                    }
                    load.awaitProgress(1);
                }
                passUntil(begin.plus(options.round()));
                log.say("%s: %s", table, restless.summary());
            }
            settle();
            load.awaitProgress(1);
            undecidedHistories += load.verifyIfDecidable() ? 0 : 1;
            log.say("%s: %s", table, load.summary());
            return sometime;
        }
    }

    /** Gives the balancer something to do. The soak's tables are too small and too quiet to be moved for their bytes. */
    private void changeWeight(int round) {
        var request = SetNodeWeightRequest.newBuilder()
                .setNode(cluster.node(NODES).id)
                .setWeight(1 + round % 2)
                .build();
        retry("a node's weight is changed", () -> admin.admin().setNodeWeight(request));
    }

    /** Stops a node in maintenance for longer than {@code repair-after}, and checks that none of its replicas is repaired. */
    private void maintain(ClusterNode node) {
        var begin = BeginMaintenanceRequest.newBuilder()
                .addNodes(node.id)
                .setDurationMillis(Duration.ofHours(1).toMillis())
                .build();
        var end = EndMaintenanceRequest.newBuilder().addNodes(node.id).build();
        String setting = "orchestrator.repair-after";
        var shorten = SetSettingRequest.newBuilder()
                .setKey(setting)
                .setValue(REPAIR_AFTER.toSeconds() + "s")
                .build();
        var reset = ResetSettingRequest.newBuilder().setKey(setting).build();
        try {
            retry("the maintenance of " + node + " begins", () -> admin.admin().beginMaintenance(begin));
            log.say("stops %s for maintenance", node);
            var meanwhile = new MoveCounts(admin.admin());
            retry("repair-after is shortened", () -> admin.admin().setSetting(shorten));
            cluster.stop(node);
            Await.pass(REPAIR_AFTER.multipliedBy(3));
            cluster.restart(node);
            retry("the moves are listed", meanwhile::update);
            assertThat(meanwhile.moves())
                    .as("repairs of the replicas of %s during its maintenance", node)
                    .noneMatch(move -> move.getCause() == MoveCause.MOVE_CAUSE_REPAIR
                            && move.getFrom().equals(node.id));
            maintenances++;
        } finally {
            retry("repair-after is reset", () -> admin.admin().resetSetting(reset));
            retry("the maintenance of " + node + " ends", () -> admin.admin().endMaintenance(end));
        }
    }

    private void verifyBackup(BackupProcess backup, String table, Instant time) {
        backup.drill();
        backup.allowGapDuring(() -> Bank.restore(backup.shell(), admin, backup.location(), table, time));
        log.say("%s: the restore drill has passed, and a restore to %s has the bank's total", table, time);
    }

    private void merge(String table) {
        var balances = Bank.read(admin.table(table), Bank.ACCOUNTS);
        var result = new Shell(cluster.endpoints())
                .runLine("--timeout %ds table merge %s --yes".formatted(TIMEOUT.toSeconds(), table));
        assertThat(result.status()).as(result.err()).isZero();
        assertThat(cluster.topology().getPartitionsList())
                .filteredOn(partition -> partition.getTable().equals(table))
                .hasSize(1);
        assertThat(Bank.read(admin.table(table), Bank.ACCOUNTS))
                .as("the accounts after the merge")
                .isNotEmpty()
                .isEqualTo(balances);
        log.say("%s: the merged table has the same accounts", table);
    }

    private void passUntil(Duration elapsed) {
        Await.pass(elapsed.minus(log.elapsed()));
    }

    /** Ends whatever fault a failed round has left behind. The run cannot continue without the survivor. */
    private void recover() {
        assertThat(survivor.isAlive()).as("%s still runs", survivor).isTrue();
        cluster.heal();
        cluster.nodes().forEach(ClusterNode::resume);
        cluster.nodes().stream().filter(node -> !node.isAlive()).forEach(cluster::begin);
        settle();
    }

    private void settle() {
        cluster.awaitWhole();
        retry("all replicas are in place", new AdminCommands(cluster)::awaitSettled);
    }

    private void compareReplicas() {
        AdminCommands.awaitEqualReplicas(new Shell(survivor.endpoint().toString()), TIMEOUT);
    }

    /** The CPU time of this process and of all that it has started, whether they still run or not. */
    private static Duration cpuTime() {
        return ProcessHandle.current()
                .descendants()
                .flatMap(process -> process.info().totalCpuDuration().stream())
                .reduce(cpuTimeWithExitedChildren(), Duration::plus);
    }

    private static Duration cpuTimeWithExitedChildren() {
        try {
            // The fields utime, stime, cutime and cstime of proc(5), in hundredths of a second.
            String[] fields = Files.readString(Path.of("/proc/self/stat")).split(" ");
            return Duration.ofMillis(10
                    * Arrays.stream(fields, 13, 17).mapToLong(Long::parseLong).sum());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() throws IOException {
        applications.forEach(SoakApplication::disconnect);
        admin.close();
        cluster.close();
    }
}
