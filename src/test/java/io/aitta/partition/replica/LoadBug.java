package io.aitta.partition.replica;

import static io.aitta.partition.replica.FaultyStore.replace;

import io.aitta.common.PartitionId;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowSink;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.v1.LoadMode;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.HashMap;
import java.util.function.LongSupplier;

/** Bugs that {@link ShellLoads} can have on purpose, and the wrappers that plant them. */
enum LoadBug {
    NONE("", null),

    // Rows are copied as they are, and neither versions nor time go back.
    MERGE_SKIPS_ELEMENTS("the list", LoadMode.LOAD_MODE_MERGE),
    VERSIONS_START_AGAIN("version", LoadMode.LOAD_MODE_OVERWRITE),
    TIME_STARTS_AGAIN("time went back", LoadMode.LOAD_MODE_OVERWRITE),
    SESSION_FLOOR_IS_TIME_OF_SEAL("applied twice", LoadMode.LOAD_MODE_MERGE),

    // Neither a wrong clock nor a drop changes a result.
    /** The command leaves out the keys that have expired by the wall clock of a node. */
    LOAD_JUDGES_EXPIRY("lacks", LoadMode.LOAD_MODE_OVERWRITE),
    CREATED_TABLE_FORGETS_VERSIONS("version", LoadMode.LOAD_MODE_OVERWRITE),

    // Nothing is destroyed before its replacement is verified.
    DIGESTS_ARE_IGNORED("lacks", LoadMode.LOAD_MODE_OVERWRITE),
    HALF_LOADED_REPLICA_SERVES("lacks", LoadMode.LOAD_MODE_OVERWRITE),
    EMPTINESS_IS_CHECKED_UNSEALED("was not empty", LoadMode.LOAD_MODE_IF_EMPTY),

    // The old generation is sealed in each of its logs, until the switch or a cancellation.
    MERGE_COPIES_UNSEALED("lacks|diverges", LoadMode.LOAD_MODE_MERGE),
    SEAL_ALLOWS_READS("after its switch", LoadMode.LOAD_MODE_OVERWRITE),
    SEAL_MISSES_A_PARTITION("after its switch", LoadMode.LOAD_MODE_OVERWRITE),
    /** A node takes a seal for withdrawn although its topology is older than the seal. */
    STALE_NODE_IGNORES_SEAL("after its switch", LoadMode.LOAD_MODE_OVERWRITE),
    /** A late commit is accepted although its seals were withdrawn. */
    ABORTED_SWITCH_IS_COMMITTED("after its switch", LoadMode.LOAD_MODE_OVERWRITE),
    CANCELLATION_KEEPS_SEAL("each client succeeds", LoadMode.LOAD_MODE_MERGE),
    /** A primary acknowledges the seal of a merge, but enforces it only some milliseconds later. */
    WRITE_PASSES_SEAL_OF_MERGE("acknowledged after the seal", LoadMode.LOAD_MODE_MERGE),
    WRITE_PASSES_SEAL_OF_SWITCH("acknowledged after the seal", LoadMode.LOAD_MODE_OVERWRITE),

    // The orchestrator ends the pauses of dead commands, and only those.
    SWITCH_HAS_NO_OWNER("the pause ends", LoadMode.LOAD_MODE_OVERWRITE),
    MERGE_HAS_NO_OWNER("the pause ends", LoadMode.LOAD_MODE_MERGE),
    HEARTBEATS_ARE_LOST("a live command", LoadMode.LOAD_MODE_MERGE);

    private static final long LATE_SEAL_NANOS = 20_000_000;

    /** A regular expression for a part of the failure that the bug must cause. */
    final String symptom;

    /** The kind of load that reveals the bug; null for {@link #NONE}. */
    final LoadMode shownBy;

    LoadBug(String symptom, LoadMode shownBy) {
        this.symptom = symptom;
        this.shownBy = shownBy;
    }

