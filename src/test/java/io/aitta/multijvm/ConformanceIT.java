package io.aitta.multijvm;

import static io.aitta.multijvm.EmptyProject.found;
import static io.aitta.multijvm.EmptyProject.snippet;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaTable;
import io.aitta.client.ApiCoverage;
import io.aitta.client.Endpoint;
import io.aitta.client.KeyRange;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.redis.port.SplitRedis;
import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the service of docs/building/clients.md in all languages at once, and examples/filesystem beside it, on one cluster
 * and through the same faults. The programs are taken from the documentation, and the packages are installed from the files
 * that a release has. The services' output is kept in {@code target/multijvm/conformance}.
 */
@Tag("packaging")
@Timeout(600)
class ConformanceIT {
    private static final Path GUIDE = Path.of("docs/building/clients.md");
    private static final Path METADATA_GUIDE = Path.of("docs/building/metadata.md");
    private static final Path PYTHON_PAGE = Path.of("client/python/README.md");
    private static final Path NODE_PAGE = Path.of("client/node/README.md");
    private static final Path GO_PAGE = Path.of("examples/go/README.md");
    private static final Path PROGRAMS = Path.of("src/test/resources/conformance");
    private static final Path FILE_SYSTEM = Path.of("examples/filesystem/filesystem.py");
    private static final Path ETCD_COPY = Path.of("examples/etcd/copy_etcd.py");
    private static final Pattern REPORT = Pattern.compile("(?m)^total (\\d+) at (\\d+) in term (\\d+)\\n");
    private static final Duration LIMIT = Duration.ofMinutes(2);

    /** Each service counts visits to pages of its own. Several pages spread its writes over the partitions. */
    private static final int PAGES = 4;

    /** Their watches may deliver a change twice. The packages drop such changes. */
    private static final List<String> AT_LEAST_ONCE = List.of("java", "go");

    private record Report(String service, long total, long time, long term) {}

    @TempDir
    static Path dir;

    private static ClientPackages packages;

    @RegisterExtension
    static final AittaExtension plain = AittaExtension.inProcess();

    @RegisterExtension
    final Stage stage = new Stage();

    private final Map<String, Program> services = new LinkedHashMap<>();

    private Program tour;

    /** Changes the example's file system, and checks that each snapshot is a tree that agrees with its index. */
    private Program fileSystem;

    /** How often each service was told of a visit to each of its pages. */
    private int visits;

    @BeforeAll
    static void install() throws IOException {
        packages = ClientPackages.installIn(dir, snippet(GO_PAGE, "sh"));
        // Node.js finds the package only for a program in the project's directory.
        try (var programs = Files.list(PROGRAMS)) {
            for (Path program : programs.filter(Files::isRegularFile).toList()) {
                Files.copy(program, dir.resolve(program.getFileName()));
            }
        }
        for (Path file : List.of(FILE_SYSTEM, ETCD_COPY, METADATA_GUIDE)) {
            Files.copy(file, dir.resolve(file.getFileName()));
        }
    }

    @AfterEach
    void stopServices() throws IOException {
        services.values().forEach(Program::close);
        Stream.of(tour, fileSystem).filter(Objects::nonNull).forEach(Program::close);
        var logs = Files.createDirectories(Path.of("target", "multijvm", "conformance"));
        for (var service : services.entrySet()) {
            Program program = service.getValue();
            Files.writeString(logs.resolve(service.getKey() + ".log"), program.output() + program.errors());
        }
    }

    @Test
    void theServiceIsExactInEachLanguageWhileNodesAreKilledAndFrozen() throws Exception {
        var cluster = stage.cluster(Cluster.Plan.forked(3).with("aitta.table.default-partitions=6"))
                .start();
        startServices(cluster);
        // A service campaigns after its watch is established.
        awaitEach("leads", output -> REPORT.matcher(output).find());

        startTour(cluster.endpoints());
        startFileSystem(cluster);

        // Each node fails once, so each watch breaks at least once.
        visitUntilAllHaveCaughtUp("all nodes run");
        SplitRedis.split(cluster.client(LIMIT), "files");
        awaitMoreSnapshots();
        cluster.kill(cluster.node(1));
        visitUntilAllHaveCaughtUp("n1 is killed");
        cluster.restart(cluster.node(1));
        cluster.awaitWhole();
        visitUntilAllHaveCaughtUp("n1 is back");
        cluster.node(2).pause();
        visitUntilAllHaveCaughtUp("n2 is frozen");
        // The node now reads the writes that were sent to it, and that other nodes have applied since.
        cluster.node(2).resume();
        cluster.awaitWhole();
        visitUntilAllHaveCaughtUp("n2 has resumed");
        cluster.kill(cluster.node(3));
        visitUntilAllHaveCaughtUp("n3 is killed");

        var last = lastChanges();
        awaitEach("sees the last visits", output -> last.stream().allMatch(output::contains));
        var table = cluster.client(LIMIT, cluster.allBut(cluster.node(3))).table("default");
        for (String key : keys()) {
            assertThat(table.get(key).await().orElseThrow().utf8()).as(key).isEqualTo("" + visits);
        }
        services.forEach(this::assertCompleteWatch);
        String total = "total " + visits * keys().size() + " ";
        awaitEach("reports the " + total, output -> output.contains(total));
        assertOneLeaderAtATime();
        assertTourCountsOn();
        assertGoMirrorsItsMembers(table);
        var files = fileSystem.feed("").result();
        assertThat(files.status()).as(files.err()).isZero();
        stage.say("%d valid snapshots; %s", files.out().lines().count() - 1, files.lastLine());
    }

