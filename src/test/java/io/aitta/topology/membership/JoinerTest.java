package io.aitta.topology.membership;

import static io.aitta.topology.membership.TestClusters.addressOf;
import static io.aitta.topology.membership.TestClusters.addressesOf;
import static io.aitta.topology.membership.TestClusters.cluster;
import static io.aitta.topology.membership.TestClusters.idsOf;
import static io.aitta.topology.membership.TestClusters.successorOf;
import static io.aitta.topology.membership.TestClusters.withLearnersInWest;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.IncomingCalls.Identity;
import io.aitta.topology.membership.IncomingCalls.Invitation;
import io.aitta.topology.membership.Joiner.State;
import io.aitta.topology.membership.JoinerAction.Begin;
import io.aitta.topology.membership.JoinerAction.Exit;
import io.aitta.topology.membership.JoinerAction.Greet;
import io.aitta.topology.membership.JoinerAction.Introduce;
import io.aitta.topology.membership.JoinerAction.Join;
import io.aitta.topology.membership.JoinerAction.OfferSuccessor;
import io.aitta.topology.membership.JoinerAction.Probe;
import io.aitta.topology.membership.JoinerAction.ReportConflict;
import io.aitta.topology.membership.JoinerAction.ReportWait;
import io.aitta.topology.membership.JoinerAction.RestartToForce;
import io.aitta.topology.membership.JoinerAction.RestartToForget;
import io.aitta.topology.membership.JoinerAction.RestartToMerge;
import io.aitta.topology.membership.JoinerAction.SetFence;
import io.aitta.topology.membership.JoinerAction.SlowDown;
import io.aitta.topology.membership.JoinerAction.Stop;
import io.aitta.topology.membership.JoinerAction.StopAsUnreachable;
import io.aitta.topology.membership.SeedElection.Announcement;
import io.aitta.topology.membership.SeedElection.Port;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The joiner of the node "a". {@code JoinerSimulationTest} runs several joiners together. */
class JoinerTest {
    private static final long SECOND = 1_000_000_000L;
    private static final int VERSION = Release.CURRENT.maxVersion();
    private static final NodeId A = new NodeId("a");
    private static final Topology THREE = cluster(List.of("a", "b", "c"));
    private static final SetFence LIFT = new SetFence(Optional.empty());

    private long now = 1;
    private Topology topology = Topology.EMPTY;
    private Members members = Members.NONE;
    private boolean hasData = true;
    private boolean isRemoved;
    private Optional<String> reasonNotToBootstrap = Optional.empty();
    private final IncomingCalls calls =
            new IncomingCalls(A, Identity.ADDRESS_AND_ID, "", () -> topology, () -> members.count(), () -> now);
    private Joiner joiner = TestClusters.joiner("a", Topology.EMPTY, List.of(), false);

    // ---- joining ------------------------------------------------------------------------------------------------

    @Test
    void aNewNodeListensForCallsBeforeItBeginsACluster() {
        assertThat(tick()).containsExactly(new ReportWait("it checks that no existing cluster knows it"));
        assertThat(runFor(SECOND)).containsOnlyOnce(new Begin());
        assertThat(joiner.state()).isEqualTo(State.JOINING);

        belongTo("a");
        assertThat(runFor(SECOND)).containsExactly(new SlowDown());
        assertThat(joiner.state()).isEqualTo(State.MEMBER);
    }

    @Test
    void aNodeThatNeedsPermissionBeginsAClusterOnlyWhenItHasIt() {
        reasonNotToBootstrap = Optional.of("it has no permission");
        assertThat(runFor(600 * SECOND)).doesNotContain(new Begin()).contains(new ReportWait("it has no permission"));

        reasonNotToBootstrap = Optional.empty();
        assertThat(tick()).contains(new Begin());
    }

    @Test
    void aNodeWithoutPermissionIgnoresEmptyNodesButJoinsAClusterThatExists() {
        reasonNotToBootstrap = Optional.of("it has no permission");
        assertThat(greeted(member("b", "", 1))).isEmpty();
        assertThat(only(Join.class, runFor(3 * SECOND))).isEmpty();

        assertThat(greeted(member("c", "old", 2))).contains(new Join(addressOf("c")));
    }

