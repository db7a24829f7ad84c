package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.ObjectArrays;
import io.aitta.Await;
import io.aitta.client.KeyRange;
import io.aitta.client.Lease;
import io.aitta.client.SetOptions;
import io.aitta.common.Release;
import io.aitta.multijvm.OldClient.Installation;
import io.aitta.multijvm.OldClient.Language;
import io.aitta.multijvm.UpgradeData.Tenant;
import io.aitta.platform.config.Directories;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.text.TextTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The program behind {@code tools/upgrade-trial}, whose help describes the steps. Unlike {@link RollingUpgradeIT}, it
 * runs the real previous release, with that release's own libraries and command line.
 *
 * <p>A failed request fails its step, but the trial continues. After any other failure, the later steps are skipped.
 */
public final class UpgradeTrial {
    /** One more than a partition has replicas, or the balancer could move nothing. */
    private static final int NODES = 4;

    private static final String LOAD_TABLE = "load";

    /** Has no lasting data, so that it can be flushed. */
    private static final String SCRATCH_TABLE = "scratch";

    /** Large enough for the balancer to weigh its bytes. The trial places none of its partitions by hand. */
    private static final String LARGE_TABLE = "large";

    private static final int LARGE_TABLE_MIB = 128;

    /** Shorter than the default, so that the trial need not wait for minutes. */
    private static final String LOAD_WINDOW = "aitta.orchestrator.load-window=15s";

    /** Longer than the load window, plus the minute for which an imbalance must last before the balancer acts. */
    private static final Duration BALANCER_TIME = Duration.ofSeconds(90);

    private static final int PRINTED_FAILURES = 5;

    /** The limit of waits. It is long, because a busy machine is not a finding. */
    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    /**
     * A release that nodes and commands can run.
     *
     * @param classPath empty for this build
     */
    private record Build(String name, Optional<String> classPath) {}

    /** A line of the final table. The numbers of requests are those of the {@link Load} during the step. */
    private record Row(String step, long seconds, long served, int failed, long slowestMillis, String result) {}

    private final Build current = new Build(Release.CURRENT.name(), Optional.empty());
    private final Build previous;
    private final Installation previousClients;
    private final int rate;
    private final Path directory;
    private final String backup;
    private final String adminToken = Tokens.create();
    private final Path adminTokenFile;
    private final SoakLog log = new SoakLog();
    private final UpgradeData data = new UpgradeData(LOAD_TABLE);
    private final List<Tenant> tenants = new ArrayList<>();
    private final Map<Language, OldClient> oldClients = new EnumMap<>(Language.class);
    private final List<Row> rows = new ArrayList<>();

    private List<Tenant> tenantsInBackup = List.of();
    private Cluster cluster;
    /** The cluster version that all nodes must report. */
    private int clusterVersion;
    /** Null until the first step has started the clients. */
    private Load load;

    // These are null until the first step has set them.
    private String oldClientToken;
    private String oldWriterToken;
    private MoveCounts moves;

    private boolean isAborted;

    private UpgradeTrial(Installation previousClients, int rate, Path directory) throws IOException {
        this.previousClients = previousClients;
        Path previousJar = previousClients.jar();
        String name = previousJar.getFileName().toString().replaceAll("^aitta-|\\.jar$", "");
        this.previous = new Build(name, Optional.of(previousJar.toString()));
        this.rate = rate;
        this.directory = directory;
        backup = directory.resolve("backup").toString();
        adminTokenFile = Files.writeString(directory.resolve("admin.token"), adminToken);
        Files.writeString(directory.resolve("tokens"), "root " + Tokens.hashed(adminToken) + " admin\n");
    }

