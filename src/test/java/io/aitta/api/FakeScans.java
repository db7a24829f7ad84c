package io.aitta.api;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.NewTables;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;

/** Partitions in memory that can be scanned. Each snapshot is a copy of a sorted map. All methods use one lock. */
public final class FakeScans {
    public record Asked(PartitionId partition, ScanQuery query, ReadLevel level) {}

    public final List<Asked> asked = new CopyOnWriteArrayList<>();
    public final Set<String> snapshots = ConcurrentHashMap.newKeySet();
    /** Called first for each scan. If it returns null, the scan is served as usual. */
    public volatile Function<Asked, ScanReply> onScan = ask -> null;

    /** The response to a scan waits for this future. */
    public volatile CompletableFuture<?> delay = CompletableFuture.completedFuture(null);
    /** The maximum number of rows in a page, even if a request allows more. */
    public volatile int pageRows = Integer.MAX_VALUE;

    public volatile Function<PartitionId, CountReply> onCount = partition -> null;

    private final Map<Integer, TreeMap<ByteString, Value>> rows = new HashMap<>();
    private final Map<String, TreeMap<ByteString, Value>> rowsBySnapshot = new HashMap<>();
    /** Each page sorts all keys, and hashing them again for each comparison would take most of a test's time. */
    private final Map<ByteString, Integer> buckets = new HashMap<>();

    private int partitions = 16;
    private long last;
    /** The changes by log index. */
    public final TreeMap<Long, StoredChanges> changed = new TreeMap<>();

    public long changesAfter;

    public boolean forgetsAfterFirstPage;

    public volatile long termsAfterFirstPage;
    public int changesAsked;
    public long term = 2;

    public synchronized void put(String key, String value) {
        put(key, new Value(value.getBytes(java.nio.charset.StandardCharsets.UTF_8), ++last, 0));
    }

    public synchronized void put(String key, Value value) {
        var bytes = ByteString.copyFromUtf8(key);
        rows(NewTables.partitionOf(bytes.toByteArray(), partitions)).put(bytes, value);
    }

    public synchronized void remove(String key) {
        var bytes = ByteString.copyFromUtf8(key);
        rows(NewTables.partitionOf(bytes.toByteArray(), partitions)).remove(bytes);
    }

    /** Replaces the contents of a partition. */
    public synchronized void hold(PartitionId partition, Map<ByteString, StoredValue> stored) {
        var held = rows(partition.partition());
        held.clear();
        stored.forEach((key, value) -> held.put(
                key, new Value(value.getValue().toByteArray(), value.getVersion(), value.getExpiresAtMillis())));
    }

    /** Closes all snapshots, as if they had been unused for too long. */
    public synchronized void forgetSnapshots() {
        snapshots.clear();
        rowsBySnapshot.clear();
    }

    public synchronized void release(String snapshot) {
        snapshots.remove(snapshot);
        rowsBySnapshot.remove(snapshot);
    }

    public synchronized CompletionStage<ScanReply> scan(PartitionId partition, ScanQuery query, ReadLevel level) {
        var ask = new Asked(partition, query, level);
        asked.add(ask);
        var other = onScan.apply(ask);
        var reply = other != null ? other : respond(partition, query);
        return delay.thenApply(over -> reply);
    }

    /** Returns the usual response to a scan, for {@link #onScan} hooks that do something after it. */
    public synchronized ScanReply respondNow(Asked ask) {
        return respond(ask.partition(), ask.query());
    }

    private ScanReply respond(PartitionId partition, ScanQuery query) {
        String snapshot = query.snapshot();
        if (!snapshot.isEmpty() && !rowsBySnapshot.containsKey(snapshot)) {
            if (!query.relaxed()) {
                return new Rejection(ErrorReason.SCAN_EXPIRED, "the snapshot is gone");
            }
            snapshot = "";
        }
        if (snapshot.isEmpty()) {
            snapshot = "n1/" + ++last;
            rowsBySnapshot.put(snapshot, new TreeMap<>(rows(partition.partition())));
            snapshots.add(snapshot);
        }
        var page = new ArrayList<ReplicaStore.Row>();
        int bytes = 0;
        boolean ordered = query.selection().ordered() || query.everything();
        var sorted =
                new TreeMap<ByteString, Value>(Comparator.<ByteString>comparingInt(key -> ordered ? 0 : bucketOf(key))
                        .thenComparing(ByteString.unsignedLexicographicalComparator()));
        sorted.putAll(rowsBySnapshot.get(snapshot));
        for (var entry : (query.after() == null ? sorted : sorted.tailMap(query.after(), false)).entrySet()) {
            var key = entry.getKey();
            if (query.selection().span().contains(key) && hasTag(key, query.tag())) {
                if (page.size() >= Math.min(pageRows, query.maxRows()) || bytes >= query.maxBytes()) {
                    return new ScanReply.Page(
                            new ReplicaStore.Page(
                                    page, page.get(page.size() - 1).key()),
                            snapshot,
                            7,
                            term,
                            1_000,
                            SlotRange.ALL);
                }
                var value = entry.getValue();
                page.add(new ReplicaStore.Row(
                        key,
                        query.keysOnly() ? new Value(new byte[0], value.version(), value.expiresAtMillis()) : value));
                bytes += key.size() + page.get(page.size() - 1).value().bytes().length;
            }
        }
        release(snapshot);
        return new ScanReply.Page(new ReplicaStore.Page(page, null), "", 7, term, 1_000, SlotRange.ALL);
    }

    public synchronized CompletionStage<CountReply> count(PartitionId partition, Selection selection) {
        var other = onCount.apply(partition);
        if (other != null) {
            return CompletableFuture.completedFuture(other);
        }
        long keys = rows(partition.partition()).keySet().stream()
                .filter(selection.span()::contains)
                .count();
        return CompletableFuture.completedFuture(
                new CountReply.Counted(new ReplicaStore.Estimate(keys, 10 * keys, 0, 0, true), 7));
    }

    /** Returns the changes up to log index 7, one entry per page. The page with entry 7 also has all later ones. */
    public synchronized CompletionStage<ChangesReply> changes(long afterIndex) {
        boolean isFirst = changesAsked++ == 0;
        if (afterIndex < changesAfter || forgetsAfterFirstPage && !isFirst) {
            return CompletableFuture.completedFuture(new ChangesReply.RetainedRange(afterIndex + 1, 7, SlotRange.ALL));
        }
        long index = isFirst || changed.isEmpty() ? 7 : Math.max(7, changed.lastKey());
        Long next = changed.higherKey(afterIndex);
        long to = next != null && next < 7 ? next : Math.max(afterIndex, index);
        var entries = changed.subMap(afterIndex, false, to, true).entrySet().stream()
                .map(entry -> new ChangeLog.Changed(entry.getKey(), entry.getValue()))
                .toList();
        return CompletableFuture.completedFuture(new ChangesReply.Page(
                new ChangeLog.Changes(entries, to),
                index,
                isFirst ? term : term + termsAfterFirstPage,
                1_000,
                SlotRange.ALL));
    }

    private int bucketOf(ByteString key) {
        return buckets.computeIfAbsent(key, first -> KeyHash.bucketOf(key.toByteArray()));
    }

    private TreeMap<ByteString, Value> rows(int partition) {
        return rows.computeIfAbsent(partition, p -> new TreeMap<>(ByteString.unsignedLexicographicalComparator()));
    }

    private static boolean hasTag(ByteString key, ByteString tag) {
        return tag == null
                || KeyHash.tagOf(key.toByteArray())
                        .filter(own -> Arrays.equals(own, tag.toByteArray()))
                        .isPresent();
    }
}