    @Test
    void aNodeJoinsThroughAMemberAndTriesAgainOnlyAfterTheTimeout() {
        start(THREE);
        assertThat(greeted(member("b", "old", 2)))
                .contains(new Introduce(new NodeId("b"), "b", 7404), new Join(addressOf("b")));

        now += Joiner.JOIN_TIMEOUT - SECOND;
        var whileJoining = greeted(member("b", "old", 2));
        assertThat(only(Join.class, whileJoining)).isEmpty();
        assertThat(only(Greet.class, whileJoining)).as("it keeps asking").hasSize(2);

        now += SECOND;
        assertThat(tick()).contains(new Join(addressOf("b")));
    }

    @Test
    void theResponseToTheFirstRequestsAfterANewVoteCounts() {
        topology = cluster(List.of("0", "a", "b"));
        start(topology);
        greeted(voter("0", "0", 0));
        now += SeedElection.VOTE_TIMEOUT;
        // Node 0 has fallen silent, so this node votes for itself again, and says so in the same event.
        var actions = tick();
        var request = only(Greet.class, actions).get(1).greeting().announcement();
        assertThat(request.vote()).isEqualTo(addressOf("a"));
        joiner.probed(addressOf("0"), Port.UNREACHABLE, false, situation());

        assertThat(greeted(voter("b", "a", request.sentAt()))).contains(new Begin());
    }

    @Test
    void aNodeWithoutDataAsksTheClusterThatInvitesItAndBeginsNone() {
        calls.invited(new Invitation(A, new NodeId("b"), addressOf("b"), "old", true));
        var actions = runFor(3 * SECOND);
        assertThat(actions).doesNotContain(new Begin());
        assertThat(only(Greet.class, actions)).extracting(Greet::address).containsOnly(addressOf("b"));
        assertThat(greeted(member("b", "old", 2))).contains(new Join(addressOf("b")));
    }

    @Test
    void aNodeStopsWithoutAResponseIfItsReleaseDoesNotSupportTheCluster() {
        start(THREE);
        var newer =
                new JoinerGreeting(member("b", "old", 2).announcement(), true, 7404, 99, 99, true, List.of(), false);
        assertThat(greeted(newer)).singleElement().asString().contains("Stop", "cluster version 99");
        assertThat(joiner.state()).isEqualTo(State.ABORTED);
        assertThat(runFor(30 * SECOND)).isEmpty();
    }

    /** The last case is a cluster of the previous release whose own upgrade is not finalized. */
    @ParameterizedTest
    @CsvSource({"1, 1", "0, 4", "5, 6", "6, 6", "6, 7"})
    void aNodeDoesNotJoinTheRunningNodesOfAnOldClusterVersion(int version, int maxVersion) {
        start(THREE.toBuilder().setClusterVersion(Math.max(version, 1)).build());
        var old = new JoinerGreeting(
                member("b", "old", 2).announcement(), false, 7404, version, maxVersion, true, List.of(), false);
        assertThat(greeted(old)).singleElement().asString().contains("Stop", "running node b", "stop all nodes");
    }

    @Test
    void aStartingNodeOfAnOldReleaseIsToldAVersionAtWhichItExits() {
        start(THREE.toBuilder().setClusterVersion(4).build());
        var old = new JoinerGreeting(voter("b", "b", 0).announcement(), true, 7404, 4, 4, true, List.of(), false);
        var actions = greeted(old);
        assertThat(only(Exit.class, actions)).isEmpty();
        assertThat(only(Greet.class, actions))
                .isNotEmpty()
                .allMatch(greet -> greet.greeting().clusterVersion() == Release.CURRENT.minVersion());
    }

    @Test
    void aMemberThatHasOnlyMissedTheFinalizationIsJoined() {
        start(THREE);
        var stale = new JoinerGreeting(member("b", "old", 2).announcement(), false, 7404, 6, 7, true, List.of(), false);
        assertThat(only(Join.class, greeted(stale))).hasSize(1);
    }

