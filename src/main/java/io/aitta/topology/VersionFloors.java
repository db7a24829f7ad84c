package io.aitta.topology;

import io.aitta.proto.record.v1.TopologyRecord;
import io.aitta.proto.record.v1.VersionFloorsRecord;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;

/**
 * For each table name, the lowest recovery epoch in which a new table may begin. The recovery epoch is the high part of every version
 * and fencing token, so those of a new table are above all that a dropped table of its name has issued. A drop may reach none of the
 * table's partitions, so the floor follows from the table's count of recoveries alone. Immutable.
 *
 * <p>Invariant: the floor of a name never falls. Only the names with the highest floors are kept, and all others share one floor. So a
 * name that is dropped every minute does not use up the versions of other names, and the shared floor rises by one step for every
 * {@link #NAMES_KEPT} tables with unique names.
 */
public final class VersionFloors extends RecordView<VersionFloorsRecord> {
    static final int NAMES_KEPT = 256;

    /** The dropped table's own recovery epoch, and the next one, which its revisions reach after 2^44 writes. */
    private static final int STEP = 2;

    /**
     * Release 0.6.0 has kept no trace of the tables that it dropped. This floor is above a table that went through 63 loads, and leaves
     * half of the versions below 2^53, which programs can hold in a double.
     */
    private static final int OF_UNRECORDED_DROPS = 256;

    /** The first cluster version at which every drop was recorded. */
    private static final int RECORDED_SINCE_VERSION = 7;

    private VersionFloors(VersionFloorsRecord record) {
        super(record);
    }

    static VersionFloors in(TopologyRecord topology, Epoch epoch) {
        var floors = new VersionFloors(topology.getVersionFloors());
        boolean areComplete = epoch.equals(Epoch.ZERO) || topology.getClusterVersion() >= RECORDED_SINCE_VERSION;
        return areComplete ? floors : of(Math.max(floors.record.getShared(), OF_UNRECORDED_DROPS), floors.byName());
    }

    public int of(String table) {
        return record.getByNameOrDefault(table, record.getShared());
    }

    /** Returns a copy in which the table's name has a floor above all versions of the table. */
    public VersionFloors above(TableInfo table) {
        var byName = byName();
        byName.put(table.name(), Math.max(of(table.name()), table.message().getRecoveries() + STEP));
        return of(byName.size() > NAMES_KEPT ? Collections.min(byName.values()) : record.getShared(), byName);
    }

    /** Returns a copy in which the floors of all names are higher by this many recovery epochs. */
    public VersionFloors raisedBy(int recoveryEpochs) {
        var byName = byName();
        byName.replaceAll((name, floor) -> floor + recoveryEpochs);
        return of(record.getShared() + recoveryEpochs, byName);
    }

    private Map<String, Integer> byName() {
        return new TreeMap<>(record.getByNameMap());
    }

    private static VersionFloors of(int shared, Map<String, Integer> byName) {
        byName.values().removeIf(floor -> floor <= shared);
        return new VersionFloors(VersionFloorsRecord.newBuilder()
                .setShared(shared)
                .putAllByName(byName)
                .build());
    }
}
