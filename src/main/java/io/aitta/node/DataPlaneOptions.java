package io.aitta.node;

import io.aitta.partition.replica.ReplicaLimits;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.host.ReplicaSettings;
import io.aitta.partition.replica.host.SweeperSettings;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.retention.Checkpointer;
import io.aitta.partition.replica.snapshot.SnapshotSettings;
import io.aitta.platform.config.LiveSettings;
import io.aitta.raft.RaftConfig;
import java.time.Duration;

/**
 * The settings of a {@link DataPlane}.
 *
 * @param checkpointBytes see {@link Checkpointer#MAX_REPLAY_BYTES}
 * @param stallLimit see {@link StallDetector#LIMIT}
 */
public record DataPlaneOptions(
        RaftConfig replication,
        ReplicaLimits limits,
        SnapshotSettings snapshots,
        ScanSettings scans,
        SweeperSettings sweeper,
        Duration checkpointInterval,
        long checkpointBytes,
        Duration stallLimit) {
    static DataPlaneOptions read(LiveSettings live, ReplicaSettings replica) {
        var settings = live.current();
        return new DataPlaneOptions(
                replica.replication(),
                replica.limits(),
                SnapshotSettings.read(live),
                ScanSettings.read(settings),
                SweeperSettings.read(settings),
                replica.checkpointInterval(),
                Checkpointer.MAX_REPLAY_BYTES,
                StallDetector.LIMIT);
    }
}