    /** @param arguments the components of an {@link Installation}, and the most requests per second */
    public static void main(String[] arguments) {
        boolean hasPassed = false;
        try {
            Path directory = Files.createTempDirectory("aitta-upgrade-trial-").toAbsolutePath();
            var previous =
                    new Installation(Path.of(arguments[0]).toAbsolutePath(), Path.of(arguments[1]), arguments[2]);
            hasPassed = new UpgradeTrial(previous, Integer.parseInt(arguments[3]), directory).run();
        } catch (IOException | RuntimeException | AssertionError failure) {
            failure.printStackTrace();
        }
        System.exit(hasPassed ? 0 : 1);
    }

    private boolean run() throws IOException {
        log.say("from %s to %s; the nodes' data and logs are in %s", previous.name(), current.name(), directory);
        try (var upgraded = newCluster("upgraded")) {
            cluster = upgraded;
            step("fill " + previous.name() + " and back up", this::fillAndBackUp);
            aitta(previous, "table", "create", "leased", "--partitions", "2");
            var registered = cluster.client(TIMEOUT).table("leased");
            var lease = registered.lease(Duration.ofSeconds(20));
            registered
                    .set("registered", "here", SetOptions.DEFAULT.attachedTo(lease))
                    .await();
            step("upgrade to " + current.name(), () -> rollTo(current, "upgraded"));
            step("downgrade to " + previous.name(), () -> rollTo(previous, "downgraded"));
            step("upgrade again", () -> rollTo(current, "upgraded-again"));
            step("finalize", this::finalizeUpgrade);
            step("use a snapshot and a lease", this::useSnapshotAndLease);
            step("watch the balancer", this::watchBalancer);
            step("split tables", this::splitTables);
            step("end a lease of " + previous.name(), () -> {
                assertThat(lease.isHeld()).as("the lease is held").isTrue();
                assertThat(registered.exists("registered").await())
                        .as("its key exists")
                        .isTrue();
                lease.close();
                assertThat(registered.exists("registered").await())
                        .as("its key is left")
                        .isFalse();
            });
            step("pass the locks on", () -> List.of(Language.values()).forEach(this::passLockOn));
            step("restore into the upgraded cluster", this::restoreUnderOtherNames);
            step("check the history", () -> load.verify());
            if (load != null) {
                load.close();
            }
        } finally {
            oldClients.values().forEach(OldClient::close);
        }
        try (var restored = newCluster("restored")) {
            cluster = restored;
            step("restore into a new cluster", this::restoreEverything);
        }
        System.out.println();
        System.out.println(new TextTable<Row>()
                .column("STEP", Row::step)
                .column("SECONDS", Row::seconds)
                .column("SERVED", Row::served)
                .column("FAILED", Row::failed)
                .column("SLOWEST MS", Row::slowestMillis)
                .column("RESULT", Row::result)
                .of(rows));
        boolean hasPassed = log.conclude();
        if (hasPassed) {
            Directories.delete(directory);
        } else {
            log.say("the nodes' data and logs stay in %s", directory);
        }
        return hasPassed;
    }

    /** Runs a step, and adds its row to the table. */
    private void step(String name, Runnable action) {
        if (isAborted) {
            rows.add(new Row(name, 0, 0, 0, 0, "skipped"));
            return;
        }
        log.say("%s ...", name);
        var begin = log.elapsed();
        isAborted = !log.check(name, action);
        long seconds = log.elapsed().minus(begin).toSeconds();

        long served = 0;
        long slowestMillis = 0;
        List<String> failures = List.of();
        if (load != null) {
            served = load.served() - rows.stream().mapToLong(Row::served).sum();
            slowestMillis = load.takeSlowest().toMillis();
            int failedEarlier = rows.stream().mapToInt(Row::failed).sum();
            failures = load.failures().stream().skip(failedEarlier).toList();
        }
        if (!failures.isEmpty()) {
            var first = failures.stream().limit(PRINTED_FAILURES).toList();
            log.fail(name + ": " + failures.size() + " requests failed, beginning with " + first);
        }
        String result = isAborted || !failures.isEmpty() ? "FAILED" : "ok";
        rows.add(new Row(name, seconds, served, failures.size(), slowestMillis, result));
    }