    @Test
    void aSilentNodeIsProbedOnceAtATime() {
        joiner = TestClusters.joiner("a", Topology.EMPTY, List.of("b"), false);
        assertThat(runFor(3 * Joiner.PROBE_AGAIN)).containsOnlyOnce(new Probe(addressOf("b")));
        joiner.probeFailed(addressOf("b"));
        assertThat(runFor(2 * Joiner.PROBE_AGAIN)).containsOnlyOnce(new Probe(addressOf("b")));

        assertThat(joiner.probed(addressOf("b"), Port.OPEN, true, situation()))
                .containsExactly(new StopAsUnreachable(addressOf("b")));
    }

    // ---- as a member --------------------------------------------------------------------------------------------

    @Test
    void onlyAMemberOfAMinorityLooksForTheOtherNodes() {
        startAsMember(THREE, "a", "b");
        assertThat(runFor(10 * SECOND)).isEmpty();
        belongTo("a");
        assertThat(only(Greet.class, tick())).extracting(Greet::address).containsExactly("b:7401", "c:7401");
    }

    @Test
    void aMinorityRestartsToJoinALargerPartOfItsOwnCluster() {
        startAsMember(THREE, "a");
        assertThat(greeted(member("b", "another", 2))).isEmpty();
        assertThat(greeted(member("b", "old", 1))).isEmpty();
        assertThat(greeted(member("b", "old", 2))).containsExactly(new RestartToMerge(addressOf("b"), 2));
        assertThat(joiner.state()).isEqualTo(State.LEAVING);
    }

    /** Without a cluster id, the node has no replication connections, over which it would learn of its removal. */
    @Test
    void aMemberThatWasRemovedBeforeItsFirstTopologyFindsItsClusterAgain() {
        joiner = TestClusters.joiner("a", Topology.EMPTY, List.of("b", "c"), false);
        belongTo("b", "c", "a");
        assertThat(only(Greet.class, runFor(10 * SECOND))).isEmpty();

        members = new Members(true, members.addresses(), Set.of("b:7401", "c:7401"), members.nodes(), members.oldest());

        assertThat(only(Greet.class, runFor(3 * SECOND)))
                .extracting(Greet::address)
                .contains("b:7401", "c:7401");
        assertThat(greeted(member("b", "old", 2))).containsExactly(new RestartToMerge(addressOf("b"), 2));
    }

    @Test
    void aMajorityDoesNotGiveWay() {
        startAsMember(THREE, "a", "b");
        assertThat(greeted(member("c", "old", 3))).isEmpty();
    }

    @Test
    void theVotersDoNotGiveWayToLearnersThatStillListThem() {
        startAsMember(withLearnersInWest(cluster(List.of("a")), List.of("v", "w")), "a");
        assertThat(only(Exit.class, greeted(member("w", "old", 3)))).isEmpty();
        assertThat(greeted(member("w", "old", 2))).containsExactly(new RestartToMerge(addressOf("w"), 2));
    }

    @Test
    void aMemberThatWasRemovedOrHasLeftIsSilent() {
        startAsMember(THREE, "a", "b");
        var request =
                new JoinerGreeting(voter("c", "c", 0).announcement(), true, 1, 0, VERSION, true, List.of(), false);
        assertThat(only(Greet.class, greeted(request))).hasSize(1);

        isRemoved = true;
        assertThat(greeted(request)).isEmpty();

        isRemoved = false;
        members = Members.NONE;
        assertThat(greeted(request)).isEmpty();
        assertThat(joiner.state()).isEqualTo(State.LEAVING);
        assertThat(runFor(30 * SECOND)).isEmpty();
    }

    @Test
    void aNodeThatHasBootstrappedAloneReportsACallOnceAndStopsForAMajority() {
        startAsMember(cluster(List.of("a")), "a");
        calls.invited(new Invitation(A, new NodeId("b"), addressOf("b"), "another", false));
        assertThat(runFor(2 * SECOND)).singleElement().isInstanceOf(ReportConflict.class);
        calls.invited(new Invitation(A, new NodeId("b"), addressOf("b"), "another", true));
        assertThat(runFor(2 * SECOND)).singleElement().isInstanceOf(Stop.class);
    }

    // ---- forcing and replacing ----------------------------------------------------------------------------------