    /** The other bugs in the seal must be found by their effects on the data, which tests the other checks of the model. */
    boolean checksWritesAfterSeal() {
        return this == NONE || this == WRITE_PASSES_SEAL_OF_MERGE || this == WRITE_PASSES_SEAL_OF_SWITCH;
    }

    Placements placementsOf(ShellNode node, LongSupplier nanos) {
        var real = node.placements();
        if (this == HALF_LOADED_REPLICA_SERVES) {
            return replace(Placements.class, real, "beginsWithLoad", any -> false);
        }
        if (this == CREATED_TABLE_FORGETS_VERSIONS) {
            return replace(Placements.class, real, "initialTermOf", arguments -> {
                var partition = (PartitionId) arguments[0];
                return real.beginsWithLoad(partition) ? real.initialTermOf(partition) : Term.ZERO;
            });
        }
        var firstSeenNanos = new HashMap<Long, Long>();
        return replace(Placements.class, real, "isSealWithdrawn", arguments -> {
            var partition = (PartitionId) arguments[0];
            long epoch = (long) arguments[1];
            boolean isWithdrawn = real.isSealWithdrawn(partition, epoch);
            return switch (this) {
                case CANCELLATION_KEEPS_SEAL -> false;
                case MERGE_COPIES_UNSEALED ->
                    isWithdrawn || real.isHidden(new PartitionId(partition.table(), epoch, 0));
                case STALE_NODE_IGNORES_SEAL ->
                    isWithdrawn || node.topology().epoch().value() < epoch;
                case WRITE_PASSES_SEAL_OF_MERGE, WRITE_PASSES_SEAL_OF_SWITCH ->
                    isWithdrawn
                            || nanos.getAsLong() - firstSeenNanos.computeIfAbsent(epoch, first -> nanos.getAsLong())
                                    < LATE_SEAL_NANOS;
                default -> isWithdrawn;
            };
        });
    }

    ReplicaStore around(ReplicaStore real) {
        return this == MERGE_SKIPS_ELEMENTS
                ? replace(ReplicaStore.class, real, "pin", none -> withoutElements(real.pin()))
                : real;
    }

    private static ReplicaStore.PinnedState withoutElements(ReplicaStore.PinnedState real) {
        var type = ReplicaStore.PinnedState.class;
        var viewing = replace(type, real, "view", arguments -> withoutElements(real.view((Boolean) arguments[0])));
        return replace(type, viewing, "retain", none -> withoutElements(real.retain()));
    }

    private static ReplicaStore.View withoutElements(ReplicaStore.View real) {
        return replace(
                ReplicaStore.View.class,
                real,
                "copyRows",
                arguments -> real.copyRows((byte[]) arguments[0], (int) arguments[1], (key, row) -> {
                    if (RowLayout.typeOf(key) != RowLayout.FIELD) {
                        ((RowSink) arguments[2]).put(key, row);
                    }
                }));
    }

    /** Changes a step of a load on its way to a partition. */
    void change(PartitionId partition, Operation.Builder step) {
        if (step.hasOpen() && this == TIME_STARTS_AGAIN) {
            step.getOpenBuilder().clearTimeMillis();
        } else if (step.hasOpen() && this == SESSION_FLOOR_IS_TIME_OF_SEAL) {
            step.getOpenBuilder().setSessionFloorMillis(step.getOpen().getTimeMillis());
        } else if (step.hasSeal() && this == EMPTINESS_IS_CHECKED_UNSEALED) {
            step.getSealBuilder().clearWritesEpoch();
        } else if (step.hasSeal() && this == SEAL_ALLOWS_READS) {
            step.setSeal(Seal.newBuilder().setWritesEpoch(step.getSeal().getAllEpoch()));
        } else if (step.hasSeal() && this == SEAL_MISSES_A_PARTITION && partition.partition() == 1) {
            step.getSealBuilder().clear();
        }
    }
}
