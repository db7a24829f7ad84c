package io.aitta.arch;

import static com.tngtech.archunit.base.DescribedPredicate.not;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.properties.HasName.Predicates.nameMatching;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.Architectures.layeredArchitecture;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.graph.GraphBuilder;
import com.google.common.graph.Graphs;
import com.google.common.graph.MutableGraph;
import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaCall;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.properties.CanBeAnnotated;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.lang.ArchRule;
import io.aitta.common.PartitionId;
import io.aitta.node.Main;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks which packages may use which others. ARCHITECTURE.md has a diagram. */
@Tag("slow")
@Tag("simulation")
class LayersTest {
    /** Packages that may use less than the diagram allows, and what they may use besides {@code common} and themselves. */
    private static final Map<String, String> MAY_USE = Map.ofEntries(
            Map.entry("platform.internals", ""),
            Map.entry("platform.config", "topology"),
            Map.entry("platform.metrics", "platform.config"),
            Map.entry("platform.security", "platform.config"),
            Map.entry("platform.health", "topology platform.internals"),
            Map.entry("orchestrator", "raft kv topology platform.config platform.health partition"),
            Map.entry("redis.lua", ""),
            Map.entry("testkit", "platform.config node client"),
            Map.entry("tools.transfer", "kv redis platform.config client"),
            Map.entry("tools.backup", "raft kv redis platform.config client tools.transfer"),
            Map.entry("tools.s3", "platform.config tools.backup"),
            Map.entry("tools.bench", "client tools.transfer"),
            Map.entry("tools.inspect", "raft kv redis platform.config storage"),
            Map.entry("tools.cli", "kv redis platform.config platform.security node client tools"));

    private static final Pattern ARROW = Pattern.compile("(?m)^ +(\\w+)(?:\\[.*])? --> (\\w+)");
    private static final Pattern DECLARATION =
            Pattern.compile("\\b(?:class|interface|record|enum|message|service|rpc) ([A-Z]\\w*)");
    private static final Pattern MENTION = Pattern.compile("(?:`|\\{@(?:code|link) )(?:[a-z]+\\.)*([A-Z][a-z]\\w*)");

    /** What all ports share, and the gRPC port. */
    private static final String[] API = inAitta("api", "api.grpc", "api.keys", "api.scan", "api.watch");

    /** The part of Redis that runs in an evaluator, and that the tools use too. */
    private static final String[] PURE_REDIS = inAitta(
            "redis",
            "redis.types..",
            "redis.json",
            "redis.rdb",
            "redis.codec",
            "redis.commands..",
            "redis.search.schema");

    private static final String[] PURE = Stream.of(
                    inAitta("common", "raft..", "kv..", "topology..", "redis.search.indexer"), PURE_REDIS)
            .flatMap(Stream::of)
            .toArray(String[]::new);

    private static JavaClasses aitta;

    @BeforeAll
    static void importClasses() {
        aitta = new ClassFileImporter()
                // Generated code: three quarters of the time, and no rule is about it.
                .withImportOption(location -> !location.contains("/io/aitta/proto/"))
                .importUrl(Main.class.getProtectionDomain().getCodeSource().getLocation());
    }

    /** The classes take a quarter of the heap, which the later tests in this JVM need. */
    @AfterAll
    static void releaseClasses() {
        aitta = null;
    }

    /** The two forms differ only for a coordinator, so few other tests would notice the wrong one. */
    @Test
    void partitionIdsAreStoredAndSentInTheirEncodedForm() {
        var coordinator = new PartitionId("t", 7, PartitionId.COORDINATOR);
        assertThat(coordinator).hasToString("t@7/coordinator");
        assertThat(coordinator.encoded()).isEqualTo("t@7/256");
        assertThat(aitta.get(PartitionId.class).getMethod("toString").getAccessesToSelf())
                .as("calls of toString() that must be encoded()")
                .allMatch(call -> call.getOriginOwner().getPackageName().equals("io.aitta.tools.inspect"));
    }

    @Test
    void thePurePackagesUseNoActorsClocksThreadsRandomnessOrLogging() {
        noClasses()
                .that()
                .resideInAnyPackage(PURE)
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage(
                        "org.apache.pekko..",
                        "org.slf4j..",
                        "java.util.concurrent..",
                        "java.time..",
                        "java.sql..",
                        "org.rocksdb..")
                .check(aitta);
        noClasses()
                .that()
                .resideInAnyPackage(PURE)
                .should()
                .callMethod(System.class, "nanoTime")
                .orShould()
                .callMethod(System.class, "currentTimeMillis")
                .orShould()
                .callMethod(Math.class, "random")
                .orShould()
                .callMethod(java.util.UUID.class, "randomUUID")
                .orShould()
                .dependOnClassesThat()
                .belongToAnyOf(java.util.Random.class, Thread.class)
                .check(aitta);
    }

