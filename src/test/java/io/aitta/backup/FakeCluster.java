package io.aitta.backup;

import com.google.protobuf.ByteString;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.client.AittaException;
import io.aitta.core.hash.KeyHash;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.BackupPiece;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * An in-memory cluster with a log of its changes, for tests of backup and restore. Its clock advances by one
 * millisecond with each write. One lock guards everything.
 */
final class FakeCluster implements BackupSource, RestoreTarget {
    /** @param expiresAtMillis 0: never */
    record Held(ByteString value, long expiresAtMillis) {}

    /** Called before each piece of a backup is returned. May throw to simulate a failure. */
    interface Trouble {
        void beforePiece(Table table, int partition, int number);
    }

    private static final class Partition {
        final TreeMap<ByteString, Held> rows = new TreeMap<>(ByteString.unsignedLexicographicalComparator());
        final TreeMap<Long, Event> log = new TreeMap<>();
        long index;
        long keptAfter;
        long timestampMillis;
    }

    private final Map<String, Table> tables = new TreeMap<>();
    private final Map<String, List<Partition>> partitions = new HashMap<>();
    private long epoch = 1;
    long nowMillis = 1_000_000;
    volatile int rowsOfAPiece = 3;
    volatile Trouble trouble = (table, partition, number) -> {};
    final List<String> readings = java.util.Collections.synchronizedList(new ArrayList<>());

    synchronized FakeCluster make(String name, int count) {
        tables.put(
                name,
                Table.newBuilder()
                        .setName(name)
                        .setCreatedEpoch(++epoch)
                        .setPartitions(count)
                        .setReplicas(3)
                        .build());
        var all = new ArrayList<Partition>();
        for (int i = 0; i < count; i++) {
            all.add(new Partition());
        }
        partitions.put(name, all);
        return this;
    }

    synchronized void drop(String name) {
        tables.remove(name);
        partitions.remove(name);
    }

    // ---- writing

    private Partition of(String table, ByteString key) {
        return partitions
                .get(table)
                .get(KeyHash.partitionOf(key.toByteArray(), tables.get(table).getPartitions()));
    }

    private void log(Partition partition, Event.Builder event) {
        partition.timestampMillis = ++nowMillis;
        partition.log.put(
                ++partition.index,
                event.setTimestampMillis(nowMillis)
                        .setIndex(partition.index)
                        .setVersion(partition.index)
                        .build());
    }

    /** @param expiresAtMillis 0: never */
    synchronized void put(String table, ByteString key, ByteString value, long expiresAtMillis) {
        var partition = of(table, key);
        partition.rows.put(key, new Held(value, expiresAtMillis));
        log(
                partition,
                expiring(
                        Event.newBuilder()
                                .setKind(Event.Kind.KIND_SET)
                                .setKey(key)
                                .setValue(value),
                        expiresAtMillis));
    }

    void put(String table, String key, String value) {
        put(table, ByteString.copyFromUtf8(key), ByteString.copyFromUtf8(value), 0);
    }

    synchronized void remove(String table, ByteString key) {
        var partition = of(table, key);
        partition.rows.remove(key);
        log(partition, Event.newBuilder().setKind(Event.Kind.KIND_DELETE).setKey(key));
    }

    synchronized void expire(String table, ByteString key, long expiresAtMillis) {
        var partition = of(table, key);
        var before = partition.rows.get(key);
        if (before != null) {
            partition.rows.put(key, new Held(before.value(), expiresAtMillis));
            log(
                    partition,
                    expiring(
                            Event.newBuilder()
                                    .setKind(Event.Kind.KIND_EXPIRY_CHANGED)
                                    .setKey(key),
                            expiresAtMillis));
        }
    }

    /** @param to empty: no end */
    synchronized void removeRange(String table, ByteString from, ByteString to) {
        for (var partition : partitions.get(table)) {
            var tail = partition.rows.tailMap(from, true);
            (to.isEmpty() ? tail : tail.headMap(to, false)).clear();
            log(
                    partition,
                    Event.newBuilder()
                            .setKind(Event.Kind.KIND_RANGE_DELETED)
                            .setKey(from)
                            .setTo(to));
        }
    }

    /** Discards the log of all changes so far. */
    synchronized void forgetChanges(String table) {
        for (var partition : partitions.get(table)) {
            partition.keptAfter = partition.index;
            partition.log.clear();
        }
    }

    private static Event.Builder expiring(Event.Builder event, long expiresAtMillis) {
        return expiresAtMillis == 0 ? event : event.setExpiresAtMillis(expiresAtMillis);
    }

    /** Returns the content of a table, without the keys that have expired at the given time. */
    synchronized Map<ByteString, Held> content(String table, long atMillis) {
        var all = new HashMap<ByteString, Held>();
        for (var partition : partitions.get(table)) {
            partition.rows.forEach((key, held) -> {
                if (held.expiresAtMillis() == 0 || held.expiresAtMillis() > atMillis) {
                    all.put(key, held);
                }
            });
        }
        return all;
    }

    // ---- being backed up

    @Override
    public synchronized Topology topology() {
        return Topology.newBuilder()
                .setClusterId("fake")
                .addTables(Table.newBuilder().setName("_meta").setPartitions(1))
                .addAllTables(tables.values())
                .build();
    }

