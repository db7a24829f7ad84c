package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.client.AittaException;
import io.aitta.common.Release;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.DescribeLoadRequest;
import io.aitta.proto.v1.DescribeLoadResponse;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableLoad;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.User;
import io.aitta.tools.backup.restore.RestoreTarget;
import io.aitta.tools.transfer.load.LoadTarget;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.DoubleConsumer;
import java.util.stream.Stream;

/** A cluster in memory, into which strings are restored. It checks each run as a node does. */
final class SimulatedTarget implements RestoreTarget, LoadTarget {
    /** By table, all keys with their values. */
    final Map<String, Map<String, String>> content = new TreeMap<>();

    /** Whether the next row is acknowledged, but lost. */
    boolean losesWrite;

    /** The number of keys that were sent. */
    long writes;

    int clusterVersion = Release.CURRENT.minVersion();

    /** Is called before and after a request begins, fills or finishes a load. It may throw. */
    Consumer<Object> step = request -> {};

    private final Map<String, Table> generations = new HashMap<>();
    private final Map<String, Load> loads = new TreeMap<>();
    private long epoch;

    private record Load(
            TableLoad message,
            Map<Integer, LoadProgress> progress,
            List<RowCounter> stored,
            Map<String, String> keys) {}

    @Override
    public Topology topology() {
        return Topology.newBuilder()
                .setClusterId("target")
                .setClusterVersion(clusterVersion)
                .build();
    }

    @Override
    public synchronized ListTablesResponse tables() {
        var listing = ListTablesResponse.newBuilder();
        content.keySet()
                .forEach(name -> listing.addTables(generations.getOrDefault(
                        name, Table.newBuilder().setName(name).build())));
        loads.values().forEach(load -> listing.addLoads(load.message().getTable()));
        return listing.build();
    }

    @Override
    public LoadTarget loads() {
        return this;
    }

    @Override
    public synchronized TableLoad begin(BeginLoadRequest request) {
        step.accept(request);
        var load = loads.computeIfAbsent(request.getTable(), name -> newLoad(request))
                .message();
        assertThat(load.getTable().getLoadSource()).isEqualTo(request.getSource());
        step.accept(request);
        return load;
    }

    private Load newLoad(BeginLoadRequest request) {
        int count = request.getDefinition().getPartitions();
        var load = TableLoad.newBuilder()
                .setVersion(1)
                .setTable(Table.newBuilder()
                        .setName(request.getTable())
                        .setCreatedEpoch(++epoch)
                        .setPartitions(count)
                        .setReplicas(1)
                        .setLoadSource(request.getSource()));
        for (int i = 0; i < count; i++) {
            var slots = SlotRange.evenPart(i, count);
            load.addPartitionsBuilder()
                    .setPartition(i)
                    .setFirstSlot(slots.first())
                    .setLastSlot(slots.last())
                    .addReplicasBuilder()
                    .setNode("n1");
        }
        return new Load(
                load.build(),
                new HashMap<>(),
                Stream.generate(RowCounter::new).limit(count).toList(),
                new TreeMap<>());
    }

    @Override
    public synchronized LoadProgress append(AppendRunRequest request) {
        Load load = loads.get(request.getTable());
        if (load == null || load.message().getTable().getCreatedEpoch() != request.getGeneration()) {
            throw new AittaException.Rejected(
                    AittaException.Rejected.Kind.PRECONDITION, ErrorReason.LOAD_CONFLICT, "it was cancelled");
        }
        int partition = request.getPartition();
        var before = load.progress().getOrDefault(partition, LoadProgress.getDefaultInstance());
        if (request.getRun().isEmpty()
                || before.getIsComplete()
                || !before.getTotals().equals(request.getAfter())) {
            return before;
        }
        step.accept(request);
        var totals = RowRun.check(
                        request.getRun(),
                        SlotRange.evenPart(partition, load.stored().size()),
                        1,
                        bytes -> {})
                .getTotals();
        for (var rows = new RowRun.Reader(request.getRun()); rows.next(); losesWrite = false) {
            if (!losesWrite) {
                load.stored().get(partition).put(rows.key(), rows.row());
                load.keys().put(RowLayout.keyIn(rows.key()).toStringUtf8(), valueOf(rows.row()));
            }
        }
        writes += totals.getKeys();
        var after = LoadProgress.newBuilder()
                .setTotals(RowCounter.sum(before.getTotals(), totals))
                .setIsComplete(request.getIsLast())
                .build();
        load.progress().put(partition, after);
        step.accept(request);
        return after;
    }

    private static String valueOf(byte[] row) {
        try {
            return StoredValue.parseFrom(row).getValue().toStringUtf8();
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    public synchronized DigestRowsResponse digest(DigestRowsRequest request) {
        return DigestRowsResponse.newBuilder()
                .setTotals(loads.get(request.getTable())
                        .stored()
                        .get(request.getPartition())
                        .totals())
                .build();
    }

    @Override
    public synchronized void finish(FinishLoadRequest request) {
        step.accept(request);
        Load load = loads.remove(request.getTable());
        generations.put(request.getTable(), load.message().getTable());
        content.put(request.getTable(), load.keys());
        step.accept(request);
    }

    @Override
    public synchronized void cancel(LoadRequest request) {
        loads.values().removeIf(load -> load.message().getTable().getCreatedEpoch() == request.getGeneration());
    }

    @Override
    public DescribeLoadResponse describe(DescribeLoadRequest request) {
        throw new AssertionError("a restore lists all loads");
    }

    @Override
    public LoadProgress copy(LoadRequest request) {
        throw new AssertionError("a restore merges nothing");
    }

    @Override
    public synchronized boolean isEmpty(String table) {
        return content.get(table).isEmpty();
    }

    @Override
    public List<String> users() {
        return List.of();
    }

    @Override
    public List<List<String>> indexes(String table) {
        return List.of();
    }

    @Override
    public void awaitIndexes(String table, List<List<String>> commands, DoubleConsumer progress) {}

    @Override
    public void setLearners(String table, String zone, int count) {}

    @Override
    public void setPlacement(SetPlacementRequest request) {
        throw new AssertionError("the simulated clusters have no zones");
    }

    @Override
    public Map<String, String> settings() {
        return Map.of();
    }

    @Override
    public void setSetting(String key, String value) {
        throw new AssertionError("the simulated clusters have no settings");
    }

    @Override
    public void storeScript(StoredScript script) {}

    @Override
    public void createUser(User user) {}
}
