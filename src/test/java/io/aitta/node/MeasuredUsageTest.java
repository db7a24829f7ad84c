package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.Partition;
import io.aitta.testkit.AittaExtension;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What a real node measures reaches the split policy and the operator. */
@Tag("slow")
@Timeout(300)
class MeasuredUsageTest {
    private static final Duration LIMIT = Duration.ofSeconds(120);

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.orchestrator.load-window", "5s")
            .set("aitta.split.interval", "1s")
            .set("aitta.split.max-size", "1 MiB");

    @Test
    void aTableWithAllKeysInAQuarterOfTheSlotsSplitsWithinThatQuarter() {
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder().setName("skewed").build());
        var table = aitta.client().table("skewed").withDeadline(LIMIT);
        var keys = IntStream.iterate(0, i -> i + 1)
                .mapToObj(i -> ByteString.copyFromUtf8("k" + i))
                .filter(key -> KeyHash.slotOf(key.toByteArray()) < KeyHash.SLOTS / 4)
                .limit(150)
                .toList();
        var value = new byte[10_000];
        new Random(1).nextBytes(value);
        keys.forEach(key -> table.set(key, ByteString.copyFrom(value)).await());

        Await.until("the table has split", LIMIT, () -> partitions().size() > 1);

        assertThat(partitions()).allMatch(partition -> partition.getFirstSlot() < KeyHash.SLOTS / 4);
        assertThat(keys).allMatch(key -> table.get(key).await().isPresent());
    }

    @Test
    void aNodeReportsItsSharesAfterOneWindow() {
        Await.until("the node knows its load", LIMIT, () -> node().hasLoadShare());
        assertThat(node().getLoadShare()).isPositive().isLessThanOrEqualTo(1);
        assertThat(node().getBytesShare()).isBetween(0.0, 0.5);
    }

    private static List<Partition> partitions() {
        return aitta.client()
                .admin()
                .listPartitions(
                        ListPartitionsRequest.newBuilder().setTable("skewed").build())
                .getPartitionsList();
    }

    private static NodeStatus node() {
        return aitta.client()
                .admin()
                .getInfo(GetInfoRequest.getDefaultInstance())
                .getNodes(0);
    }
}
