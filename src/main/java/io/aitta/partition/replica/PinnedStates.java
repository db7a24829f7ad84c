package io.aitta.partition.replica;

import com.google.common.collect.HashBasedTable;
import com.google.common.collect.Maps;
import com.google.common.collect.Table;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Pins;
import io.aitta.proto.record.v1.Pin;
import io.aitta.storage.rocksdb.ReplicaStore.PinnedState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * The states that this node's replicas keep for snapshots of their tables: see {@link io.aitta.kv.Pins}. A state is kept until
 * its pin is closed, its lifetime is over, a renewal is overdue, or its replica stops. At a limit, a new pin is declined, and no other is evicted.
 *
 * <p>The primary applies the limits before it logs a pin ({@link #rejection}). A replica keeps up to twice as many, because it may
 * close others later than the primary did, and the primary does not count its uncommitted entries. Thread-safe.
 */
public final class PinnedStates {
    /** A partition is in every snapshot of its whole table, so this limits those too. */
    public static final int PER_PARTITION = 1_000;

    /** A pin takes about 1 KiB of memory. */
    public static final int PER_NODE = 50_000;

    /** For how long a replica can say that it has declined a pin. */
    private static final long DECLINED_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** An entry counts as this much younger than the clocks say, because those of the nodes differ slightly. */
    private static final long CLOCK_ERROR_MILLIS = 1_000;

    /** What a replica has for a name. */
    public sealed interface Found {
        /** The caller must close the state. */
        record Pinned(PinnedState state) implements Found {}

        /** The replica is applying an entry with pins, which may have this one. */
        record Pending() implements Found {}

        record Declined() implements Found {}

        record Missing() implements Found {}
    }

    /**
     * A snapshot of which this node keeps a state.
     *
     * @param pin the pin that has taken it
     * @param remainingNanos until the state is released, unless it is renewed
     */
    public record Open(Pin pin, long remainingNanos) {}

    /**
     * @param endNanos the end of the lifetime
     * @param untilNanos when the state is released unless it is renewed; at most {@code endNanos}
     */
    private record Kept(Pin pin, PinnedState state, long endNanos, long untilNanos) {
        Kept until(long nanos) {
            return new Kept(pin, state, endNanos, nanos - endNanos < 0 ? nanos : endNanos);
        }
    }

    private final int perPartition;
    private final int perNode;

    @GuardedBy("this")
    private final Table<PartitionId, ByteString, Kept> kept = HashBasedTable.create();

    /** The size of {@link #kept}, which would take a step for each partition. */
    @GuardedBy("this")
    private int size;

    /** Until when each declined pin is remembered. */
    @GuardedBy("this")
    private final Table<PartitionId, ByteString, Long> declined = HashBasedTable.create();

    @GuardedBy("this")
    private final Set<PartitionId> pending = new HashSet<>();

    PinnedStates(int perPartition, int perNode) {
        this.perPartition = perPartition;
        this.perNode = perNode;
    }

    /**
     * Applies an entry to a replica's store, and follows its pins. Only the replica's thread calls it.
     *
     * @param open pins the replica's current state, which all pins of the entry share
     * @param ageMillis how long ago the entry was written. A replica that replays or catches up meets pins whose time is over
     */
    void apply(
            PartitionId partition,
            Runnable applyEntry,
            List<Pin> pins,
            Supplier<PinnedState> open,
            long ageMillis,
            long nowNanos) {
        long loggedNanos = nowNanos - TimeUnit.MILLISECONDS.toNanos(Math.max(0, ageMillis - CLOCK_ERROR_MILLIS));
        setPending(partition, true);
        var opened = new ArrayList<PinnedState>(1);
        Supplier<PinnedState> shared = () -> {
            if (opened.isEmpty()) {
                opened.add(open.get());
            }
            return opened.getFirst().retain();
        };
        try {
            applyEntry.run();
            pins.forEach(pin -> follow(partition, pin, shared, loggedNanos, nowNanos));
        } finally {
            opened.forEach(PinnedState::close);
            setPending(partition, false);
        }
    }

    /** Why a primary must log no pin that would add so many states to those of its partition; empty if it may. */
    synchronized Optional<String> rejection(PartitionId partition, int more) {
        return kept.row(partition).size() + more <= perPartition && size + more <= perNode
                ? Optional.empty()
                : Optional.of(atLimit("the primary of " + partition));
    }

    /** The message of TOO_MANY_SNAPSHOTS. */
    public static String atLimit(String replica) {
        return String.format(
                Locale.ROOT,
                "%s keeps no further snapshot: a partition may have %,d, and a node %,d. Close snapshots"
                        + " after their use, or give them shorter lifetimes",
                replica,
                PER_PARTITION,
                PER_NODE);
    }

    private synchronized void setPending(PartitionId partition, boolean isPending) {
        if (isPending) {
            pending.add(partition);
        } else {
            pending.remove(partition);
        }
    }

    private void follow(PartitionId partition, Pin pin, Supplier<PinnedState> open, long loggedNanos, long nowNanos) {
        // A copy, because the name is a view of the whole entry.
        var name = ByteString.copyFrom(pin.getName().asReadOnlyByteBuffer());
        long timeoutNanos = loggedNanos + TimeUnit.MILLISECONDS.toNanos(pin.getTimeoutMillis());
        if (Pins.opens(pin)) {
            long endNanos = loggedNanos + TimeUnit.MILLISECONDS.toNanos(pin.getLifetimeMillis());
            long untilNanos = pin.getTimeoutMillis() == 0 ? endNanos : timeoutNanos;
            if (untilNanos - nowNanos > 0 && admits(partition, name, nowNanos)) {
                Pin copy = pin.toBuilder().setName(name).build();
                // Outside the lock, because it may wait for the disk.
                add(partition, name, new Kept(copy, open.get(), endNanos, endNanos).until(untilNanos));
            }
        } else if (pin.getTimeoutMillis() != 0) {
            renew(partition, name, timeoutNanos);
        } else if (pin.getClosedPrefix().isEmpty()) {
            release(partition, name);
        } else {
            releaseAll(partition, pin.getClosedPrefix());
        }
    }

    private synchronized void renew(PartitionId partition, ByteString name, long untilNanos) {
        kept.row(partition).computeIfPresent(name, (_, pin) -> pin.until(untilNanos));
    }

    private synchronized boolean admits(PartitionId partition, ByteString name, long nowNanos) {
        if (kept.contains(partition, name)) {
            return false;
        } else if (kept.row(partition).size() < 2 * perPartition && size < 2 * perNode) {
            return true;
        }
        declined.put(partition, name, nowNanos + DECLINED_NANOS);
        return false;
    }

    private synchronized void add(PartitionId partition, ByteString name, Kept state) {
        kept.put(partition, name, state);
        size++;
    }

    /** @param index see {@link io.aitta.partition.replica.requests.Query.AtSnapshot#index} */
    public synchronized Found find(PartitionId partition, ByteString name, long index, long nowNanos) {
        Kept found = kept.get(partition, name);
        if (found != null && found.state.applyState().getAppliedIndex() <= index && found.untilNanos - nowNanos > 0) {
            return new Found.Pinned(found.state.retain());
        } else if (declined.contains(partition, name)) {
            return new Found.Declined();
        }
        return pending.contains(partition) ? new Found.Pending() : new Found.Missing();
    }

    private synchronized void release(PartitionId partition, ByteString name) {
        declined.remove(partition, name);
        Kept removed = kept.remove(partition, name);
        if (removed != null) {
            size--;
            removed.state.close();
        }
    }

    private synchronized void releaseAll(PartitionId partition, ByteString prefix) {
        kept.row(partition).keySet().stream()
                .filter(name -> name.startsWith(prefix))
                .toList()
                .forEach(name -> release(partition, name));
    }

    void releaseAllOf(PartitionId partition) {
        releaseAll(partition, ByteString.EMPTY);
    }

    public synchronized void releaseExpired(long nowNanos) {
        declined.values().removeIf(untilNanos -> untilNanos - nowNanos <= 0);
        for (var partition : List.copyOf(kept.rowKeySet())) {
            var expired = Maps.filterValues(kept.row(partition), pin -> pin.untilNanos - nowNanos <= 0);
            List.copyOf(expired.keySet()).forEach(name -> release(partition, name));
        }
    }

    /** The snapshots of one generation of a table. Each is listed once, however many of its partitions are here. */
    public synchronized List<Open> openIn(String table, long tableEpoch, long nowNanos) {
        var open = new HashMap<ByteString, Open>();
        kept.rowMap().forEach((partition, pins) -> {
            if (partition.table().equals(table) && partition.tableEpoch() == tableEpoch) {
                pins.forEach((name, one) -> {
                    if (one.untilNanos - nowNanos > 0) {
                        open.putIfAbsent(name, new Open(one.pin, one.untilNanos - nowNanos));
                    }
                });
            }
        });
        return List.copyOf(open.values());
    }

    /** For each table that has pins, their number in the partition that has the most. */
    public synchronized Map<String, Integer> mostByTable() {
        var most = new HashMap<String, Integer>();
        kept.rowMap().forEach((partition, pins) -> most.merge(partition.table(), pins.size(), Math::max));
        return most;
    }

    public synchronized int size() {
        return size;
    }
}
