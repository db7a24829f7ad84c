package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorClient.HistoryReply;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.LiveHealth;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.raft.Term;
import io.aitta.redis.search.service.IndexSplitVeto;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.rules.AdminRequests;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Join;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs everything that a node needs from this package, in actor systems that form real clusters over loopback. */
@Tag("slow")
class OrchestratorClusterTest {
    private static final OptionalInt DEFAULT = OptionalInt.empty();

    @TempDir
    Path directory;

    private final FakeMeta meta = new FakeMeta();
    private final Set<NodeId> stalled = ConcurrentHashMap.newKeySet();
    private final List<TestNode> nodes = new ArrayList<>();

    @AfterEach
    void stop() {
        nodes.forEach(TestNode::stop);
    }

    @Test
    void nodesBootstrapAClusterTogetherAndEachSeesEveryChange() throws Exception {
        TestNode n1 = start("n1", 2);
        TestNode n2 = start("n2", 2);
        join(n1, n2);
        await(() -> assertThat(n1.welcomes).isNotEmpty());
        await(() -> assertThat(n2.welcomes).last().isEqualTo(n1.welcomes.get(n1.welcomes.size() - 1)));
        var welcome = n1.welcomes.get(n1.welcomes.size() - 1);
        // The node may know a later epoch by now.
        assertThat(n1.clusterFile.knownCluster()).hasValueSatisfying(known -> {
            assertThat(known.clusterId()).isEqualTo(welcome.clusterId());
            assertThat(known.meta()).isEqualTo(welcome.meta());
        });
        await(() -> assertThat(n2.view.current().epoch()).isEqualTo(new Epoch(1)));
        assertThat(n2.view.current()).isEqualTo(n1.view.current());

        var created = n2.client.submit(
                AdminRequests.createTable("users", OptionalInt.of(4), DEFAULT, TableOptions.getDefaultInstance()),
                deadline());
        await(() -> assertThat(n2.view.current().table("users")).isPresent());
        for (var partition : n2.view.current().groupsOf("users")) {
            n2.client.reportPrimary(partition.id(), new Term(1), partition.preferredPrimary());
        }
        assertThat(get(created)).isEqualTo(new OrchestratorReply.Done(2, 0));
        await(() -> assertThat(n1.view.current().partitionsOf("users"))
                .allMatch(partition -> partition.primary().isPresent()));
        assertThat(get(n1.client.submit(
                        AdminRequests.createTable(
                                "users", OptionalInt.of(4), DEFAULT, TableOptions.getDefaultInstance()),
                        deadline())))
                .isInstanceOfSatisfying(
                        OrchestratorReply.Rejected.class,
                        rejected -> assertThat(rejected.reason()).isEqualTo(ErrorReason.TABLE_EXISTS));
        assertThat(get(n2.client.topologyAt(new Epoch(1))))
                .isInstanceOfSatisfying(
                        HistoryReply.Found.class,
                        past -> assertThat(((Topology) past.past()).table("users"))
                                .isEmpty());
        await(() -> assertThat(n2.clusterFile.cachedTopology()).contains(n2.view.current()));
    }

    /** A move to a node whose disk hangs cannot complete, and repairs would wait behind that move. */
    @Test
    void noReplicaIsMovedToANodeWhileItsDiskHangs() throws Exception {
        TestNode n1 = start("n1", 1);
        join(n1);
        await(() -> assertThat(n1.view.current().epoch()).isEqualTo(new Epoch(1)));
        stalled.add(new NodeId("n2"));
        join(n1, start("n2", 1), start("n3", 1));
        await(() -> assertThat(n1.view.current().nodes()).hasSize(3));
        await(() -> assertThat(n1.view.current().partitionsOn(new NodeId("n3"))).isNotEmpty());
        assertThat(n1.view.current().partitionsOn(new NodeId("n2"))).isEmpty();
        stalled.clear();
        await(() -> assertThat(n1.view.current().partitionsOn(new NodeId("n2"))).isNotEmpty());
    }

