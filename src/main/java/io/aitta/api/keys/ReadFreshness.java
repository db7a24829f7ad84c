package io.aitta.api.keys;

import io.aitta.api.ApiException;
import io.aitta.api.Routing.Target;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.common.ApiEnums;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Resolves the read level for each partition from the request and the table's defaults. Immutable.
 *
 * <p>With SESSION consistency, a replica must have applied the highest log index that the client has seen in that
 * partition. If the client has seen none, any replica may serve the read. Indexes of a dropped table with the same name
 * are ignored. If the client has seen a table or a partition that this node does not know yet, the read is STRONG,
 * because a lagging replica could serve stale values of keys that a split has moved. A partition created by a split
 * starts with all the data that its parent had, so reading it does not require the parent's index.
 */
public final class ReadFreshness {
    private static final ReadFreshness STRONG = new ReadFreshness(ReadLevel.STRONG, Map.of(), null);
    private static final ReadFreshness LEASE = new ReadFreshness(ReadLevel.LEASE, Map.of(), null);
    private static final ReadFreshness EVENTUAL = new ReadFreshness(ReadLevel.EVENTUAL, Map.of(), null);

    private final ReadLevel level;
    /** The highest index that the client has seen, by partition. */
    private final Map<Integer, Long> seen;

    /** The routes against which {@link #seen} or the {@link #snapshot} was checked; null if there is neither. */
    private final @Nullable TableRoutes table;

    /** If not null, it replaces the level. */
    private final @Nullable TableSnapshot snapshot;

    private ReadFreshness(ReadLevel level, Map<Integer, Long> seen, @Nullable TableRoutes table) {
        this(level, seen, table, null);
    }

    private ReadFreshness(
            ReadLevel level, Map<Integer, Long> seen, @Nullable TableRoutes table, @Nullable TableSnapshot snapshot) {
        this.snapshot = snapshot;
        this.table = table;
        this.level = level;
        this.seen = seen;
    }

    /**
     * @param maxStalenessMillis unsigned; 0 for no limit
     * @throws ApiException if the consistency is unknown, or does not allow a staleness bound, or the table is paused
     */
    public static ReadFreshness of(
            ReadConsistency consistency, long maxStalenessMillis, RequestHeader header, TableRoutes table) {
        table.requireInService();
        if (!header.getSnapshot().isEmpty()) {
            return new ReadFreshness(
                    ReadLevel.STRONG, Map.of(), table, TableSnapshot.decode(header.getSnapshot(), table));
        }
        ReadConsistency requested =
                consistency == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED ? table.defaultConsistency() : consistency;
        if (requested == ReadConsistency.UNRECOGNIZED) {
            throw ApiException.inField(
                    ErrorReason.BAD_CONSISTENCY,
                    "consistency",
                    "this node knows STRONG, LEASE, EVENTUAL and SESSION only");
        }
        if (maxStalenessMillis != 0 && requested != ReadConsistency.READ_CONSISTENCY_EVENTUAL) {
            throw ApiException.inField(
                    ErrorReason.BAD_CONSISTENCY,
                    "max_staleness_millis",
                    "a staleness limit needs the consistency EVENTUAL, but this read is "
                            + ApiEnums.shortName(requested)
                            + (requested == consistency ? "" : ", the table's default"));
        }
        return switch (requested) {
            case READ_CONSISTENCY_EVENTUAL -> eventual(maxStalenessMillis);
            case READ_CONSISTENCY_SESSION -> session(header.getSeenList(), table);
            case READ_CONSISTENCY_LEASE -> LEASE;
            default -> STRONG;
        };
    }

    /** Returns an instance that uses the same read level for all partitions. */
    public static ReadFreshness at(ReadLevel level) {
        return new ReadFreshness(level, Map.of(), null);
    }

    public ReadLevel of(int partition) {
        if (snapshot != null && table != null) {
            return snapshot.levelFor(table.slotsOf(partition));
        }
        Long index = seen.get(partition);
        return index == null || level == ReadLevel.STRONG ? level : new ReadLevel.Session(index);
    }

    /** The read level for a target, whose routes may be newer than this instance's if the read was redirected. */
    public ReadLevel of(Target target) {
        return (target.table() == table ? this : in(target.table()))
                .of(target.partition().partition());
    }

    /** The same requirements for a read that is redirected by newer routes. */
    public ReadFreshness in(TableRoutes newer) {
        if (snapshot != null) {
            return new ReadFreshness(level, seen, newer, snapshot);
        }
        return table == null ? this : session(seen, newer);
    }

    private static ReadFreshness eventual(long maxStalenessMillis) {
        if (maxStalenessMillis == 0) {
            return EVENTUAL;
        }
        // The limit is unsigned, so a negative value is effectively unbounded.
        return new ReadFreshness(
                new ReadLevel.Eventual(maxStalenessMillis < 0 ? Long.MAX_VALUE : maxStalenessMillis), Map.of(), null);
    }

    private static ReadFreshness session(List<Position> positions, TableRoutes table) {
        Map<Integer, Long> seen = new HashMap<>();
        for (Position position : positions) {
            if (position.getTableEpoch() > table.tableEpoch()) {
                // The client has seen a newer table of this name. This node still routes to the older table, so only a
                // primary may serve the read.
                return STRONG;
            }
            if (position.getTableEpoch() == table.tableEpoch() && position.getIndex() != 0) {
                // Unsigned: a negative index is beyond the end of any log, so no replica can serve the read.
                long index = position.getIndex() < 0 ? Long.MAX_VALUE : position.getIndex();
                seen.merge(position.getPartition(), index, Math::max);
            }
        }
        return session(seen, table);
    }

    private static ReadFreshness session(Map<Integer, Long> seen, TableRoutes table) {
        boolean isBehind = !seen.isEmpty() && Collections.max(seen.keySet()) >= table.partitions();
        return new ReadFreshness(isBehind ? ReadLevel.STRONG : ReadLevel.EVENTUAL, seen, table);
    }
}
