package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;

import com.google.common.collect.ImmutableMap;
import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.platform.config.Directories;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.port.SplitRedis;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Installs the programs of {@code examples/} as a reader would, runs them on a real cluster and checks their output. They
 * run as copies in {@code target/examples}, so the source tree does not change. If their language is not installed, or
 * their libraries cannot be downloaded, they are skipped and the reason is printed.
 */
@Tag("packaging")
@Timeout(480)
class ExamplesIT {
    private static final Path HOME = Path.of("target", "examples").toAbsolutePath();
    private static final Pattern NO_NETWORK = Pattern.compile(
            "ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|ERR_SOCKET_TIMEOUT");

    /** The interpreter that sees Debian's python3-celery. */
    private static final String DEBIAN_PYTHON = "/usr/bin/python3";

    /** The projects that {@link #installedByNpm} has installed in this run. */
    private static final Set<Path> INSTALLED = new HashSet<>();

    @TempDir
    static Path dir;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void bullMqLosesNoJobWhilePrimariesAreKilled() throws IOException {
        var example = installedByNpm(Path.of("examples", "bullmq"));
        var command =
                new ArrayList<>(List.of("node", example.resolve("failover.js").toString()));
        command.addAll(Program.command());

        var result = run(command.toArray(String[]::new));

        stage.say("%s", result.out());
        assertThat(result.status()).as(result.err()).isZero();
        assertThat(result.out().lines())
                .filteredOn(line -> line.startsWith("kill -9 of the primary"))
                .hasSize(2);
        assertThat(result.lastLine()).startsWith("10000 accepted, 10000 completed, 0 lost");
    }

    @Test
    void redisLibrariesWorkThroughDifferentNodes() throws IOException {
        runRedisLibraries(stage.shared(Cluster.Plan.forked(3)));
    }

    /**
     * Each program gets the Redis addresses of two nodes, for its producer and its workers. It produces numbered jobs until
     * its standard input ends, prints "ran NUMBER" for each run of a job, and finally "accepted COUNT".
     */
    @Test
    @Timeout(900)
    void jobQueuesWithoutHashTagsRunEachJobOnceWhileTheirDatabaseIsSplit() throws IOException {
        needs("ruby", "-e", "require 'sidekiq'");
        needs(DEBIAN_PYTHON, "-c", "import celery, redis");
        var modules = installedByNpm(Path.of("examples", "bullmq")).resolve("node_modules");
        var cluster = stage.cluster(Cluster.Plan.forked(3));
        cluster.start();
        var environment = Map.of("NODE_PATH", modules.toString());
        try (var bullMq = jobQueue(cluster, "node", "bullmq.cjs", environment);
                var sidekiq = jobQueue(cluster, "ruby", "sidekiq_jobs.rb", environment);
                var celery = jobQueue(cluster, DEBIAN_PYTHON, "celery_jobs.py", environment)) {
            var programs = ImmutableMap.of("BullMQ", bullMq, "Sidekiq", sidekiq, "Celery", celery);
            programs.forEach(this::awaitMoreJobs);
            SplitRedis.split(cluster.client(Duration.ofSeconds(30)), "default");
            programs.forEach(this::awaitMoreJobs);
            programs.values().forEach(program -> program.feed(""));
            programs.forEach((name, program) -> assertEachJobRanOnce(name, program.result()));
        }
        var bulk = List.of(
                "node",
                "src/test/resources/job-queues/bullmq-bulk.cjs",
                cluster.node(1).host() + ":" + cluster.node(1).ports().redis(),
                System.getProperty("aitta.bullmq.jobs", "1000"));
        try (var program = Program.of(dir, bulk, environment)) {
            Await.until(program::output, Duration.ofMinutes(10), () -> !program.isAlive());
            stage.say("%s", program.output());
            assertThat(program.result().status()).as(program.errors()).isZero();
        }
        runRedisLibraries(cluster);
        try (var redis = new RespClient(cluster.node(3).redisAddress())) {
            assertThat(redis.call("INFO")).asString().contains("redis_mode:standalone", "cluster_enabled:0");
            assertThat(redis.call("SENTINEL", "get-master-addr-by-name", "default"))
                    .isInstanceOf(List.class);
            assertThat(redis.call("SELECT", "1")).isEqualTo("OK");
            assertThat(redis.call("DBSIZE")).hasToString("0");
        }
    }

