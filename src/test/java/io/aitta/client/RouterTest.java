package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.client.Router.Place;
import io.aitta.client.Router.Preference;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionRoute;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A table of one partition: its primary on node 1, secondaries on 2 and 3, a learner on 4; node 5 holds nothing. */
class RouterTest {
    private static final Place KEY = new Place("t", "a".getBytes(StandardCharsets.UTF_8));
    private static final Endpoint ALIAS = new Endpoint("127.0.0.1", 17_400);

    private final List<CompletableFuture<Boolean>> pings = new ArrayList<>();
    /** Frozen unless a test advances it: a router forgets latencies after a while. */
    private long nanos;

    /** The cluster at each address. Nothing responds at the others. */
    private final Map<Endpoint, String> clusters = new HashMap<>();

    private final List<Endpoint> probed = new ArrayList<>();

    private final Router router = router("");

    @Test
    void sessionReadsNeedThePositionsOfAncestors() {
        var topology = new FakeTopology();
        topology.publish(FakeTopology.of(1, "t", 2));
        topology.splitAt(1, 12_288);
        topology.splitAt(2, 14_336);
        var informed = new Router(List.of(Endpoint.parse("a:1")), "", () -> 0, this::ping, this::isInCluster);
        informed.learn(topology.current());
        assertThat(informed.withAncestors("t", IntStream.of(3))).containsExactly(3, 2, 1);
    }

    @Test
    void aKeyGoesToThePrimaryOfThePartitionThatOwnsItsSlot() {
        var router =
                new Router(List.of(Endpoint.parse("10.0.0.1:7400")), "", () -> nanos, this::ping, this::isInCluster);
        router.learn(FakeTopology.uneven().toBuilder().setEpoch(99).build());
        var inSlot866 = new Router.Place("t", "hello".getBytes(StandardCharsets.UTF_8));
        assertThat(router.pick(inSlot866, Router.Preference.PRIMARY, Set.of()))
                .isEqualTo(Endpoint.parse("10.0.0.2:7400"));
    }

    @Test
    void theConfiguredEndpointsAreUsedUntilATopologyIsKnown() {
        var fresh = new Router(List.of(node(1), node(2)), "", () -> nanos, this::ping, this::isInCluster);
        assertThat(picks(fresh, Preference.PRIMARY, Set.of()).keySet()).containsExactlyInAnyOrder(node(1), node(2));
    }

