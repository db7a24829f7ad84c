package io.aitta.arch;

import static com.tngtech.archunit.base.DescribedPredicate.not;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.properties.HasName.Predicates.nameMatching;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.Architectures.layeredArchitecture;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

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
    /** Each top-level package, and those that it may use besides {@code common}. */
    private static final Map<String, String> MAY_USE = Map.ofEntries(
            Map.entry("common", ""),
            Map.entry("lua", ""),
            Map.entry("raft", ""),
            Map.entry("internals", ""),
            Map.entry("kv", "lua"),
            Map.entry("coordinator", "kv"),
            Map.entry("topology", "raft"),
            Map.entry("config", "topology"),
            Map.entry("metrics", "config"),
            Map.entry("security", "config"),
            Map.entry("health", "topology internals"),
            Map.entry("storage", "raft kv config metrics internals"),
            Map.entry("partition", "raft kv coordinator topology config metrics security health storage internals"),
            Map.entry("search", "raft kv config metrics storage partition"),
            Map.entry("orchestrator", "raft kv topology config health partition"),
            Map.entry(
                    "api",
                    "raft kv topology config metrics security health storage partition search orchestrator internals"),
            Map.entry(
                    "node",
                    "lua raft kv topology config metrics security health storage partition search orchestrator api internals"),
            Map.entry("client", ""),
            Map.entry("transfer", "kv config client"),
            Map.entry("backup", "raft kv config client transfer"),
            Map.entry("s3", "config backup"),
            Map.entry("bench", "client transfer"),
            Map.entry("inspect", "raft kv config storage"),
            Map.entry("cli", "kv config security node client transfer backup s3 bench inspect"),
            Map.entry("testkit", "config node client"));

    private static final Pattern DECLARATION =
            Pattern.compile("\\b(?:class|interface|record|enum|message|service|rpc) ([A-Z]\\w*)");
    private static final Pattern MENTION = Pattern.compile("(?:`|\\{@(?:code|link) )(?:[a-z]+\\.)*([A-Z][a-z]\\w*)");

    /** What all ports share, and the gRPC port. */
    private static final String[] API = {
        "io.aitta.api",
        "io.aitta.api.grpc",
        "io.aitta.api.keys",
        "io.aitta.redis.pubsub",
        "io.aitta.api.scan",
        "io.aitta.redis.scripts",
        "io.aitta.api.watch"
    };

    private static final String[] PURE = {
        "io.aitta.common",
        "io.aitta.raft..",
        "io.aitta.kv..",
        "io.aitta.kv.coordinator",
        "io.aitta.topology..",
        "io.aitta.redis.search.indexer"
    };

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
                .resideInAnyPackage(PURE)
                .and()
                .resideOutsideOfPackages(
                        "io.aitta.kv..",
                        "io.aitta.kv.coordinator",
                        "io.aitta.topology..",
                        "io.aitta.redis.search.indexer")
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
                .definedBy("io.aitta.api", "io.aitta.redis.pubsub..", "io.aitta.redis.scripts..")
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

    /** Fails for a new top-level package too, until it has its place in {@link #MAY_USE}. */
    @Test
    void everyTopLevelPackageUsesOnlyThoseBelowIt() {
        var layers = layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .ensureAllClassesAreContainedInArchitectureIgnoring(not(resideInAPackage("io.aitta..")));
        for (String name : MAY_USE.keySet()) {
            layers = layers.layer(name).definedBy("io.aitta." + name + "..");
        }
        for (var layer : MAY_USE.entrySet()) {
            layers = layers.whereLayer(layer.getKey()).mayOnlyAccessLayers(("common " + layer.getValue()).split(" "));
        }
        layers.check(aitta);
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

    @Test
    void theTopLevelPackagesFormNoCycle() {
        slices().matching("io.aitta.(*)..").should().beFreeOfCycles().check(aitta);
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
        onlyUsedBy("api.redis..", "node");
        onlyUsedBy("api.http..", "node");
        onlyUsedBy("api.admin..", "node");
        onlyUsedBy("orchestrator..", "node", "api.admin..");
        onlyUsedBy("storage.journal..", "node", "partition..", "inspect..");
        onlyUsedBy("storage.rocksdb..", "node", "partition..", "inspect..", "api..", "storage..", "search..");
        onlyUsedBy("metrics..", "node", "partition..", "api..", "storage.journal..");
        doesNotUse("api", "api.pubsub..", "api.scripts..");
        doesNotUse("api.redis.resp", "api.redis", "api.redis.(cluster|commands|push|server|socket)");
        doesNotUse("api.redis.socket", "api.redis", "api.redis.(cluster|commands|push|resp|server)");
        doesNotUse("backup", "backup.restore..");
        doesNotUse("transfer", "transfer.redis..");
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
        for (String page : List.of("decisions", "threads", "transaction-protocol", "subsystems")) {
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