    @Test
    void bullMqAndSidekiqShareADatabaseWithTheGrantsOfTheGuide() throws IOException {
        needs("ruby", "-e", "require 'sidekiq'");
        var modules = installedByNpm(Path.of("examples", "bullmq")).resolve("node_modules");
        String admin = Tokens.create();
        var tokens = Files.write(dir.resolve("tokens"), List.of(TokenFile.line("ops", admin, Grant.parse("admin"))));
        var cluster = stage.cluster(Cluster.Plan.of(2).with("aitta.security.token-file=" + tokens));
        cluster.authenticateWith(admin);
        cluster.start();
        var client = cluster.client(Duration.ofSeconds(30));
        var ofBullMq = Map.of("NODE_PATH", modules.toString(), "AITTA_TOKEN", createUserOfGuide(cluster, "bullmq"));
        var ofSidekiq = Map.of("DYNO", "sidekiq-1", "AITTA_TOKEN", createUserOfGuide(cluster, "sidekiq"));
        try (var bullMq = jobQueue(cluster, "node", "bullmq.cjs", ofBullMq);
                var sidekiq = jobQueue(cluster, "ruby", "sidekiq_jobs.rb", ofSidekiq)) {
            var programs = ImmutableMap.of("BullMQ", bullMq, "Sidekiq", sidekiq);
            programs.forEach(this::awaitMoreJobs);
            SplitRedis.split(client, "default");
            programs.forEach(this::awaitMoreJobs);
            programs.values().forEach(program -> program.feed(""));
            programs.forEach((name, program) -> assertEachJobRanOnce(name, program.result()));
        }
        try (var redis = new RespClient(cluster.node(1).redisAddress())) {
            redis.call("AUTH", ofSidekiq.get("AITTA_TOKEN"));
            assertThat(redis.call("INFO", "errorstats")).asString().doesNotContain("NOPERM");
            assertThat(redis.call("KEYS", "*")).asString().contains("queues").doesNotContain("bull:");
            assertThat(redis.call("GET", "bull:mail:id")).asString().startsWith("-NOPERM");
        }
    }

    /** Creates a user with the grants that the security guide gives it, and returns its token once all nodes accept it. */
    private static String createUserOfGuide(Cluster cluster, String name) throws IOException {
        var command = Pattern.compile("aitta user create " + name + " (\\S+)")
                .matcher(Files.readString(Path.of("docs", "operating", "security.md")));
        assertThat(command.find()).as("the guide creates " + name).isTrue();
        String token = Tokens.create();
        cluster.client(Duration.ofSeconds(30))
                .admin()
                .createUser(CreateUserRequest.newBuilder()
                        .setName(name)
                        .addGrants(command.group(1))
                        .setTokenHash(Tokens.hashed(token))
                        .build());
        for (var node : List.of(cluster.node(1), cluster.node(2))) {
            try (var redis = new RespClient(node.redisAddress())) {
                Await.until(name + " is known", Duration.ofSeconds(30), () -> "OK".equals(redis.call("AUTH", token)));
            }
        }
        return token;
    }

    private static Program jobQueue(Cluster cluster, String language, String file, Map<String, String> environment) {
        var command = new ArrayList<>(List.of(
                language,
                Path.of("src", "test", "resources", "job-queues", file).toString()));
        Stream.of(cluster.node(1), cluster.node(2))
                .forEach(node -> command.add(node.host() + ":" + node.ports().redis()));
        return Program.of(dir, command, environment);
    }

    /** Fails if the queue stalls. On a busy machine, Celery may need minutes for these jobs in a split database. */
    private void awaitMoreJobs(String name, Program program) {
        long target = jobsThatRan(program.output()).count() + 100;
        for (long count = target - 90; count <= target; count += 10) {
            long next = count;
            Await.until(
                    () -> name + " runs job " + next + ": " + program.errors(),
                    Duration.ofMinutes(2),
                    () -> !program.isAlive() || jobsThatRan(program.output()).count() >= next);
        }
        assertThat(program.isAlive()).as(program.errors()).isTrue();
        stage.say("%s has run %d jobs", name, target);
    }

    private static Stream<String> jobsThatRan(String output) {
        return output.lines().filter(line -> line.startsWith("ran "));
    }

    private void assertEachJobRanOnce(String name, Program.Result result) {
        assertThat(result.status()).as(result.err()).isZero();
        assertThat(result.err()).as(name).doesNotContainIgnoringCase("error");
        int accepted = Integer.parseInt(result.lastLine().substring("accepted ".length()));
        assertThat(jobsThatRan(result.out()))
                .as(name)
                .containsExactlyInAnyOrderElementsOf(IntStream.range(0, accepted)
                        .mapToObj(job -> "ran " + job)
                        .toList());
        stage.say("%s has run each of %d jobs once", name, accepted);
    }

    private static void runRedisLibraries(Cluster cluster) throws IOException {
        var clients = installedByNpm(Path.of("src", "test", "resources", "redis-client"));
        var command =
                new ArrayList<>(List.of("node", clients.resolve("libraries.js").toString()));
        cluster.nodes()
                .forEach(node -> command.add(node.host() + ":" + node.ports().redis()));

        assertPrinted(run(command.toArray(String[]::new)), List.of("redlock", "rate-limiter-flexible", "bee-queue"));
    }

