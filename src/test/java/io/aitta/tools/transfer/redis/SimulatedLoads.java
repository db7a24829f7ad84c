package io.aitta.tools.transfer.redis;

import io.aitta.client.AittaException.Rejected;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.DescribeLoadRequest;
import io.aitta.proto.v1.DescribeLoadResponse;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.RowTotals;
import io.aitta.proto.v1.TableLoad;
import io.aitta.tools.transfer.load.LoadTarget;
import java.util.ArrayList;
import java.util.List;

/**
 * The loads of a {@link SimulatedTable}. Time passes and faults strike before and after each request of the importing thread. The
 * requests of a load's own threads always succeed, because their order does not follow from the seed.
 */
final class SimulatedLoads implements LoadTarget {
    private static final long VERSION = 1;

    /** A planted bug: the new generation removes its expired keys before it follows. */
    boolean removesExpiredKeys;

    private final SimulatedTable table;
    private final Runnable step;
    private final List<MemoryRedis> partitions = new ArrayList<>();
    private long epoch = 1;
    private long tableEpoch = 1;

    /** Null if there is none. */
    private TableLoad load;

    SimulatedLoads(SimulatedTable table, Runnable step) {
        this.table = table;
        this.step = step;
    }

    boolean hasLoad() {
        return load != null;
    }

    private static void require(boolean condition, ErrorReason otherwise) {
        if (!condition) {
            throw new Rejected(Rejected.Kind.BAD_INPUT, otherwise, otherwise.name());
        }
    }

    private boolean isLoading(long generation) {
        return load != null && load.getTable().getCreatedEpoch() == generation;
    }

    @Override
    public DescribeLoadResponse describe(DescribeLoadRequest request) {
        step.run();
        var response = DescribeLoadResponse.newBuilder();
        response.getTableBuilder()
                .setCreatedEpoch(tableEpoch)
                .setPartitions(table.slots().size());
        response.getLimitsBuilder()
                .setKeyBytes(100)
                .setValueBytes(100)
                .setNameBytes(100)
                .setRequestBytes(1 << 20);
        return (load == null ? response : response.setLoad(load)).build();
    }

    @Override
    public TableLoad begin(BeginLoadRequest request) {
        step.run();
        require(load == null && request.getReplacesEpoch() == tableEpoch, ErrorReason.LOAD_CONFLICT);
        var next = TableLoad.newBuilder()
                .setMode(request.getMode())
                .setDescription(request.getDescription())
                .setVersion(VERSION);
        next.getTableBuilder().setName(request.getTable()).setCreatedEpoch(++epoch);
        partitions.clear();
        for (var slots : table.slots()) {
            next.addPartitionsBuilder()
                    .setPartition(partitions.size())
                    .setFirstSlot(slots.first())
                    .setLastSlot(slots.last())
                    .addReplicasBuilder()
                    .setNode("n1");
            var partition = new MemoryRedis();
            partition
                    .state
                    .applied
                    .setSlots(SlotRanges.encode(slots))
                    .setRevision(VERSION)
                    .setMayHoldCollections(true);
            partitions.add(partition);
        }
        load = next.build();
        step.run();
        return next.build();
    }

    @Override
    public LoadProgress append(AppendRunRequest request) {
        require(isLoading(request.getGeneration()), ErrorReason.LOAD_CONFLICT);
        if (!request.getRun().isEmpty()) {
            for (var rows = new RowRun.Reader(request.getRun()); rows.next(); ) {
                partitions.get(request.getPartition()).state.rows.put(rows.key(), rows.row());
            }
        }
        return LoadProgress.newBuilder()
                .setTotals(totalsOf(request.getPartition()))
                .setIsComplete(request.getIsLast())
                .build();
    }

    private RowTotals totalsOf(int partition) {
        var counter = new RowCounter();
        partitions.get(partition).state.rows.forEach(counter::put);
        return counter.totals();
    }

    @Override
    public LoadProgress copy(LoadRequest request) {
        throw new AssertionError("an import merges nothing");
    }

    @Override
    public DigestRowsResponse digest(DigestRowsRequest request) {
        return DigestRowsResponse.newBuilder()
                .setTotals(totalsOf(request.getPartition()))
                .build();
    }

    @Override
    public void finish(FinishLoadRequest request) {
        step.run();
        require(isLoading(request.getGeneration()), ErrorReason.LOAD_CONFLICT);
        require(
                load.getMode() == LoadMode.LOAD_MODE_OVERWRITE
                        || table.visibleKeys().isEmpty(),
                ErrorReason.TABLE_NOT_EMPTY);
        if (removesExpiredKeys) {
            for (var partition : partitions) {
                partition.state.expiryIndex().forEach(due -> partition.state.rows.remove(RowLayout.value(due.key())));
            }
        }
        table.replace(partitions, request.getCommandsList());
        tableEpoch = request.getGeneration();
        load = null;
        step.run();
    }

    @Override
    public void cancel(LoadRequest request) {
        step.run();
        require(request.getGeneration() != tableEpoch, ErrorReason.LOAD_CONFLICT);
        if (isLoading(request.getGeneration())) {
            load = null;
        }
    }
}
