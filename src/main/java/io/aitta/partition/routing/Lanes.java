package io.aitta.partition.routing;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Pipelining;
import io.aitta.common.round.Round;
import io.aitta.kv.CommandTable;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.SessionStamp;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * The entry point for all writes from this node to the primaries. It keeps a {@link Lane} for each partition.
 * Thread-safe, and never blocks.
 */
final class Lanes {
    /**
     * One attempt to write a batch, or one poll of {@link LaneWaiters}.
     *
     * @param stamp the lane's write session and the batch's sequence number; null for a poll
     * @param fast whether the batch uses {@link Acknowledgement#FAST}
     * @param tags for each operation, its {@link io.aitta.kv.Deferral#tag}; empty if none may be deferred
     * @param deadlines see {@link LaneDeadlines#ofWrites}; empty except for a coordinator
     */
    record Attempt(
            PartitionId partition,
            @Nullable SessionStamp stamp,
            boolean fast,
            List<byte[]> operations,
            List<Integer> tags,
            List<Long> deadlines,
            long deadlineNanos) {
        /** An attempt whose operations are never deferred. */
        Attempt(
                PartitionId partition,
                @Nullable SessionStamp stamp,
                boolean fast,
                List<byte[]> operations,
                long deadlineNanos) {
            this(partition, stamp, fast, operations, List.of(), List.of(), deadlineNanos);
        }
    }

    /** Sends an attempt to the primary. */
    @FunctionalInterface
    interface Sender {
        /**
         * @param then is called once, shortly after the deadline at the latest: with the outcomes of a prefix of the
         *     operations, in order, or else with a single rejection or unknown outcome that applies to the whole
         *     attempt
         */
        void send(Attempt attempt, Consumer<List<WriteReply>> then);
    }

    final NodeId self;
    final CommandTable commands;
    final NodeClock clock;
    final Placements placements;
    final Sender sender;
    final ReplicaCounters counters;

    /** For each partition, how much of the time to commit a batch is spent in the network, in nanoseconds. */
    private final ToLongFunction<PartitionId> roundTrips;

    /** Schedules a call of {@link #sweep}, unless one is scheduled already. */
    final Runnable sweepSoon;

    /** Called with each exception that has caused a lane to be replaced. The exception has been logged already. */
    final Consumer<RuntimeException> onBug;

    /** The lanes of each table, keyed by the id of the table's partition 0. */
    private final Map<PartitionId, TableLanes> tables = new ConcurrentHashMap<>();

    private final AtomicLong ids = new AtomicLong();

    Lanes(
            NodeId self,
            CommandTable commands,
            NodeClock clock,
            Placements placements,
            Sender sender,
            ToLongFunction<PartitionId> roundTrips,
            ReplicaCounters counters,
            Runnable sweepSoon,
            Consumer<RuntimeException> onBug) {
        this.self = self;
        this.commands = commands;
        this.clock = clock;
        this.placements = placements;
        this.sender = sender;
        this.roundTrips = roundTrips;
        this.counters = counters;
        this.sweepSoon = sweepSoon;
        this.onBug = onBug;
    }

    /** See {@link io.aitta.partition.replica.requests.PartitionAccess#write}. */
    void write(
            List<Write> writes,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            WritePolicy policy,
            Consumer<Response> observer) {
        if (!writes.isEmpty()) {
            boolean isFast = acknowledgement == Acknowledgement.FAST;
            var call = new QueuedWrite.Call(commands, isFast, policy, deadlineNanos - clock.nanos(), observer);
            var table = tableOf(writes.get(0));
            var queued = new ArrayList<QueuedWrite>(writes.size());
            for (int i = 0; i < writes.size(); i++) {
                queued.add(new QueuedWrite(call, i, writes.get(i), deadlineNanos));
            }
            table.change(() -> table.addAll(queued));
        }
    }

    /** See {@link io.aitta.partition.replica.requests.PartitionAccess#await}. */
    Wait await(Write write, long deadlineNanos, BlockedCommand.Precheck precheck, Consumer<WriteReply> observer) {
        var command = new BlockedCommand(tableOf(write), write, deadlineNanos, precheck, observer);
        command.start();
        return command;
    }

    /** Passes on a primary's notice that a connection's writes may be sent again: see {@link Lane#onNotice}. */
    void onNotice(PartitionId partition, int connection) {
        var table = tables.get(partition.sibling(0));
        if (table != null) {
            table.change(() -> table.lane(partition.partition()).onNotice(connection));
        }
    }

    Pipelining pipeliningFor(PartitionId partition) {
        return new Pipelining(() -> roundTrips.applyAsLong(partition));
    }

    private TableLanes tableOf(Write write) {
        return tables.computeIfAbsent(write.partition().sibling(0), first -> new TableLanes(this, first));
    }

    /** Enforces deadlines, and retries. Must be called some time after each call of {@link #sweepSoon}. */
    void sweep() {
        Round.run(() -> tables.values().removeIf(table -> !table.sweep()));
    }

    /**
     * An id that no other lane or write session has had, here or on another node. Not random, so that simulations
     * repeat.
     */
    ByteString newId() {
        return ByteString.copyFrom(Hashing.murmur3_128()
                .newHasher()
                .putString(self.value(), StandardCharsets.UTF_8)
                .putLong(clock.millis())
                .putLong(clock.nanos())
                .putLong(ids.incrementAndGet())
                .hash()
                .asBytes());
    }
}
