package io.aitta.tools.backup;

import io.aitta.tools.backup.Manifest.Scope;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * An incremental backup. It has no data of its own: it gives a number to the batch of the {@link BackupLog} with which
 * a {@link ScheduledBackup} has ended. A restore applies the log up to that batch to a full backup.
 *
 * @param base the number of the full backup that the log continued when this backup was made
 * @param batch the number of the last batch
 * @param batchId the {@link LogBatch#id} of that batch, which shows whether another writer has replaced it
 * @param copies the numbers of the {@linkplain Manifest#isTableCopy table copies} that it needs. Release 0.4.0 has stored none
 */
public record Increment(
        int number,
        long startedMillis,
        Scope scope,
        int base,
        long batch,
        long batchId,
        long bytes,
        List<Table> tables,
        List<Integer> copies)
        implements Backup {
    /** @param events the number of changes that the backup has shipped */
    public record Table(String name, int partitions, long events) {}

    public Increment {
        tables = List.copyOf(tables);
        copies = copies == null ? List.of() : List.copyOf(copies);
    }

    @Override
    public long events() {
        return tables.stream().mapToLong(Table::events).sum();
    }

    @Override
    public boolean holdsAllData() {
        return false;
    }

    @Override
    public Set<Integer> bases() {
        var bases = new TreeSet<>(copies);
        bases.add(base);
        return bases;
    }
}
