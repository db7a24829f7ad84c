package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.platform.config.NodeSettings;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Node n1 starts with a data directory of a cluster that ran on the hosts a, b and c. */
class RememberedAddressesTest {
    private static final int PORT = 7401;

    @TempDir
    Path dir;

    private Topology topology = on("a", "b", "c");

    @Test
    void aNodeAtItsOldAddressContactsTheOthersWhateverItsSettings() {
        assertThat(start("a", PORT, false).contacts()).containsOnly("b:7401", "c:7401");
        assertThat(start("a", PORT, true).contacts()).containsOnly("b:7401", "c:7401");
    }

    @Test
    void aNodeThatHasMovedRejoinsThroughASeedThatItRemembers() {
        assertThat(start("x", PORT, false, "x:7401", "b:7401").contacts()).containsOnly("b:7401", "c:7401");
    }

    @Test
    void aCopyAtAnotherHostOrPortIsRejected() {
        assertThatThrownBy(() -> start("x", PORT, false, "x:7401"))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessageContainingAll("last ran at a:7401", "starts at x:7401", "b:7401, c:7401", "--relocated");
        assertThatThrownBy(() -> start("a", 7411, false)).isInstanceOf(ResourceUnavailableException.class);
        assertThatThrownBy(() -> start("x", PORT, false, "a:7401")).isInstanceOf(ResourceUnavailableException.class);
        assertThatThrownBy(() -> start("b", PORT, false, "b:7401")).isInstanceOf(ResourceUnavailableException.class);
    }

    @Test
    void aRelocatedNodeNeverContactsTheOldAddressesEvenOfNodesThatWereNotCopied() {
        var first = start("x", PORT, true, "x:7401", "y:7401");
        assertThat(first.contacts()).isEmpty();
        assertThat(first.forgotten()).containsOnly("a:7401", "b:7401", "c:7401");
        assertThat(start("x", PORT, false).contacts())
                .as("before it is registered")
                .isEmpty();

        topology = on("x", "y", "c");
        var later = start("x", PORT, false);
        assertThat(later.contacts()).containsOnly("y:7401");
        assertThat(later.forgotten()).contains("c:7401");
    }

    @Test
    void aSingleNodeAndANewNodeStartAnywhere() {
        topology = Topology.EMPTY;
        assertThat(start("x", 1, false).contacts()).isEmpty();
        topology = on("a");
        assertThat(start("x", 1, false).forgotten()).containsOnly("a:7401");
    }

    private RememberedAddresses start(String host, int port, boolean relocated, String... seeds) {
        var settings = new NodeSettings(
                Optional.empty(),
                dir,
                host,
                host,
                port,
                0,
                List.of(seeds),
                relocated,
                Duration.ofMinutes(1),
                false,
                "z",
                1);
        return RememberedAddresses.load(new NodeId("n1"), settings, port, topology, new ClusterFile(dir));
    }

    private static Topology on(String... hosts) {
        var nodes = IntStream.range(0, hosts.length)
                .mapToObj(i -> NodeInfo.unregistered(new NodeId("n" + (i + 1)), "i" + i, hosts[i], 1, PORT, 3, "z", 1))
                .toList();
        return new Topology(new Epoch(5), "cluster", nodes, Map.of());
    }
}