    // ---- the steps ----------------------------------------------------------------------------------------------

    private void fillAndBackUp() {
        assertThat(previous.name()).as("the name of the previous release").isNotEqualTo(current.name());
        cluster.nodes().forEach(node -> node.runPreviousRelease(previous.classPath()));
        cluster.start();
        awaitHealthy();
        clusterVersion = cluster.topology().getClusterVersion();
        assertThat(Release.CURRENT.problemWith("a cluster of " + previous.name(), clusterVersion))
                .isEmpty();
        cluster.nodes().forEach(node -> awaitRelease(node, previous));

        aitta(previous, "table", "create", LOAD_TABLE, "--partitions", "3", "--replicas", "3");
        aitta(previous, "table", "create", "sharded", "--partitions", "3", "--replicas", "3");
        aitta(previous, "table", "create", "ordered", "--single-partition", "--ordered-index", "--replicas", "3");
        List.of("default", "sharded", "ordered").forEach(table -> addTenant(previous, table));
        aitta(previous, "table", "create", SCRATCH_TABLE, "--single-partition", "--replicas", "3");
        oldWriterToken = createUser(previous, "old-writer", "read-write:" + SCRATCH_TABLE, "--flush");
        aitta(previous, "table", "create", OldClient.TABLE, "--partitions", "2", "--replicas", "3");
        oldClientToken = createUser(previous, "old-client", "read-write:" + OldClient.TABLE);
        List.of(Language.values()).forEach(this::startOldClient);

        load = Load.paced(cluster, LOAD_TABLE, new Random(), NODES, List.of(), rate, TIMEOUT);
        load.routeRedisClientsTo(cluster.nodes());
        load.awaitProgress();
        aitta(previous, "backup", "create", backup);
        tenantsInBackup = List.copyOf(tenants);
        fillLargeTable();
        verifyCluster(tenants);
        moves = new MoveCounts(cluster.client(TIMEOUT).admin());
    }

    private void fillLargeTable() {
        aitta(previous, "table", "create", LARGE_TABLE, "--partitions", "8", "--replicas", "3");
        awaitHealthy();
        var table = cluster.client(TIMEOUT).table(LARGE_TABLE);
        var value = new byte[256 << 10];
        for (int i = 0; i < 4 * LARGE_TABLE_MIB; i++) {
            ThreadLocalRandom.current().nextBytes(value);
            table.set("key-" + i, value).await();
        }
    }

    private OldClient startOldClient(Language language) {
        var client = new OldClient(language, previousClients, cluster, oldClientToken, directory, TIMEOUT);
        oldClients.put(language, client);
        client.awaitProgress();
        if (language == Language.JAVA) {
            assertThat(client.visibleTables()).isEqualTo("[" + OldClient.TABLE + "]");
        }
        return client;
    }

    /** Restarts one node after the other with a build. That build then writes a new table, for later steps to read. */
    private void rollTo(Build build, String newTable) {
        for (var node : cluster.nodes()) {
            load.routeRedisClientsTo(cluster.allBut(node));
            cluster.stop(node);
            load.awaitProgress();
            node.runPreviousRelease(build.classPath());
            cluster.begin(node, cluster.nodes(), build == current ? new String[] {LOAD_WINDOW} : new String[0]);
            awaitHealthy();
            awaitRelease(node, build);
            load.routeRedisClientsTo(cluster.nodes());
            transferPrimary(LOAD_TABLE, 0, node);
            verifyReplicasOn(node);
            load.awaitProgress();
            oldClients.values().forEach(OldClient::awaitProgress);
            moves.update();
            log.say("%s runs %s", node, build.name());
        }
        UpgradeData.flush(cluster.node(1), SCRATCH_TABLE, oldWriterToken);
        if (build == current) {
            oldClients.keySet().forEach(this::verifyLockIsHeld);
        }
        createTenant(build, newTable);
        verifyCluster(tenants);
    }

