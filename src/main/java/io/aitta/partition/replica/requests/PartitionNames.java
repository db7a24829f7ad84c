package io.aitta.partition.replica.requests;

import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.PartitionName;

/** The id of a partition in messages between nodes. */
public final class PartitionNames {
    private PartitionNames() {}

    public static PartitionName encode(PartitionId id) {
        return PartitionName.newBuilder()
                .setTable(id.table())
                .setTableEpoch(id.tableEpoch())
                .setPartition(id.partition())
                .build();
    }

    public static PartitionId decode(PartitionName name) {
        return new PartitionId(name.getTable(), name.getTableEpoch(), name.getPartition());
    }
}
