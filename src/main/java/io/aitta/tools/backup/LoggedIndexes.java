package io.aitta.tools.backup;

import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The search indexes that the log of a continuous backup records for each table. Changes of indexes are not among the
 * events of a binlog, so a table's indexes are read again whenever its binlog has advanced. Not thread-safe.
 */
final class LoggedIndexes {

    /** @param positions the table's binlog positions before the indexes were read */
    private record Cached(long tableEpoch, Object positions, List<List<String>> indexes) {}

    private final BackupSource source;
    private final Map<String, Cached> last = new HashMap<>();

    LoggedIndexes(BackupSource source) {
        this.source = source;
    }

    /**
     * The indexes for the next batch. If an index is gone, that batch still has it, and only the one after it does not.
     * A batch counts as of a time just before this call, so a restore to the last moment before a FLUSHDB could
     * otherwise lack the indexes.
     *
     * @param logged the table as the log has it so far; null if it is new
     * @throws io.aitta.client.AittaException if the indexes cannot be read now
     */
    List<List<String>> of(Table table, @Nullable LoggedTable logged) {
        Object positions = logged == null ? Map.of() : Map.copyOf(logged.positions());
        var before = last.get(table.getName());
        boolean isKnown = before != null && before.tableEpoch() == table.getCreatedEpoch();
        if (before != null && isKnown && before.positions().equals(positions)) {
            return before.indexes();
        }
        var indexes = source.indexesIfPossible(table);
        last.put(table.getName(), new Cached(table.getCreatedEpoch(), positions, indexes));
        return before != null && isKnown && !Set.copyOf(indexes).containsAll(before.indexes())
                ? before.indexes()
                : indexes;
    }

    void retain(Set<String> tables) {
        last.keySet().retainAll(tables);
    }
}
