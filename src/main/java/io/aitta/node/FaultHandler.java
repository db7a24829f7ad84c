package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Fault;
import io.aitta.topology.membership.Starvation;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Reacts to this node's {@link Fault}. The node transfers its own primaries, because the orchestrator may be unable to.
 * It restarts only where Pekko has no other way: to rejoin the cluster after it was removed, to get its shard, and
 * to move the orchestrator, which always runs on the oldest member: away from a fault, or into the cluster's voter
 * zones. Not thread-safe.
 */
final class FaultHandler {
    static final Duration TICK = Duration.ofMillis(250);

    /** How long a removed node waits before it restarts to rejoin, which leaves time to transfer its primaries. */
    private static final Duration REJOIN_AFTER = Duration.ofSeconds(1);

    /**
     * A removed node receives no commands from the orchestrator, so it rejoins after this long even if its votes are
     * still needed.
     */
    private static final Duration REJOIN_AT_LATEST = Duration.ofSeconds(60);

    /**
     * How long a joining node may be {@linkplain #isStranded stranded} before it restarts. Pekko does not notify a node
     * that is removed while it is still joining; the only symptom is that no member is reachable.
     */
    private static final Duration STRANDED_AFTER = Duration.ofSeconds(30);

    /**
     * How long a member waits for its shard before it restarts, while the shard coordinator has no reason to be slow. When
     * the member leaves, the coordinator forgets all regions at its address, also those of earlier processes.
     */
    private static final Duration SHARD_TIMEOUT = Duration.ofSeconds(60);

    /**
     * How long the orchestrator's node must be unhealthy, or outside the voter zones, before it resigns: it restarts,
     * so that the orchestrator moves to another node.
     */
    private static final Duration RESIGN_AFTER = Duration.ofSeconds(3);

    /**
     * Replaces {@link #RESIGN_AFTER} for a hung disk. It is longer because the node cannot come back up until the disk
     * responds, and the orchestrator rarely needs the local disk.
     */
    private static final Duration RESIGN_AFTER_HANG = Duration.ofSeconds(30);

    /**
     * @param transferPrimaries asks the node's primaries to transfer their role to healthy voters
     * @param isIndispensable whether a partition would lose its majority without this node
     * @param isOutsideVoterZones whether the orchestrator, if it ran on this node, should now move to another region
     * @param lacksShard whether this node has joined the cluster, but cannot start replicas yet
     * @param rejoin restarts a node that is not a member any more
     * @param restart leaves the cluster and restarts; gets the reason
     */
    record Actions(
            Runnable transferPrimaries,
            BooleanSupplier isIndispensable,
            BooleanSupplier isOutsideVoterZones,
            BooleanSupplier lacksShard,
            Runnable requestShard,
            Runnable rejoin,
            Consumer<String> restart) {}

    private final NodeId self;
    private final ClusterHealth health;
    private final Actions actions;
    private Optional<Fault.Kind> kind = Optional.empty();

    /** How long the current kind of fault has lasted. All durations here count ticks, to exclude process pauses. */
    private Duration lasted = Duration.ZERO;

    private Duration stranded = Duration.ZERO;

    private Duration withoutShard = Duration.ZERO;

    /** How long this node has run the orchestrator outside the voter zones while it could have resigned. */
    private Duration misplaced = Duration.ZERO;

    private boolean isRestarting;

    FaultHandler(NodeId self, ClusterHealth health, Actions actions) {
        this.self = self;
        this.health = health;
        this.actions = actions;
    }

    /** Call once per {@link #TICK}. */
    void tick() {
        var fault = health.faultOf(self);
        lasted = kind.equals(fault.map(Fault::kind)) ? lasted.plus(TICK) : Duration.ZERO;
        kind = fault.map(Fault::kind);
        var counted = health.isAnyStarved() ? TICK.dividedBy(Starvation.SLOWDOWN) : TICK;
        stranded = isStranded() ? stranded.plus(counted) : Duration.ZERO;
        if (stranded.compareTo(STRANDED_AFTER) >= 0 && !isRestarting) {
            isRestarting = true;
            actions.rejoin().run();
        }
        awaitShard();
        misplaced = health.oldest().equals(Optional.of(self))
                        && actions.isOutsideVoterZones().getAsBoolean()
                        && canResign()
                ? misplaced.plus(TICK)
                : Duration.ZERO;
        if (misplaced.compareTo(RESIGN_AFTER) >= 0 && !isRestarting) {
            isRestarting = true;
            actions.restart().accept("the orchestrator must move to a node in the zones of the cluster's voters");
        }
        if (fault.isEmpty() || isRestarting) {
            return;
        }
        if (kind.get() != Fault.Kind.DISK_HUNG) {
            actions.transferPrimaries().run();
        }
        if (mustRejoin()) {
            isRestarting = true;
            actions.rejoin().run();
        } else if (mustResign()) {
            isRestarting = true;
            actions.restart()
                    .accept("the orchestrator must move to a healthy node: "
                            + fault.get().message());
        }
    }

    /** A node without its shard runs no replica, so a restart is harmless. */
    private void awaitShard() {
        if (isRestarting || !actions.lacksShard().getAsBoolean()) {
            return;
        }
        actions.requestShard().run();
        withoutShard = areAllReachable() && !health.isAnyStarved() ? withoutShard.plus(TICK) : Duration.ZERO;
        if (withoutShard.compareTo(SHARD_TIMEOUT) >= 0) {
            isRestarting = true;
            actions.restart().accept("it has been unable to start replicas for " + SHARD_TIMEOUT.toSeconds() + " s");
        }
    }

    private boolean areAllReachable() {
        return health.members().stream().allMatch(member -> member.state() == NodeState.UP);
    }

    /**
     * Whether this node is joining but cannot reach any full member. Its replicas do not vote yet, so a restart is
     * harmless.
     */
    private boolean isStranded() {
        return health.of(self) == NodeState.UP
                && health.members().stream().noneMatch(member -> member.joined() && member.state() == NodeState.UP);
    }

    private boolean mustRejoin() {
        return kind.get() == Fault.Kind.REMOVED
                && hasLasted(actions.isIndispensable().getAsBoolean() ? REJOIN_AT_LATEST : REJOIN_AFTER);
    }

    private boolean mustResign() {
        boolean isDue = switch (kind.get()) {
            case ISOLATED, DISK_SLOW, REJOINING -> hasLasted(RESIGN_AFTER);
            case DISK_HUNG -> hasLasted(RESIGN_AFTER_HANG);
            // A corrupt node restarts only once it can be rebuilt, because it might not come back up otherwise.
            case CORRUPT, REMOVED, STOPPING -> false;
            // A restart within this process would not end the stuck thread.
            case REPLICA_STUCK -> false;
        };
        return isDue && health.oldest().equals(Optional.of(self)) && canResign();
    }

    private boolean canResign() {
        // Pekko lets a member leave only while all are reachable.
        return areAllReachable()
                && health.members().stream().anyMatch(this::canTakeOver)
                && !actions.isIndispensable().getAsBoolean();
    }

    private boolean canTakeOver(ClusterHealth.Member member) {
        return member.joined() && health.faultOf(member.node()).isEmpty();
    }

    private boolean hasLasted(Duration time) {
        return lasted.compareTo(time) >= 0;
    }
}
