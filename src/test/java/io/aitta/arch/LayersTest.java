package io.aitta.arch;

import static com.tngtech.archunit.base.DescribedPredicate.not;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.properties.HasName.Predicates.nameMatching;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.Architectures.layeredArchitecture;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.aitta.node.Main;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks which packages may use which others. ARCHITECTURE.md has a diagram. */
@Tag("slow")
class LayersTest {
    private static final JavaClasses AITTA = new ClassFileImporter()
            // Generated code: three quarters of the time, and no rule is about it.
            .withImportOption(location -> !location.contains("/io/aitta/proto/"))
            .importUrl(Main.class.getProtectionDomain().getCodeSource().getLocation());

    /** What all ports share, and the gRPC port. */
    private static final String[] API = {
        "io.aitta.api", "io.aitta.api.grpc", "io.aitta.api.keys", "io.aitta.api.scan", "io.aitta.api.watch"
    };

    private static final String[] PURE = {
        "io.aitta.common",
        "io.aitta.raft..",
        "io.aitta.kv..",
        "io.aitta.topology.."
    };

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
                .check(AITTA);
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
                .check(AITTA);
    }

    @Test
    void raftDoesNotUseProtobuf() {
        noClasses()
                .that()
                .resideInAnyPackage(PURE)
                .and()
                .resideOutsideOfPackages("io.aitta.kv..", "io.aitta.topology..")
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("io.aitta.proto..", "com.google.protobuf..")
                .check(AITTA);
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
                .check(AITTA);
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
                .check(AITTA);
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
                .check(AITTA);
        noClasses()
                .that()
                .resideInAPackage("io.aitta.client.transport..")
                .should()
                .dependOnClassesThat(resideInAPackage("io.aitta.client")
                        .and(not(nameMatching("io\\.aitta\\.client\\.(Endpoint|AittaException.*)"))))
                .check(AITTA);
    }

    /** The packages that serve requests, watchers and other nodes use the replicas. The replicas do not use them. */
    @Test
    void replicasDoNotKnowWhoUsesThem() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("routing")
                .definedBy("io.aitta.partition.routing..")
                .layer("watch")
                .definedBy("io.aitta.partition.watch..")
                .layer("agent")
                .definedBy("io.aitta.partition.agent..")
                .layer("replicas")
                .definedBy("io.aitta.partition.replica")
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
                .check(AITTA);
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
                .check(AITTA);
    }

    /** Commands do not know who runs them. Administration uses the options of reads and writes, for the benchmark. */
    @Test
    void commandsDoNotDependOnTheReplOrOnOneAnother() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("aitta")
                .definedBy("io.aitta.cli")
                .layer("keys")
                .definedBy("io.aitta.cli.keys")
                .layer("cluster")
                .definedBy("io.aitta.cli.cluster")
                .layer("node")
                .definedBy("io.aitta.cli.node")
                .layer("command")
                .definedBy("io.aitta.cli.command")
                .layer("text")
                .definedBy("io.aitta.cli.text")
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
                .check(AITTA);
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
                .check(AITTA);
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
                .check(AITTA);
    }

    @Test
    void dependenciesPointDown() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("node")
                .definedBy("io.aitta.node")
                .layer("cli")
                .definedBy(
                        "io.aitta.cli",
                        "io.aitta.cli.cluster",
                        "io.aitta.cli.command",
                        "io.aitta.cli.keys",
                        "io.aitta.cli.node",
                        "io.aitta.cli.text")
                .layer("testkit")
                .definedBy("io.aitta.testkit..")
                .layer("tools")
                .definedBy("io.aitta.cli.tools.bench..", "io.aitta.cli.tools.transfer..", "io.aitta.cli.tools.backup..")
                .layer("client")
                .definedBy("io.aitta.client..")
                .layer("api")
                .definedBy(API)
                .layer("admin")
                .definedBy("io.aitta.api.admin..")
                .layer("http")
                .definedBy("io.aitta.api.http..")
                .layer("orchestrator")
                .definedBy("io.aitta.orchestrator..")
                .layer("partition")
                .definedBy("io.aitta.partition..")
                .layer("health")
                .definedBy("io.aitta.health..")
                .layer("inspect")
                .definedBy("io.aitta.cli.tools.inspect..")
                .layer("store")
                .definedBy("io.aitta.storage.rocksdb..")
                .layer("journal")
                .definedBy("io.aitta.storage.journal..")
                .layer("security")
                .definedBy("io.aitta.security..")
                .layer("metrics")
                .definedBy("io.aitta.metrics..")
                .layer("round")
                .definedBy("io.aitta.common.round..")
                .layer("config")
                .definedBy("io.aitta.config..")
                .layer("pure")
                .definedBy(PURE)
                .whereLayer("cli")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("testkit")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("node")
                .mayOnlyBeAccessedByLayers("cli", "testkit")
                .whereLayer("tools")
                .mayOnlyBeAccessedByLayers("cli")
                .whereLayer("client")
                .mayOnlyBeAccessedByLayers("cli", "tools", "testkit")
                .whereLayer("admin")
                .mayOnlyBeAccessedByLayers("node")
                .whereLayer("http")
                .mayOnlyBeAccessedByLayers("node")
                .whereLayer("api")
                .mayOnlyBeAccessedByLayers("node", "admin", "http")
                .whereLayer("orchestrator")
                .mayOnlyBeAccessedByLayers("node", "admin")
                .whereLayer("partition")
                .mayOnlyBeAccessedByLayers("node", "admin", "api", "orchestrator")
                .whereLayer("health")
                .mayOnlyAccessLayers("pure")
                .whereLayer("inspect")
                .mayOnlyBeAccessedByLayers("cli")
                .whereLayer("store")
                .mayOnlyBeAccessedByLayers("node", "admin", "partition", "api", "inspect", "journal")
                .whereLayer("security")
                .mayOnlyBeAccessedByLayers("node", "cli", "api", "http", "partition")
                .whereLayer("journal")
                .mayOnlyBeAccessedByLayers("node", "partition", "inspect")
                .whereLayer("metrics")
                .mayOnlyBeAccessedByLayers("node", "admin", "api", "http", "partition", "journal")
                .whereLayer("round")
                .mayNotAccessAnyLayer()
                .check(AITTA);
    }
}
