package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A move is about to remove one of three voters when another voter dies, and nobody declares the dead node lost. The
 * script waits for states, so it does not depend on the schedule. Found by seed 7000077.
 */
class BlockedMoveTest {
    private enum Kind {
        CANCELLED_ADDITION,
        CANCELLED_REPLACEMENT,
        REPLACEMENT,
        REMOVAL
    }

    private final ClusterSimulation world = ClusterSimulation.withoutCrashes(1, 1, null);
    private final List<NodeId> nodes =
            world.nodes().stream().map(node -> node.id).toList();

    @ParameterizedTest
    @EnumSource
    void aMoveThatADeadVoterBlocksFailsAndTheVoterIsRepaired(Kind kind) {
        int replicas = kind == Kind.REMOVAL ? 3 : 2;
        admin(AdminRequests.setReplicas("t", replicas));
        world.end();
        NodeId primary = partition().primary().orElseThrow().node();
        NodeId dead = partition().voters().stream()
                .filter(voter -> !voter.equals(primary))
                .findFirst()
                .orElseThrow();
        Optional<NodeId> from = Optional.of(primary).filter(node -> kind != Kind.CANCELLED_ADDITION);
        Optional<NodeId> to = nodes.stream()
                .filter(node -> kind != Kind.REMOVAL && !partition().isHeldBy(node))
                .findFirst();
        admin(AdminRequests.moveReplica("t", 0, from, to, false, OptionalLong.empty()));
        long id = world.topology().moves().begun();
        world.runUntil("the group has three voters", () -> votersOfGroup().size() == 3);
        List<NodeId> voters = votersOfGroup();

        world.node(dead).die();
        world.nodes().forEach(node -> node.observe(dead, false));
        if (kind == Kind.CANCELLED_ADDITION || kind == Kind.CANCELLED_REPLACEMENT) {
            admin(AdminRequests.cancelMove(id));
            assertThat(world.topology().moves().inProgress(id).orElseThrow()).matches(Move::cancelling);
        }
        world.runUntil("the move ends", () -> world.topology().moves().ended(id).isPresent());

        Move ended = world.topology().moves().ended(id).orElseThrow();
        assertThat(ended.outcome()).isEqualTo(Move.Outcome.FAILED);
        assertThat(ended.message().getMessage()).contains("node " + dead);
        assertThat(partition().voters()).hasSameElementsAs(voters);
        world.end();
        assertThat(votersOfGroup()).hasSize(replicas).doesNotContain(dead);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aVoterThatReturnsWhileTwoOfFourAreUnreachableKeepsItsCopy(boolean isCancelled) {
        world.end();
        NodeId primary = partition().primary().orElseThrow().node();
        NodeId from = partition().voters().stream()
                .filter(voter -> !voter.equals(primary))
                .findFirst()
                .orElseThrow();
        var free = nodes.stream().filter(node -> !partition().isHeldBy(node)).toList();
        NodeId to = free.get(0);
        world.moveOrchestratorTo(world.node(free.get(1)));
        admin(AdminRequests.moveReplica("t", 0, Optional.of(from), Optional.of(to), false, OptionalLong.empty()));
        long id = world.topology().moves().begun();
        world.runUntil("the group has four voters", () -> votersOfGroup().size() == 4);

        // The voter that the move is about to remove returns, and the other one does not.
        SimNode returning = world.node(isCancelled ? to : from);
        SimNode dead = world.node(isCancelled ? from : to);
        returning.crash();
        dead.die();
        world.nodes().forEach(node -> List.of(from, to).forEach(away -> node.observe(away, false)));
        if (isCancelled) {
            admin(AdminRequests.cancelMove(id));
        }
        world.time.after(2_000 * Plan.MS, returning::restart);
        world.runUntil("the move ends", () -> world.topology().moves().ended(id).isPresent());

        assertThat(votersOfGroup()).contains(returning.id);
        world.end();
        assertThat(votersOfGroup()).hasSize(3).doesNotContain(dead.id);
    }

    private void admin(Message request) {
        world.change(new TopologyCommand.ByAdmin(request, Set.copyOf(nodes)));
    }

    private PartitionInfo partition() {
        return world.topology().partitionsOf("t").get(0);
    }

    private List<NodeId> votersOfGroup() {
        return world.groupOf(partition().id()).membership().voters();
    }
}