    @Test
    void aNodeThatIsToForceJoinsNothingAndRestartsIfNoOtherNodeHasData() {
        topology = THREE;
        joiner = TestClusters.joiner("a", THREE, List.of(), true);
        var empty =
                new JoinerGreeting(member("b", "old", 2).announcement(), false, 1, 0, VERSION, false, List.of(), false);
        assertThat(only(Join.class, greeted(empty))).isEmpty();
        assertThat(only(Exit.class, runFor(30 * SECOND))).containsExactly(new RestartToForce());
    }

    @Test
    void aNodeThatIsToForceStopsIfAnotherNodeHasData() {
        topology = THREE;
        joiner = TestClusters.joiner("a", THREE, List.of(), true);
        assertThat(greeted(voter("b", "b", 0))).singleElement().asString().contains("node b is running with its data");
        assertThat(runFor(30 * SECOND)).isEmpty();
    }

    @Test
    void aNodeOfAReplacedClusterStopsOrForgetsTheCluster() {
        startAsMember(THREE, "a", "c");
        assertThat(greeted(newsOfReplacement())).singleElement().asString().contains("Stop", "replaced by cluster new");

        hasData = false;
        start(THREE);
        assertThat(greeted(newsOfReplacement())).containsExactly(new RestartToForget());
        assertThat(joiner.mayAdopt()).isFalse();
    }

    @Test
    void aNewClusterTellsFormerNodesAtOnceAndSurvivorsOnlyAfterItsTopology() {
        var successor = successorOf(THREE, List.of("a", "b"));
        start(successor);
        belongTo("a");
        assertThat(tick()).contains(new Probe(addressOf("b")), new Probe(addressOf("c")));

        var toFormer = greetingIn(joiner.probed(addressOf("c"), Port.OPEN, false, situation()));
        assertThat(toFormer.formerClusters()).containsExactly("old");
        assertThat(toFormer.request()).isFalse();

        var toSurvivor = greetingIn(joiner.probed(addressOf("b"), Port.OPEN, false, situation()));
        assertThat(toSurvivor.formerClusters()).isEmpty();
        assertThat(toSurvivor.request()).isTrue();

        var actions = greeted(member("b", "old", 2));
        assertThat(actions).startsWith(new OfferSuccessor(addressOf("b"), successor));
        assertThat(greetingIn(actions).formerClusters()).containsExactly("old");
        assertThat(greeted(member("c", "old", 2))).singleElement().isInstanceOf(Greet.class);
    }

    @Test
    void onlyTheListedDataDirectoryOfAFormerClusterIsAdmitted() {
        var succession = new Succession(successorOf(THREE, List.of("a", "b")));
        assertThat(succession.admits(A, "first", "old")).isTrue();
        assertThat(succession.admits(A, "second", "old")).isFalse();
        assertThat(succession.admits(A, "first", "another")).isFalse();
        assertThat(succession.admits(new NodeId("c"), "first", "old")).isFalse();
    }

    @Test
    void aSurvivorThatHasAdoptedTheNewClusterIsNotStopped() {
        startAsMember(THREE, "a", "c");
        assertThat(joiner.mayAdopt()).isTrue();
        joiner.adopted();
        assertThat(greeted(newsOfReplacement())).isEmpty();
    }

    // ---- the fence of regions ---------------------------------------------------------------------------------

    @Test
    void aNodeIsFencedBeforeItJoinsUntilEveryNodeOfTheOtherRegionsResponds() {
        start(withLearnersInWest(THREE, List.of("v", "w")));
        var actions = greeted(member("v", "old", 1));
        assertThat(actions)
                .filteredOn(action -> !(action instanceof Introduce))
                .first()
                .isInstanceOf(SetFence.class);
        assertThat(actions).contains(new Join(addressOf("v")));
        assertThat(only(SetFence.class, actions)).singleElement().asString().contains("has not heard from w.");

        belongTo("v", "a");
        assertThat(only(Greet.class, runFor(SECOND)))
                .allMatch(greet -> greet.greeting().abstains())
                .extracting(Greet::address)
                .contains("v:7401", "w:7401");
        assertThat(greeted(voter("w", "w", 0))).contains(LIFT);
        assertThat(only(SetFence.class, runFor(30 * SECOND))).isEmpty();
    }

