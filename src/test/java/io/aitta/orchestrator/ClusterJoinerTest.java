package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.platform.health.ClusterMembers;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.membership.IncomingCalls;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.SeedElection.Announcement;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.typed.Cluster;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class ClusterJoinerTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final KnownCluster OURS = new KnownCluster(
            "ours", List.of(new KnownCluster.MetaMember(N1, "i1"), new KnownCluster.MetaMember(N2, "i2")));
    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final int NEWEST = Release.CURRENT.maxVersion();

    @TempDir
    Path directory;

    private final ActorTestKit kit = ActorTestKit.create(
            "ClusterJoinerTest",
            ConfigFactory.parseMap(Map.of(
                            "pekko.actor.provider", "cluster", "pekko.cluster.roles", ClusterMembers.rolesOf(N1, 7404)))
                    .withFallback(ConfigFactory.parseResources("cluster-in-a-test.conf"))
                    .withFallback(ConfigFactory.load()));
    private final CompletableFuture<String> found = new CompletableFuture<>();
    private final CompletableFuture<String> unreachableFrom = new CompletableFuture<>();
    private final CompletableFuture<String> rejected = new CompletableFuture<>();
    private final Map<String, String> names = new ConcurrentHashMap<>(Map.of("127.0.0.1", "127.0.0.1"));
    private volatile String waitsFor = "";
    private volatile boolean isRemoved;
    private final CompletableFuture<String> restart = new CompletableFuture<>();
    private boolean hasData = true;
    private boolean isToForce;

    @AfterEach
    void stop() {
        kit.shutdownTestKit();
    }

    @Test
    void aRemovedNodeDoesNotOfferItsClusterToStartingNodes() {
        // The starting node has the address of this actor system, so the responses arrive here.
        var responses = kit.createTestProbe(ClusterJoiner.Greeting.class);
        kit.spawn(
                Behaviors.monitor(ClusterJoiner.Greeting.class, responses.ref(), Behaviors.ignore()),
                ClusterJoiner.NAME);
        var cluster = Cluster.get(kit.system());
        String address = "127.0.0.1:" + cluster.selfMember().address().port().get();
        var greeting = new ClusterJoiner.Greeting(
                new Announcement(N2, address, "", address, 0, "", 1, 0), true, 7404, 0, NEWEST, true, List.of(), false);
        var joiner = start(List.of(), Optional.empty());
        responses.awaitAssert(
                TIMEOUT, () -> assertThat(cluster.selfMember().status()).isEqualTo(MemberStatus.up()));
        joiner.tell(greeting);
        assertThat(responses.receiveMessage(TIMEOUT).announcement().members()).isEqualTo(1);

        isRemoved = true;
        joiner.tell(greeting);
        responses.expectNoMessage(Duration.ofMillis(300));
    }

    @Test
    void aNodeThatWaitsToJoinLearnsTheReplicationPortsOfItsOwnClusterOnly() {
        var meta = List.of(new KnownCluster.MetaMember(N1, "i1"), new KnownCluster.MetaMember(N2, "i2"));
        var joiner = start(List.of("127.0.0.1:2"), Optional.of(new KnownCluster("ours", meta)));
        joiner.tell(new ClusterJoiner.Greeting(
                new Announcement(N2, "127.0.0.1:1", "other", "", 3, "", 1, 0),
                false,
                1111,
                0,
                NEWEST,
                true,
                List.of(),
                false));
        joiner.tell(new ClusterJoiner.Greeting(
                new Announcement(N2, "127.0.0.1:2", "ours", "", 3, "", 1, 0),
                false,
                2222,
                0,
                NEWEST,
                true,
                List.of(),
                false));
        assertThat(found).succeedsWithin(TIMEOUT).isEqualTo("n2 at 127.0.0.1:2222");
    }

    @Test
    void aNodeThatIsTooOldForItsOwnClusterDoesNotJoinIt() {
        var meta = List.of(new KnownCluster.MetaMember(N1, "i1"), new KnownCluster.MetaMember(N2, "i2"));
        var joiner = start(List.of("127.0.0.1:2"), Optional.of(new KnownCluster("ours", meta)));
        joiner.tell(new ClusterJoiner.Greeting(
                new Announcement(N2, "127.0.0.1:1", "other", "", 3, "", 1, 0),
                false,
                1,
                98,
                98,
                true,
                List.of(),
                false));
        joiner.tell(new ClusterJoiner.Greeting(
                new Announcement(N2, "127.0.0.1:2", "ours", "", 3, "", 1, 0),
                false,
                2,
                99,
                99,
                true,
                List.of(),
                false));
        assertThat(rejected)
                .succeedsWithin(TIMEOUT)
                .asString()
                .contains("too old for the cluster, which has cluster version 99");
        assertThat(found).isNotDone();
    }

    @Test
    void aNewNodeDoesNotJoinAClusterOfAnUnsupportedVersion() {
        var joiner = start(List.of("127.0.0.1:2"), Optional.empty());
        joiner.tell(new ClusterJoiner.Greeting(
                new Announcement(N2, "127.0.0.1:2", "old", "", 3, "", 1, 0), false, 2, 4, 4, true, List.of(), false));
        assertThat(rejected)
                .succeedsWithin(TIMEOUT)
                .asString()
                .contains("running node n2 (127.0.0.1:2), which has cluster version 4", "stop all nodes");
        assertThat(found).isNotDone();
    }

    @Test
    void aNodeOnLoopbackStopsWhenASeedResolvesToAnotherMachine() {
        start(List.of("seed.invalid:7401"), Optional.empty());
        Await.until("the name is missed", () -> waitsFor.contains("seed.invalid:7401 (its name does not resolve)"));
        names.put("seed.invalid", "192.0.2.7");
        assertThat(unreachableFrom).succeedsWithin(TIMEOUT).isEqualTo("seed.invalid:7401");
    }

    @Test
    void aNodeThatIsDownIsDistinguishedFromAnUnresponsiveNode() throws Exception {
        try (var paused = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            String address = "127.0.0.1:" + paused.getLocalPort();
            start(List.of("127.0.0.1:1", address), Optional.empty());
            Await.until(
                    "both ports are probed",
                    () -> waitsFor.contains("127.0.0.1:1 (nothing listens there)")
                            && waitsFor.contains(address + " (it accepts connections"));
        }
    }

    @Test
    void noClusterIsForcedWhileAnotherNodeRunsWithItsData() {
        isToForce = true;
        var joiner = start(List.of("127.0.0.1:2"), Optional.of(OURS));
        joiner.tell(greeting("waiting", "ours", false, List.of()));
        joiner.tell(greeting("n2", "ours", true, List.of()));
        assertThat(rejected).succeedsWithin(TIMEOUT).asString().contains("node n2 is running with its data");
        assertThat(waitsFor).doesNotContain("joining");
    }

    @Test
    void aNodeWithoutDataForgetsAClusterThatWasReplaced() {
        hasData = false;
        start(List.of("127.0.0.1:2"), Optional.of(OURS)).tell(greeting("n2", "forced", true, List.of("ours")));
        assertThat(restart).succeedsWithin(TIMEOUT).isEqualTo("must forget");
    }

    @Test
    void aSurvivorThatHasMissedAFailoverMovesToTheNewClusterInsteadOfStopping() {
        var successor = new Topology(new Epoch(7), "forced", List.of(), Map.of());
        var joiner = start(List.of("127.0.0.1:2"), Optional.of(OURS));
        joiner.tell(new ClusterJoiner.Successor(ByteString.copyFrom(TopologyCodec.encode(successor))));
        joiner.tell(greeting("n2", "forced", true, List.of("ours")));
        assertThat(restart).succeedsWithin(TIMEOUT).isEqualTo("adopts forced");
        assertThat(rejected).failsWithin(Duration.ofMillis(200));
    }

    private static ClusterJoiner.Greeting greeting(String node, String cluster, boolean hasData, List<String> former) {
        var announcement = new Announcement(new NodeId(node), "127.0.0.1:2", cluster, "", 2, "", 1, 0);
        return new ClusterJoiner.Greeting(announcement, false, 7404, NEWEST, NEWEST, hasData, former, false);
    }

    private InetAddress resolve(String host) throws UnknownHostException {
        if (!names.containsKey(host)) {
            throw new UnknownHostException(host);
        }
        return InetAddress.getByName(names.get(host));
    }

    private ActorRef<ClusterJoiner.Message> start(List<String> seeds, Optional<KnownCluster> known) {
        var listener = new ClusterJoiner.Listener() {
            @Override
            public void waits(String why) {
                waitsFor = why;
            }

            @Override
            public void setFence(Optional<String> why) {}

            @Override
            public void found(NodeId member, String host, int replicationPort) {
                found.complete(member + " at " + host + ":" + replicationPort);
            }

            @Override
            public void mustRestart() {}

            @Override
            public boolean hasData() {
                return hasData;
            }

            @Override
            public boolean isLinked(NodeId member, long process) {
                return false;
            }

            @Override
            public void mayForce() {
                restart.complete("may force");
            }

            @Override
            public boolean adopt(Topology successor) {
                restart.complete("adopts " + successor.clusterId());
                return true;
            }

            @Override
            public void mustForgetCluster() {
                restart.complete("must forget");
            }

            @Override
            public void unreachableFrom(String seed) {
                unreachableFrom.complete(seed);
            }

            @Override
            public void rejected(String message) {
                rejected.complete(message);
            }
        };
        var view = TopologyView.start(kit.system(), new ClusterFile(directory));
        var probe = new PortProbe(InetAddress.getLoopbackAddress(), "", this::resolve);
        var calls = new IncomingCalls(N1, IncomingCalls.Identity.NONE, "", view::current, () -> 0, System::nanoTime);
        var search = new ClusterJoiner.Search(
                seeds, List.of(), Duration.ofMinutes(1), probe, calls, isToForce, true, Optional::empty);
        return kit.spawn(ClusterJoiner.create(N1, search, known, view, () -> isRemoved, listener));
    }
}