    @Override
    public synchronized Reading read(Table table, int number, Optional<BackupPosition> after) {
        readings.add(table.getName() + "/" + number);
        var partition = partitions.get(table.getName()).get(number);
        boolean whole = after.filter(position -> position.getTableEpoch() == table.getCreatedEpoch()
                        && position.getIndex() >= partition.keptAfter)
                .isEmpty();
        var events = new ArrayList<Event>();
        if (whole) {
            partition.rows.forEach((key, held) -> events.add(expiring(
                            Event.newBuilder()
                                    .setKind(Event.Kind.KIND_SET)
                                    .setKey(key)
                                    .setValue(held.value()),
                            held.expiresAtMillis())
                    .build()));
        } else {
            events.addAll(partition.log.tailMap(after.get().getIndex(), false).values());
        }
        return new Pieces(table, number, pieces(table, number, partition, whole ? Optional.empty() : after, events));
    }

    private ArrayDeque<BackupPiece> pieces(
            Table table, int number, Partition partition, Optional<BackupPosition> after, List<Event> events) {
        var pieces = new ArrayDeque<BackupPiece>();
        pieces.add(BackupPiece.newBuilder()
                .setBegin(BackupBegin.newBuilder()
                        .setWhole(after.isEmpty())
                        .setAfterIndex(after.map(BackupPosition::getIndex).orElse(0L))
                        .setTableEpoch(table.getCreatedEpoch())
                        .setPartition(number))
                .build());
        for (int from = 0; from < events.size(); from += rowsOfAPiece) {
            pieces.add(BackupPiece.newBuilder()
                    .setEvents(BackupEvents.newBuilder()
                            .addAllEvents(events.subList(from, Math.min(events.size(), from + rowsOfAPiece))))
                    .build());
        }
        pieces.add(BackupPiece.newBuilder()
                .setEnd(BackupEnd.newBuilder()
                        .setPosition(BackupPosition.newBuilder()
                                .setTableEpoch(table.getCreatedEpoch())
                                .setIndex(partition.index)
                                .setTerm(1))
                        .setTimestampMillis(partition.timestampMillis)
                        .setEvents(events.size()))
                .build());
        return pieces;
    }

    private final class Pieces implements Reading {
        private final Table table;
        private final int partition;
        private final ArrayDeque<BackupPiece> pieces;
        private int number;

        Pieces(Table table, int partition, ArrayDeque<BackupPiece> pieces) {
            this.table = table;
            this.partition = partition;
            this.pieces = pieces;
        }

        @Override
        public BackupPiece next(Duration patience) {
            trouble.beforePiece(table, partition, number++);
            return pieces.remove();
        }

        @Override
        public void close() {}
    }

    // ---- being restored to

    @Override
    public synchronized Optional<Table> table(String name) {
        return Optional.ofNullable(tables.get(name));
    }

    @Override
    public boolean isEmpty(String table) {
        return content(table, 0).isEmpty();
    }

    @Override
    public int nodes() {
        return 2;
    }

    @Override
    public synchronized void create(String name, TableBackup like, int count, int replicas) {
        make(name, count);
        tables.put(name, tables.get(name).toBuilder().setReplicas(replicas).build());
        alter(name, like);
    }

    @Override
    public synchronized void alter(String name, TableBackup like) {
        setOptions(name, like.options().toProto());
    }

    synchronized void setOptions(String name, TableOptions options) {
        tables.put(name, tables.get(name).toBuilder().setOptions(options).build());
    }

    @Override
    public synchronized void flush(String table) {
        removeRange(table, ByteString.EMPTY, ByteString.EMPTY);
    }

    @Override
    public synchronized CompletionStage<?> set(
            String table, ByteString key, ByteString value, OptionalLong timeToLive) {
        int limit = tables.get(table).getOptions().getMaxValueBytes();
        if (limit != 0 && value.size() > limit) {
            return CompletableFuture.failedStage(new AittaException.Refused(
                    AittaException.Refused.Kind.BAD_INPUT, "VALUE_TOO_LARGE", "the table takes " + limit + " bytes"));
        }
        // Undoes the clock step of put(): the test's clock stands still during a restore.
        long now = nowMillis;
        put(table, key, value, timeToLive.isPresent() ? now + timeToLive.getAsLong() : 0);
        nowMillis = now;
        return CompletableFuture.completedFuture(null);
    }

    /** Fields of the hashes that were restored, by table and key. */
    final Map<String, Map<ByteString, Map<ByteString, ByteString>>> hashes = new HashMap<>();

    /** Expiry times of the restored hashes that have one, by key. */
    final Map<ByteString, Long> hashExpiries = new HashMap<>();

    @Override
    public synchronized CompletionStage<?> setFields(String table, ByteString key, Map<ByteString, ByteString> fields) {
        hashes.computeIfAbsent(table, unused -> new HashMap<>())
                .computeIfAbsent(key, unused -> new HashMap<>())
                .putAll(fields);
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public synchronized CompletionStage<?> expireHash(String table, ByteString key, long timeToLiveMillis) {
        hashExpiries.put(key, nowMillis + timeToLiveMillis);
        return CompletableFuture.completedFuture(null);
    }
}