    private void finalizeUpgrade() {
        String prefixGrant = "read-write:" + SCRATCH_TABLE + "/own:";
        String line = "table alter " + SCRATCH_TABLE + " --default-consistency lease";
        var tooEarly = shell().runLine(line);
        log.say("aitta %s: %s", line, tooEarly.err().strip());
        assertThat(tooEarly.status())
                .as("the exit code of 'aitta %s' before the finalization", line)
                .isNotZero();
        assertThat(tooEarly.err()).contains("not finalized", "aitta upgrade status");

        log.say("%s", aitta(current, "upgrade", "finalize", "--yes").strip());
        clusterVersion = Release.CURRENT.maxVersion();
        cluster.nodes().forEach(node -> awaitRelease(node, current));
        aitta(current, line.split(" ", -1));
        createUser(current, "watcher", "monitor");
        String prefixed = createUser(current, "prefixed", prefixGrant);
        String newWriter = createUser(current, "new-writer", "read-write:" + SCRATCH_TABLE);
        for (var node : cluster.nodes()) {
            UpgradeData.verifyPrefix(node, SCRATCH_TABLE, "own:", prefixed);
            assertThatThrownBy(() -> UpgradeData.flush(node, SCRATCH_TABLE, newWriter))
                    .hasMessageContaining("NOPERM");
            UpgradeData.flush(node, SCRATCH_TABLE, oldWriterToken);
        }
        createTenant(current, "finalized");
        for (var node : cluster.nodes()) {
            transferPrimary(LOAD_TABLE, 0, node);
            verifyReplicasOn(node);
            load.awaitProgress();
        }
        verifyCluster(tenants);
    }

    /** In a table that the previous release has created and filled. Afterwards, it has the same keys as before. */
    private void useSnapshotAndLease() {
        var table = cluster.client(TIMEOUT).table("sharded");
        long keys = table.countExactly(KeyRange.all()).await().keys();
        int attached = 16;
        String lease = table.grantLease(Duration.ofHours(1)).await();
        for (int i = 0; i < attached; i++) {
            table.set("leased-" + i, "here", SetOptions.DEFAULT.attachedTo(lease))
                    .await();
        }
        assertThat(table.keepAlive(lease).await()).as("the lease is alive").isTrue();
        try (var snapshot = table.snapshot()) {
            table.revokeLease(lease).await();
            assertThat(table.countExactly(KeyRange.all()).await().keys())
                    .as("the keys after the end of the lease")
                    .isEqualTo(keys);
            assertThat(snapshot.countExactly(KeyRange.all()).await().keys())
                    .as("the keys in the snapshot")
                    .isEqualTo(keys + attached);
            assertThat(snapshot.get("string").await().orElseThrow().utf8()).isEqualTo("hello");
        }
        oldClients.values().forEach(OldClient::awaitProgress);
        verifyCluster(tenants);
    }

    /** The previous release has balanced the cluster, so at most a tenth of the replicas and of the primaries may move. */
    private void watchBalancer() {
        Await.pass(BALANCER_TIME);
        moves.update();
        // A dry run also has the moves for which the balancer would wait longer than this trial.
        var plan = cluster.client(TIMEOUT)
                .admin()
                .rebalance(RebalanceRequest.newBuilder().setDryRun(true).build());
        var partitions = cluster.topology().getPartitionsList();
        int replicas = partitions.stream().mapToInt(Partition::getReplicasCount).sum();
        log.say(
                "since the first upgrade, of %d replicas in %d partitions: %s; a rebalance would add %d moves; %s",
                replicas, partitions.size(), moves, plan.getMovesCount(), plan.getBalance());
        assertThat(plan.getBalance())
                .as("the balancer's state")
                .isNotEmpty()
                .doesNotContain("waiting for measurements");
        assertThat(moves.moves().size() + plan.getMovesCount())
                .as("moves of replicas")
                .isLessThanOrEqualTo(replicas / 10);
        assertThat(moves.transfers()).as("primary transfers").isLessThanOrEqualTo(partitions.size() / 10);
    }