    /** Each program writes and then searches in rounds, and exits with 1 if a result is wrong: see rounds.js. */
    @Test
    void redisOmAndLangGraphFindEveryWriteWhileThePrimaryIsKilled() throws IOException {
        var libraries = installedByNpm(Path.of("src", "test", "resources", "json-libraries"));
        var cluster = stage.cluster(Cluster.Plan.forked(3)).start();
        var primary = cluster.primaryOfTable("default");
        var survivor = cluster.allBut(primary).get(0);
        String url = "redis://" + survivor.host() + ":" + survivor.ports().redis();
        try (var om = Program.of(dir, List.of("node", libraries + "/redis-om.js", url), Map.of());
                var graph = Program.of(dir, List.of("node", libraries + "/langgraph.js", url), Map.of())) {
            var programs = List.of(om, graph);
            programs.forEach(ExamplesIT::awaitMoreRounds);
            cluster.kill(primary);
            programs.forEach(ExamplesIT::awaitMoreRounds);
            for (var program : programs) {
                var result = program.feed("").result();
                assertThat(result.status()).as(result.err()).isZero();
            }
        }
        List<String> vitest = List.of(
                "node",
                libraries + "/node_modules/vitest/vitest.mjs",
                "run",
                "--globals",
                "--root",
                libraries.toString(),
                "--testTimeout=60000",
                "--hookTimeout=60000");
        try (var suite = Program.of(dir, vitest, Map.of("REDIS_URL", url, "NO_COLOR", "1"))) {
            var result = suite.feed("").result(Duration.ofMinutes(6));
            assertThat(result.status()).as(result.out() + result.err()).isZero();
            assertThat(result.out()).containsPattern("Tests +\\d{3} passed");
        }
    }

    private static void awaitMoreRounds(Program program) {
        long target = program.output().lines().count() + 10;
        Await.until(
                () -> "the program completes more rounds: " + program.errors(),
                Duration.ofMinutes(2),
                () -> !program.isAlive() || program.output().lines().count() >= target);
        assertThat(program.isAlive()).as(program.errors()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "client/node",
                "examples/bullmq",
                "src/test/resources/json-libraries",
                "src/test/resources/redis-client"
            })
    void lockFilesNameNoRegistry(String directory) throws IOException {
        assertThat(Files.readString(Path.of(directory, "package-lock.json")))
                .contains("\"integrity\"")
                .doesNotContain("\"resolved\"", "://registry");
    }

    private static void assertPrinted(Program.Result result, List<String> beginnings) {
        assertThat(result.status()).as(result.err()).isZero();
        assertThat(result.out().lines().toList())
                .zipSatisfy(beginnings, (line, beginning) -> assertThat(line).startsWith(beginning));
    }

    // ---- installing and running ----------------------------------------------------------------------------------

    private static Path installedByNpm(Path source) throws IOException {
        if (INSTALLED.contains(source)) {
            return HOME.resolve(source);
        }
        needs("node", "--version");
        needs("npm", "--version");
        var copy = copy(source);
        install("npm", "--prefix", copy.toString(), "ci", "--no-audit", "--no-fund", "--fetch-retries=1");
        INSTALLED.add(source);
        return copy;
    }

    /** Copies the files of a project directory, without its subdirectories, to the same path below {@link #HOME}. */
    private static Path copy(Path source) throws IOException {
        var copy = HOME.resolve(source);
        Directories.delete(copy);
        Files.createDirectories(copy);
        try (var files = Files.newDirectoryStream(source, Files::isRegularFile)) {
            for (var file : files) {
                Files.copy(file, copy.resolve(file.getFileName()));
            }
        }
        return copy;
    }

    /** Skips the test if this command cannot be run. */
    private static void needs(String... command) {
        Prerequisites.require(
                (Files.isExecutable(Path.of(command[0]))
                                || Programs.find(command[0]).isPresent())
                        && run(command).status() == 0,
                "'" + String.join(" ", command) + "' to work");
    }

    /** Runs an installation; skips the test if it fails because of the network. */
    private static void install(String... command) {
        var result = run(command);
        if (result.status() != 0) {
            var said = result.out() + result.err();
            said.lines()
                    .filter(NO_NETWORK.asPredicate())
                    .findFirst()
                    .ifPresent(line -> skip("what it needs cannot be had: " + line));
            fail(String.join(" ", command) + " exits with " + result.status() + ": " + said);
        }
    }

    /** Prints the reason, because Maven's output does not show why a test was aborted. */
    private static void skip(String reason) {
        System.out.println("ExamplesIT: skipped, for " + reason);
        abort(reason);
    }

    private static Program.Result run(String... command) {
        try (var program = Program.of(dir, List.of(command), Map.of())) {
            return program.feed("").result(Duration.ofMinutes(6));
        }
    }
}
