package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.MemoryState;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ExpiryIndexTest {
    /** Otherwise the removal of keys that expire at once takes quadratic time. */
    @Test
    void tombstonesAreSkippedInAllBucketsWhoseKeysExpireAtTheSameTime() {
        var stored = new RowBatch();
        var rows = stored.over(new MemoryState());
        var tags = List.of("{a}", "{b}", "{c}");
        tags.stream()
                .flatMap(tag -> Stream.of(entry(tag + 1), entry(tag + 2)))
                .forEach(key -> stored.put(key, new byte[0]));
        var index = new ExpiryIndex();
        index.next(rows, SlotRange.ALL);

        tags.forEach(tag -> stored.delete(entry(tag + 1)));
        index.written(stored);
        assertThat(index.next(rows, SlotRange.ALL)).hasValue(1000);

        for (String tag : tags) {
            byte[] first = entry(tag + 2);
            assertThat(index.skipTombstones(RowLayout.start(RowLayout.bucketOf(first), RowLayout.EXPIRY)))
                    .isEqualTo(first);
        }
    }

    /** The thread that applies entries must not wait for the disk read of a seek, which then misses their rows. */
    @Test
    void anEntryThatIsAppliedDuringASeekDoesNotWaitAndIsFound() {
        var index = new ExpiryIndex();
        var added = new RowBatch();
        added.put(entry("k"), new byte[0]);
        var emptyAndSlow = Reflection.newProxy(RowReader.class, (proxy, visit, arguments) -> {
            if (RowLayout.bucketOf((byte[]) arguments[0]) == RowLayout.bucketOf(entry("k"))) {
                CompletableFuture.runAsync(() -> index.written(added)).get(30, TimeUnit.SECONDS);
            }
            return false;
        });

        assertThat(index.next(emptyAndSlow, SlotRange.ALL)).hasValue(1000);
    }

    private static byte[] entry(String key) {
        return new ExpiryEntry(1000, ByteString.copyFromUtf8(key)).rowKey();
    }
}
