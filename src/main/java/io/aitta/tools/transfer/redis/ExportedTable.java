package io.aitta.tools.transfer.redis;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.transfer.redis.RedisExporter.Mode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * The source of an export to Redis.
 *
 * @param deadline the deadline of each request for the topology
 */
record ExportedTable(AittaClient client, String name, Duration deadline) {
    /** The state of an export that has copied nothing yet. */
    ExportState initialState(Mode mode, String stamp) {
        var topology = topology();
        long epoch = topology.getTablesList().stream()
                .filter(one -> one.getName().equals(name))
                .findAny()
                .orElseThrow(this::noTable)
                .getCreatedEpoch();
        return new ExportState(topology.getClusterId(), name, epoch, "", mode != Mode.COPY, 0, Map.of(), 0, stamp);
    }

    private Topology topology() {
        return client.admin()
                .withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS)
                .getTopology(GetTopologyRequest.getDefaultInstance());
    }

    List<Partition> partitions() {
        var partitions = topology().getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(name))
                .toList();
        if (partitions.isEmpty()) {
            throw noTable();
        }
        return partitions;
    }

    private Rejected noTable() {
        return new Rejected(Rejected.Kind.NOT_FOUND, ErrorReason.TABLE_NOT_FOUND, "there is no table '" + name + "'");
    }

    ReadPartitionRequest.Builder request(int partition) {
        return ReadPartitionRequest.newBuilder().setTable(name).setPartition(partition);
    }

    TransferFailure replaced() {
        return new TransferFailure("table '" + name + "' was merged, restored, imported, or dropped and created again"
                + RedisDatabase.START_AGAIN);
    }
}
