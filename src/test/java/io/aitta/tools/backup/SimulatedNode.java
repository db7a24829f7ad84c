package io.aitta.tools.backup;

import com.google.protobuf.ByteString;
import io.aitta.api.watch.PartitionReads;
import io.aitta.client.AittaException;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.record.v1.AppliedWrites;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;

/**
 * The disk of a single node: tables of strings, each partition with its rows and its binlog. The node's real reader
 * serves the backups from it. Many threads may call {@link #read(ReadPartitionRequest)}. A thread that changes the
 * node meanwhile must synchronize on it.
 */
final class SimulatedNode {
    /** Partitions are split in halves, down to a quarter of the slots. */
    static final int MAX_PARTITIONS = 4;

    private static final class Partition {
        int parent = -1;
        SlotRange slots = SlotRange.ALL;
        long index;
        long keptAfter;
        long timestampMillis;
        final List<Changed> binlog = new ArrayList<>();

        /** In the order of the store. */
        final TreeMap<String, String> rows =
                new TreeMap<>(Comparator.comparingInt((String key) -> slotOf(key) / KeyHash.SLOTS_PER_BUCKET)
                        .thenComparing(Comparator.naturalOrder()));

        TurnNumber fence = TurnNumber.getDefaultInstance();

        /** The keys that the turn {@link #fence} has locked. */
        final Set<String> locked = new HashSet<>();

        /** The committed write set that is on its way; empty if there is none. */
        final Map<String, String> pending = new TreeMap<>();

        AppliedWrites pendingTurn;

        Partition copy() {
            var copy = new Partition();
            copy.parent = parent;
            copy.slots = slots;
            copy.index = index;
            copy.keptAfter = keptAfter;
            copy.timestampMillis = timestampMillis;
            copy.binlog.addAll(binlog);
            copy.rows.putAll(rows);
            copy.fence = fence;
            copy.locked.addAll(locked);
            copy.pending.putAll(pending);
            copy.pendingTurn = pendingTurn;
            return copy;
        }

        void append(long millis, StoredChanges.Builder entry) {
            timestampMillis = millis;
            binlog.add(new Changed(++index, entry.setTimestampMillis(millis).build()));
        }
    }

    private record Table(long epoch, String loadSource, List<Partition> partitions) {}

    private final TreeMap<String, Table> tables = new TreeMap<>();
    private long epoch = 1;
    private long term = 1;
    private long turns;

    /** The time at which a partition applies a write set that a reader waits for. */
    LongSupplier clock = () -> 0;

    /** A bug of the node: reads do not wait for locks, and do not report them. */
    boolean hidesLocks;

    SimulatedNode copy() {
        var copy = new SimulatedNode();
        copy.epoch = epoch;
        copy.term = term;
        copy.turns = turns;
        tables.forEach((name, table) -> copy.tables.put(
                name,
                new Table(
                        table.epoch(),
                        table.loadSource(),
                        new ArrayList<>(
                                table.partitions().stream().map(Partition::copy).toList()))));
        return copy;
    }

    /** Each partition elects itself in the next term, which adds a log entry without changes. */
    void restart() {
        epoch++;
        term++;
        tables.values().forEach(table -> table.partitions().forEach(partition -> partition.index++));
    }

    boolean has(String table) {
        return tables.containsKey(table);
    }

    void create(String table) {
        tables.put(table, new Table(++epoch, "", new ArrayList<>(List.of(new Partition()))));
    }

    /** Returns the creation epoch of a generation that the topology does not show yet. */
    long beginLoad() {
        return ++epoch;
    }

    /** Replaces or creates a table, with one partition. The entries of the load have no changes. */
    void switchTo(String table, long generation, Map<String, String> rows) {
        var partition = new Partition();
        partition.rows.putAll(rows);
        partition.index = 3;
        tables.put(table, new Table(generation, "load", new ArrayList<>(List.of(partition))));
        epoch++;
    }

    void drop(String table) {
        tables.remove(table);
        epoch++;
    }

