package io.aitta.redis.port.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class KeyCountsTest {
    private long nowMillis;
    private final KeyCounts counts = new KeyCounts(() -> nowMillis * 1_000_000);
    private final List<CompletableFuture<Estimate>> started = new ArrayList<>();

    private int countsAfterRequestAt(long millis) {
        nowMillis = millis;
        counts.get(PartitionId.META, false, () -> {
            started.add(new CompletableFuture<>());
            return started.get(started.size() - 1);
        });
        return started.size();
    }

    @Test
    void aCountIsReusedForAHundredTimesItsDuration() {
        countsAfterRequestAt(0);
        assertThat(countsAfterRequestAt(50)).isEqualTo(1);
        started.get(0).complete(Estimate.EMPTY);
        assertThat(countsAfterRequestAt(5_049)).isEqualTo(1);
        assertThat(countsAfterRequestAt(5_050)).isEqualTo(2);
    }

    @Test
    void aFailureIsNotReused() {
        countsAfterRequestAt(0);
        started.get(0).completeExceptionally(new IllegalStateException());
        assertThat(countsAfterRequestAt(0)).isEqualTo(2);
    }
}