    @Test
    void onlyThePackageInternalsUsesTheInternalsOfPekkoAndH2() {
        fence().check(aitta);
    }

    @Test
    void theFenceDetectsEachKindOfUse() {
        for (Class<?> planted : FenceViolations.class.getDeclaredClasses()) {
            assertThat(fence().evaluate(new ClassFileImporter().importClasses(planted))
                            .hasViolation())
                    .as(planted.getSimpleName())
                    .isTrue();
        }
    }

    private static ArchRule fence() {
        var internalType = resideInAnyPackage(
                        "org.h2..",
                        "org.apache.pekko..impl..",
                        "org.apache.pekko..internal..",
                        "org.apache.pekko..shaded..",
                        "org.apache.pekko.remote..")
                .or(DescribedPredicate.<JavaClass>describe("are internal API", LayersTest::isInternalApi))
                // The public parts of those packages.
                .and(not(nameMatching("org\\.h2\\.api\\..*|.*\\.artery\\.tcp\\.SSLEngineProvider(Setup)?")));
        DescribedPredicate<JavaAccess<?>> internalMember = DescribedPredicate.describe(
                "the target is internal API, or opens a private member",
                access -> access.getName().equals("setAccessible")
                        || access.getTarget()
                                .resolveMember()
                                .filter(LayersTest::isInternalApi)
                                .isPresent());
        return noClasses()
                .that()
                // Pekko gRPC generates the classes in io.grpc.
                .resideOutsideOfPackages("io.aitta.platform.internals", "io.grpc..")
                .should()
                .dependOnClassesThat(internalType)
                .orShould()
                .accessTargetWhere(internalMember)
                .orShould()
                .resideInAnyPackage("org.apache.pekko..", "org.h2..");
    }

    /** Scala's {@code private[pekko]} leaves no trace for Java, but Pekko also annotates most such declarations. */
    private static boolean isInternalApi(CanBeAnnotated declaration) {
        return declaration.isAnnotatedWith("org.apache.pekko.annotation.InternalApi")
                || declaration.isAnnotatedWith("org.apache.pekko.annotation.InternalStableApi");
    }

    /** A limit that took its own fraction of the heap would be missing from the sum of the shares. */
    @Test
    void onlyHeapShareDividesTheHeap() {
        noClasses()
                .that()
                .doNotHaveSimpleName("HeapShare")
                .should()
                .callMethod(Runtime.class, "maxMemory")
                .check(aitta);
    }

    /** The overloads for generated extensions are missing in Protobuf 4.31, for one. No application embeds the command line. */
    @Test
    void aNodeReadsProtobufExtensionsOnlyThroughProtoOptions() {
        noClasses()
                .that()
                .resideOutsideOfPackage("io.aitta.tools.cli..")
                .and()
                .doNotHaveSimpleName("ProtoOptions")
                .should()
                .callMethodWhere(JavaCall.Predicates.target(nameMatching("(get|has)Extension(Count)?")))
                .check(aitta);
    }

    @Test
    void raftDoesNotUseProtobuf() {
        noClasses()
                .that()
                .resideInAnyPackage(inAitta("common", "raft.."))
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("io.aitta.proto..", "com.google.protobuf..")
                .check(aitta);
    }

