package io.aitta.client;

import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BinaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The newest log index of each partition that this client has seen in replies. A read with SESSION consistency sends
 * these indexes, and is served only by a replica that has applied them. Tables that were dropped are forgotten.
 * Thread-safe.
 */
final class SessionWatermarks {
    /** The maximum number of partitions that are remembered. See {@link #isFull}. */
    static final int MAX_POSITIONS = 65_536;

    /**
     * Picks the newer of two positions. The table's creation epoch is compared first, because the log indexes start
     * over when a table is dropped and created again.
     */
    private static final BinaryOperator<Position> NEWER = BinaryOperator.maxBy(
            Comparator.comparingLong(Position::getTableEpoch).thenComparingLong(Position::getIndex));

    private record Partition(String table, int number) {}

    private final int max;
    private final ConcurrentHashMap<Partition, Position> positions = new ConcurrentHashMap<>();
    private volatile boolean full;

    SessionWatermarks(int max) {
        this.max = max;
    }

    /**
     * Returns whether a position was left out because of the limit. From then on, SESSION reads cannot rely on the
     * positions.
     */
    boolean isFull() {
        return full;
    }

    /** Records the log positions from a reply. */
    void learn(String table, List<Position> reply) {
        for (Position position : reply) {
            var partition = new Partition(table, position.getPartition());
            if (positions.size() >= max && !positions.containsKey(partition)) {
                full = true;
            } else {
                positions.merge(partition, position, NEWER);
            }
        }
    }

    /** Adds the log positions of the given partitions to a request, or of all partitions if null. */
    void addTo(RequestHeader.Builder header, String table, @Nullable IntStream partitions) {
        if (partitions == null) {
            positions.forEach((partition, position) -> {
                if (partition.table().equals(table)) {
                    header.addSeen(position);
                }
            });
            return;
        }
        partitions.forEach(number -> {
            Position position = positions.get(new Partition(table, number));
            if (position != null) {
                header.addSeen(position);
            }
        });
    }

    /** Forgets the tables that a newer topology no longer has. */
    void forgetOthersThan(Topology topology) {
        var created =
                topology.getTablesList().stream().collect(Collectors.toMap(Table::getName, Table::getCreatedEpoch));
        positions.entrySet().removeIf(entry -> {
            long epoch = entry.getValue().getTableEpoch();
            return epoch <= topology.getEpoch()
                    && created.getOrDefault(entry.getKey().table(), Long.MAX_VALUE) > epoch;
        });
    }
}
