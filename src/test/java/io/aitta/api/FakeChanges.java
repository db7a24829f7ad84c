package io.aitta.api;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.partition.replica.binlog.ChangeLog.Changes;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** The change feed of partitions in memory. Tests make the changes. Thread-safe: one lock guards everything. */
public final class FakeChanges implements ChangeAccess {
    private record Request(PartitionId partition, long after, KeySpan span, int maxBytes, Consumer<Response> then) {}

    private final Map<PartitionId, TreeMap<Long, StoredChanges>> entries = new HashMap<>();
    private final Map<PartitionId, Long> keptAfter = new HashMap<>();
    private final Map<Object, Request> waiting = new LinkedHashMap<>();
    private final Map<PartitionId, SlotRange> slots = new HashMap<>();
    private final Routing routing;
    private int asked;
    private int progressChecks;
    private Predicate<PartitionId> reportsProgress = partition -> false;

    public FakeChanges() {
        this(new FakeTopology());
    }

    /** A partition owns the slots that the topology gives it, unless {@link #owns} says otherwise. */
    public FakeChanges(TopologySource topology) {
        routing = new Routing(topology);
    }

    public synchronized void owns(PartitionId partition, SlotRange owned) {
        slots.put(partition, owned);
    }

    private SlotRange slotsOf(PartitionId partition) {
        return slots.containsKey(partition)
                ? slots.get(partition)
                : routing.now().table(partition.table()).slotsOf(partition.partition());
    }

    /** Appends the entry that gives the slots from {@code first} on to a child. */
    public synchronized void split(PartitionId parent, PartitionId child, int first) {
        var before = slotsOf(parent);
        owns(parent, new SlotRange(before.first(), first - 1));
        owns(child, new SlotRange(first, before.last()));
        var split = Split.newBuilder().setChild(child.partition()).setSlots(SlotRanges.encode(slotsOf(child)));
        keptAfter.put(child, append(parent, StoredChanges.newBuilder().setSplit(split)));
    }

    public synchronized int waiting() {
        return waiting.size();
    }

    /** At first no partition reports progress, so that the responses of a watch do not depend on the time. */
    public synchronized void reportProgress(Predicate<PartitionId> isReachable) {
        reportsProgress = isReachable;
    }

    public synchronized int progressChecks() {
        return progressChecks;
    }

    public synchronized int asked() {
        return asked;
    }

    public synchronized Set<PartitionId> watched() {
        return waiting.values().stream().map(Request::partition).collect(java.util.stream.Collectors.toSet());
    }

    public synchronized long set(PartitionId partition, String key, ByteString value) {
        return apply(
                partition,
                Change.newBuilder()
                        .setKind(Change.Kind.SET)
                        .setKey(ByteString.copyFromUtf8(key))
                        .setValue(value)
                        .build());
    }

    public synchronized long apply(PartitionId partition, Change... changes) {
        return append(partition, StoredChanges.newBuilder().addAllChanges(List.of(changes)));
    }

    private long append(PartitionId partition, StoredChanges.Builder entry) {
        var log = entries.computeIfAbsent(partition, id -> new TreeMap<>());
        long index = log.isEmpty() ? keptAfter.getOrDefault(partition, 0L) + 1 : log.lastKey() + 1;
        log.put(index, entry.setTimestampMillis(1_000 + index).build());
        for (var open : List.copyOf(waiting.entrySet())) {
            if (open.getValue().partition().equals(partition) && waiting.remove(open.getKey()) != null) {
                respond(open.getKey(), open.getValue());
            }
        }
        return index;
    }

    public synchronized void forgetUpTo(PartitionId partition, long index) {
        keptAfter.put(partition, index);
        entries.computeIfAbsent(partition, id -> new TreeMap<>())
                .headMap(index, true)
                .clear();
    }

    public synchronized void rejectAll(ErrorReason reason) {
        var all = List.copyOf(waiting.values());
        waiting.clear();
        all.forEach(request -> request.then().accept(new Response.Rejected(new Rejection(reason, "told to"))));
    }

    @Override
    public synchronized Cancellable where(PartitionId partition, Consumer<Response> then) {
        then.accept(kept(partition));
        return () -> {};
    }

    /** The end of a log, as its primary reports it. */
    synchronized ChangesReply end(PartitionId partition) {
        var kept = (Response.RetainedRange) kept(partition);
        return new ChangesReply.Page(new Changes(List.of(), kept.index()), kept.index(), 1, 0, kept.slots());
    }

    private Response kept(PartitionId partition) {
        var log = entries.getOrDefault(partition, new TreeMap<>());
        long oldest = keptAfter.getOrDefault(partition, 0L);
        return new Response.RetainedRange(oldest, log.isEmpty() ? oldest : log.lastKey(), slotsOf(partition));
    }

    @Override
    public synchronized Pending changes(
            PartitionId partition, long afterIndex, KeySpan span, int maxBytes, Consumer<Response> then) {
        asked++;
        var handle = new Object();
        respond(handle, new Request(partition, afterIndex, span, maxBytes, then));
        return new Pending() {
            @Override
            public void withdraw() {
                synchronized (FakeChanges.this) {
                    waiting.remove(handle);
                }
            }

            @Override
            public boolean isAtEnd() {
                return unchangedTo().isPresent();
            }

            @Override
            public OptionalLong unchangedTo() {
                synchronized (FakeChanges.this) {
                    progressChecks++;
                    if (!reportsProgress.test(partition)) {
                        return OptionalLong.empty();
                    }
                    long end = ((Response.RetainedRange) kept(partition)).index();
                    return OptionalLong.of(waiting.containsKey(handle) ? end : afterIndex);
                }
            }
        };
    }

    private void respond(Object handle, Request request) {
        if (request.after() < keptAfter.getOrDefault(request.partition(), 0L)) {
            request.then().accept(kept(request.partition()));
            return;
        }
        var found = new ArrayList<Changed>();
        long bytes = 0;
        long to = request.after();
        var log = entries.getOrDefault(request.partition(), new TreeMap<>());
        for (var entry : log.tailMap(request.after(), false).entrySet()) {
            if (bytes > request.maxBytes()) {
                break;
            }
            to = entry.getKey();
            var inside = entry.getValue().getChangesList().stream()
                    .filter(change -> request.span().contains(change.getKey()))
                    .toList();
            if (!inside.isEmpty() || entry.getValue().hasSplit()) {
                var changes = entry.getValue().toBuilder()
                        .clearChanges()
                        .addAllChanges(inside)
                        .build();
                found.add(new Changed(entry.getKey(), changes));
                bytes += changes.getSerializedSize();
            }
        }
        if (found.isEmpty()) {
            waiting.put(handle, request);
        } else {
            request.then().accept(new Response.Changed(new Changes(found, to), false));
        }
    }
}