    /**
     * The previous release has written these tables. From now on, reading all keys of {@code default} takes the coordinator.
     * The old Java client must learn of its table's new partitions from a topology that is filtered for its token.
     */
    private void splitTables() {
        for (String table : List.of("default", OldClient.TABLE)) {
            aitta(current, "table", "split", table, "--partitions", "4", "--wait", "--yes");
        }
        awaitHealthy();
        load.awaitProgress();
        oldClients.values().forEach(OldClient::awaitProgress);
        verifyCluster(tenants);
    }

    /** The lock goes from the old client to a client of this build, and then to an old client that has just started. */
    private void passLockOn(Language language) {
        var holder = oldClients.get(language);
        verifyLockIsHeld(language);
        holder.stop();
        log.say("the %s client of %s has held its lock for %d passes", language, previous.name(), holder.passes());
        long token;
        try (var lease = tryLock(language, TIMEOUT).orElseThrow()) {
            token = lease.token();
        }
        assertThat(token).as("the new client's fencing token").isGreaterThan(holder.fencingToken());
        var next = startOldClient(language);
        assertThat(next.fencingToken())
                .as("the next fencing token of the old %s client", language)
                .isGreaterThan(token);
        next.stop();
    }

    private void verifyLockIsHeld(Language language) {
        assertThat(tryLock(language, Duration.ofSeconds(1)))
                .as("a lock that the old %s client holds", language)
                .isEmpty();
    }