    @Test
    void anotherOrchestratorTakesOverWhenTheOrchestratorsNodeDies() throws Exception {
        TestNode n1 = start("n1", 1);
        join(n1);
        await(() -> assertThat(n1.view.current().epoch()).isEqualTo(new Epoch(1)));
        TestNode n2 = start("n2", 1);
        TestNode n3 = start("n3", 1);
        join(n1, n2, n3);
        await(() -> assertThat(n3.view.current().nodes()).hasSize(3));
        await(() -> assertThat(n2.view.current()).isEqualTo(n3.view.current()));
        // If n1 dies while it is the only member that is up, it may take long until the others are.
        await(() -> assertThat(n2.health.members()).hasSize(3).allMatch(ClusterHealth.Member::joined));
        assertThat(n2.health.oldest()).contains(new NodeId("n1"));
        assertThat(n2.health.of(new NodeId("n1"))).isEqualTo(NodeState.UP);
        n1.stop();
        await(() -> assertThat(n2.health.of(new NodeId("n1"))).isEqualTo(NodeState.DOWN));
        await(() -> assertThat(n2.health.oldest()).isPresent().isNotEqualTo(Optional.of(new NodeId("n1"))));
        // Requests go to the dead node until its death is noticed. A report is repeated until it is accepted.
        PartitionInfo partition = n2.view.current().partitionsOf("default").get(0);
        n2.client.reportPrimary(partition.id(), new Term(1), partition.preferredPrimary());
        await(() -> assertThat(n3.view.current().partition(partition.id()).flatMap(PartitionInfo::primary))
                .contains(new Primary(new Term(1), partition.preferredPrimary())));
        // Epochs cannot be counted, because either orchestrator may also begin to move replicas to the new nodes.
        long before = n3.view.current().epoch().value();
        assertThat(get(n2.client.submit(AdminRequests.dropTable("default"), deadline())))
                .isInstanceOfSatisfying(
                        OrchestratorReply.Done.class,
                        done -> assertThat(done.epoch()).isGreaterThan(before));
        await(() -> assertThat(n3.view.current().table("default")).isEmpty());
    }

    @Test
    void anAdminCommandOutlivesItsOrchestratorAndIsAppliedOnce() throws Exception {
        TestNode n1 = start("n1", 1);
        join(n1);
        await(() -> assertThat(n1.view.current().epoch()).isEqualTo(new Epoch(1)));
        TestNode n2 = start("n2", 1);
        TestNode n3 = start("n3", 1);
        join(n1, n2, n3);
        await(() -> assertThat(n2.view.current().nodes()).hasSize(3));
        await(() -> assertThat(n3.view.current()).isEqualTo(n2.view.current()));
        Epoch before = n2.view.current().epoch();
        // If n1 dies while it is the only member that is up, it may take long until the others are.
        await(() -> assertThat(n2.health.members()).hasSize(3).allMatch(ClusterHealth.Member::joined));
        int writes = meta.writes();
        meta.nextWrites(FakeMeta.Fate.HELD);
        var command = AdminRequests.setNodeWeight(new NodeId("n3"), 7);
        var response = n2.client.submit(command, System.nanoTime() + TimeUnit.SECONDS.toNanos(60));
        await(() -> assertThat(meta.writes()).isGreaterThan(writes));
        n1.stop();
        meta.arriveLate();
        var done = (OrchestratorReply.Done) response.toCompletableFuture().get(65, TimeUnit.SECONDS);
        await(() -> assertThat(n3.view.current().epoch()).isGreaterThanOrEqualTo(new Epoch(done.epoch())));
        assertThat(n3.view.current().node(new NodeId("n3")).orElseThrow().weight())
                .isEqualTo(7);
        // The new orchestrator may have made changes of its own.
        var history = n3.client
                .history(before, n3.view.current().epoch())
                .toCompletableFuture()
                .get(20, TimeUnit.SECONDS);
        assertThat(((HistoryReply.Found<List<TopologyHistory>>) history).past())
                .filteredOn(change -> change.getChangesList().contains("node n3: weight 7"))
                .extracting(TopologyHistory::getEpoch)
                .containsExactly(done.epoch());
    }

