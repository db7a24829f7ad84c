package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Collects commands for primaries. An unfinished command is only resent after a delay, because reports arrive more
 * often than steps complete. Not thread-safe.
 */
final class PendingCommands {
    static final long REPEAT_NANOS = 1_000_000_000L;

    private record Address(PartitionId partition, NodeId primary) {}

    private record Sent(ReplicaCommand command, Epoch known, long atNanos) {}

    private final Map<Address, Sent> sent = new HashMap<>();
    private List<ReplicaCommand> now = new ArrayList<>();

    /** @param known the epoch of the primary's node. With a newer one, it may allow a command that it has declined */
    void submit(ReplicaCommand command, Epoch known, long nowNanos) {
        var address = new Address(command.partition(), command.primary());
        Sent last = sent.get(address);
        if (last == null
                || !last.command.equals(command)
                || known.isNewerThan(last.known)
                || nowNanos - last.atNanos >= REPEAT_NANOS) {
            sent.put(address, new Sent(command, known, nowNanos));
            now.add(command);
        }
    }

    /** Returns the commands added since the last call, and forgets those that were not resent for a minute. */
    List<ReplicaCommand> take(long nowNanos) {
        sent.values().removeIf(last -> nowNanos - last.atNanos > 60 * REPEAT_NANOS);
        List<ReplicaCommand> taken = List.copyOf(now);
        now = new ArrayList<>();
        return taken;
    }
}