    private Optional<Lease> tryLock(Language language, Duration wait) {
        try {
            return cluster.client(TIMEOUT)
                    .table(OldClient.TABLE)
                    .mutex(language.lock())
                    .tryAcquire(wait);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    private void restoreUnderOtherNames() {
        for (var tenant : tenantsInBackup) {
            String copy = "restored-" + tenant.table();
            aitta(current, "restore", backup, "--table", tenant.table(), "--as", copy);
            awaitHealthy();
            data.verifyKeys(cluster.node(1), copy, adminToken);
        }
        load.awaitProgress();
        verifyCluster(tenants);
    }

    /** Only a restore into another cluster includes the users. */
    private void restoreEverything() {
        cluster.start();
        awaitHealthy();
        aitta(current, "restore", backup, "--with-users");
        awaitHealthy();
        verifyCluster(tenantsInBackup);
        UpgradeData.flush(cluster.node(1), SCRATCH_TABLE, oldWriterToken);
    }

    // ---- the data -----------------------------------------------------------------------------------------------

    private void createTenant(Build build, String table) {
        aitta(build, "table", "create", table, "--single-partition", "--replicas", "3");
        addTenant(build, table);
    }

    /** Creates the user of an existing table, who then fills the table. */
    private void addTenant(Build build, String table) {
        String token = createUser(build, UpgradeData.userOf(table), "read-write:" + table);
        tenants.add(data.fill(cluster.node(1), table, token));
    }

    /** Returns the user's token, which all nodes then know. */
    private String createUser(Build build, String name, String... options) {
        String token = aitta(build, ObjectArrays.concat(new String[] {"user", "create", name}, options, String.class))
                .strip();
        awaitHealthy();
        return token;
    }

    /** Makes a node the primary of its replicas of the tenants' tables, so that the reads come from that node's own store. */
    private void verifyReplicasOn(ClusterNode node) {
        for (var tenant : tenants) {
            int partitions = cluster.partitionsOf(tenant.table());
            for (int partition = 0; partition < partitions; partition++) {
                transferPrimary(tenant.table(), partition, node);
            }
            data.verify(node, tenant);
        }
    }

    private void verifyCluster(List<Tenant> expected) {
        for (var node : cluster.nodes()) {
            // A node that cannot read its files gets the data from its peers, which would hide an incompatible format.
            assertThat(node.log().lines().filter(line -> line.contains("It will be rebuilt")))
                    .as("reports of corrupt data in the log of %s", node)
                    .isEmpty();
            expected.forEach(tenant -> data.verify(node, tenant));
        }
        assertThat(cluster.restarts()).as("restarts of nodes by themselves").isZero();
        AdminCommands.awaitEqualReplicas(shell(), TIMEOUT);
    }

    // ---- the cluster --------------------------------------------------------------------------------------------

    /** A cluster with authentication, which users need. It is not started yet. */
    private Cluster newCluster(String name) {
        String authentication = "aitta.security.token-file=" + directory.resolve("tokens");
        var plan = Cluster.Plan.forked(NODES).withHeap("512m").with(authentication);
        var created = new Cluster(plan, directory.resolve(name + "-data"), directory.resolve(name + "-logs"));
        created.allowDelay(TIMEOUT);
        created.authenticateWith(adminToken);
        return created;
    }

    /** Returns when any one node may be stopped, and all nodes know the newest tables and users. */
    private void awaitHealthy() {
        cluster.awaitWhole();
        aitta(current, "wait-healthy");
    }

    /** Waits until a node reports that it runs this build, at the expected cluster version. */
    private void awaitRelease(ClusterNode node, Build build) {
        String what = node + " runs " + build.name() + " at cluster version " + clusterVersion;
        Await.until(
                what,
                TIMEOUT,
                () -> cluster.topologyOf(node).stream()
                        .filter(topology -> topology.getClusterVersion() == clusterVersion)
                        .flatMap(topology -> topology.getNodesList().stream())
                        .filter(entry -> entry.getId().equals(node.id))
                        .anyMatch(entry -> entry.getRelease().equals(build.name())));
    }

    /**
     * Does nothing if the node has no replica of the partition. Retries, because the orchestrator may be transferring the
     * same primary after a restart.
     */
    private void transferPrimary(String table, int partition, ClusterNode node) {
        var error = new AtomicReference<String>();
        Await.until(() -> node + " is the primary of " + table + "/" + partition + ": " + error, TIMEOUT, () -> {
            if (cluster.topology().getPartitionsList().stream()
                    .filter(one -> one.getTable().equals(table) && one.getPartition() == partition)
                    .flatMap(one -> one.getReplicasList().stream())
                    .noneMatch(replica -> replica.getNode().equals(node.id))) {
                return true;
            }
            var result = shell().run("transfer-primary", table, Integer.toString(partition), node.id);
            error.set(result.err());
            return result.status() == 0;
        });
    }

    /** Runs the command line of a build as the administrator, and returns its output. Fails unless it succeeds. */
    private String aitta(Build build, String... arguments) {
        var words = new ArrayList<>(List.of("--timeout", TIMEOUT.toSeconds() + "s"));
        words.addAll(List.of(arguments));
        Shell.Result result = build.classPath()
                .map(classPath -> runProcess(classPath, words))
                .orElseGet(() -> shell().run(words.toArray(String[]::new)));
        assertThat(result.status())
                .as("aitta %s of %s: %s%s", List.of(arguments), build.name(), result.out(), result.err())
                .isZero();
        return result.out();
    }

    private Shell.Result runProcess(String classPath, List<String> words) {
        var command = Program.command(classPath);
        command.addAll(words);
        try (var program = Program.of(directory, command, environment())) {
            var result = program.feed("").result(TIMEOUT);
            return new Shell.Result(result.status(), result.outBytes(), result.err());
        }
    }

    /** The command line of this build, which runs in this process. */
    private Shell shell() {
        return new Shell(cluster.endpoints()).withEnvironment(environment());
    }

    private Map<String, String> environment() {
        return Map.of("AITTA_ENDPOINTS", cluster.endpoints(), "AITTA_TOKEN_FILE", adminTokenFile.toString());
    }
}
