package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.NodeId;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.raft.Membership;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Moves a replica, and crashes each participant of the move at each of its steps: the orchestrator, the source and the
 * target. {@link ClusterSimulationTest} chooses faults at random; this test runs every combination, each in its own
 * simulation.
 */
@Tag("slow")
@Tag("simulation")
class MoveFaultsSimulationTest {
    private static final long SECOND = 1_000 * Plan.MS;

    /** With more entries than this, the log no longer has the first ones, so a new replica needs a snapshot. */
    private static final long FILLING = 20;

    private enum Victim {
        ORCHESTRATOR,
        SOURCE,
        TARGET
    }

    private enum Source {
        PRIMARY,
        SECONDARY
    }

    /** How long the victim is away. */
    private enum Away {
        SHORTLY(SECOND / 2),
        /** A move waits for its target for 3 s, and a replica is rebuilt elsewhere after 6 s. */
        LONGER_THAN_A_MOVE_WAITS(5 * SECOND);

        final long nanos;

        Away(long nanos) {
            this.nanos = nanos;
        }
    }

    private record Fault(MigrationPhase step, Victim victim, Source source, Away away, long seed) {
        /**
         * The outcomes that are allowed. A move is undone only on request, or if its target is away for too long.
         *
         * @param isVictimAway whether the move has ended before the victim was restarted
         */
        Set<Move.Outcome> outcomes(boolean isVictimAway) {
            boolean isHopeless = victim == Victim.TARGET && away == Away.LONGER_THAN_A_MOVE_WAITS;
            return switch (step) {
                case MIGRATION_PHASE_ROLLING_BACK -> EnumSet.of(Move.Outcome.CANCELLED, Move.Outcome.FAILED);
                // The removal of the old replica may be requested before anybody notices that the new one is away.
                case MIGRATION_PHASE_PRIMARY_TRANSFER, MIGRATION_PHASE_LEAVING ->
                    isHopeless ? EnumSet.of(Move.Outcome.DONE, Move.Outcome.FAILED) : EnumSet.of(Move.Outcome.DONE);
                // The same holds for the promotion of a target that had just caught up. The move does not wait then.
                case MIGRATION_PHASE_CATCHING_UP ->
                    isHopeless && isVictimAway
                            ? EnumSet.of(Move.Outcome.DONE, Move.Outcome.FAILED)
                            : EnumSet.of(isHopeless ? Move.Outcome.FAILED : Move.Outcome.DONE);
                default -> EnumSet.of(isHopeless ? Move.Outcome.FAILED : Move.Outcome.DONE);
            };
        }
    }

    /**
     * Tests all steps of a move except SLOWING_DOWN: writes are throttled outside the core, in code that is not
     * simulated.
     */
    @ParameterizedTest
    @EnumSource(
            value = MigrationPhase.class,
            mode = EnumSource.Mode.EXCLUDE,
            names = {
                "MIGRATION_PHASE_UNSPECIFIED",
                "UNRECOGNIZED",
                "MIGRATION_PHASE_SLOWING_DOWN",
                "MIGRATION_PHASE_DONE",
                "MIGRATION_PHASE_CANCELLED",
                "MIGRATION_PHASE_FAILED"
            })
    @Simulator
    void aMoveCompletesOrRollsBackCleanlyWhicheverNodeCrashesAtAnyStep(MigrationPhase step) {
        var outcomes = new EnumMap<Move.Outcome, Integer>(Move.Outcome.class);
        for (Victim victim : Victim.values()) {
            for (Source source : Source.values()) {
                // Only a primary transfers its role.
                if (step != MigrationPhase.MIGRATION_PHASE_PRIMARY_TRANSFER || source == Source.PRIMARY) {
                    for (Away away : Away.values()) {
                        Seeds.each(seed -> {
                            outcomes.merge(outcomeOf(new Fault(step, victim, source, away, seed)), 1, Integer::sum);
                        });
                    }
                }
            }
        }
        System.out.printf("crashes while %s: %s%n", step, outcomes);
    }

    private static Move.Outcome outcomeOf(Fault fault) {
        try {
            return Trace.ifItFails(trace -> new Round(fault, trace).play());
        } catch (AssertionError | RuntimeException broken) {
            throw new AssertionError(fault + ": " + broken, broken);
        }
    }

    /** One move in its own simulation. */
    private static final class Round {
        private final Fault fault;
        private final ClusterSimulation world;
        private NodeId source;
        private NodeId target;
        private long id;

        Round(Fault fault, Trace trace) {
            this.fault = fault;
            this.world = ClusterSimulation.withoutCrashes(fault.seed, 1, trace);
        }

