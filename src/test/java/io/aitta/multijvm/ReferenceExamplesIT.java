package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.multijvm.Transcript.Example;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.tools.cli.Shell;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the examples in the references of the command line, HTTP and gRPC, and checks their output: see {@link
 * Transcript}. Rejections and rare operations are not on the pages, but in src/test/resources/reference.
 *
 * <p>The pages share three nodes without authentication. A block with the directive "start n4" gets a fourth node, which
 * its examples must remove. A block with "protected" runs on a single node with TLS and tokens.
 */
@Timeout(480)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ReferenceExamplesIT {
    private static final Path PAGES = Path.of("docs", "reference");
    private static final Path CASES = Path.of("src", "test", "resources", "reference");
    private static final Pattern SERVED =
            Pattern.compile("aitta_request_duration_seconds_count\\{operation=\"(\\w+)\".*} [1-9]");
    private static final Pattern ASSIGNMENT = Pattern.compile("([A-Z]+)=\\$\\((.*)\\)");
    /** The methods of Kv that the command line needs no example for: other commands or the client library use them, or they need two users. */
    private static final Set<String> INDIRECT = Set.of("SetFields", "GetTime", "EndLease");

    /** The working directory of the examples. */
    @TempDir
    private static Path dir;

    private static ClusterNode protectedNode;

    @RegisterExtension
    private final Stage stage = new Stage();

    private final SoftAssertions softly = new SoftAssertions();
    /** The shell variables that the examples of the command line have set. */
    private final Map<String, String> variables = new HashMap<>();

    private Cluster cluster;

    private record Result(int status, String output, String errors) {}

    @BeforeAll
    static void startProtectedNode() throws IOException {
        var ca = new TestCa(dir.resolve("ca"), "n1=127.0.0.1");
        String token = Tokens.create();
        Files.copy(ca.authority(), dir.resolve("ca.crt"));
        Files.copy(Path.of("README.md"), dir.resolve("README.md"));
        Files.writeString(dir.resolve("admin.token"), token);
        Files.writeString(dir.resolve("tokens"), TokenFile.line("root", token, Grant.parse("admin")));
        protectedNode = new ClusterNode("n1", "127.0.0.1", dir.resolve("n1"), dir.resolve("n1.log"));
        protectedNode.begin(
                Optional.empty(),
                List.of(protectedNode.clusterAddress()),
                List.of(
                        "aitta.security.token-file=" + dir.resolve("tokens"),
                        "aitta.security.tls.certificate=" + ca.certificate("n1"),
                        "aitta.security.tls.key=" + ca.key("n1")));
    }

    @AfterAll
    static void stopProtectedNode() {
        protectedNode.close();
    }

    @BeforeEach
    void awaitNodes() {
        cluster = stage.shared(Cluster.Plan.of(3));
        Await.until(
                "the protected node serves",
                Cluster.READY_LIMIT,
                () -> aitta("aitta set started yes", protectedNode).status() == 0);
    }

    /** First, because it needs a new cluster: it names the next node and the first move, and counts the requests. */
    @Test
    @Order(1)
    void theCommandLineWorksAsDocumentedAndReachesEveryOperation() throws IOException {
        run(PAGES.resolve("cli.md"), this::aitta);
        run(CASES.resolve("cli-cases.md"), this::aitta);
        var operations = Stream.of(KvGrpc.getServiceDescriptor(), AdminGrpc.getServiceDescriptor())
                .flatMap(service -> service.getMethods().stream())
                .filter(method -> method.getType() == MethodType.UNARY)
                .map(MethodDescriptor::getBareMethodName)
                .filter(name -> !INDIRECT.contains(name))
                .map(name -> name.replaceAll("(?<=.)[A-Z]", "_$0").toLowerCase(Locale.ROOT));
        softly.assertThat(servedOperations()).containsAll(operations.toList());
        softly.assertAll();
    }

    @Test
    void httpWorksAsDocumentedAndEveryRouteHasAnExample() throws IOException {
        Prerequisites.require(
                sh("curl --version", protectedNode).output().matches("(?s)curl (7\\.(8[4-9]|9)|[89]).*"),
                "curl 7.84 or later");
        Prerequisites.require(Programs.find("openssl").isPresent(), "openssl");
        var commands = new ArrayList<>(run(PAGES.resolve("http.md"), this::sh));
        commands.addAll(run(CASES.resolve("http-cases.md"), this::sh));
        var paths = new ObjectMapper()
                .readTree(cluster.node(1)
                        .get("/aitta/v1/openapi.json")
                        .orElseThrow()
                        .body())
                .get("paths");
        assertThat(paths).hasSizeGreaterThan(30);
        paths.fieldNames()
                .forEachRemaining(path -> paths.get(path).fieldNames().forEachRemaining(method -> {
                    softly.assertThat(commands.stream().anyMatch(command -> requests(command, method, path)))
                            .as("%s %s has an example", method, path)
                            .isTrue();
                }));
        softly.assertAll();
    }

    @Test
    void grpcurlWorksAsDocumented() throws IOException {
        Prerequisites.require(Programs.find("grpcurl").isPresent(), "grpcurl");
        run(PAGES.resolve("grpc.md"), this::sh);
        softly.assertAll();
    }

    /** Returns the page's commands. */
    private List<String> run(Path page, BiFunction<String, ClusterNode, Result> runner) throws IOException {
        var commands = new ArrayList<String>();
        for (Transcript block : Transcript.of(page)) {
            switch (block.directive()) {
                case "" -> block.examples().forEach(example -> check(example, cluster.node(1), runner));
                case "protected" -> block.examples().forEach(example -> check(example, protectedNode, runner));
                case "start n4" -> runWithFourthNode(block, runner);
                default -> throw new AssertionError("unknown directive: " + block.directive());
            }
            block.examples().forEach(example -> commands.add(example.command()));
        }
        assertThat(commands).isNotEmpty();
        stage.say("ran %d examples of %s", commands.size(), page);
        return commands;
    }

    private void runWithFourthNode(Transcript block, BiFunction<String, ClusterNode, Result> runner) {
        cluster.grow(1);
        cluster.awaitWhole();
        // The id of a removed node cannot be used again, so on a later page this node is n5.
        var fourth = cluster.node(4);
        for (Example example : block.examples()) {
            var renamed = new Example(
                    example.command().replace("n4", fourth.id),
                    example.comment(),
                    example.output().replace("n4", fourth.id));
            check(renamed, cluster.node(1), runner);
        }
        softly.assertAll();
        fourth.awaitExit();
        cluster.forget(fourth);
        cluster.awaitWhole();
    }

    private void check(Example example, ClusterNode node, BiFunction<String, ClusterNode, Result> runner) {
        var expected = new Example(example.command(), example.comment(), withAddresses(example.output(), node));
        if (example.repeats()
                && Await.isSo(
                        Duration.ofSeconds(60),
                        () -> expected.matches(
                                runner.apply(example.command(), node).output()))) {
            return;
        }
        Result result = runner.apply(example.command(), node);
        if (!expected.matches(result.output()) || result.status() != example.status()) {
            softly.fail(
                    "%s%nshould exit with %d and print%n%sbut it exited with %d and printed%n%s%s",
                    example.command(),
                    example.status(),
                    expected.output(),
                    result.status(),
                    result.output(),
                    result.errors());
        }
    }

    /** Runs a command of {@code aitta} in this JVM, which is much faster than starting one. */
    private Result aitta(String line, ClusterNode node) {
        var assignment = ASSIGNMENT.matcher(line);
        if (assignment.matches()) {
            Result result = aitta(assignment.group(2), node);
            variables.put(assignment.group(1), result.output().strip());
            return new Result(result.status(), "", result.errors());
        }
        String command = line;
        for (var variable : variables.entrySet()) {
            command = command.replace("$" + variable.getKey(), variable.getValue());
        }
        assertThat(command).startsWith("aitta ");
        var shell = node != protectedNode
                ? new Shell(cluster.endpoints())
                : new Shell(node.endpoint().toString())
                        .withEnvironment(Map.of(
                                "AITTA_CA", dir.resolve("ca.crt").toString(),
                                "AITTA_TOKEN_FILE", dir.resolve("admin.token").toString()));
        var result = shell.runLine("--timeout 30s "
                + command.substring("aitta ".length())
                        .replace("/backups", dir.resolve("backups").toString()));
        return new Result(result.status(), result.out(), result.err());
    }

    private Result sh(String command, ClusterNode node) {
        try {
            var process = new ProcessBuilder("sh", "-c", withAddresses(command, node))
                    .directory(dir.toFile())
                    .redirectErrorStream(true)
                    .start();
            var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            return new Result(process.onExit().join().exitValue(), output, "");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String withAddresses(String text, ClusterNode node) {
        return text.replace("localhost:7400", node.endpoint().toString())
                .replace("127.0.0.1:7401", node.clusterAddress())
                .replace("localhost:7402", node.httpHostPort());
    }

    /** The operations for which a node has counted a request, such as {@code create_table}. */
    private Set<String> servedOperations() {
        return cluster.nodes().stream()
                .flatMap(node -> SERVED.matcher(
                                node.get("/metrics").orElseThrow().body())
                        .results())
                .map(found -> found.group(1))
                .collect(Collectors.toSet());
    }

    /** Whether a curl command sends a request to this route of the OpenAPI document. */
    private static boolean requests(String command, String method, String path) {
        var explicit = Pattern.compile("-X (\\w+)").matcher(command);
        String sent = explicit.find() ? explicit.group(1) : command.contains("--json") ? "post" : "get";
        var url = Pattern.compile("(:7402|/aitta/v1)" + path.replaceAll("\\{\\w+}", "[^/ ]+") + "($|[ ?'])");
        return sent.equalsIgnoreCase(method) && url.matcher(command).find();
    }
}
