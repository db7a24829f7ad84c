package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.Eventually;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.NodeState;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A node ends a stream that has calls on it. The client and the gRPC servers are real. */
@Timeout(40)
class StreamEndTest {
    private final List<OpenServer> servers = new ArrayList<>();
    private AittaClient client;

    private AittaTable table(int nodes, int messageBytes) {
        var grpc = new GrpcSettings(
                0, 4096, Duration.ofSeconds(5), Duration.ofSeconds(60), Duration.ofMinutes(2), messageBytes);
        int requestBytes = Math.min(8 << 20, messageBytes);
        var limits = new LimitSettings(1024, 512 << 10, 10_000, requestBytes, 4096, 64 << 20, 16_384, 16_384, 1024);
        for (int i = 0; i < nodes; i++) {
            servers.add(new OpenServer(grpc, limits));
        }
        var topology = FakeTopology.of(4, "default", 1).toBuilder();
        for (int i = 0; i < 2; i++) {
            topology.getNodesBuilder(i)
                    .setState(NodeState.NODE_STATE_UP)
                    .setGrpcEndpoint("127.0.0.1:"
                            + servers.get(i % nodes).server.address().getPort());
        }
        servers.forEach(server -> server.topology.publish(topology.build()));
        client = AittaClient.builder()
                .endpoints(topology.getNodes(0).getGrpcEndpoint())
                .build();
        var table = client.table("default").withDeadline(Duration.ofSeconds(30));
        table.get("warm").await();
        Eventually.holds(() -> assertThat(servers.get(0).topology.listeners).isNotEmpty());
        return table;
    }

    @AfterEach
    void close() throws Exception {
        client.close();
        for (var server : servers) {
            server.close();
        }
    }

    @ParameterizedTest
    @EnumSource(Acknowledgement.class)
    void noWriteFailsWhenANodeStopsGracefully(Acknowledgement acknowledgement) {
        var table = table(2, 9 << 20).withAcknowledgement(acknowledgement);
        var window = new ArrayDeque<AittaFuture<?>>();
        var failures = new TreeMap<String, Integer>();
        int total = 6_000;
        for (int i = 0; i < total || !window.isEmpty(); i++) {
            if (i == total / 2) {
                servers.get(0).server.close(Duration.ofSeconds(10));
            }
            if (i < total) {
                window.add(table.set("k" + i, "1"));
            }
            if ((i >= total || window.size() > 32)
                    && catchThrowable(window.remove()::await) instanceof AittaException failed) {
                failures.merge(failed.toString().replaceAll("127.0.0.1:\\d+", "n1"), 1, Integer::sum);
            }
        }
        int arrived = servers.get(0).partitions.writes.size()
                + servers.get(1).partitions.writes.size();
        assertThat(failures)
                .as("%d of %d writes were begun by a node", arrived, total)
                .isEmpty();
    }

    /** With the fields around it, a value slightly below the limit is too large as well. */
    @ParameterizedTest
    @ValueSource(ints = {-64, -58, 100_000})
    void aRequestAboveALoweredMessageLimitIsRejected(int excess) {
        var table = table(1, 768 << 10).withDeadline(AittaClient.DEFAULT_DEADLINE);
        assertThat(catchThrowable(
                        () -> table.set("big", new byte[(768 << 10) + excess]).await()))
                .isInstanceOf(AittaException.Rejected.class);
    }
}