        Move.Outcome play() {
            world.runUntil(
                    "the partition has data",
                    () -> primary()
                            .filter(member -> member.store().applied().value() > FILLING)
                            .isPresent());
            var before = holders();
            begin();
            if (fault.step == MigrationPhase.MIGRATION_PHASE_CATCHING_UP
                    || fault.step == MigrationPhase.MIGRATION_PHASE_ROLLING_BACK) {
                // Until the primary knows that the target needs a snapshot, the target seems to be catching up.
                world.runUntil(
                        "the snapshot transfer begins",
                        () -> step().equals(Optional.of(MigrationPhase.MIGRATION_PHASE_SNAPSHOT)));
            }
            if (fault.step == MigrationPhase.MIGRATION_PHASE_ROLLING_BACK) {
                world.submit(new TopologyCommand.AbortMove(id));
            }
            world.runUntil(
                    "the move comes to " + fault.step,
                    () -> step().isEmpty() || step().equals(Optional.of(fault.step)));
            assertThat(step()).as("the step at which it is met").contains(fault.step);
            SimNode victim = switch (fault.victim) {
                case ORCHESTRATOR -> world.orchestrator().host();
                case SOURCE -> world.node(source);
                case TARGET -> world.node(target);
            };
            victim.crash();
            world.time.after(fault.away.nanos, victim::restart);
            world.runUntil("the move ends", () -> step().isEmpty());
            var outcome = world.topology().moves().ended(id).orElseThrow().outcome();
            assertThat(outcome).isIn(fault.outcomes(!victim.isRunning()));
            var wanted = new HashSet<>(before);
            if (outcome == Move.Outcome.DONE) {
                wanted.remove(source);
                wanted.add(target);
            }
            assertThat(holders()).isEqualTo(wanted);
            world.end();
            return outcome;
        }

        /** Requests the move. The orchestrator runs on a node that is neither source nor target. */
        private void begin() {
            PartitionInfo partition = partition();
            NodeId leader = primary().orElseThrow().id();
            source = fault.source == Source.PRIMARY
                    ? leader
                    : partition.voters().stream()
                            .filter(voter -> !voter.equals(leader))
                            .findFirst()
                            .orElseThrow();
            List<SimNode> others = world.nodes().stream()
                    .filter(node -> !partition.isHeldBy(node.id))
                    .toList();
            target = others.get(0).id;
            world.moveOrchestratorTo(others.get(1));
            // Otherwise a rebalance might begin other moves at the same time.
            var up = world.nodes().stream().map(node -> node.id).collect(Collectors.toSet());
            world.submit(new TopologyCommand.ByAdmin(AdminRequests.pauseBalancing(true), up));
            var move = AdminRequests.moveReplica(
                    "t",
                    partition.id().partition(),
                    Optional.of(source),
                    Optional.of(target),
                    false,
                    OptionalLong.empty());
            world.submit(new TopologyCommand.ByAdmin(move, up));
            world.runUntil(
                    "the move begins",
                    () -> !world.topology().moves().inProgress().isEmpty());
            id = world.topology().moves().begun();
        }

        /** The step according to the actual state, even if no node knows it yet; empty: the move has finished. */
        private Optional<MigrationPhase> step() {
            Optional<Move> move = world.topology().moves().inProgress(id);
            if (move.isEmpty()) {
                return Optional.empty();
            } else if (move.get().cancelling()) {
                return Optional.of(MigrationPhase.MIGRATION_PHASE_ROLLING_BACK);
            }
            Membership members = world.groupOf(partition().id()).membership();
            Optional<SimMember> primary = primary();
            if (!members.contains(target)) {
                return Optional.of(MigrationPhase.MIGRATION_PHASE_WAITING);
            } else if (members.isLearner(target)) {
                return Optional.of(
                        primary.filter(member -> member.sendsSnapshotTo(target)).isPresent()
                                ? MigrationPhase.MIGRATION_PHASE_SNAPSHOT
                                : MigrationPhase.MIGRATION_PHASE_CATCHING_UP);
            }
            return Optional.of(
                    primary.filter(member -> member.id().equals(source)).isPresent()
                            ? MigrationPhase.MIGRATION_PHASE_PRIMARY_TRANSFER
                            : MigrationPhase.MIGRATION_PHASE_LEAVING);
        }

        private PartitionInfo partition() {
            return world.topology().partitionsOf("t").get(0);
        }

        private Set<NodeId> holders() {
            return partition().replicas().stream().map(ReplicaInfo::node).collect(Collectors.toSet());
        }

        private Optional<SimMember> primary() {
            return world.nodes().stream()
                    .filter(SimNode::isRunning)
                    .flatMap(node -> world.member(node.id, partition().id()).stream())
                    .filter(SimMember::isPrimary)
                    .max(Comparator.comparing(member -> member.durable().term()));
        }
    }
}