    @Test
    void theTopologyModelDoesNotDependOnTheCodeThatChangesIt() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("topology")
                .definedBy("io.aitta.topology")
                .layer("balancer")
                .definedBy("io.aitta.topology.balancer..")
                .layer("rules")
                .definedBy("io.aitta.topology.rules..")
                .layer("reconciler")
                .definedBy("io.aitta.topology.reconciler..")
                .layer("membership")
                .definedBy("io.aitta.topology.membership..")
                .whereLayer("topology")
                .mayNotAccessAnyLayer()
                .whereLayer("balancer")
                .mayOnlyAccessLayers("topology")
                .whereLayer("rules")
                .mayOnlyAccessLayers("topology", "balancer")
                .whereLayer("reconciler")
                .mayOnlyAccessLayers("topology", "balancer")
                .whereLayer("membership")
                .mayOnlyAccessLayers("topology", "balancer")
                .check(aitta);
    }

    @Test
    void aClientNeedsNoServer() {
        noClasses()
                .that()
                .resideInAPackage("io.aitta.client..")
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage(
                        "org.apache.pekko..",
                        "io.aitta.kv..",
                        "io.aitta.raft..",
                        "io.aitta.orchestrator..",
                        "io.aitta.topology..",
                        "io.aitta.storage..")
                .check(aitta);
    }

    @Test
    void theClientWorksWithoutItsOptionalDependencies() {
        noClasses()
                .that()
                .resideInAPackage("io.aitta.client..")
                .and()
                .haveNameNotMatching(".*\\.(JacksonCodec|MicrometerMetrics).*")
                .should()
                .dependOnClassesThat()
                .haveNameMatching("(com.fasterxml|io.micrometer|.*\\.(JacksonCodec|MicrometerMetrics)).*")
                .check(aitta);
    }

    /** The client hides its transport from users. Of the client, the transport knows only addresses and errors. */
    @Test
    void onlyTheClientUsesItsTransport() {
        noClasses()
                .that()
                .resideOutsideOfPackages("io.aitta.client", "io.aitta.client.transport..")
                .should()
                .dependOnClassesThat()
                .resideInAPackage("io.aitta.client.transport..")
                .check(aitta);
        noClasses()
                .that()
                .resideInAPackage("io.aitta.client.transport..")
                .should()
                .dependOnClassesThat(resideInAPackage("io.aitta.client")
                        .and(not(nameMatching("io\\.aitta\\.client\\.(Endpoint|AittaException.*)"))))
                .check(aitta);
    }

    /** A class that is handed one of these records can reach every service of its node. */
    @Test
    void onlyTheWiringKnowsAllServicesOfANode() {
        String wiring = "io\\.aitta\\.partition\\.replica\\..*(NodeResources|Wiring)(\\$.*)?";
        noClasses()
                .that()
                .resideOutsideOfPackage("io.aitta.node")
                .and()
                .haveNameNotMatching(wiring)
                .should()
                .dependOnClassesThat()
                .haveNameMatching(wiring)
                .check(aitta);
    }

    /** The packages that serve requests, watchers and other nodes use the replicas. The replicas do not use them. */
    @Test
    void replicasDoNotDependOnTheirCallers() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("routing")
                .definedBy("io.aitta.partition.routing..")
                .layer("watch")
                .definedBy("io.aitta.partition.watch..")
                .layer("agent")
                .definedBy("io.aitta.partition.agent..")
                .layer("replicas")
                .definedBy("io.aitta.partition.replica..")
                .layer("transport")
                .definedBy("io.aitta.partition.transport..")
                .whereLayer("routing")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("watch")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("agent")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("replicas")
                .mayOnlyBeAccessedByLayers("routing", "watch", "agent")
                .check(aitta);
    }

    /** The classes that serve requests do not know the gRPC port. All ports share the classes directly in {@code api}. */
    @Test
    void servicesDoNotDependOnTheGrpcServer() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("port")
                .definedBy("io.aitta.api.grpc..")
                .layer("scan")
                .definedBy("io.aitta.api.scan..")
                .layer("watch")
                .definedBy("io.aitta.api.watch..")
                .layer("keys")
                .definedBy("io.aitta.api.keys..")
                .layer("shared")
                .definedBy("io.aitta.api")
                .whereLayer("port")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("scan")
                .mayOnlyBeAccessedByLayers("port")
                .whereLayer("watch")
                .mayOnlyBeAccessedByLayers("port")
                .whereLayer("keys")
                .mayOnlyBeAccessedByLayers("port", "scan", "watch")
                .whereLayer("shared")
                .mayNotAccessAnyLayer()
                .check(aitta);
    }

    /** Commands do not know who runs them. Administration uses the options of reads and writes, for the benchmark. */
    @Test
    void commandsDoNotDependOnTheReplOrOnOneAnother() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("aitta")
                .definedBy("io.aitta.tools.cli")
                .layer("keys")
                .definedBy("io.aitta.tools.cli.keys")
                .layer("cluster")
                .definedBy("io.aitta.tools.cli.cluster")
                .layer("node")
                .definedBy("io.aitta.tools.cli.node")
                .layer("command")
                .definedBy("io.aitta.tools.cli.command")
                .layer("text")
                .definedBy("io.aitta.tools.cli.text")
                .whereLayer("aitta")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("cluster")
                .mayOnlyBeAccessedByLayers("aitta")
                .whereLayer("node")
                .mayOnlyBeAccessedByLayers("aitta")
                .whereLayer("keys")
                .mayOnlyBeAccessedByLayers("aitta", "cluster")
                .whereLayer("text")
                .mayNotAccessAnyLayer()
                .check(aitta);
    }

    /** The API layer may use these types because the store builds a scan page once and the page is passed up unchanged. */
    @Test
    void theApiUsesOnlyTheStoreTypesThatPartitionsReturn() {
        noClasses()
                .that()
                .resideInAnyPackage(API)
                .should()
                .dependOnClassesThat(resideInAPackage("io.aitta.storage.rocksdb..")
                        .and(not(nameMatching("io\\.aitta\\.storage\\.rocksdb\\.ReplicaStore\\$"
                                + "(Page|Row|Estimate|Changes|Changed)"))))
                .check(aitta);
    }

    /** A join through Pekko's seed nodes makes a member compare two configurations, which stalls its heartbeats. */
    @Test
    void noNodeJoinsThroughPekkosSeedNodes() {
        noClasses()
                .should()
                .dependOnClassesThat()
                .haveSimpleName("JoinSeedNodes")
                .orShould()
                .callMethodWhere(JavaCall.Predicates.target(nameMatching("joinSeedNodes")))
                .check(aitta);
    }

    /** With an Arabic locale, numbers would have other digits. With a Turkish one, "I" would have another lower-case letter. */
    @Test
    void theLocaleOfTheMachineChangesNothing() {
        noClasses()
                .should()
                .callMethod(String.class, "format", String.class, Object[].class)
                .orShould()
                .callMethod(String.class, "formatted", Object[].class)
                .orShould()
                .callMethod(String.class, "toLowerCase")
                .orShould()
                .callMethod(String.class, "toUpperCase")
                .orShould()
                .callMethod(java.io.PrintStream.class, "printf", String.class, Object[].class)
                .orShould()
                .callMethod(java.time.format.DateTimeFormatter.class, "ofPattern", String.class)
                .check(aitta);
    }

    @Test
    void theDiagramOfTheArchitectureShowsHowTheTopLevelPackagesDependOnEachOther() throws IOException {
        MutableGraph<String> diagram = GraphBuilder.directed().build();
        ARROW.matcher(Files.readString(Path.of("ARCHITECTURE.md")))
                .results()
                .forEach(arrow -> diagram.putEdge(arrow.group(1), arrow.group(2)));
        MutableGraph<String> code =
                GraphBuilder.directed().allowsSelfLoops(true).build();
        for (var type : aitta.that(resideInAPackage("io.aitta.."))) {
            code.addNode(topLevelOf(type));
            for (var dependency : type.getDirectDependenciesFromSelf()) {
                var target = dependency.getTargetClass().getBaseComponentType();
                if (target.getName().startsWith("io.aitta.")
                        && !target.getName().startsWith("io.aitta.proto.")) {
                    code.putEdge(topLevelOf(type), topLevelOf(target));
                }
            }
        }

        assertThat(Graphs.hasCycle(diagram)).as("the diagram has a cycle").isFalse();
        assertThat(diagram.nodes()).containsExactlyInAnyOrderElementsOf(code.nodes());
        for (String name : code.nodes()) {
            assertThat(code.successors(name))
                    .as("the packages that %s uses", name)
                    .containsAll(diagram.successors(name).isEmpty() ? Set.of(name) : diagram.successors(name))
                    .isSubsetOf(Graphs.reachableNodes(diagram, name));
        }
    }

    private static String topLevelOf(JavaClass type) {
        return type.getPackageName().split("\\.")[2];
    }

    /**
     * The store still has traces of Redis that are data, not dependencies, and that could not be removed cheaply:
     *
     * <ul>
     *   <li>The records of operations and the gRPC API have fields for commands and replies, which are on disk and on the wire.
     *   <li>Settings, table options and the reports of {@code aitta check} name Redis's options and search indexes.
     *   <li>{@code api.redis} has two messages whose class names are on the wire.
     * </ul>
     */
    @Test
    void nothingBelowTheNodeDependsOnRedis() {
        onlyUsedBy("redis..", "node", "tools..");
        onlyUsedBy("api.redis", "redis.port");
    }

    @Test
    void thePurePartOfRedisAndTheToolsDoNotUseTheRestOfRedis() {
        noClasses()
                .that(resideInAnyPackage(PURE_REDIS).or(resideInAPackage("io.aitta.tools..")))
                .should()
                .dependOnClassesThat(resideInAPackage("io.aitta.redis..")
                        .and(not(resideInAnyPackage(PURE_REDIS)))
                        .and(not(resideInAPackage("io.aitta.redis.lua"))))
                .check(aitta);
        noClasses()
                .that()
                .resideInAnyPackage(PURE_REDIS)
                .should()
                .dependOnClassesThat(inAittaButOutside("kv redis"))
                .check(aitta);
    }

    @Test
    void somePackagesUseLessThanTheDiagramAllows() {
        MAY_USE.forEach((name, others) -> noClasses()
                .that()
                .resideInAPackage("io.aitta." + name + "..")
                .should()
                .dependOnClassesThat(inAittaButOutside(name + " " + others))
                .check(aitta));
    }

    /** @param packages separated by spaces; {@code common} and the generated code are added */
    private static DescribedPredicate<JavaClass> inAittaButOutside(String packages) {
        var allowed = Stream.of(("common proto " + packages).split(" ")).map(name -> name + "..");
        return resideInAPackage("io.aitta..").and(not(resideInAnyPackage(inAitta(allowed.toArray(String[]::new)))));
    }

    @Test
    void onlyTheCommandLineUsesPicocli() {
        noClasses()
                .that()
                .resideOutsideOfPackage("io.aitta.tools.cli..")
                .should()
                .dependOnClassesThat()
                .resideInAPackage("picocli..")
                .check(aitta);
    }

    @Test
    void onlyS3UsesTheAwsSdk() {
        noClasses()
                .that()
                .resideOutsideOfPackage("io.aitta.tools.s3")
                .should()
                .dependOnClassesThat()
                .resideInAPackage("software.amazon..")
                .check(aitta);
    }

    /** The client's transport uses the client's public addresses and errors: see {@link #onlyTheClientUsesItsTransport}. */
    @Test
    void noPackagesFormACycle() {
        slices().matching("io.aitta.(**)")
                .should()
                .beFreeOfCycles()
                .ignoreDependency(resideInAPackage("io.aitta.client.transport"), resideInAPackage("io.aitta.client"))
                .check(aitta);
    }

    @Test
    void theInternalsOfALayerAreUsedOnlyWhereTheyAreAllowed() {
        onlyUsedBy("redis.port..", "node");
        onlyUsedBy("api.http..", "node");
        onlyUsedBy("api.admin..", "node");
        onlyUsedBy("orchestrator..", "node", "api.admin..", "redis.search.service");
        onlyUsedBy("storage.journal..", "node", "partition..", "tools.inspect..");
        onlyUsedBy("storage.rocksdb..", "node", "partition..", "tools.inspect..", "api..", "storage..", "redis..");
        onlyUsedBy("platform.metrics..", "node", "partition..", "api..", "redis..", "storage.journal..");
        doesNotUse("redis.port.resp", "redis.port", "redis.port.(cluster|commands|push|server|socket)");
        doesNotUse("redis.port.socket", "redis.port", "redis.port.(cluster|commands|push|resp|server)");
        doesNotUse("tools.backup", "tools.backup.restore..");
        doesNotUse("tools.transfer", "tools.transfer.redis..");
        doesNotUse("api.http..", "partition..", "storage..");
    }

    /** A map that names classes which are gone misleads those who need it most. */
    @Test
    void theClassesThatTheMapNamesExist() throws IOException {
        List<Path> sources;
        try (var files = Files.walk(Path.of("src"))) {
            sources = files.filter(file -> file.toString().matches(".*\\.(java|proto)"))
                    .toList();
        }
        var known = new HashSet<String>();
        var maps = new ArrayList<>(List.of(Path.of("ARCHITECTURE.md")));
        for (String page : List.of("threads", "transaction-protocol")) {
            maps.add(Path.of("docs", "internals", page + ".md"));
        }
        for (Path source : sources) {
            if (source.endsWith("package-info.java")) {
                maps.add(source);
            } else {
                DECLARATION.matcher(Files.readString(source)).results().forEach(name -> known.add(name.group(1)));
            }
        }
        for (Path map : maps) {
            var named = MENTION.matcher(Files.readString(map)).results().map(name -> name.group(1));
            assertThat(named.filter(name -> !known.contains(name)))
                    .as("unknown classes in %s", map)
                    .isEmpty();
        }
    }

    private static void onlyUsedBy(String part, String... users) {
        noClasses()
                .that(not(resideInAPackage("io.aitta." + part)))
                .and()
                .resideOutsideOfPackages(inAitta(users))
                .should()
                .dependOnClassesThat()
                .resideInAPackage("io.aitta." + part)
                .check(aitta);
    }

    private static void doesNotUse(String part, String... others) {
        noClasses()
                .that()
                .resideInAPackage("io.aitta." + part)
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage(inAitta(others))
                .check(aitta);
    }

    private static String[] inAitta(String... packages) {
        return Stream.of(packages).map("io.aitta."::concat).toArray(String[]::new);
    }
}
