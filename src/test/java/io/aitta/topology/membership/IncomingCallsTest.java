package io.aitta.topology.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.IncomingCalls.Identity;
import io.aitta.topology.membership.IncomingCalls.Invitation;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class IncomingCallsTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");
    private static final Invitation FROM_MAJORITY = new Invitation(N1, N2, "b:7401", "old", true);

    private Topology topology = Topology.EMPTY;
    private int members;
    private long nanos;

    private IncomingCalls justStarted(Identity identity) {
        return new IncomingCalls(N1, identity, "", () -> topology, () -> members, () -> nanos);
    }

    private IncomingCalls started(Identity identity) {
        var calls = justStarted(identity);
        nanos += IncomingCalls.LISTEN;
        return calls;
    }

    private void belongTo(String cluster, NodeId... nodes) {
        members = nodes.length;
        var infos = Stream.of(nodes)
                .map(node -> NodeInfo.unregistered(node, "directory-" + node, "host", 1, 2, 3, "z", 1))
                .toList();
        topology = new Topology(new Epoch(1), cluster, infos, Map.of());
    }

    @Test
    void onlyANodeWithAFixedPortListensBeforeItBegins() {
        assertThat(justStarted(Identity.NONE).reasonNotToBegin()).isEmpty();
        assertThat(justStarted(Identity.ADDRESS).reasonNotToBegin()).isPresent();
        assertThat(started(Identity.ADDRESS).reasonNotToBegin()).isEmpty();
    }

    @Test
    void anEmptyNodeJoinsTheClusterThatInvitesIt() {
        var calls = started(Identity.ADDRESS_AND_ID);
        calls.invited(FROM_MAJORITY);
        assertThat(calls.reasonNotToBegin()).get().asString().contains("node n2 at b:7401, of cluster old");
        assertThat(calls.addressToJoin()).hasValue("b:7401");
        assertThat(calls.conflict()).isEmpty();

        belongTo("old", N1, N2, N3);
        assertThat(calls.conflict()).isEmpty();
    }

    @Test
    void anEmptyNodeThatIsOnlyDialedWaitsUntilTheCallsEnd() {
        var calls = started(Identity.ADDRESS_AND_ID);
        calls.dialed(N2, "b", N1);
        assertThat(calls.reasonNotToBegin()).get().asString().contains("node n2 at b,", "--seeds");
        assertThat(calls.addressToJoin()).isEmpty();

        nanos += IncomingCalls.VALIDITY + 1;
        assertThat(calls.reasonNotToBegin()).isEmpty();
    }

    @Test
    void aCallForAnotherIdCountsOnlyAtANodeWithoutAConfiguredId() {
        for (Identity identity : Identity.values()) {
            var calls = started(identity);
            calls.invited(new Invitation(N3, N2, "b:7401", "old", true));
            calls.dialed(N2, "b", N3);
            assertThat(calls.reasonNotToBegin().isPresent()).as("%s", identity).isEqualTo(identity == Identity.ADDRESS);
        }
    }

    @Test
    void aNodeThatHasBootstrappedAloneStopsOnlyForAWorkingClusterThatKnowsItsId() {
        belongTo("new", N1);
        var calls = started(Identity.ADDRESS);
        calls.dialed(N2, "b", N1);
        assertThat(calls.readinessProblem()).get().asString().contains("belongs to cluster new", "two clusters");
        assertThat(calls.reasonToStop()).isEmpty();
        calls.invited(new Invitation(N1, N2, "b:7401", "old", false));
        assertThat(calls.reasonToStop()).isEmpty();
        calls.invited(new Invitation(N3, N2, "b:7401", "old", true));
        assertThat(calls.reasonToStop()).isEmpty();
        calls.invited(FROM_MAJORITY);
        assertThat(calls.reasonToStop()).isPresent();
        assertThat(calls.addressToJoin()).isEmpty();
    }

    @Test
    void aLargerClusterReportsAnInvitationAndKeepsServing() {
        belongTo("new", N1, N3);
        var calls = started(Identity.ADDRESS_AND_ID);
        calls.dialed(N2, "b", N1);
        assertThat(calls.conflict()).as("the caller may have just joined").isEmpty();
        calls.invited(FROM_MAJORITY);
        assertThat(calls.conflict()).isPresent();
        assertThat(calls.readinessProblem()).isEmpty();
        assertThat(calls.reasonToStop()).isEmpty();
    }
}