    @Test
    void eachPackageHasSnapshotsRangesTransactionsAndLeases() {
        for (String program : List.of("metadata.py", "metadata.js")) {
            run(Map.of(), command(program, plainNode().toString()));
        }
        assertThat(run(Map.of(), command("filesystem.py", plainNode().toString())))
                .isEqualTo("ann bob | notes ann | ann notes\n");
    }

    @Test
    void theExampleCopiesALiveEtcd() {
        Prerequisites.require(Programs.find("etcd").isPresent(), "etcd (conda-forge: etcd)");
        run(Map.of(), command("etcd_migration.py", plainNode().toString()));
    }

    @Test
    void theServiceHasAtMostThirtyLines() throws IOException {
        for (String language : List.of("java", "python", "js")) {
            assertThat(snippet(GUIDE, language).lines()).as(language).hasSizeLessThanOrEqualTo(30);
        }
    }

    @Test
    void eachFeatureOfThePackagesWorksWithTlsAndTokens() throws IOException {
        var ca = new TestCa(dir.resolve("ca"), "n1=127.0.0.1,localhost,aitta.test");
        var clients = TestCa.forClients(dir.resolve("clients")).client("app", "CN=app");
        String writer = Tokens.create();
        String reader = Tokens.create();
        var tokens = Files.write(
                dir.resolve("tokens"),
                List.of(
                        TokenFile.line("writer", writer, Grant.parse("admin")),
                        TokenFile.line("reader", reader, Grant.parse("read-only:default"))));
        var node = new ClusterNode("n1", "127.0.0.1", dir.resolve("n1"), dir.resolve("n1.log"));
        try {
            node.begin(
                    Optional.empty(),
                    List.of(node.clusterAddress()),
                    List.of(
                            "aitta.meta.replicas=1",
                            "aitta.table.default-partitions=2",
                            "aitta.security.token-file=" + tokens,
                            "aitta.security.tls.client-authorities=" + clients.authority(),
                            "aitta.security.tls.certificate=" + ca.certificate("n1"),
                            "aitta.security.tls.key=" + ca.key("n1")));
            try (var client = AittaClient.builder()
                    .endpoints(List.of(node.endpoint()))
                    .tls(ca.authority())
                    .token(writer)
                    .build()) {
                Await.until(
                        "the node serves",
                        Cluster.READY_LIMIT,
                        () -> client.table("default")
                                .multiSet(Map.of("a", "", "b", ""))
                                .handle((outcomes, failure) -> failure == null)
                                .join());
                client.admin()
                        .createUser(CreateUserRequest.newBuilder()
                                .setName("app")
                                .addGrants("read-only")
                                .setCertificate("CN=app")
                                .build());
            }
            var environment = Map.of(
                    "CERT",
                    clients.certificate("app").toString(),
                    "KEY",
                    clients.key("app").toString(),
                    "PORT",
                    "" + node.ports().grpc(),
                    "CA",
                    ca.authority().toString(),
                    "WRITER",
                    writer,
                    "READER",
                    reader);
            for (String program : List.of("features.py", "runtimes.py", "features.js", "strictness.js", "bundles.js")) {
                run(environment, command(program));
            }
        } finally {
            node.close();
        }
    }

    @Test
    void eachPackageSendsEachCallAndField() {
        for (String program : List.of("every_call.py", "every-call.js")) {
            try (var coverage = new ApiCoverage(plainNode())) {
                run(Map.of(), command(program, coverage.endpoint()));
                coverage.assertComplete(program, ApiCoverage.OMITTED_BY_PACKAGES);
            }
        }
    }

