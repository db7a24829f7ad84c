package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.platform.health.FakeHealth;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.search.service.IndexSplitVeto;
import io.aitta.topology.Epoch;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.KnownCluster.MetaMember;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.LoggingTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class RegistrarTest {
    private static final ActorTestKit KIT = ActorTestKit.create();

    @TempDir
    Path dataDir;

    private final TopologyView view = new TopologyView(Topology.EMPTY, "");
    private final TestProbe<OrchestratorMessage> orchestrator = KIT.createTestProbe();
    private final List<KnownCluster> told = new CopyOnWriteArrayList<>();
    private final List<String> rejections = new CopyOnWriteArrayList<>();

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void metaMembersAreStoredAsSoonAsTheTopologyShowsThem() {
        var registrar = registrar();
        hello();
        registrar.tell(new RegistrarMessage.Welcome(new KnownCluster("c", List.of(member("n1", true)))));
        awaitTold(1);
        view.offer(topology(2, "n1"));
        awaitTold(2);
        view.offer(topology(3, "n1", "n2"));
        awaitTold(3);
        var grown = new KnownCluster("c", new Epoch(3), List.of(member("n1", true), member("n2", false)));
        assertThat(told.get(2)).isEqualTo(grown);
        assertThat(new ClusterFile(dataDir).knownCluster()).contains(grown);
        registrar.tell(new RegistrarMessage.Welcome(new KnownCluster("c", List.of(member("n1", true)))));
        registrar.tell(new RegistrarMessage.SayHello());
        assertThat(hello().known()).as("what is older is no news").contains(grown);
        assertThat(told).hasSize(3);
    }

    @Test
    void unchangedMetaMembersAreStoredAgainIfEpochsWereMissed() {
        var registrar = registrar();
        hello();
        registrar.tell(new RegistrarMessage.Welcome(new KnownCluster("c", List.of(member("n1", true)))));
        awaitTold(1);
        view.offer(topology(2, "n1"));
        awaitTold(2);
        view.offer(topology(3, "n1"));
        view.offer(topology(7, "n1"));
        awaitTold(3);
        assertThat(new ClusterFile(dataDir).knownCluster())
                .contains(new KnownCluster("c", new Epoch(7), List.of(member("n1", true))));
    }

    @Test
    void aNodeThatBelongsToNoClusterYetWaitsForItsWelcome() {
        var registrar = registrar();
        hello();
        view.offer(topology(3, "n1"));
        registrar.tell(new RegistrarMessage.SayHello());
        assertThat(hello().known()).isEmpty();
        assertThat(new ClusterFile(dataDir).knownCluster()).isEmpty();
    }

    @Test
    void aNodeThatIsNoLongerListedSendsAHelloAtOnceAndStopsWhenRejected() {
        view.offer(topology(3, "n1"));
        var registrar = registrar();
        hello();
        registrar.tell(new RegistrarMessage.Welcome(new KnownCluster("c", List.of(member("n1", true)))));
        orchestrator.expectNoMessage(Duration.ofMillis(100));
        view.offer(new Topology(
                new Epoch(4),
                "c",
                List.of(OrchestratorTest.node("n2")),
                Map.of(metaTable(), List.of(PartitionInfo.bootstrapped(PartitionId.META, List.of(new NodeId("n2")))))));
        hello();
        // Without this, the directory could be deleted while the registrar writes to it.
        awaitTold(2);
        registrar.tell(new RegistrarMessage.JoinRejected(ErrorReason.NODE_REMOVED, "gone"));
        orchestrator.awaitAssert(() -> {
            assertThat(rejections).containsExactly("NODE_REMOVED: gone");
            return null;
        });
    }

    @Test
    void aNodeThatCannotWriteToItsDiskTriesAgainUntilItCan() throws Exception {
        // This directory has the name of the file that is written first, so writing fails.
        Path obstacle = Files.createDirectory(dataDir.resolve("cluster.bin.new"));
        var registrar = registrar();
        hello();
        var cluster = new KnownCluster("c", List.of(member("n1", true)));
        LoggingTestKit.warn("cannot write " + dataDir.resolve("cluster.bin")).expect(KIT.system(), () -> {
            registrar.tell(new RegistrarMessage.Welcome(cluster));
            return null;
        });
        assertThat(told).isEmpty();
        Files.delete(obstacle);
        awaitTold(1);
        assertThat(new ClusterFile(dataDir).knownCluster()).contains(cluster);
        assertThat(rejections).isEmpty();
    }

    @Test
    void aNodeOfAnotherClusterIsRejected() {
        new ClusterFile(dataDir).remember(new KnownCluster("another", List.of(member("n1", true))));
        var registrar = registrar();
        hello();
        registrar.tell(new RegistrarMessage.Welcome(new KnownCluster("c", List.of(member("n1", true)))));
        orchestrator.awaitAssert(() -> {
            assertThat(rejections)
                    .singleElement()
                    .asString()
                    .contains("CANNOT_REMEMBER", "belongs to cluster another", "cannot be moved to cluster c");
            return null;
        });
    }

    private ActorRef<RegistrarMessage> registrar() {
        var node = new Orchestrator.Node(
                OrchestratorTest.node("n1"),
                new ClusterFile(dataDir),
                view,
                new FakeHealth(),
                new FakeMeta(),
                new IndexSplitVeto(new FakeMeta()),
                new FakeNodeAgents(),
                told::add,
                obstacle -> {},
                (reason, message) -> rejections.add(reason + ": " + message));
        return KIT.spawn(
                Registrar.create(node, FakeHealth.addressOf("n1"), orchestrator.getRef(), Duration.ofMinutes(1)));
    }

    private Hello hello() {
        return orchestrator.expectMessageClass(Hello.class);
    }

    private void awaitTold(int times) {
        orchestrator.awaitAssert(Duration.ofSeconds(10), () -> {
            assertThat(told).hasSize(times);
            return null;
        });
    }

    /** The first holder is an initial voter, the others were added later. */
    private static Topology topology(long epoch, String... holders) {
        var meta = PartitionInfo.bootstrapped(PartitionId.META, List.of(new NodeId(holders[0])));
        for (String later : Arrays.copyOfRange(holders, 1, holders.length)) {
            meta = meta.with(new ReplicaInfo(new NodeId(later), ReplicaInfo.Role.LEARNER));
        }
        return new Topology(
                new Epoch(epoch),
                "c",
                List.of(OrchestratorTest.node("n1"), OrchestratorTest.node("n2")),
                Map.of(metaTable(), List.of(meta)));
    }

    private static TableInfo metaTable() {
        return new TableInfo(PartitionId.META.table(), Epoch.ZERO, 1, 3);
    }

    private static MetaMember member(String node, boolean initialVoter) {
        return new MetaMember(new NodeId(node), "i-" + node, initialVoter);
    }
}
