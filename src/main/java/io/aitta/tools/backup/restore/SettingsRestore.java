package io.aitta.tools.backup.restore;

import io.aitta.client.AittaException;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.transfer.Failures;
import java.util.Collection;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Gives another cluster the settings and the zones of a backup. What that cluster has set itself is newer, and stays. The backup's own
 * cluster keeps all that it has: a quota may have been lifted since, or a failover may have left a region.
 *
 * @param fromCluster the id of the cluster that was backed up
 */
record SettingsRestore(RestoreTarget target, ClusterData data, String fromCluster, Consumer<String> warnings) {
    /** Returns the number of settings that the cluster has rejected. */
    int restoreSettings() {
        if (data.settings().isEmpty()) {
            return 0;
        }
        boolean isOwn = target.isOrWas(fromCluster);
        Map<String, String> current = target.settings();
        int rejected = 0;
        for (var setting : data.settings().entrySet()) {
            String described =
                    "the backup's setting " + OutsideText.line(setting.getKey() + " = " + setting.getValue());
            if (setting.getValue().equals(current.get(setting.getKey()))) {
                continue;
            } else if (isOwn || current.containsKey(setting.getKey())) {
                warnings.accept(described
                        + " is not restored, because this cluster has changed it; 'aitta config set' does that");
                continue;
            }
            try {
                target.setSetting(setting.getKey(), setting.getValue());
            } catch (AittaException.Rejected failure) {
                if (Failures.isDenial(failure)) {
                    throw failure;
                }
                warnings.accept(described + " is not restored: " + failure.getMessage());
                rejected++;
            }
        }
        return rejected;
    }

    /** Like its learners, a table's zones are only a warning if the cluster lacks them. */
    void restoreZones(Collection<String> restoredTables) {
        if (data.zones().isEmpty() || target.isOrWas(fromCluster)) {
            return;
        }
        var placed = ClusterData.zonesIn(target.topology()).keySet();
        data.zones().forEach((table, zones) -> {
            if (placed.contains(table) || !restoredTables.contains(table)) {
                return;
            }
            try {
                target.setPlacement(SetPlacementRequest.newBuilder()
                        .setTable(table)
                        .addAllVoterZones(zones.voters())
                        .addAllPrimaryZones(zones.primaries())
                        .build());
            } catch (AittaException.Rejected failure) {
                warnings.accept("the voters of table " + OutsideText.name(table) + " are not restricted to "
                        + OutsideText.line(String.join(", ", zones.voters())) + " as in the backup: "
                        + failure.getMessage()
                        + "; 'aitta region place' does that later");
            }
        });
    }
}
