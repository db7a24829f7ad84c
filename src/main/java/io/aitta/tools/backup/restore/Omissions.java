package io.aitta.tools.backup.restore;

import io.aitta.client.AittaException;
import io.aitta.common.Names;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.User;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.Scope;
import java.util.Collection;
import java.util.List;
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
        target.tables().getTablesList().stream()
                .map(Table::getName)
                .filter(table -> !Names.isSystemTable(table) && !restored.contains(table))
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
}
