package io.aitta.tools.backup;

import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.User;
import java.io.IOException;
import java.util.List;

/**
 * What a cluster stores besides its tables: users and Lua scripts. Every full backup of a whole cluster has all of
 * them, and the log has them again with each incremental backup.
 *
 * @param users the users that are stored in the cluster (not those of a token file), with the hashes of their tokens
 * @param scripts the stored scripts; the scripts of each owner are listed oldest first
 */
public record ClusterData(List<User> users, List<StoredScript> scripts) {
    public static final ClusterData NONE = new ClusterData(List.of(), List.of());

    private static final String FILE = "/cluster.json";

    public ClusterData {
        users = List.copyOf(users);
        scripts = List.copyOf(scripts);
    }

    /** Writes the file into a backup's directory. If the file exists, because the backup was resumed, it is kept. */
    void writeTo(BackupStorage storage, String directory) throws IOException {
        ChecksummedJson.create(storage, directory + FILE, this);
    }

    /**
     * Returns {@link #NONE} for a backup that has only tables.
     *
     * @throws BackupException.Corrupt if the file is missing or corrupt
     */
    public static ClusterData of(BackupRepository repository, Manifest backup) throws IOException {
        return backup.scope().tablesOnly()
                ? NONE
                : ChecksummedJson.read(repository.storage(), backup.directory() + FILE, ClusterData.class);
    }
}
