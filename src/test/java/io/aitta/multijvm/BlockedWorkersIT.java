package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.redis.port.RespClient;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Workers that wait at a node which is not the primary, when that node fails. */
@Timeout(360)
class BlockedWorkersIT {
    private static final String TABLE = "workers";
    private static final int JOBS = 5;

    @RegisterExtension
    final Stage stage = new Stage();

    private final List<RespClient> opened = new ArrayList<>();

    @AfterEach
    void disconnect() {
        opened.forEach(RespClient::close);
    }

    @Test
    void aNodeThatIsCutOffGetsNoJobsAndDisconnectsItsWorkersAndSubscribers() {
        var cluster = stage.shared(Cluster.Plan.of(3).withCuttableLinks());
        cluster.client(Duration.ofSeconds(30))
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(1)
                        .build());
        var primary = cluster.node(1);
        var victim = cluster.node(3);
        var producer = connect(primary);
        new AdminCommands(cluster).transferPrimary(TABLE, 0, primary.id);
        var stranded = new ArrayList<RespClient>();
        var workers = new ArrayList<RespClient>();
        for (int i = 0; i < JOBS; i++) {
            stranded.add(blockedAt(victim));
        }
        for (int i = 0; i < JOBS; i++) {
            workers.add(blockedAt(cluster.node(2)));
        }
        var subscriber = connect(victim);
        subscriber.call("SUBSCRIBE", "news");
        stranded.add(subscriber);

        cluster.isolate(victim);
        // Lets the few milliseconds pass in which the primary relies on the node's last message.
        assertThat(producer.call("BLPOP", "nothing", "0.1")).isNull();
        for (int i = 0; i < JOBS; i++) {
            assertThat(producer.call("LPUSH", "jobs", "job" + i)).isInstanceOf(Long.class);
        }

        for (int i = 0; i < JOBS; i++) {
            assertThat(workers.get(i).reply()).isEqualTo(List.of("jobs", "job" + i));
        }
        for (var client : stranded) {
            Await.until("the node disconnects its client", Duration.ofSeconds(60), client::isClosed);
        }
        cluster.heal();
        cluster.awaitWhole();
        assertThat(connect(victim).call("RPOP", "jobs")).isNull();
    }

    private RespClient blockedAt(ClusterNode node) {
        var worker = connect(node);
        String id = worker.call("CLIENT", "ID").toString();
        worker.send("BRPOP", "jobs", "0");
        var observer = connect(node);
        Await.until(
                "the worker blocks", () -> ((String) observer.call("CLIENT", "LIST", "ID", id)).contains("flags=b"));
        return worker;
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
