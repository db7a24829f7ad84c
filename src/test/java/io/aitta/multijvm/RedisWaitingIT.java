package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.redis.port.RespClient;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Subscribers and blocked clients on different nodes. */
@Timeout(360)
class RedisWaitingIT {
    private static final String TABLE = "waiting";
    /** Its slot is in the upper half, which a split gives to the new partition. */
    private static final String QUEUE = "foo";

    @RegisterExtension
    final Stage stage = new Stage();

    private final List<RespClient> opened = new ArrayList<>();
    private Cluster cluster;

    @BeforeEach
    void createTable() {
        cluster = stage.shared(Cluster.Plan.of(3));
        cluster.client(Duration.ofSeconds(30))
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(1)
                        .build());
    }

    @AfterEach
    void disconnect() {
        opened.forEach(RespClient::close);
    }

    @Test
    void clientsAreServedInOrderAcrossNodesThroughASplitAndAFailover() {
        everyMessageAfterASubscriptionArrivesInOrder();

        awaitPreferredPrimaries(1);
        var victim = cluster.node(3);
        var survivors = cluster.allBut(victim);
        var producer = connect(survivors.get(0));
        var events = connect(survivors.get(0));
        assertThat(events.call("CONFIG", "SET", "notify-keyspace-events", "El")).isEqualTo("OK");
        String channel = "__keyevent@" + TABLE + "__:rpush";
        events.call("SUBSCRIBE", channel);
        var consumers = new ArrayDeque<RespClient>();
        for (int i = 0; i < 12; i++) {
            consumers.add(blockedAt(survivors.get(i % 2), QUEUE));
        }
        // A node registers its waiters again in order. So once its last one was served, the others are at the new
        // primary.
        var last = new ArrayDeque<RespClient>();
        for (int i = 0; i < 6; i++) {
            last.add(blockedAt(survivors.get(i % 2), "{" + QUEUE + "}" + i / 2));
        }
        Runnable serveFour = () -> {
            String probe = "{" + QUEUE + "}" + (6 - last.size()) / 2;
            producer.call("LPUSH", probe, "x", "x");
            assertThat(List.of(last.remove().reply(), last.remove().reply())).containsOnly(List.of(probe, "x"));
            assertThat(producer.call("RPUSH", QUEUE, "0", "1", "2", "3")).isEqualTo(4L);
            for (int i = 0; i < 4; i++) {
                assertThat(consumers.remove().reply()).isEqualTo(List.of(QUEUE, "" + i));
            }
            assertThat(events.reply()).isEqualTo(List.of("message", channel, QUEUE));
        };
        serveFour.run();

        cluster.client(Duration.ofSeconds(30))
                .admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(2)
                        .build());
        awaitPreferredPrimaries(2);
        serveFour.run();

        new AdminCommands(cluster).transferPrimary(TABLE, 1, victim.id);
        cluster.kill(victim);
        serveFour.run();
        assertThat(connect(survivors.get(1)).call("PUBLISH", channel, "end")).isEqualTo(1L);
        assertThat(events.reply()).isEqualTo(List.of("message", channel, "end"));
    }

    /**
     * Waits until the balancer has no primary of the table left to transfer. During a transfer, a push may overtake the
     * waiters that register with the new primary.
     */
    private void awaitPreferredPrimaries(int partitions) {
        Await.until(
                "the preferred replicas are the primaries, each on a different node",
                () -> cluster.topology().getPartitionsList().stream()
                                .filter(partition -> partition.getTable().equals(TABLE) && partition.getTerm() > 0)
                                .map(partition -> partition.getReplicas(0))
                                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                                .map(Replica::getNode)
                                .distinct()
                                .count()
                        == partitions);
    }

    private void everyMessageAfterASubscriptionArrivesInOrder() {
        var publisher = connect(cluster.node(1));
        var subscriber = connect(cluster.node(2));
        for (int i = 0; i < 50; i++) {
            subscriber.call("SUBSCRIBE", "c" + i);
            assertThat(publisher.call("PUBLISH", "c" + i, "x")).isEqualTo(1L);
            assertThat(subscriber.reply()).isEqualTo(List.of("message", "c" + i, "x"));
        }
        // More than Artery's queue holds.
        int flood = 20_000;
        publisher.write(IntStream.range(0, flood)
                .mapToObj(i -> "PUBLISH c0 " + i + "\r\n")
                .collect(Collectors.joining()));
        for (int i = 0; i < flood; i++) {
            assertThat(publisher.reply()).isEqualTo(1L);
            assertThat(subscriber.reply()).isEqualTo(List.of("message", "c0", "" + i));
        }
    }

    private RespClient blockedAt(ClusterNode node, String key) {
        var consumer = connect(node);
        String id = consumer.call("CLIENT", "ID").toString();
        consumer.send("BLPOP", key, "0");
        var observer = connect(node);
        Await.until(
                "the client blocks", () -> ((String) observer.call("CLIENT", "LIST", "ID", id)).contains("flags=b"));
        return consumer;
    }

    private RespClient connect(ClusterNode node) {
        var client =
                new RespClient(new InetSocketAddress(node.host(), node.ports().redis()));
        opened.add(client);
        Await.until(
                node.id + " knows the table", () -> client.call("SELECT", TABLE).equals("OK"));
        return client;
    }
}
