package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Operations;
import io.aitta.redis.DataCommands;
import io.aitta.topology.reconciler.PartitionUsage;
import java.util.List;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Test;

class WriteTrafficTest {
    private static final long MS = 1_000_000;

    private final WriteTraffic traffic = new WriteTraffic(DataCommands.TABLE);
    private long now;

    @Test
    void aBusyPartitionWithManyKeysHasNoHotSlot() {
        write(60, i -> "k" + i);
        assertThat(traffic.busy()).isEqualTo(0.6);
        assertThat(traffic.hotSlot()).isEmpty();
    }

    @Test
    void aHashTagIsHotOnlyWhileItCausesLoad() {
        write(60, i -> i % 4 == 0 ? "k" + i : i % 4 == 1 ? "{a}" + i : "{a}hot");
        assertThat(traffic.hotSlot()).contains(new PartitionUsage.HotSlot(15_495, 75));
        write(1, i -> "{a}hot");
        assertThat(traffic.hotSlot()).isEmpty();
    }

    /** Ten writes a second, for twenty seconds. */
    private void write(long millisEach, IntFunction<String> key) {
        for (int i = 0; i < 200; i++, now += 100 * MS) {
            traffic.tick(now);
            traffic.evaluated(
                    List.of(Operations.delete(ByteString.copyFromUtf8(key.apply(i)), null)),
                    now,
                    now + millisEach * MS);
        }
    }
}
