package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.Manifest.PartitionFile;
import java.util.function.Consumer;

/** The progress of a backup, aggregated across its threads. Thread-safe. */
public final class BackupProgress {
    /** @param events the keys and changes that were read, including those of failed attempts */
    public record State(int partitionsDone, int partitions, long events, long bytes) {}

    private final Consumer<State> listener;
    private final Consumer<String> warnings;
    private int partitions;
    private int done;
    private long events;
    private long bytes;

    BackupProgress(Consumer<State> listener, Consumer<String> warnings) {
        this.listener = listener;
        this.warnings = warnings;
    }

    synchronized void begin(int ofPartitions) {
        partitions = ofPartitions;
        inform();
    }

    synchronized void read(long moreEvents, long moreBytes) {
        events += moreEvents;
        bytes += moreBytes;
        inform();
    }

    synchronized PartitionFile partition(PartitionFile file) {
        done++;
        inform();
        return file;
    }

    synchronized void warn(String sentence) {
        warnings.accept(sentence);
    }

    private void inform() {
        listener.accept(new State(done, partitions, events, bytes));
    }
}
