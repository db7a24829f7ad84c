package io.aitta.partition.replica;

import static io.aitta.partition.replica.FaultyStore.replace;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.storage.rocksdb.ContentDigest;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.LoadInfo;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * Checks that each installed snapshot of a {@link ShellWorld} has exactly the rows that its source had at its index.
 * Comparing the replicas at the end would not show that, because later entries overwrite the rows that differ.
 */
public final class ShellSnapshots {
    private record Point(PartitionId partition, long index, long term) {
        static Point of(PartitionId partition, ApplyStateRecord state) {
            return new Point(partition, state.getAppliedIndex(), state.getAppliedTerm());
        }
    }

    private final ShellWorld world;
    private final Map<Point, String> digests = new HashMap<>();
    private final Set<PartitionId> loads = new HashSet<>();

    ShellSnapshots(ShellWorld world) {
        this.world = world;
    }

    void expect(LoadInfo load) {
        load.partitions().forEach(partition -> loads.add(partition.id()));
    }

    /** The same store, with its snapshots checked. */
    Store watch(NodeId node, Store store) {
        return replace(Store.class, store, "replica", arguments -> {
            var partition = (PartitionId) arguments[0];
            var real = store.replica(partition);
            var sending = replace(ReplicaStore.class, real, "transferView", none -> send(partition, real));
            return replace(ReplicaStore.class, sending, "stage", none -> receive(node, partition, real));
        });
    }

    private ReplicaStore.View send(PartitionId partition, ReplicaStore replica) {
        digests.put(Point.of(partition, replica.applyState()), digestOf(replica));
        var view = replica.transferView();
        return world.planted == ShellBug.RESUMES_ANOTHER_SNAPSHOT ? resumingWithNewerRows(view, replica) : view;
    }

    /** After a transfer has resumed, its chunks have the current rows, but still the first apply state. */
    private static ReplicaStore.View resumingWithNewerRows(ReplicaStore.View first, ReplicaStore replica) {
        var source = new Object() {
            byte[] lastRow;
            boolean hasResumed;

            ReplicaStore.Chunk next(byte[] afterRow, int maxBytes) {
                hasResumed |= afterRow != null && !Arrays.equals(afterRow, lastRow);
                try (var current = replica.view()) {
                    var chunk = (hasResumed ? current : first).next(afterRow, maxBytes);
                    lastRow = chunk.lastRow();
                    return chunk;
                }
            }
        };
        return replace(
                ReplicaStore.View.class,
                first,
                "next",
                arguments -> source.next((byte[]) arguments[0], (Integer) arguments[1]));
    }

    private ReplicaStore.Staging receive(NodeId node, PartitionId partition, ReplicaStore replica) {
        var staging = replica.stage();
        return replace(ReplicaStore.Staging.class, staging, "install", arguments -> {
            var state = (ApplyStateRecord) arguments[0];
            staging.install(state);
            world.trace("%s installs a snapshot of %s at %d", node, partition, state.getAppliedIndex());
            // Such a snapshot may also have rows of later runs. The load's own digests check its rows.
            boolean isHalfLoaded =
                    loads.contains(partition) && !state.getLoad().getProgress().getIsComplete();
            if (!isHalfLoaded && !digestOf(replica).equals(digests.get(Point.of(partition, state)))) {
                world.failed("the snapshot of " + partition + " on " + node + " does not have the rows of index "
                        + state.getAppliedIndex());
            }
            return null;
        });
    }

    public static String digestOf(ReplicaStore replica) {
        var digest = new ContentDigest();
        try (var view = replica.view()) {
            boolean more = true;
            while (more) {
                more = view.readInto(digest, 1 << 20);
            }
            return digest.of(view.applyState()).whole();
        }
    }
}
