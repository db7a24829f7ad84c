package io.aitta.tools.backup.restore;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.google.common.collect.Maps;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.transfer.IndexDefinitions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** The tables and loads of the target at one time. Decides whether a restore may replace them; throws {@link BackupException}. */
record TargetTables(RestoreTarget target, List<Table> loads, Map<String, Table> tables) {
    static TargetTables of(RestoreTarget target) {
        var listing = target.tables();
        return new TargetTables(
                target, listing.getLoadsList(), Maps.uniqueIndex(listing.getTablesList(), Table::getName));
    }

    Table existing(String name) {
        return requireNonNull(tables.get(name));
    }

    /** Applications may rely on options that were set after the backup, such as keyspace notifications. */
    void warnOfChangedOptions(Table restored, Consumer<String> warnings) {
        Table replaced = tables.getOrDefault(restored.getName(), restored);
        if (replaced.getSharded() && !restored.getSharded()) {
            warnings.accept("table '" + restored.getName() + "' no longer splits by itself, as in the backup");
        }
        TableOptions old = replaced.getOptions();
        String changes = TableOptions.getDescriptor().getFields().stream()
                .filter(old::hasField)
                // The switch keeps a Redis mode that was chosen for the table.
                .filter(option -> option.getNumber() != TableOptions.REDIS_MODE_FIELD_NUMBER
                        || old.getRedisMode() == RedisMode.REDIS_MODE_AUTO)
                .filter(option ->
                        !old.getField(option).equals(restored.getOptions().getField(option)))
                .map(option -> option.getName() + " was '" + old.getField(option) + "'")
                .collect(Collectors.joining(", "));
        if (!changes.isEmpty()) {
            warnings.accept("table '" + restored.getName() + "' has the options of the backup again: " + changes
                    + "; 'aitta table alter' changes options");
        }
    }

    /** Names the search indexes and aliases that the table has now, and that its switch will remove or change. */
    void warnOfLostIndexes(RestoredTable restored, Consumer<String> warnings) {
        Table old = tables.get(restored.name());
        // A table that a merge has paused would reject the request until its deadline.
        if (old == null || old.getPartitions() > 1 || old.hasMerge()) {
            return;
        }
        String table = "table '" + restored.name() + "'";
        try {
            target.indexes(restored.name()).stream()
                    .filter(command -> !restored.backup().indexes().contains(command))
                    .forEach(command -> warnings.accept(table + " loses its search "
                            + (IndexDefinitions.isIndex(command) ? "index '" : "alias '")
                            + new String(command.get(1).getBytes(ISO_8859_1), UTF_8)
                            + "', which the backup lacks or defines differently; " + command.get(0)
                            + " creates it again"));
        } catch (AittaException unreadable) {
            // A table that has lost its majority must still be restorable.
            warnings.accept(table + " gets only the search indexes of the backup, and its own could not be listed: "
                    + unreadable.getMessage());
        }
    }

    boolean hasTableOf(RestoreChoice choice) {
        return tables.values().stream().anyMatch(choice::made);
    }

    boolean hasLoadOf(RestoreChoice choice) {
        return loads.stream().anyMatch(choice::made);
    }

    /** The generation of a table that is being loaded. */
    private Optional<Table> loadOf(String name) {
        return loads.stream().filter(table -> table.getName().equals(name)).findAny();
    }

    /** Returns the tables that a restore has yet to replace. With --overwrite, cancels what other restores have loaded for them. */
    List<RestoredTable> prepare(List<RestoredTable> all, RestoreChoice choice, Consumer<String> warnings) {
        var pending = all.stream()
                .filter(table -> !choice.made(tables.getOrDefault(table.name(), Table.getDefaultInstance())))
                .toList();
        var abandoned = new ArrayList<Table>();
        for (RestoredTable table : pending) {
            var load = loadOf(table.name());
            if (load.filter(choice::made).isPresent()) {
                continue;
            }
            if (pending.size() < all.size()) {
                // All loads had begun before the first switch, so this table may have been in use since its own switch.
                throw new BackupException("table '" + table.name()
                        + "' was dropped or replaced since the interrupted restore, or its load was"
                        + " cancelled; start again with --overwrite instead of --resume");
            } else if (choice.overwrite()) {
                load.filter(other -> RestoreChoice.thatMade(other).isPresent()).ifPresent(abandoned::add);
            } else {
                requireUnused(table.name());
            }
        }
        RestoreLoads.cancel(target, abandoned);
        abandoned.forEach(
                table -> warnings.accept("an unfinished restore of table '" + table.getName() + "' was cancelled"));
        return pending;
    }

    /** Checks that a new load would lose neither keys nor the work of another restore. */
    void requireUnused(String name) {
        var other = loadOf(name).flatMap(RestoreChoice::thatMade);
        if (other.isPresent()) {
            throw new BackupException("the table '" + name + "' has an unfinished restore; '"
                    + other.get().command() + " --resume' continues it, and --overwrite without --resume starts again");
        } else if (hasData(name)) {
            throw new BackupException("the table '" + name
                    + "' has data; --overwrite replaces it, --as restores to another table, and --resume"
                    + " continues an interrupted restore");
        }
    }

    void requireStillEmpty(String name) {
        if (hasData(name)) {
            throw new BackupException(
                    "the table '" + name + "' has data that was written during the restore; 'aitta table drop " + name
                            + "' deletes that data, and keeps what is loaded");
        }
    }

    private boolean hasData(String name) {
        return tables.containsKey(name) && !target.isEmpty(name);
    }
}
