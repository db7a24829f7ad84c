package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.TableOptions;
import io.aitta.redis.port.RespClient;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Commands about clients, subscriptions and replicas cover all nodes, as if the cluster were one Redis server. */
@Timeout(360)
class RedisAllNodesIT {
    @RegisterExtension
    final Stage stage = new Stage();

    private final List<RespClient> opened = new ArrayList<>();
    private Cluster cluster;
    private String table;

    @AfterEach
    void disconnect() {
        opened.forEach(RespClient::close);
    }

    @Test
    void aSinglePartitionTableIsOneServer() {
        create(CreateTableRequest.newBuilder().setName("one-server").setSinglePartition(true));
        subscriptionsOfAllNodesAreListedOnce();
        clientsOfOtherNodesAreListedUnblockedAndKilled();
        afterWaitAllReplicasServeTheWrite();
        eventsThatOneNodeHasEnabledReachAllNodesAtOnce();
    }

    @Test
    void afterWaitAllReplicasServeAWriteAcrossPartitions() {
        create(CreateTableRequest.newBuilder().setName("wait-across").setPartitions(2));
        var writer = connect(1);
        var reader = connect(2);
        reader.call("READONLY");
        for (int i = 0; i < 20; i++) {
            // The release of the second turn may wait.
            writer.call("MSET", "{a}", "old", "{b}", "old");
            writer.call("MSET", "{a}", "" + i, "{b}", "" + i);
            assertThat(writer.call("WAIT", "2", "0")).isEqualTo(2L);
            assertThat(List.of(reader.call("GET", "{a}"), reader.call("GET", "{b}")))
                    .containsOnly("" + i);
        }
    }

    @Test
    void onlyForClusterClientsTheRepliesOfTheNodesAddUp() {
        create(CreateTableRequest.newBuilder().setName("as-cluster").setPartitions(1));
        connect(2).call("SUBSCRIBE", "sum");

        var observer = connect(1);
        assertThat(observer.call("PUBSUB", "NUMSUB", "sum")).isEqualTo(List.of("sum", 1L));
        assertThat(observer.call("PUBSUB", "CHANNELS", "sum")).isEqualTo(List.of("sum"));

        observer.call("CLUSTER", "SLOTS");
        assertThat(observer.call("PUBSUB", "NUMSUB", "sum")).isEqualTo(List.of("sum", 0L));
        assertThat(observer.call("PUBSUB", "CHANNELS", "sum")).isEqualTo(List.of());

        create(CreateTableRequest.newBuilder()
                .setName("only-cluster")
                .setOptions(TableOptions.newBuilder().setRedisMode(RedisMode.REDIS_MODE_CLUSTER)));
        assertThat(connect(2).call("PUBSUB", "NUMSUB", "sum")).isEqualTo(List.of("sum", 1L));
        assertThat(connect(1).call("PUBSUB", "NUMSUB", "sum")).isEqualTo(List.of("sum", 0L));
    }

    private void subscriptionsOfAllNodesAreListedOnce() {
        var observer = connect(1);
        long patterns = (Long) observer.call("PUBSUB", "NUMPAT");
        for (int node = 1; node <= 3; node++) {
            connect(node).call("SUBSCRIBE", "host:" + node);
            connect(node).call("SUBSCRIBE", "host:all");
        }
        connect(2).call("PSUBSCRIBE", "host:*");
        connect(3).call("PSUBSCRIBE", "host:*");
        connect(3).call("SSUBSCRIBE", "host:shard");

        assertThat(observer.call("PUBSUB", "CHANNELS", "host:*"))
                .asList()
                .containsExactlyInAnyOrder("host:1", "host:2", "host:3", "host:all");
        assertThat(observer.call("PUBSUB", "CHANNELS", "*st:[2]")).isEqualTo(List.of("host:2"));
        assertThat(observer.call("PUBSUB", "SHARDCHANNELS", "host:*")).isEqualTo(List.of("host:shard"));
        assertThat(observer.call("PUBSUB", "NUMPAT")).isEqualTo(patterns + 1);
        assertThat(observer.call("PUBSUB", "NUMSUB", "host:all")).isEqualTo(List.of("host:all", 3L));
    }

    private void clientsOfOtherNodesAreListedUnblockedAndKilled() {
        var admin = connect(1);
        var worker = connect(2);
        admin.call("CLIENT", "SETNAME", "the-admin");
        worker.call("CLIENT", "SETNAME", "the-worker");
        String id = worker.call("CLIENT", "ID").toString();
        assertThat(admin.call("CLIENT", "LIST"))
                .asString()
                .containsOnlyOnce("name=the-admin ")
                .containsOnlyOnce("name=the-worker ");

        worker.send("BLPOP", "jobs", "0");
        Await.until(
                "the worker blocks",
                () -> admin.call("CLIENT", "LIST", "ID", id).toString().contains("flags=b"));
        assertThat(admin.call("CLIENT", "UNBLOCK", id)).isEqualTo(1L);
        assertThat(worker.reply()).isNull();

        assertThat(admin.call("CLIENT", "KILL", "ID", id)).isEqualTo(1L);
        assertThat(admin.call("CLIENT", "LIST", "ID", id)).isEqualTo("");
    }

    private void afterWaitAllReplicasServeTheWrite() {
        var writer = connect(1);
        var readers = List.of(connect(1), connect(2), connect(3));
        readers.forEach(reader -> reader.call("READONLY"));
        for (int i = 0; i < 20; i++) {
            writer.call("SET", "k", "" + i);
            assertThat(writer.call("WAIT", "2", "0")).isEqualTo(2L);
            for (var reader : readers) {
                assertThat(reader.call("GET", "k")).isEqualTo("" + i);
            }
        }
        assertThat(writer.call("WAITAOF", "1", "2", "0")).isEqualTo(List.of(1L, 2L));
    }

    private void eventsThatOneNodeHasEnabledReachAllNodesAtOnce() {
        var writer = connect(1);
        String channel = "__keyevent@" + table + "__:set";
        var subscribers = List.of(connect(1), connect(2), connect(3));
        subscribers.forEach(subscriber -> subscriber.call("SUBSCRIBE", channel));

        assertThat(writer.call("CONFIG", "SET", "notify-keyspace-events", "E$")).isEqualTo("OK");
        writer.call("SET", "first", "1");

        for (var subscriber : subscribers) {
            assertThat(subscriber.reply()).isEqualTo(List.of("message", channel, "first"));
        }
    }

    private void create(CreateTableRequest.Builder request) {
        if (cluster == null) {
            cluster = stage.shared(Cluster.Plan.of(3));
        }
        cluster.client(Duration.ofSeconds(30)).admin().createTable(request.build());
        table = request.getName();
    }

    private RespClient connect(int number) {
        var node = cluster.node(number);
        var client =
                new RespClient(new InetSocketAddress(node.host(), node.ports().redis()));
        opened.add(client);
        Await.until(
                node.id + " knows the table", () -> client.call("SELECT", table).equals("OK"));
        return client;
    }
}
