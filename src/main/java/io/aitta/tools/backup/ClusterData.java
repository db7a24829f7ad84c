package io.aitta.tools.backup;

import com.google.common.collect.ImmutableSortedMap;
import io.aitta.proto.v1.ListSettingsResponse;
import io.aitta.proto.v1.SettingValue;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.User;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * What a cluster stores besides its tables: users, Lua scripts and settings. Every full backup of a whole cluster has all of
 * them, and the log has them again with each incremental backup.
 *
 * @param users the users that are stored in the cluster (not those of a token file), with the hashes of their tokens
 * @param scripts the stored scripts; the scripts of each owner are listed oldest first
 * @param settings the values of {@code aitta config set}, by key. Release 0.6.0 has stored none
 * @param zones by table, where its voters are restricted to; those of {@code _meta} are the cluster's. Release 0.6.0 has stored none
 */
public record ClusterData(
        List<User> users, List<StoredScript> scripts, Map<String, String> settings, Map<String, Zones> zones) {
    /** The zones or regions of a table's voters, and of its primaries. */
    public record Zones(List<String> voters, List<String> primaries) {}

    public static final ClusterData NONE = new ClusterData(List.of(), List.of(), Map.of(), Map.of());

    /** The origin of a value that is stored in the topology. */
    private static final String OF_CLUSTER = "cluster";

    private static final String FILE = "/cluster.json";

    public ClusterData {
        users = List.copyOf(users);
        scripts = List.copyOf(scripts);
        settings = settings == null ? Map.of() : ImmutableSortedMap.copyOf(settings);
        zones = zones == null ? Map.of() : ImmutableSortedMap.copyOf(zones);
    }

    /** The values that the cluster stores. While nodes differ, that of the most nodes counts. */
    public static Map<String, String> settingsIn(ListSettingsResponse listed) {
        var settings = new HashMap<String, String>();
        for (var setting : listed.getSettingsList()) {
            setting.getValuesList().stream()
                    .filter(value -> value.getOrigin().equals(OF_CLUSTER))
                    .max(Comparator.comparingInt(SettingValue::getNodesCount))
                    .ifPresent(value -> settings.put(setting.getKey(), value.getValue()));
        }
        return settings;
    }

    public static Map<String, Zones> zonesIn(Topology topology) {
        return topology.getTablesList().stream()
                .filter(table -> table.getVoterZonesCount() > 0)
                .collect(Collectors.toMap(
                        Table::getName,
                        table -> new Zones(
                                List.copyOf(table.getVoterZonesList()), List.copyOf(table.getPrimaryZonesList()))));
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
