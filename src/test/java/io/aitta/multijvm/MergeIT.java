package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableLoader;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A merge on three nodes, beside clients, while a node is killed. */
@Tag("forked")
@Tag("shared")
@Timeout(360)
class MergeIT {
    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aMergeOutlivesItsPrimaryAndLosesNoAcknowledgedWrite() throws Exception {
        var cluster = stage.shared(Cluster.Plan.forked(3));
        var client = cluster.client(Duration.ofSeconds(120));
        var created = client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("merged")
                        .setPartitions(3)
                        .build());
        var table = client.table("merged");
        byte[] value = new byte[1 << 20];
        for (int i = 0; i < 40; i++) {
            stage.random().nextBytes(value);
            table.set(Load.bytes("large-" + i), ByteString.copyFrom(value)).await();
        }
        var isMerged = new AtomicBoolean();
        var acknowledged = new AtomicLong();
        var unknown = new AtomicLong();
        var writer = CompletableFuture.runAsync(() -> {
            do {
                try {
                    table.execute("EVAL", "redis.call('INCR', 'a') redis.call('INCR', 'b')", "2", "a", "b")
                            .await();
                    acknowledged.incrementAndGet();
                } catch (AittaException.OutcomeUnknown lostWithTheNode) {
                    unknown.incrementAndGet();
                }
            } while (!isMerged.get());
        });
        Await.until("a write is acknowledged", () -> acknowledged.get() > 0);
        var request = BeginLoadRequest.newBuilder()
                .setTable("merged")
                .setMode(LoadMode.LOAD_MODE_MERGE)
                .setDescription("merge")
                .setSource("merge")
                .setReplacesEpoch(created.getTable().getCreatedEpoch())
                .build();
        var target = LoadTarget.of(client);
        var load = target.begin(request);
        assertThat(target.copy(LoadRequest.newBuilder()
                                .setTable("merged")
                                .setGeneration(load.getTable().getCreatedEpoch())
                                .build())
                        .getTotals()
                        .getRows())
                .isPositive();
        var victim = cluster.node(load.getPartitions(0).getReplicas(0).getNode());

        cluster.kill(victim);
        var loader = TableLoader.begin(target, request, new TableLoader.Listener() {}, () -> false);
        loader.merge();
        loader.finish(List.of());
        isMerged.set(true);
        cluster.restart(victim);

        writer.get();
        long a = table.execute("INCRBY", "a", "0").await().getInteger();
        assertThat(a).isBetween(acknowledged.get(), acknowledged.get() + unknown.get());
        assertThat(table.execute("INCRBY", "b", "0").await().getInteger()).isEqualTo(a);
        assertThat(table.get("large-39").await().orElseThrow().bytes()).isEqualTo(ByteString.copyFrom(value));
    }
}
