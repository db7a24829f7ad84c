package io.aitta.cli.tools.backup;

import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.User;
import java.io.IOException;
import java.util.List;

/**
 * What a cluster has besides its tables. Every backup of a whole cluster has all of it.
 *
 * @param users those stored in the cluster, with the hashes of their tokens
 * @param scripts those of each owner, the oldest first
 */
public record ClusterData(List<User> users, List<StoredScript> scripts) {
    public static final ClusterData NONE = new ClusterData(List.of(), List.of());

    private static final String FILE = "/cluster.json";

    public ClusterData {
        users = List.copyOf(users);
        scripts = List.copyOf(scripts);
    }

    /** A resumed backup keeps the file that it has. */
    void writeTo(BackupStorage storage, String directory, BackupFormat format) throws IOException {
        ChecksummedJson.create(storage, directory + FILE, format, this);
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
