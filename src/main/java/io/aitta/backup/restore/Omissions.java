package io.aitta.backup.restore;

import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.User;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** Says in which ways the target will differ from the cluster that was backed up, although all keys are restored. */
record Omissions(RestoreTarget target, Consumer<String> warnings) {
    /**
     * Names what the backup does not cover, and the tables that the restore keeps.
     *
     * @param restored the names of the tables that are restored
     */
    void ofScope(Manifest backup, Scope wanted, Collection<String> restored) {
        if (wanted.table().isPresent()) {
            return;
        }
        if (backup.scope().table().isPresent()) {
            warnings.accept("only the table '" + backup.scope().table().get()
                    + "' is restored, because the backup was made with --table");
            return;
        }
        if (backup.scope().tablesOnly() && !wanted.tablesOnly()) {
            warnings.accept("no users and scripts are restored, because the backup was made with --tables-only");
        }
        target.tables().stream()
                .filter(table -> !restored.contains(table))
                .forEach(table -> warnings.accept(
                        "table '" + table + "' is kept as it is, because the restored state does not have it"));
    }

    /** Names the users that the restore keeps. */
    void ofUsers(List<User> restored) {
        var names = restored.stream().map(User::getName).toList();
        try {
            target.users().stream()
                    .filter(user -> !names.contains(user))
                    .forEach(user -> warnings.accept(
                            "user '" + user + "' is kept as it is, because the restored state does not have it"));
        } catch (AittaException.Rejected rejected) {
            // A backup without users and scripts is restored with a token that may not list the users.
            warnings.accept("any users of this cluster are kept; they cannot be listed: " + rejected.getMessage());
        }
    }

    /**
     * Names the properties of a table that the restore cannot set.
     *
     * @param partitions the number of partitions that a new table gets
     * @param existing the table as it was before the restore; empty if the restore creates it
     */
    void ofTable(String name, TableBackup table, int partitions, Optional<Table> existing) {
        String kept = "table '" + name + "' exists, so it ";
        String advice = "; --as restores to a new table";
        boolean hadIndex = table.options().getOrderedIndex();
        if (existing.isEmpty()) {
            if (hadIndex && table.sharded()) {
                warnings.accept("table '" + name + "' gets no ordered index, because a sharded table cannot be created"
                        + " with one");
            }
            return;
        }
        if (existing.get().getSharded() && !table.sharded()) {
            warnings.accept(kept + "stays sharded, although it had split only on command" + advice);
        }
        if (hadIndex && !existing.get().getOptions().getOrderedIndex()) {
            warnings.accept(kept + "does not get its ordered index" + (table.sharded() ? "" : advice));
        }
        if (existing.get().getPartitions() < partitions) {
            warnings.accept(kept + "gets only " + existing.get().getPartitions() + " of " + partitions
                    + " partitions; 'aitta table split' adds more");
        }
    }
}
