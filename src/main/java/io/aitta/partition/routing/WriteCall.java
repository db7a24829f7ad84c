package io.aitta.partition.routing;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.WriteObserver;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The arguments of {@link PartitionRouter#writeAll}.
 *
 * @param operations at least one
 */
record WriteCall(
        PartitionId partition,
        List<byte[]> operations,
        Acknowledgement acknowledgement,
        long deadlineNanos,
        WriteObserver observer)
        implements Coalescer.Request<WriteCall> {

    @Override
    public boolean mayJoin(List<WriteCall> group) {
        return acknowledgement == group.get(0).acknowledgement;
    }

    /** Concatenates the operations of a group. Each observer gets its responses at its own positions. */
    static WriteCall merge(List<WriteCall> group) {
        var first = group.get(0);
        if (group.size() == 1) {
            return first;
        }
        var operations = new ArrayList<byte[]>(group.size());
        var offsets = new int[group.size()];
        for (int i = 0; i < offsets.length; i++) {
            offsets[i] = operations.size();
            operations.addAll(group.get(i).operations);
        }
        WriteObserver all = (position, response) -> {
            int found = Arrays.binarySearch(offsets, position);
            int call = found >= 0 ? found : -found - 2;
            group.get(call).observer.responded(position - offsets[call], response);
        };
        return new WriteCall(first.partition, operations, first.acknowledgement, first.deadlineNanos, all);
    }
}