    /** The programs of the packages start mock nodes, which they can replace within seconds. */
    @Test
    void eachClientFollowsNodesAndNamesAndHonoursProxySettings() {
        run(Map.of(), command("following.py"));
        run(Map.of(), command("following.js"));
        var java = java(dir.resolve("Following.java").toString());
        java.add(1, "-Djdk.net.hosts.file=" + dir.resolve("hosts"));
        java.add("" + plainNode().port());
        run(Map.of(), java.toArray(String[]::new));
    }

    @Test
    void theExamplesInThePackagesPagesRun() throws IOException {
        String python = snippet(PYTHON_PAGE, "python")
                .replace("127.0.0.1:7400", plainNode().toString());
        assertThat(run(Map.of(), packages.python(), write("example.py", python)))
                .isEqualTo("True b'30'\n1\nNOT_A_NUMBER\n");
        String js =
                snippet(NODE_PAGE, "js").replace("127.0.0.1:7400", plainNode().toString());
        assertThat(run(Map.of(), "node", write("example.js", js))).isEqualTo("true 30\n1\nNOT_A_NUMBER\n");
        String guide = snippet(METADATA_GUIDE, "python")
                .replace("127.0.0.1:7400", plainNode().toString());
        assertThat(run(Map.of(), packages.python(), write("guide.py", guide)))
                .isEqualTo("[b'files/tmp', b'files/home']\n1\n");
    }

    /** The clients are given only n1, which is killed later, so they must learn the other nodes. Plain stubs cannot. */
    private void startServices(Cluster cluster) throws IOException {
        var java = java(write("Visits.java", snippet(GUIDE, "java")));
        String asyncio = found("(?s)```python\\R(import asyncio.*?)```", PYTHON_PAGE);
        var commands = Map.of(
                "java", java,
                "python", List.of(packages.python(), write("visits.py", snippet(GUIDE, "python"))),
                "asyncio", List.of(packages.python(), write("visits_aio.py", asyncio)),
                "node", List.of("node", write("visits.js", snippet(GUIDE, "js"))),
                "go", List.of(packages.goService(), "src/main/proto/aitta/v1/service-config.json"));
        commands.forEach((name, program) -> {
            var command = new ArrayList<>(program);
            command.add(
                    name.equals("go")
                            ? cluster.endpoints()
                            : cluster.node(1).endpoint().toString());
            command.add(name);
            services.put(name, Program.of(dir, command, Map.of()));
        });
    }

    /** Starts the README's program. Here it runs until it is stopped, and its table is the one that the services use. */
    private void startTour(String endpoints) throws IOException {
        String program = snippet(Path.of("README.md"), "python")
                .replaceAll("127\\.0\\.0\\.1:[^\"]+", endpoints)
                .replace("\"shop\"", "\"default\"")
                .replaceAll("range\\(\\d+\\)", "range(10**6)");
        tour = Program.of(dir, List.of(packages.python(), write("tour.py", program)), Map.of());
        awaitTourBeyond(0);
    }

