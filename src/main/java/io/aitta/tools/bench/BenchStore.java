package io.aitta.tools.bench;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Condition;
import io.aitta.client.KeyRange;
import io.aitta.client.ReadOutcome;
import io.aitta.client.ScanOptions;
import io.aitta.client.SetOptions;
import io.aitta.client.SetResult;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.transfer.SetBatcher;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** The operations that the workloads need. Stages fail with an {@link AittaException}, as those of a table do. */
public interface BenchStore {
    CompletionStage<Optional<VersionedValue>> get(ByteString key);

    /** Writes a key. The benchmark ignores the value with which the stage completes. */
    CompletionStage<?> set(ByteString key, ByteString value);

    /** Writes a key only if it has this version. The stage completes with true if the key was written. */
    CompletionStage<Boolean> setIfVersion(ByteString key, ByteString value, long version);

    /**
     * Reads up to {@code limit} entries whose keys are equal to or greater than {@code from}.
     *
     * @return the number of entries that were read
     */
    CompletionStage<Integer> scan(ByteString from, int limit);

    CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys);

    CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries);

    /** Writes a key like {@link #set}, before the measurement. The store may combine it with other such writes. */
    default CompletionStage<?> load(ByteString key, ByteString value) {
        return set(key, value);
    }

    /** The maximum number of calls of {@link #load} in flight, with values of this size. */
    default int loadWindow(int valueBytes) {
        return 256;
    }

    /** Adapts {@code table}, keeping its deadline and consistency settings. */
    static BenchStore of(AittaTable table) {
        return of(table, ScanOptions.DEFAULT);
    }

    /** Like {@link #of(AittaTable)}, with options for the scans. */
    static BenchStore of(AittaTable table, ScanOptions scans) {
        return new BenchStore() {
            private static final int LOAD_WINDOW_BYTES = 4 << 20;
            private static final int MAX_LOAD_WINDOW = 4_096;

            private final SetBatcher<Map.Entry<ByteString, ByteString>> batcher =
                    new SetBatcher<>(entry -> set(entry.getKey(), entry.getValue()), this::multiSet);

            @Override
            public CompletionStage<?> load(ByteString key, ByteString value) {
                return batcher.set(Map.entry(key, value), (long) key.size() + value.size());
            }

            @Override
            public int loadWindow(int valueBytes) {
                return Math.min(MAX_LOAD_WINDOW, 2 + LOAD_WINDOW_BYTES / Math.max(1, valueBytes));
            }

            @Override
            public CompletionStage<Optional<VersionedValue>> get(ByteString key) {
                return table.get(key);
            }

            @Override
            public CompletionStage<?> set(ByteString key, ByteString value) {
                return table.set(key, value);
            }

            @Override
            public CompletionStage<Boolean> setIfVersion(ByteString key, ByteString value, long version) {
                return table.set(key, value, SetOptions.DEFAULT.onlyIf(Condition.hasVersion(version)))
                        .thenApply(SetResult::applied);
            }

            @Override
            public CompletionStage<Integer> scan(ByteString from, int limit) {
                return scan(KeyRange.between(from, ByteString.EMPTY), limit, ByteString.EMPTY, 0);
            }

            /*
             * Reads further pages until the limit is reached. A page may have fewer entries than requested, or none.
             */
            private CompletionStage<Integer> scan(KeyRange range, int limit, ByteString cursor, int before) {
                var options = scans.limit(limit - before).endingAtLimit();
                return table.scanPage(range, options, cursor).thenCompose(page -> {
                    int entries = before + page.entries().size();
                    return page.isLast() || entries >= limit
                            ? CompletableFuture.completedStage(entries)
                            : scan(range, limit, page.cursor(), entries);
                });
            }

            @Override
            public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys) {
                return table.multiGet(keys);
            }

            @Override
            public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
                return table.multiSet(entries);
            }
        };
    }
}