    static int slotOf(String key) {
        return KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8));
    }

    private Partition partitionOf(String table, String key) {
        return tables.get(table).partitions().stream()
                .filter(partition -> partition.slots.contains(slotOf(key)))
                .findAny()
                .orElseThrow();
    }

    /** @param value null to delete the key */
    void write(String table, String key, String value, long millis) {
        var partition = partitionOf(table, key);
        var change = Change.newBuilder().setKey(ByteString.copyFromUtf8(key));
        if (value == null) {
            partition.rows.remove(key);
            change.setKind(Change.Kind.DELETE);
        } else {
            partition.rows.put(key, value);
            change.setKind(Change.Kind.SET).setValue(ByteString.copyFromUtf8(value));
        }
        partition.append(millis, StoredChanges.newBuilder().addChanges(change));
    }

    /** The key's value in its partition, after any write set that has locked the key. */
    String read(String table, String key, long millis) {
        var partition = partitionOf(table, key);
        if (partition.locked.contains(key)) {
            release(partition, millis);
        }
        return partition.rows.get(key);
    }

    /** Locks the keys, and commits a turn. The partitions get their write sets later. */
    void commit(String table, Map<String, String> writes, long millis) {
        var partitions = writes.keySet().stream()
                .map(key -> partitionOf(table, key))
                .distinct()
                .toList();
        partitions.forEach(partition -> release(partition, millis));
        var turn = nextTurn();
        writes.forEach((key, value) -> {
            partitionOf(table, key).locked.add(key);
            partitionOf(table, key).pending.put(key, value);
        });
        for (Partition partition : partitions) {
            partition.fence = turn;
            partition.pendingTurn = AppliedWrites.newBuilder()
                    .setTurn(turn)
                    .setTimestampMillis(millis)
                    .setPartitions(partitions.size())
                    .setChanges(partition.pending.size())
                    .build();
            partition.append(millis, StoredChanges.newBuilder());
        }
    }

    private TurnNumber nextTurn() {
        return TurnNumber.newBuilder().setTerm(term).setCounter(++turns).build();
    }

    /** The partition of this key applies its write set, if it has locks. */
    void deliver(String table, String key, long millis) {
        release(partitionOf(table, key), millis);
    }

    /** The coordinator is replaced, and the write set of this key's partition is lost. */
    void loseWriteSet(String table, String key, long millis) {
        partitionOf(table, key).pending.clear();
        deliver(table, key, millis);
    }

    private void release(Partition partition, long millis) {
        if (partition.locked.isEmpty()) {
            return;
        }
        var entry = StoredChanges.newBuilder();
        partition.pending.forEach((key, value) -> entry.setAppliedWrites(partition.pendingTurn)
                .addChangesBuilder()
                .setKind(Change.Kind.SET)
                .setKey(ByteString.copyFromUtf8(key))
                .setValue(ByteString.copyFromUtf8(value)));
        partition.rows.putAll(partition.pending);
        partition.pending.clear();
        partition.locked.clear();
        partition.fence = nextTurn();
        partition.append(millis, entry);
    }

    /** A bug of the node: the store has a write that the binlog does not show. */
    void writeOnlyToStore(String table, String key, String value) {
        partitionOf(table, key).rows.put(key, value);
    }

    /** Deletes all keys in the partition of this key. */
    void flush(String table, String key, long millis) {
        var partition = partitionOf(table, key);
        partition.rows.clear();
        var change = Change.newBuilder().setKind(Change.Kind.RANGE_DELETED);
        change.getSlotsBuilder().setFirst(partition.slots.first()).setLast(partition.slots.last());
        partition.append(millis, StoredChanges.newBuilder().addChanges(change));
    }

    /** Splits the partition of this key, if it is large enough. Returns whether it did. */
    boolean split(String table, String key, long millis) {
        var all = tables.get(table).partitions();
        var parent = partitionOf(table, key);
        int half = (parent.slots.last() - parent.slots.first() + 1) / 2;
        if (half < KeyHash.SLOTS / MAX_PARTITIONS) {
            return false;
        }
        release(parent, millis);
        var entry = StoredChanges.newBuilder();
        entry.getSplitBuilder().setChild(all.size());
        parent.append(millis, entry);
        var child = parent.copy();
        child.parent = all.indexOf(parent);
        child.slots = new SlotRange(parent.slots.first() + half, parent.slots.last());
        child.keptAfter = child.index;
        parent.slots = new SlotRange(parent.slots.first(), child.slots.first() - 1);
        child.rows.keySet().removeIf(row -> !child.slots.contains(slotOf(row)));
        parent.rows.keySet().removeAll(child.rows.keySet());
        all.add(child);
        epoch++;
        return true;
    }

    /** Removes all entries from the binlog of this key's partition. */
    void trim(String table, String key) {
        var partition = partitionOf(table, key);
        partition.keptAfter = partition.index;
    }

    /** By table, all keys with their values. */
    Map<String, Map<String, String>> content() {
        var content = new TreeMap<String, Map<String, String>>();
        tables.forEach((name, table) -> {
            content.put(name, new TreeMap<>());
            table.partitions().forEach(partition -> content.get(name).putAll(partition.rows));
        });
        return content;
    }

    Topology topology() {
        var topology = Topology.newBuilder().setClusterId("simulated").setEpoch(epoch);
        tables.forEach((name, table) -> {
            topology.addTablesBuilder()
                    .setName(name)
                    .setCreatedEpoch(table.epoch())
                    .setLoadSource(table.loadSource())
                    .setSharded(true)
                    .setReplicas(1)
                    .setPartitions(table.partitions().size());
            for (Partition partition : table.partitions()) {
                var listed = topology.addPartitionsBuilder()
                        .setTable(name)
                        .setPartition(table.partitions().indexOf(partition))
                        .setFirstSlot(partition.slots.first())
                        .setLastSlot(partition.slots.last());
                if (partition.parent >= 0) {
                    listed.setParent(partition.parent);
                }
            }
        });
        return topology.build();
    }

    synchronized List<BackupRecord> read(ReadPartitionRequest request) {
        var table = tables.get(request.getTable());
        if (table == null || request.getPartition() >= table.partitions().size()) {
            throw new AittaException.Rejected(
                    AittaException.Rejected.Kind.BAD_INPUT, ErrorReason.TABLE_NOT_FOUND, "there is no such partition");
        }
        var partition = table.partitions().get(request.getPartition());
        InvocationHandler handler = (proxy, method, arguments) -> CompletableFuture.completedFuture(
                arguments[1] instanceof ScanQuery scan
                        ? scan(partition, scan)
                        : changes(partition, (Query.Changes) arguments[1]));
        var access = (PartitionAccess)
                Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {PartitionAccess.class}, handler);
        return PartitionReads.all(
                access, new PartitionId(request.getTable(), table.epoch(), request.getPartition()), request);
    }

    /** A page has up to three rows. */
    private ScanReply scan(Partition partition, ScanQuery query) {
        var left = query.after() == null
                ? partition.rows
                : partition.rows.tailMap(query.after().toStringUtf8(), false);
        var rows = left.entrySet().stream()
                .limit(3)
                .map(row -> new ReplicaStore.Row(
                        ByteString.copyFromUtf8(row.getKey()),
                        new Value(row.getValue().getBytes(StandardCharsets.UTF_8), 1, 0)))
                .toList();
        var next = left.size() > rows.size() ? rows.get(rows.size() - 1).key() : null;
        return new ScanReply.Page(
                new ReplicaStore.Page(rows, next),
                "",
                partition.index,
                term,
                partition.timestampMillis,
                partition.slots);
    }

    /** A page has up to three entries. */
    private ChangesReply changes(Partition partition, Query.Changes query) {
        if (query.longPoll()) {
            release(partition, clock.getAsLong());
        }
        if (query.after() < partition.keptAfter) {
            return new ChangesReply.RetainedRange(partition.keptAfter, partition.index, partition.slots);
        }
        long to = Math.max(query.after(), Math.min(partition.index, query.after() + 3));
        var entries = partition.binlog.stream()
                .filter(entry -> entry.index() > query.after() && entry.index() <= to)
                .toList();
        return new ChangesReply.Page(
                new ChangeLog.Changes(entries, to),
                partition.index,
                term,
                partition.timestampMillis,
                partition.slots,
                partition.fence,
                !hidesLocks && !partition.locked.isEmpty());
    }
}
