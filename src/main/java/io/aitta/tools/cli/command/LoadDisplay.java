package io.aitta.tools.cli.command;

import io.aitta.common.KeyHash;
import io.aitta.proto.v1.RowTotals;
import io.aitta.tools.transfer.load.TableLoader;
import java.util.function.Consumer;

/** Shows the progress and the warnings of a load. */
public record LoadDisplay(ProgressMixin progress, Consumer<String> warnings) implements TableLoader.Listener {
    @Override
    public void loading(RowTotals loaded, int buckets) {
        // Buckets have about the same size, and the current one is half loaded on average.
        long total = buckets == 0 ? 0 : (long) (loaded.getBytes() * Math.max(1, KeyHash.BUCKETS / (buckets + 0.5)));
        progress.update(loaded.getKeys(), loaded.getBytes(), loaded.getBytes(), total);
    }

    @Override
    public void verifying(long doneBytes, long totalBytes) {
        progress.update(doneBytes, totalBytes, () -> "verifying the replicas");
    }

    @Override
    public void warn(String warning) {
        warnings.accept(warning);
    }
}