    @Test
    void thePrimaryIsPickedUnlessItWasTriedOrIsUnresponsive() {
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
        assertThat(picks(router, Preference.PRIMARY, Set.of(node(1))).keySet()).doesNotContain(node(1));
        router.stats().failed(node(1));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).doesNotContain(node(1));
        router.stats().responded(node(1));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
    }

    @Test
    void aPrimaryHintFromANodeAppliesUntilTheNextTopology() {
        router.learn("t", PartitionRoute.newBuilder().setEndpoint("n3:1").build());
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(3));
        router.learn(topology(2));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
    }

    @Test
    void anOlderTopologyIsIgnored() {
        router.learn(topology(1).toBuilder().setEpoch(0).clearTables().build());
        assertThat(router.slots("t").partitions()).containsExactly(0);
        assertThat(router.epoch()).isEqualTo(1);
    }

    @Test
    void readsOfAnyReplicaSpreadOverTheVoters() {
        var picks = picks(router, Preference.NEAREST, Set.of());
        assertThat(picks.keySet()).containsExactlyInAnyOrder(node(1), node(2), node(3));
        assertThat(picks.values()).allMatch(count -> count > 200);
    }

    @Test
    void readsStayInTheClientsZoneWhileTheyCan() {
        var zoned = router("z2");
        assertThat(picks(zoned, Preference.NEAREST, Set.of()).keySet()).containsExactly(node(2));
        assertThat(picks(zoned, Preference.NEAREST, Set.of(node(2))).keySet())
                .as("the other replicas next")
                .containsExactlyInAnyOrder(node(1), node(3));
    }

    @Test
    void aLearnerServesTheReadsOfItsZoneExceptDuringAMove() {
        var zoned = router("z4");
        assertThat(picks(zoned, Preference.NEAREST, Set.of()).keySet()).containsExactly(node(4));
        assertThat(picks(zoned, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
        var moving = topology(2).toBuilder();
        moving.getPartitionsBuilder(0).setMigration(7);
        zoned.learn(moving.build());
        assertThat(picks(zoned, Preference.NEAREST, Set.of()).keySet())
                .containsExactlyInAnyOrder(node(1), node(2), node(3));
    }

    @Test
    void aClientReadsInItsOwnZoneAndThenInItsRegion() {
        var topology = topology(2).toBuilder();
        topology.getNodesBuilder(2).setZone("west.a");
        topology.getNodesBuilder(3).setZone("west.b");
        var zoned = router("west.a");
        zoned.learn(topology.build());
        assertThat(picks(zoned, Preference.NEAREST, Set.of()).keySet()).containsExactly(node(3));
        assertThat(picks(zoned, Preference.NEAREST, Set.of(node(3))).keySet()).containsExactly(node(4));
    }

    @Test
    void aNodeThatIsBeingDrainedServesAsBefore() {
        var topology = topology(2).toBuilder();
        topology.getNodesBuilder(1).setState(NodeState.NODE_STATE_DRAINING);
        router.learn(topology.build());
        assertThat(picks(router, Preference.NEAREST, Set.of()).keySet())
                .containsExactlyInAnyOrder(node(1), node(2), node(3));
    }

    @Test
    void anUnresponsiveReplicaIsAvoided() {
        router.stats().failed(node(2));
        assertThat(picks(router, Preference.NEAREST, Set.of()).keySet()).containsExactlyInAnyOrder(node(1), node(3));
    }

    @Test
    void aClearlySlowerReplicaIsAvoided() {
        took(1, 20_000);
        took(2, 1_000);
        took(3, 1_200);
        assertThat(picks(router, Preference.NEAREST, Set.of()).keySet()).containsExactlyInAnyOrder(node(2), node(3));
    }

    @Test
    void oneSlowResponseAmongManyDoesNotMakeANodeSlow() {
        took(1, 1_000);
        took(2, 1_000);
        took(3, 1_000);
        router.stats().took(node(1), TimeUnit.MILLISECONDS.toNanos(5));
        assertThat(picks(router, Preference.NEAREST, Set.of()).keySet()).hasSize(3);
    }

    @Test
    void connectTimeDoesNotMakeANodeSlow() {
        router.stats().took(node(1), TimeUnit.SECONDS.toNanos(1));
        took(1, 1_000);
        took(2, 1_000);
        assertThat(picks(router, Preference.NEAREST, Set.of()).keySet()).hasSize(3);
    }

    private void took(int node, long micros) {
        for (int i = 0; i < 20; i++) {
            router.stats().took(node(node), TimeUnit.MICROSECONDS.toNanos(micros));
        }
    }

    @Test
    void aNodeIsPickedEvenIfAllNodesWereTriedOrAreSilent() {
        var all = new HashSet<Endpoint>();
        for (int n = 1; n <= 5; n++) {
            all.add(node(n));
            router.stats().failed(node(n));
        }
        assertThat(router.hasMoreThan(all)).isFalse();
        assertThat(router.hasMoreThan(Set.of(node(1)))).isTrue();
        assertThat(picks(router, Preference.PRIMARY, all).keySet()).containsExactly(node(1));
        assertThat(picks(router, Preference.NEAREST, all).keySet()).hasSize(5);
    }

    @Test
    void nodesThatAreDownAreNotUsedUnlessTheyAreConfiguredEndpoints() {
        var topology = topology(2).toBuilder();
        topology.getNodesBuilder(1).setState(NodeState.NODE_STATE_DOWN);
        router.learn(topology.build());
        assertThat(picks(router, Preference.NEAREST, Set.of()).keySet()).containsExactlyInAnyOrder(node(1), node(3));
        assertThat(router.hasMoreThan(Set.of(node(1), node(3), node(4), node(5))))
                .isFalse();
    }

    @Test
    void aNodeThatHasRestartedGetsCallsOnlyAfterItHasRespondedToAPing() {
        var topology = topology(2).toBuilder();
        topology.getNodesBuilder(0).setState(NodeState.NODE_STATE_DOWN);
        router.learn(topology.build());
        nanos += TimeUnit.SECONDS.toNanos(10);
        router.learn(topology(3));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactlyInAnyOrder(node(2), node(3));

        assertThat(pings).hasSize(1);
        pings.get(0).complete(true);
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
    }

    @Test
    void anUnreachablePrimaryIsReplacedByTheOtherVotersWithinTheSameEpoch() {
        router.learn(withUnreachable(1, 1));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactlyInAnyOrder(node(2), node(3));
        assertThat(router.pick("t", 0)).isIn(node(2), node(3));
        assertThat(router.hasMoreThan(Set.of(node(2), node(3), node(4), node(5))))
                .as("a new round starts without the unreachable node")
                .isFalse();

        router.learn(topology(1));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
    }

    @Test
    void reportsOfANodeThatIsCutOffAreIgnored() {
        router.learn(withUnreachable(1, 1));
        router.learn(withUnreachable(1, 2, 3, 4, 5));
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactlyInAnyOrder(node(2), node(3));

        router.learn(withUnreachable(2, 2, 3, 4, 5));
        assertThat(picks(router, Preference.PRIMARY, Set.of(node(1))).keySet()).contains(node(2), node(3));
    }

    @Test
    void aSilentNodeGetsNoCallsUntilItRespondsToAPing() {
        router.stats().failed(node(1));
        for (int round = 0; round < 3; round++) {
            nanos += TimeUnit.SECONDS.toNanos(2);
            assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).doesNotContain(node(1));
            assertThat(pings).hasSize(round + 1);
            pings.get(round).complete(round == 2);
        }
        assertThat(picks(router, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
    }

    @Test
    void aClientThatWasGivenAnExternalAddressUsesOnlyExternalAddresses() {
        var outside = informed(external(5));
        assertThat(picks(outside, Preference.PRIMARY, Set.of()).keySet()).containsExactly(external(1));
        assertThat(picks(outside, Preference.NEAREST, Set.of()).keySet())
                .containsOnly(external(1), external(2), external(3));
        outside.learn(
                "t",
                PartitionRoute.newBuilder()
                        .setPrimaryNode("n3")
                        .setEndpoint("n3:1")
                        .build());
        assertThat(picks(outside, Preference.PRIMARY, Set.of()).keySet()).containsExactly(external(3));
        assertThat(picks(informed(node(5)), Preference.PRIMARY, Set.of()).keySet())
                .containsExactly(node(1));
        assertThat(probed).isEmpty();
    }

    @Test
    void aClientBehindAForwardedPortUsesOnlyThatPort() {
        clusters.put(node(1), "another");
        clusters.put(external(1), "another");
        var forwarded = informed(ALIAS);
        forwarded.learn(
                "t",
                PartitionRoute.newBuilder()
                        .setPrimaryNode("n3")
                        .setEndpoint("n3:1")
                        .build());
        forwarded.stats().failed(ALIAS);
        assertThat(picks(forwarded, Preference.PRIMARY, Set.of(ALIAS)).keySet()).containsExactly(ALIAS);
        assertThat(forwarded.pick("t", 0)).isEqualTo(ALIAS);
        assertThat(forwarded.slots("t").partitions()).containsExactly(0);
        assertThat(probed).as("one round, however many calls").hasSize(6);
    }

    @Test
    void aClientBehindALoadBalancerPrefersInternalAddressesThatRespond() {
        clusters.put(external(2), "ours");
        assertThat(picks(informed(ALIAS), Preference.PRIMARY, Set.of()).keySet())
                .containsExactly(external(1));
        clusters.put(node(3), "ours");
        assertThat(picks(informed(ALIAS), Preference.PRIMARY, Set.of()).keySet())
                .containsExactly(node(1));
    }

    @Test
    void addressesThatDidNotRespondAreProbedAgain() {
        var balanced = informed(ALIAS);
        clusters.put(node(2), "ours");
        assertThat(picks(balanced, Preference.PRIMARY, Set.of()).keySet()).containsExactly(ALIAS);
        nanos += TimeUnit.SECONDS.toNanos(1);
        balanced.pick(KEY, Preference.PRIMARY, Set.of());
        assertThat(picks(balanced, Preference.PRIMARY, Set.of()).keySet()).containsExactly(node(1));
    }

    /** A router that knows a topology in which all nodes have external addresses. */
    private Router informed(Endpoint given) {
        var topology = topology(1).toBuilder().setClusterId("ours");
        for (int n = 1; n <= 5; n++) {
            topology.getNodesBuilder(n - 1)
                    .getExternalBuilder()
                    .setGrpcEndpoint(external(n).toString());
        }
        var informed = new Router(List.of(given), "", () -> nanos, this::ping, this::isInCluster);
        informed.learn(topology.build());
        return informed;
    }

    private static Endpoint external(int n) {
        return new Endpoint("gateway", 7400 + n);
    }

    private CompletableFuture<Boolean> isInCluster(Endpoint address, String clusterId) {
        probed.add(address);
        return CompletableFuture.completedFuture(clusterId.equals(clusters.get(address)));
    }

    /** Picks an endpoint 1,000 times and counts how often each one is picked. */
    private static Map<Endpoint, Integer> picks(Router router, Preference preference, Set<Endpoint> tried) {
        var counts = new HashMap<Endpoint, Integer>();
        for (int i = 0; i < 1_000; i++) {
            counts.merge(router.pick(KEY, preference, tried), 1, Integer::sum);
        }
        return counts;
    }

    private CompletableFuture<Boolean> ping(Endpoint node) {
        var ping = new CompletableFuture<Boolean>();
        pings.add(ping);
        return ping;
    }

    private static Topology withUnreachable(long epoch, int... nodes) {
        var topology = topology(epoch).toBuilder();
        for (int n : nodes) {
            topology.getNodesBuilder(n - 1).setState(NodeState.NODE_STATE_UNREACHABLE);
        }
        return topology.build();
    }

    private Router router(String zone) {
        var router = new Router(List.of(node(5)), zone, () -> nanos, this::ping, this::isInCluster);
        router.learn(topology(1));
        return router;
    }

    private static Topology topology(long epoch) {
        var topology = Topology.newBuilder().setEpoch(epoch);
        for (int n = 1; n <= 5; n++) {
            topology.addNodes(Node.newBuilder()
                    .setId("n" + n)
                    .setGrpcEndpoint("n" + n + ":1")
                    .setZone("z" + n)
                    .setState(NodeState.NODE_STATE_UP));
        }
        topology.addTables(Table.newBuilder().setName("t").setPartitions(1));
        topology.addPartitions(Partition.newBuilder()
                .setLastSlot(KeyHash.SLOTS - 1)
                .setTable("t")
                .addReplicas(replica(1, Role.ROLE_PRIMARY))
                .addReplicas(replica(2, Role.ROLE_SECONDARY))
                .addReplicas(replica(3, Role.ROLE_SECONDARY))
                .addReplicas(replica(4, Role.ROLE_LEARNER)));
        return topology.build();
    }

    private static Replica replica(int node, Role role) {
        return Replica.newBuilder().setNode("n" + node).setRole(role).build();
    }

    private static Endpoint node(int n) {
        return new Endpoint("n" + n, 1);
    }
}