    @Test
    void neitherAnEmptyDirectoryNorAnOldResponseLiftsTheFence() {
        start(withLearnersInWest(THREE, List.of("v", "w")));
        greeted(voter("v", "v", 0));
        var empty = new JoinerGreeting(voter("w", "w", 0).announcement(), false, 1, 0, VERSION, false, List.of(), true);
        assertThat(greeted(empty)).doesNotContain(LIFT);
        runFor(SeedElection.VOTE_TIMEOUT + SECOND);
        assertThat(greeted(voter("w", "w", 0))).doesNotContain(LIFT);
        assertThat(greeted(voter("v", "v", 0))).contains(LIFT);
    }

    @Test
    void aRunningMajorityOfMetaLiftsTheFenceWhileTheOtherRegionIsDown() {
        start(withLearnersInWest(THREE, List.of("w")));
        var fenced =
                new JoinerGreeting(member("c", "old", 2).announcement(), false, 1, 0, VERSION, true, List.of(), true);
        greeted(member("b", "old", 2));
        assertThat(greeted(fenced)).doesNotContain(LIFT);
        assertThat(greeted(member("c", "old", 2))).contains(LIFT);
    }

    // ---- invariants ---------------------------------------------------------------------------------------------

    @Test
    void aSecondExitBreaksAnInvariant() {
        joiner.adopted();
        assertThatThrownBy(joiner::adopted).isInstanceOf(Invariant.Broken.class);
    }

    @Test
    void aResultWithoutAProbeBreaksAnInvariant() {
        assertThatThrownBy(() -> joiner.probed(addressOf("b"), Port.OPEN, false, situation()))
                .isInstanceOf(Invariant.Broken.class);
    }

    private void start(Topology onDisk) {
        topology = onDisk;
        members = Members.NONE;
        joiner = TestClusters.joiner("a", onDisk, List.of(), false);
    }

    private void startAsMember(Topology onDisk, String... nodes) {
        start(onDisk);
        belongTo(nodes);
        tick();
    }

    private void belongTo(String... nodes) {
        var names = List.of(nodes);
        members = new Members(
                true, Set.copyOf(addressesOf(names)), Set.of(), Set.copyOf(idsOf(names)), addressOf(nodes[0]));
    }

    private JoinerView situation() {
        now += 1_000;
        return new JoinerView(now, topology, members, calls.verdict(), hasData, isRemoved, reasonNotToBootstrap);
    }

    private List<JoinerAction> tick() {
        return joiner.tick(situation());
    }

    private List<JoinerAction> runFor(long nanos) {
        var actions = new ArrayList<JoinerAction>();
        for (long end = now + nanos; now < end; ) {
            now += Joiner.TICK;
            actions.addAll(tick());
        }
        return actions;
    }

    private List<JoinerAction> greeted(JoinerGreeting greeting) {
        return joiner.greeted(greeting, situation());
    }

    /** The response of the oldest member of a running cluster. */
    private static JoinerGreeting member(String node, String cluster, int count) {
        String address = addressOf(node);
        return response(new Announcement(new NodeId(node), address, cluster, address, count, address, 1, 0), List.of());
    }

    /** The response of a node of the cluster "old" that has not joined it, to the request with this send time. */
    private static JoinerGreeting voter(String node, String vote, long responses) {
        return response(
                new Announcement(new NodeId(node), addressOf(node), "old", addressOf(vote), 0, "", 1, responses),
                List.of());
    }

    private static JoinerGreeting newsOfReplacement() {
        return response(member("b", "new", 1).announcement(), List.of("old"));
    }

    private static JoinerGreeting response(Announcement announcement, List<String> formerClusters) {
        return new JoinerGreeting(announcement, false, 7404, VERSION, VERSION, true, formerClusters, false);
    }

    private static JoinerGreeting greetingIn(List<JoinerAction> actions) {
        assertThat(only(Greet.class, actions)).hasSize(1);
        return only(Greet.class, actions).get(0).greeting();
    }

    private static <T> List<T> only(Class<T> type, List<JoinerAction> actions) {
        return actions.stream().filter(type::isInstance).map(type::cast).toList();
    }
}
