package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.common.NewTables;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.ServerStreamTracer;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks which node a client asks, and how it follows the topology. Three ports of a proxy stand for three nodes. */
@Timeout(30)
class ClientRoutingTest extends SingleNodeFixture {
    private static final ByteString KEY = utf8("a");
    private static final int PARTITIONS = 4;

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint(), 3);

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("t");

    @BeforeEach
    void createTable() {
        createTable("t", PARTITIONS);
    }

    @AfterEach
    void close() {
        client.close();
    }

    @Test
    void aWriteToANodeThatDiesCompletesOnAnotherNode() throws Exception {
        proxy.hangNext();
        var write = table.set(utf8("a"), utf8("1")).toCompletableFuture();
        Eventually.holds(() -> assertThat(proxy.responses(SetResponse.class)).isNotEmpty());
        proxy.kill(proxy.received().get(0).port());
        assertThat(write.get(10, TimeUnit.SECONDS)).isEqualTo(firstVersionOf("t"));
        assertThat(proxy.received())
                .extracting(received -> received.session().getSequence())
                .containsExactly(1L, 1L);
    }

    @Test
    void onceTheTopologyIsKnownCallsGoStraightToThePrimary() {
        learnTopology();
        for (String key : List.of("a", "b", "c", "d", "e", "f")) {
            table.set(utf8(key), utf8("1")).await();
            assertThat(proxy.last().port()).as(key).isEqualTo(primaryOf(key));
        }
    }

    @Test
    void anotherNodeIsUsedWhenThePrimarysNodeIsDown() {
        learnTopology();
        proxy.kill(primaryOf("a"));
        assertThat(table.set(utf8("a"), utf8("1")).await()).isEqualTo(firstVersionOf("t"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"STOPPING", "DISK_STALLED"})
    void aCallFailsOverAtOnceFromANodeThatCannotServe(String reason) {
        learnTopology();
        proxy.rejectNext(Status.Code.UNAVAILABLE, reason, "ask another one", Duration.ofSeconds(60), Map.of());
        assertThat(table.set(utf8("a"), utf8("1")).await()).isEqualTo(firstVersionOf("t"));
    }

    @Test
    void aNewTopologyIsFollowedForAllPartitionsAtOnce() {
        learnTopology();
        movePrimaries();
        learnTopology();
        for (String key : List.of("a", "b", "c", "d", "e", "f")) {
            table.get(utf8(key)).await();
            assertThat(proxy.last().port()).as(key).isEqualTo(primaryOf(key));
        }
    }

    @Test
    @SuppressWarnings("try")
    void aWatchSeesEveryEpochAndContinuesWhenItsNodeIsGone() throws Exception {
        BlockingQueue<Topology> seen = new LinkedBlockingQueue<>();
        try (var onlyFirst = AittaClient.builder()
                        .endpoints(List.of(proxy.endpoint(0)))
                        .build();
                var watch = onlyFirst.watchTopology(seen::add)) {
            awaitCurrentEpoch(seen);
            movePrimaries();
            awaitCurrentEpoch(seen);
            proxy.kill(0);
            proxy.kill(1);
            movePrimaries();
            awaitCurrentEpoch(seen);
        }
    }

    @Test
    @SuppressWarnings("try")
    void aWatchWhoseListenerThrewIsToldOfLaterEpochs() throws Exception {
        BlockingQueue<Topology> seen = new LinkedBlockingQueue<>();
        try (var watch = client.watchTopology(topology -> {
            seen.add(topology);
            throw new IllegalStateException("the listener fails, as the test wants it");
        })) {
            awaitCurrentEpoch(seen);
            movePrimaries();
            awaitCurrentEpoch(seen);
        }
    }

    @Test
    void aClientFollowsTheTopologyWithOneWatchFromItsFirstCallUntilClose() {
        try (var own = new GrpcProxy(aitta.endpoint())) {
            try (var other = AittaClient.builder().endpoints(own.endpoints()).build()) {
                assertThat(own.streams()).isEmpty();
                for (int i = 0; i < 10; i++) {
                    other.table("t").get(KEY).await();
                }
                Eventually.holds(() -> assertThat(own.streams()).containsExactly(true));
            }
            Eventually.holds(() -> assertThat(own.streams()).containsExactly(false));
        }
    }

    @Test
    void strongReadsGoToThePrimaryAndOthersToAllReplicas() {
        learnTopology();
        assertThat(nodesAsked(table.withConsistency(Consistency.STRONG))).containsExactly(primaryOf("a"));
        Eventually.holds(() -> assertThat(nodesAsked(table.withConsistency(Consistency.eventual())))
                .hasSizeGreaterThan(1));
        Eventually.holds(() -> assertThat(nodesAsked(table.withConsistency(Consistency.SESSION)))
                .hasSizeGreaterThan(1));
    }

    @Test
    void readsOfAnyReplicaStayInTheClientsZone() {
        try (var near =
                AittaClient.builder().endpoints(proxy.endpoints()).zone("zone1").build()) {
            var eventual = near.table("t").withConsistency(Consistency.eventual());
            learnTopology(eventual);
            assertThat(nodesAsked(eventual)).containsExactly(1);
        }
    }

    @Test
    void eventualReadsSucceedWhenAReplicaIsLost() {
        learnTopology();
        proxy.kill(primaryOf("a"));
        var eventual = table.withConsistency(Consistency.eventual());
        for (int i = 0; i < 20; i++) {
            assertThat(eventual.get(KEY).await()).isEmpty();
        }
    }

    @Test
    void aCancelledCallIsNotSentAgain() {
        try (var small = AittaClient.builder()
                .endpoints(proxy.endpoints())
                .deadline(Duration.ofDays(1))
                .maxPendingCalls(1)
                .build()) {
            proxy.stub(SetRequest.class, request -> {
                throw GrpcProxy.error(Status.Code.UNAVAILABLE, "NO_QUORUM", "not now", Duration.ZERO, Map.of());
            });
            var write = small.table("t").set(KEY, KEY);
            Eventually.holds(() -> assertThat(proxy.received(SetRequest.class)).isNotEmpty());
            assertThat(write.cancel(false)).isTrue();
            Eventually.holds(() -> assertThat(small.table("t").get(KEY)).succeedsWithin(Duration.ofSeconds(20)));
        }
    }

    @Test
    void anAdvertisedAddressGetsNoTokenBeforeItIsKnownToBeOfThisCluster() throws IOException {
        var headers = new CopyOnWriteArrayList<Metadata>();
        var foreign = NettyServerBuilder.forAddress(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                .addStreamTracerFactory(new ServerStreamTracer.Factory() {
                    @Override
                    public ServerStreamTracer newServerStreamTracer(String method, Metadata received) {
                        headers.add(received);
                        return new ServerStreamTracer() {};
                    }
                })
                .build()
                .start();
        advertise("127.0.0.1:" + foreign.getPort());
        try (var tunnelled = AittaClient.builder()
                .endpoints(proxy.endpoints())
                .token("s3cret")
                .build()) {
            Eventually.holds(() -> {
                tunnelled.table("t").get(KEY).await();
                assertThat(headers).isNotEmpty();
            });
            assertThat(headers).noneMatch(sent -> sent.keys().contains("authorization"));
        } finally {
            foreign.shutdownNow();
        }
    }

    @Test
    void aClientBehindAProxyGoesStraightToANodeThatItCanReach() {
        advertise(endpoints());
        try (var behind = AittaClient.builder().endpoints(proxy.endpoints()).build()) {
            Eventually.holds(() -> {
                int before = proxy.received().size();
                behind.table("t").get(KEY).await();
                assertThat(proxy.received()).hasSize(before);
            });
        }
    }

    @Test
    void aNodeDoesNotRespondForAnotherCluster() {
        var channel =
                ManagedChannelBuilder.forTarget(endpoints()).usePlaintext().build();
        var request =
                HealthCheckRequest.newBuilder().setService("cluster/another").build();
        try {
            assertThatThrownBy(() -> HealthGrpc.newBlockingStub(channel).check(request))
                    .hasMessageStartingWith("NOT_FOUND");
        } finally {
            channel.shutdownNow();
        }
    }

    /** Makes the topology name this address for all nodes, instead of the proxy's ports. */
    private void advertise(String address) {
        proxy.edit(Topology.class, topology -> {
            var edited = topology.toBuilder();
            edited.getNodesBuilderList().forEach(node -> node.setGrpcEndpoint(address));
            return edited.build();
        });
    }

    private Set<Integer> nodesAsked(AittaTable view) {
        int before = proxy.received().size();
        for (int i = 0; i < 40; i++) {
            view.get(KEY).await();
        }
        var nodes = new HashSet<Integer>();
        proxy.received().subList(before, proxy.received().size()).forEach(received -> nodes.add(received.port()));
        return nodes;
    }

    private int primaryOf(String key) {
        return proxy.primaryOf(NewTables.partitionOf(utf8(key).toByteArray(), PARTITIONS));
    }

    /** Moves every primary to the next node, in a new epoch. */
    private void movePrimaries() {
        proxy.shiftPrimaries();
        alterTable("t", TableOptions.newBuilder().setMaxValueBytes(1_000 + (int) epoch()));
    }

    private void learnTopology() {
        learnTopology(table);
    }

    private void learnTopology(AittaTable view) {
        Eventually.holds(() -> {
            view.get(KEY).await();
            assertThat(proxy.last().header().getEpoch()).isEqualTo(epoch());
        });
    }

    /** A stream that is opened again may first repeat the known epoch, with the proxy's primaries already shifted. */
    private static void awaitCurrentEpoch(BlockingQueue<Topology> seen) throws InterruptedException {
        Topology topology;
        do {
            topology = seen.poll(10, TimeUnit.SECONDS);
            assertThat(topology).as("a topology within ten seconds").isNotNull();
        } while (topology.getEpoch() != epoch());
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