    private void startFileSystem(Cluster cluster) {
        cluster.client(LIMIT)
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("files")
                        .setPartitions(1)
                        .build());
        fileSystem = Program.of(dir, List.of(command("filesystem_load.py", cluster.endpoints(), "files")), Map.of());
    }

    private void assertGoMirrorsItsMembers(AittaTable table) {
        table.set("members:other", "").await();
        awaitGoMembers("[go other]");
        table.deleteRange(KeyRange.ofPrefix("members:o")).await();
        table.set("members:later", "").await();
        awaitGoMembers("[go later]");
    }

    private void awaitGoMembers(String end) {
        Await.until("the members end with " + end, LIMIT, () -> lastGoMembers().endsWith(end));
    }

    private String lastGoMembers() {
        var go = services.get("go");
        assertNoError("go", go);
        return go.output().lines().filter(line -> line.startsWith("members ")).reduce("", (earlier, later) -> later);
    }

    private void awaitMoreSnapshots() {
        long target = fileSystem.output().lines().count() + 5;
        Await.until("more snapshots of the file system are checked", LIMIT, () -> {
            assertNoError("the file system", fileSystem);
            return fileSystem.output().lines().count() >= target;
        });
    }

    private void assertTourCountsOn() {
        awaitTourBeyond(tour.output().lines().count());
        // The last line may be incomplete.
        String output = tour.output();
        var counts = output.substring(0, output.lastIndexOf('\n')).lines().toList();
        assertThat(counts)
                .containsExactlyElementsOf(IntStream.rangeClosed(1, counts.size())
                        .mapToObj(Integer::toString)
                        .toList());
    }

    private void awaitTourBeyond(long lines) {
        Await.until("the README's program prints another change", LIMIT, () -> {
            assertNoError("the README's program", tour);
            return tour.output().lines().count() > lines;
        });
    }

    /** Tells all services of more visits, and waits until each watch has shown them all. Then visits are left in flight. */
    private void visitUntilAllHaveCaughtUp(String state) throws InterruptedException {
        for (int i = 0; i < 10; i++) {
            visit();
            TimeUnit.MILLISECONDS.sleep(50);
        }
        var last = lastChanges();
        awaitEach(
                "sees visit " + visits + " while " + state,
                output -> last.stream().allMatch(output::contains));
        awaitMoreSnapshots();
        stage.say("all services work while %s", state);
        // The next fault meets these writes, and events for which the watches have no token yet.
        IntStream.range(0, 10).forEach(i -> visit());
        var first = keys().get(0) + " " + (visits - 8) + "\n";
        awaitEach("sees more visits", output -> output.contains(first));
    }

    private void visit() {
        visits++;
        services.forEach((name, program) -> IntStream.range(0, PAGES).forEach(page -> program.type(name + page)));
    }

    private List<String> lastChanges() {
        return keys().stream().map(key -> key + " " + visits + "\n").toList();
    }

    private List<String> keys() {
        return services.keySet().stream()
                .flatMap(name -> IntStream.range(0, PAGES).mapToObj(page -> "visits:" + name + page))
                .toList();
    }

    /** Fails at once if any service has had an error. */
    private void awaitEach(String what, Predicate<String> isInOutput) {
        services.forEach((name, program) -> Await.until(name + " " + what, LIMIT, () -> {
            services.forEach(ConformanceIT::assertNoError);
            return isInOutput.test(program.output());
        }));
    }

    private static void assertNoError(String name, Program program) {
        assertThat(program.isAlive()).as("%s runs: %s", name, program.errors()).isTrue();
        assertThat(program.errors()).as(name).doesNotContain("Traceback", "Exception in thread");
    }

    private void assertCompleteWatch(String name, Program program) {
        var lines = program.output().lines().toList();
        for (String key : keys()) {
            Stream<String> changes = lines.stream().filter(line -> line.startsWith(key + " "));
            assertThat(AT_LEAST_ONCE.contains(name) ? changes.distinct() : changes)
                    .as("the watch of " + name)
                    .containsExactlyElementsOf(IntStream.rangeClosed(1, visits)
                            .mapToObj(count -> key + " " + count)
                            .toList());
        }
    }

    /** A service takes the time of a report before it checks its lease, so the service was the leader at that time. */
    private void assertOneLeaderAtATime() {
        var reports = new ArrayList<Report>();
        services.forEach((name, program) -> REPORT.matcher(program.output())
                .results()
                .forEach(line -> reports.add(new Report(
                        name,
                        Long.parseLong(line.group(1)),
                        Long.parseLong(line.group(2)),
                        Long.parseLong(line.group(3))))));
        reports.sort(Comparator.comparingLong(Report::time));
        for (int i = 1; i < reports.size(); i++) {
            var earlier = reports.get(i - 1);
            var later = reports.get(i);
            long lowestTerm = earlier.term() + (earlier.service().equals(later.service()) ? 0 : 1);
            assertThat(later.term()).as("%s follows %s", later, earlier).isGreaterThanOrEqualTo(lowestTerm);
            assertThat(later.total()).as("%s follows %s", later, earlier).isGreaterThanOrEqualTo(earlier.total());
        }
        stage.say(
                "%d reports, in %d terms",
                reports.size(), reports.stream().map(Report::term).distinct().count());
    }

    /** The command that runs a Java source file. */
    private static List<String> java(String source) {
        var command = Program.command();
        command.set(command.size() - 1, source);
        return command;
    }

    /** The command that runs one of the {@link #PROGRAMS} in Python or JavaScript. */
    private static String[] command(String program, String... arguments) {
        String interpreter = program.endsWith(".py") ? packages.python() : "node";
        return Stream.concat(Stream.of(interpreter, dir.resolve(program).toString()), Stream.of(arguments))
                .toArray(String[]::new);
    }

    /** Empties the table "default" of the node without TLS, and returns its address. */
    private static Endpoint plainNode() {
        plain.client().table("default").flush().await();
        return plain.endpoint();
    }

    private static String write(String name, String content) throws IOException {
        return Files.writeString(dir.resolve(name), content).toString();
    }

    private static String run(Map<String, String> environment, String... command) {
        try (var program = Program.of(dir, List.of(command), environment)) {
            var result = program.feed("").result();
            assertThat(result.status()).as(result.out() + result.err()).isZero();
            return result.out();
        }
    }
}
