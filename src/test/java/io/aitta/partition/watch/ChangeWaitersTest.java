package io.aitta.partition.watch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.partition.replica.binlog.ChangeLog.Changes;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ChangeWaitersTest {
    private static final int LIMIT = 1 << 20;

    @Test
    void theRecentChangesOfAllWatchedPartitionsHaveOneLimit() {
        var share = new HeapPool(2 * LIMIT);
        var pool = share.part(LIMIT);
        var partitions =
                Stream.generate(() -> new ChangeWaiters(pool)).limit(100).toList();
        var change = Change.newBuilder().setKey(ByteString.copyFrom(new byte[100_000]));
        var entry = new Changed(1, StoredChanges.newBuilder().addChanges(change).build());
        for (var partition : partitions) {
            partition.beginAt(0);
            partition.onNewChanges(new Changes(List.of(entry), 1));
        }

        assertThat(share.usedBytes()).isBetween(LIMIT / 2L, (long) LIMIT);
        assertThat(partitions.get(0).reaches(0)).isTrue();
        assertThat(partitions.get(99).reaches(0))
                .as("a late watcher is served from memory")
                .isFalse();
        assertThat(partitions.get(99).reaches(1)).isTrue();

        partitions.forEach(ChangeWaiters::close);
        assertThat(share.usedBytes()).isZero();
    }
}
