package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.AdminRules;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.Topologies;
import io.aitta.topology.rules.TopologyState;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalInt;
import java.util.Random;
import java.util.Set;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

/** After any sequence of commands, a topology is consistent, and encoding it loses nothing. */
class TopologyHistoryPropertyTest {
    private static final int DEFAULT_REPLICAS = 3;

    @Property(tries = 300)
    void theTopologyIsConsistentAndRoundTripsAfterAnyCommands(@ForAll @Size(min = 1, max = 80) List<Long> seeds) {
        Topology topology = bootstrapped();
        for (long seed : seeds) {
            topology = stepped(topology, RandomCommands.next(seed, topology), new HashSet<>());
        }
    }

    @Test
    void theGeneratedCommandsCoverAllKinds() {
        var random = new Random(1);
        var accepted = new HashSet<Class<?>>();

        // Some commands are seldom valid, and each new one changes the random sequence.
        var wanted = new HashSet<Class<?>>(AdminRules.types());
        wanted.addAll(List.of(TopologyCommand.class.getPermittedSubclasses()));
        wanted.removeAll(List.of(TopologyCommand.BootstrapCluster.class, TopologyCommand.ByAdmin.class));
        for (int run = 0; run < 30 || run < 1_000 && !accepted.containsAll(wanted); run++) {
            Topology topology = bootstrapped();
            for (int step = 0; step < 100; step++) {
                topology = stepped(topology, RandomCommands.next(random.nextLong(), topology), accepted);
            }
        }

        assertThat(accepted).containsAll(wanted);
    }

    private static Topology stepped(Topology before, TopologyCommand command, Set<Class<?>> accepted) {
        byte[] bytes = TopologyCodec.encode(before);
        Decision decision = TopologyState.decide(before, command);
        assertThat(TopologyCodec.encode(before)).as("deciding changes nothing").isEqualTo(bytes);
        if (decision instanceof Decision.Rejected rejected) {
            assertThat(rejected.rejection().message()).as("%s", command).isNotBlank();
            return before;
        }
        if (!(decision instanceof Decision.Changed changed)) {
            return before;
        }
        accepted.add(
                command instanceof TopologyCommand.ByAdmin byAdmin
                        ? byAdmin.command().getClass()
                        : command.getClass());
        Topology after = changed.next();
        assertThat(after.epoch()).isEqualTo(before.epoch().next());
        assertThat(after)
                .as("%s changes something", command)
                .isNotEqualTo(before.toBuilder().build());
        check(after);

        assertThat(TopologyCodec.decode(TopologyCodec.encode(after))).isEqualTo(after);
        return after;
    }

    /** Checks what a topology does not check itself. */
    private static void check(Topology topology) {
        for (PartitionInfo partition : topology.partitions()) {
            assertThat(partition.voters()).as("voters of %s", partition).isNotEmpty();
            partition
                    .primary()
                    .ifPresent(primary -> assertThat(partition.isHeldBy(primary.node()))
                            .as("a replica is primary of %s", partition)
                            .isTrue());
            assertThat(partition.initialVoters()).allMatch(partition::isHeldBy);
        }
        for (NodeInfo node : topology.nodes()) {
            node.replacedBy()
                    .ifPresent(replacement ->
                            assertThat(topology.node(replacement)).isPresent());
            if (topology.isRemoved(node.incarnation())) {
                assertThat(node.hasLostDisk())
                        .as("it waits for its new data directory")
                        .isTrue();
                assertThat(topology.partitionsOn(node.id())).isEmpty();
                assertThat(topology.loads()).noneMatch(load -> load.isOn(node.id()));
            }
        }
        assertThat(topology.nodes()).isNotEmpty();
        assertThat(topology.table("_meta")).isPresent();
        assertThat(topology.table("_meta").orElseThrow().balanceDue()).isFalse();
    }

    private static Topology bootstrapped() {
        var nodes = new ArrayList<NodeInfo>();
        for (int number = 0; number < 5; number++) {
            // The cluster begins at version 7, so that there is an upgrade to finalize.
            nodes.add(NodeInfo.unregistered(new NodeId("n" + number), "i-n" + number + "0", "h", 1, 2, 3, "a", 1)
                    .withRelease(new Release("first", 7, 7)));
        }
        List<NodeId> ids = nodes.stream().map(NodeInfo::id).toList();
        var first = AdminRequests.createTable(
                "t0", OptionalInt.of(2), OptionalInt.empty(), TableOptions.getDefaultInstance());
        var found = new TopologyCommand.BootstrapCluster("c", nodes, ids.subList(0, 3), 3, first, DEFAULT_REPLICAS);
        // Every node is upgraded, so that an upgrade can be finalized.
        var upgraded = Topologies.after(Topology.EMPTY, found).toBuilder();
        nodes.forEach(node -> upgraded.put(node.withRelease(new Release("next", 7, 8))));
        return upgraded.build();
    }
}