    @Test
    void anAdminCommandReachesAllNodesSoon() throws Exception {
        TestNode n1 = start("n1", 3);
        TestNode n2 = start("n2", 3);
        TestNode n3 = start("n3", 3);
        join(n1, n2, n3);
        await(() ->
                assertThat(nodes).allMatch(node -> node.view.current().epoch().value() >= 1));
        List<Long> micros = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            Epoch next = n1.view.current().epoch().next();
            long begun = System.nanoTime();
            n3.client.submit(AdminRequests.setNodeWeight(new NodeId("n1"), 10 + i), deadline());
            for (TestNode node : nodes) {
                node.view.first(topology -> !next.isNewerThan(topology.epoch())).get(20, TimeUnit.SECONDS);
            }
            micros.add(TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - begun));
        }
        micros.sort(null);
        System.out.printf(
                "From an admin command to the view of each of three nodes: p50 %d, p90 %d, max %d microseconds%n",
                micros.get(10), micros.get(18), micros.get(19));
        assertThat(micros.get(10)).as("median, in microseconds").isLessThan(1_000_000);
    }

    @Test
    void aLateNodeGetsTheTopologyAndANodeOfAnotherClusterIsRejected() throws Exception {
        TestNode n1 = start("n1", 1);
        join(n1);
        await(() -> assertThat(n1.view.current().epoch()).isEqualTo(new Epoch(1)));
        n1.client.reportPrimary(PartitionId.META, new Term(3), new NodeId("n1"));
        await(() -> assertThat(metaPrimary(n1.view.current())).contains(new Primary(new Term(3), new NodeId("n1"))));

        TestNode n2 = start("n2", 1);
        join(n1, n2);
        await(() -> assertThat(n2.view.current().node(new NodeId("n2"))).isPresent());
        await(() -> assertThat(n2.view.current()).isEqualTo(n1.view.current()));
        await(() -> assertThat(n2.welcomes)
                .last()
                .satisfies(welcome ->
                        assertThat(welcome.meta()).isEqualTo(n1.welcomes.get(0).meta())));

        var own = new KnownCluster("another", List.of(new KnownCluster.MetaMember(new NodeId("n3"), "i")));
        new ClusterFile(Files.createDirectories(directory.resolve("n3"))).remember(own);
        TestNode n3 = start("n3", 1);
        join(n1, n3);
        await(() -> assertThat(n3.rejections).hasSize(1));
        assertThat(n3.rejections.get(0)).startsWith("OTHER_CLUSTER").contains("another");
        assertThat(n3.view.current()).isEqualTo(Topology.EMPTY);
        assertThat(n1.view.current().node(new NodeId("n3"))).isEmpty();
    }

    @Test
    void aRestartedClusterKeepsItsTopology() throws Exception {
        TestNode first = start("n1", 1);
        join(first);
        await(() -> assertThat(first.view.current().epoch()).isEqualTo(new Epoch(1)));
        get(first.client.submit(AdminRequests.dropTable("default"), deadline()));
        await(() -> assertThat(first.clusterFile.cachedTopology().map(Topology::epoch))
                .contains(new Epoch(2)));
        first.stop();

        meta.setDown(true);
        TestNode again = start("n1", 1);
        assertThat(again.view.current().epoch()).as("the copy on disk").isEqualTo(new Epoch(2));
        join(again);
        meta.setDown(false);
        assertThat(get(again.client.submit(
                        AdminRequests.createTable("t", OptionalInt.of(1), DEFAULT, TableOptions.getDefaultInstance()),
                        System.nanoTime() + TimeUnit.SECONDS.toNanos(6))))
                .isEqualTo(new OrchestratorReply.Done(3, 1));
        await(() -> assertThat(again.welcomes).last().satisfies(known -> {
            assertThat(known.clusterId()).isEqualTo(first.welcomes.get(0).clusterId());
            assertThat(known.meta()).isEqualTo(first.welcomes.get(0).meta());
            assertThat(known.asOf()).isEqualTo(new Epoch(3));
        }));
    }

    private static Optional<Primary> metaPrimary(Topology topology) {
        return topology.partition(PartitionId.META).orElseThrow().primary();
    }

    private static long deadline() {
        return System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
    }

    private static <T> T get(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(40, TimeUnit.SECONDS);
    }

    private void await(ThrowingCallable condition) {
        TestProbe<Object> probe = nodes.get(nodes.size() - 1).kit.createTestProbe();
        probe.awaitAssert(Duration.ofSeconds(30), Duration.ofMillis(50), () -> {
            try {
                condition.call();
            } catch (RuntimeException | Error e) {
                throw e;
            } catch (Throwable e) {
                throw new AssertionError(e);
            }
            return null;
        });
    }

    private static void join(TestNode seed, TestNode... others) {
        var address = Cluster.get(seed.kit.system()).selfMember().address();
        Cluster.get(seed.kit.system()).manager().tell(new Join(address));
        for (TestNode other : others) {
            Cluster.get(other.kit.system()).manager().tell(new Join(address));
        }
    }

    private TestNode start(String name, int expectNodes) throws IOException {
        var node = new TestNode(name, expectNodes, Files.createDirectories(directory.resolve(name)), meta, stalled);
        nodes.add(node);
        return node;
    }

    private static final class TestNode {
        final List<KnownCluster> welcomes = new CopyOnWriteArrayList<>();
        final List<String> rejections = new CopyOnWriteArrayList<>();
        final ActorTestKit kit;
        final ClusterFile clusterFile;
        final TopologyView view;
        final LiveHealth port;
        final HealthMonitor health;
        final OrchestratorClient client;
        private boolean isStopped;

        TestNode(String name, int expectNodes, Path dataDir, FakeMeta meta, Set<NodeId> stalled) {
            var id = new NodeId(name);
            port = new LiveHealth(id);
            Config config = port.roles().withFallback(config(expectNodes));
            kit = ActorTestKit.create("OrchestratorClusterTest", config);
            clusterFile = new ClusterFile(dataDir);
            view = TopologyView.start(kit.system(), clusterFile);
            health = port.start(
                    kit,
                    () -> Optional.of(new Fault(Fault.Kind.DISK_HUNG, "it hangs"))
                            .filter(fault -> stalled.contains(id)));
            var info = NodeInfo.unregistered(new NodeId(name), "i-" + name, "127.0.0.1", 1, 2, 3, "z", 1);
            client = Orchestrator.start(
                    kit.system(),
                    OrchestratorSettings.from(config),
                    new Orchestrator.Node(
                            info,
                            clusterFile,
                            view,
                            health,
                            meta,
                            new IndexSplitVeto(meta),
                            new FakeNodeAgents(),
                            welcomes::add,
                            obstacle -> {},
                            (reason, message) -> rejections.add(reason + ": " + message)));
            AittaDowningProvider.start(
                    kit.system(), Downing.create(health, view::current, client::isAwaited, Duration.ofMinutes(2)));
        }

        void stop() {
            if (!isStopped) {
                isStopped = true;
                kit.shutdownTestKit();
                port.close();
            }
        }

        private static Config config(int expectNodes) {
            return ConfigFactory.parseString("""
                            pekko {
                              actor {
                                provider = cluster
                                allow-java-serialization = off
                                serialization-bindings { "io.aitta.platform.config.CborMessage" = jackson-cbor }
                              }
                              cluster {
                                jmx.enabled = off
                              }
                            }
                            aitta.bootstrap.expect-nodes = %d
                            """.formatted(expectNodes))
                    .withFallback(ConfigFactory.parseResources("cluster-in-a-test.conf"))
                    .withFallback(ConfigFactory.load());
        }
    }
}
