package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.FakeMeta.Fate;
import io.aitta.orchestrator.OrchestratorMessage.Change;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.orchestrator.OrchestratorMessage.ReportPrimaries;
import io.aitta.orchestrator.OrchestratorReply.Done;
import io.aitta.orchestrator.OrchestratorReply.Rejected;
import io.aitta.orchestrator.OrchestratorReply.Unknown;
import io.aitta.orchestrator.RegistrarMessage.JoinRejected;
import io.aitta.orchestrator.RegistrarMessage.Welcome;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.health.Fault;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.redis.search.service.IndexSplitVeto;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.reconciler.LoadSupervisor;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.ReplicaCommand;
import io.aitta.topology.reconciler.SplitSettings;
import io.aitta.topology.rules.AdminRequests;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.FishingOutcomes;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class OrchestratorTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final int LONG = 20_000;
    private static final Reconciler.Actions IDLE =
            new Reconciler.Actions(List.of(), List.of(), Set.of(), 0, List.of(), "", Long.MAX_VALUE);

    private final FakeMeta meta = new FakeMeta();
    private final FakeHealth health = new FakeHealth();
    private final TestProbe<RegistrarMessage> registrar = KIT.createTestProbe();
    private final TestProbe<OrchestratorReply> requester = KIT.createTestProbe();
    private final FakeNodeAgents agents = new FakeNodeAgents();
    private ReconcilerLoop.Decider reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> IDLE;
    private final TopologyView view = new TopologyView(Topology.EMPTY, "");
    private int expectNodes = 1;
    private int maxQueued = 100;

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    // ---- bootstrap

    @Test
    void aClusterIsBootstrappedOnlyWhenAllExpectedNodesAreThere() {
        expectNodes = 3;
        var orchestrator = start();
        come(orchestrator, "n1");
        come(orchestrator, "n2");
        registrar.expectNoMessage(Duration.ofMillis(300));
        come(orchestrator, "n3");
        KnownCluster cluster = welcome();
        assertThat(cluster.metaMembers()).hasSize(3);
        Topology topology = awaitEpoch(1);
        assertThat(topology.clusterId()).isEqualTo(cluster.clusterId());
        assertThat(topology.nodes()).hasSize(3);
        assertThat(topology.partition(PartitionId.META).orElseThrow().voters()).isEqualTo(cluster.metaMembers());
        assertThat(topology.table("default").orElseThrow().replicas()).isEqualTo(3);
    }

    @Test
    void aSingleNodeIsAClusterAndALaterNodeIsUsedForNewTables() {
        var orchestrator = start();
        come(orchestrator, "n1");
        KnownCluster cluster = welcome();
        awaitEpoch(1);
        come(orchestrator, "n2");
        nextWelcomeOf(cluster);
        assertThat(awaitEpoch(2).node(new NodeId("n2"))).isPresent();
        assertThat(created(orchestrator, "wide", 2, OptionalInt.empty())).isEqualTo(new Done(3, 0));
        assertThat(current().partitionsOn(new NodeId("n2")))
                .as("with the coordinator")
                .hasSize(3);
    }

    @Test
    void theNextOrchestratorKeepsEverything() {
        var first = start();
        come(first, "n1");
        KnownCluster cluster = welcome();
        assertThat(created(first, "users", 4, OptionalInt.of(1)).epoch()).isEqualTo(2);
        Topology before = current();
        KIT.stop(first);

        var second = start();
        come(second, "n1", cluster);
        nextWelcomeOf(cluster);
        assertThat(current()).isEqualTo(before);
        second.tell(drop("users", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(4, 0));
    }

    @Test
    @Tag("slow")
    void pastEpochsOutliveTheirOrchestrator() throws Exception {
        var first = start();
        come(first, "n1");
        KnownCluster cluster = welcome();
        while (current().epoch().value() < 70) {
            first.tell(create("t", 1, OptionalInt.of(1), LONG));
            var created = awaitTable("t");
            report(first, created.partition(0), 1, "n1");
            requester.expectMessageClass(Done.class, Duration.ofMillis(LONG));
            first.tell(drop("t", LONG));
            requester.expectMessageClass(Done.class, Duration.ofMillis(LONG));
        }
        Topology last = current();
        assertThat(last.epoch().value()).isGreaterThan(64);
        KIT.stop(first);
        come(start(), "n1", cluster);
        nextWelcomeOf(cluster);
        assertThat(current()).isEqualTo(last);
        assertThat(at(1).table("t")).isEmpty();
        assertThat(at(2).table("t")).isPresent();
        assertThat(at(64).epoch()).isEqualTo(new Epoch(64));
        assertThat(at(0)).isEqualTo(Topology.EMPTY);
        assertThat(store().loadAt(new Epoch(10_000)).toCompletableFuture().get(LONG, TimeUnit.MILLISECONDS))
                .isInstanceOf(MetaStore.Loaded.Absent.class);
    }

    @Test
    void aNodeOfAnotherClusterIsRejectedWithAMessageThatNamesBothClusters() {
        var orchestrator = start();
        come(orchestrator, "n1");
        KnownCluster cluster = welcome();
        var other = new KnownCluster("other", List.of(new KnownCluster.MetaMember(new NodeId("n9"), "i")));
        come(orchestrator, "n2", other);
        JoinRejected rejected = rejection();
        assertThat(rejected.reason()).isEqualTo(ErrorReason.OTHER_CLUSTER);
        assertThat(rejected.message())
                .contains("other")
                .contains(cluster.clusterId())
                .contains("n2");
    }

    @Test
    void theLargerClusterWinsWhenTwoClustersMeet() {
        var first = start();
        come(first, "n1");
        KnownCluster cluster = welcome();
        awaitEpoch(1);
        come(first, "n2");
        nextWelcomeOf(cluster);
        KIT.stop(first);
        var other = new KnownCluster("other", List.of(new KnownCluster.MetaMember(new NodeId("n3"), "i-n3")));
        var stray = KIT.<RegistrarMessage>createTestProbe();
        health.with("n3", NodeState.UP);
        var second = start();
        second.tell(new Hello(node("n3"), FakeHealth.addressOf("n3"), Optional.of(other), 0, stray.getRef()));
        come(second, "n1", cluster);
        come(second, "n2", cluster);
        assertThat(stray.expectMessageClass(JoinRejected.class).reason()).isEqualTo(ErrorReason.OTHER_CLUSTER);
        assertThat(current().clusterId()).isEqualTo(cluster.clusterId());
    }

    @Test
    void aNewDataDirectoryIsAcceptedOnlyAfterPeersHaveStoredTheOldOnesRemoval() {
        var orchestrator = start();
        come(orchestrator, "n1");
        KnownCluster cluster = welcome();
        awaitEpoch(1);
        come(orchestrator, "n2");
        nextWelcomeOf(cluster);
        awaitEpoch(2);

        TestProbe<RegistrarMessage> wiped = KIT.createTestProbe();
        var n2 = NodeInfo.unregistered(new NodeId("n2"), "fresh", "h", 1, 2, 3, "z", 1);
        var hello = new Hello(n2, FakeHealth.addressOf("n2"), Optional.empty(), 0, wiped.getRef());
        orchestrator.tell(hello);
        assertThat(wiped.expectMessageClass(RegistrarMessage.MustWait.class).why())
                .contains("[n1] must first learn");
        orchestrator.tell(
                new Hello(node("n1"), FakeHealth.addressOf("n1"), Optional.of(cluster), 2, registrar.getRef()));
        orchestrator.tell(hello);
        wiped.expectMessageClass(RegistrarMessage.MustWait.class);

        orchestrator.tell(
                new Hello(node("n1"), FakeHealth.addressOf("n1"), Optional.of(cluster), 3, registrar.getRef()));
        orchestrator.tell(hello);
        wiped.expectMessageClass(RegistrarMessage.Welcome.class);
        assertThat(awaitEpoch(4).node(n2.id())).contains(n2);
    }

    @Test
    void nodesThatHaveSeenATopologyNeverBootstrapAnotherCluster() {
        view.offer(new Topology(new Epoch(7), "theirs", List.of(), Map.of()));
        come(start(), "n1");
        registrar.expectNoMessage(Duration.ofMillis(300));
    }

    @Test
    void theYoungerOfTwoProcessesWithTheSameDataDirectoryIsRejected() {
        var orchestrator = start();
        come(orchestrator, "n1");
        KnownCluster cluster = welcome();
        health.with("n1", "pekko://aitta@elsewhere:9999", NodeState.UP);
        awaitRejection(() -> orchestrator.tell(
                new Hello(node("n1"), "pekko://aitta@elsewhere:9999", Optional.of(cluster), 0, registrar.getRef())));
        come(orchestrator, "n1", cluster);
        // More rejections may come first, because the other process said hello several times.
        assertThat(next(Welcome.class).cluster().clusterId()).isEqualTo(cluster.clusterId());
    }

    @Test
    void aNodeThatMovedIsAcceptedOnceItsOldProcessIsGone() {
        var orchestrator = start();
        come(orchestrator, "n1");
        KnownCluster cluster = welcome();
        awaitEpoch(1);
        health.with("n1", NodeState.UNREACHABLE).with("n1", "pekko://aitta@elsewhere:9999", NodeState.UP);
        var moved = NodeInfo.unregistered(new NodeId("n1"), "i-n1", "elsewhere", 1, 2, 3, "z", 1);
        orchestrator.tell(
                new Hello(moved, "pekko://aitta@elsewhere:9999", Optional.of(cluster), 0, registrar.getRef()));
        nextWelcomeOf(cluster);
        assertThat(awaitEpoch(2).node(new NodeId("n1")).orElseThrow().message().getGrpcEndpoint())
                .startsWith("elsewhere:");
    }

    @Test
    void theOrchestratorWaitsUntilMetaResponds() {
        meta.setDown(true);
        var orchestrator = start();
        come(orchestrator, "n1");
        welcome();
        orchestrator.tell(create("t", 1, OptionalInt.of(1), 300));
        Rejected rejection = requester.expectMessageClass(Rejected.class);
        assertThat(rejection.reason()).isEqualTo(ErrorReason.DEADLINE_EXCEEDED);
        assertThat(rejection.message()).contains("_meta");
        meta.setDown(false);
        awaitEpoch(1);
        assertThat(current().table("t")).isEmpty();
    }

    /** In this test, all messages come from the orchestrator's own node. */
    @Test
    void theOrchestratorsNodeLearnsTheMetaMembersEvenIfItIsNotOne() {
        expectNodes = 4;
        meta.setDown(true);
        var orchestrator = start();
        for (String name : List.of("n1", "n2", "n3", "n4")) {
            come(orchestrator, name);
        }
        KnownCluster cluster = welcome();
        assertThat(cluster.metaMembers()).hasSize(3);
        for (int others = 0; others < 3; others++) {
            nextWelcomeOf(cluster);
        }
    }

    @Test
    void anInterruptedBootstrapIsFinishedByTheNextOrchestrator() {
        expectNodes = 2;
        meta.setDown(true);
        var first = start();
        come(first, "n1");
        come(first, "n2");
        KnownCluster cluster = welcome();
        KIT.stop(first);
        meta.setDown(false);
        var second = start();
        come(second, "n1", cluster);
        come(second, "n2");
        Topology topology = awaitEpoch(1);
        assertThat(topology.clusterId()).isEqualTo(cluster.clusterId());
        assertThat(topology.nodes()).hasSize(2);
    }

    // ---- changes

    @Test
    void aTopologyThatIsTooLargeIsNotWrittenAndBlocksNoOtherChange() {
        var orchestrator = bootstrapped();
        byte[] noise = new byte[MetaStore.MAX_TOPOLOGY_BYTES];
        new Random(1).nextBytes(noise);
        var huge = NodeInfo.unregistered(new NodeId("n2"), HexFormat.of().formatHex(noise), "n2", 1, 2, 3, "z", 1);
        health.with("n2", NodeState.UP);
        orchestrator.tell(new Hello(huge, FakeHealth.addressOf("n2"), Optional.empty(), 0, registrar.getRef()));

        orchestrator.tell(drop("default", LONG));
        assertThat(requester
                        .expectMessageClass(Done.class, Duration.ofSeconds(20))
                        .epoch())
                .isEqualTo(2);
        assertThat(meta.largestWrite()).isLessThan(800_000);
    }

    @Test
    void rejectionsRaiseNoEpoch() {
        var orchestrator = bootstrapped();
        orchestrator.tell(create("default", 3, OptionalInt.of(1), LONG));
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.TABLE_EXISTS);
        orchestrator.tell(create("t", 3, OptionalInt.of(2), LONG));
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        orchestrator.tell(drop("_meta", LONG));
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.TABLE_PROTECTED);
        assertThat(current().epoch()).isEqualTo(new Epoch(1));
    }

    @Test
    void simultaneousReportsShareOneEpochAndRepeatedReportsRaiseNone() {
        var orchestrator = bootstrapped();
        var table = current().table("default").orElseThrow();
        for (int partition = 0; partition < table.partitions(); partition++) {
            report(orchestrator, table.partition(partition), 1, "n1");
        }
        Topology topology = awaitEpoch(2);
        assertThat(topology.partitionsOf("default"))
                .allMatch(partition -> partition.primary().isPresent());
        report(orchestrator, table.partition(0), 1, "n1");
        orchestrator.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(3, 0));
    }

    @Test
    void aCommandThatDoesNotFitIntoTheQueueIsRejectedAtOnce() {
        maxQueued = 2;
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.HELD);
        for (int i = 0; i < 4; i++) {
            orchestrator.tell(create("t" + i, 1, OptionalInt.of(1), LONG));
        }
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.OVERLOADED);
        requester.expectNoMessage(Duration.ofMillis(100));
        meta.arriveLate();
        assertThat(awaitEpoch(4).table("t3")).isEmpty();
    }

    // ---- unknown outcomes

    @Test
    void aWriteWithAnUnknownOutcomeThatWasAppliedIsNotRepeated() {
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.UNKNOWN_BUT_APPLIED);
        orchestrator.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(2, 0));
        assertThat(stored().epoch()).isEqualTo(new Epoch(2));
    }

    @Test
    void aWriteWithAnUnknownOutcomeThatWasLostIsRepeated() {
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.UNKNOWN_AND_LOST, Fate.UNKNOWN_AND_LOST);
        orchestrator.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(2, 0));
    }

    @Test
    void aWriteWithAnUnknownOutcomeThatArrivesLateTakesEffectOnce() {
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.UNKNOWN_AND_LATE, Fate.UNKNOWN_AND_LATE);
        orchestrator.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(2, 0));
        meta.arriveLate();
        assertThat(stored().epoch()).isEqualTo(new Epoch(2));
        assertThat(created(orchestrator, "t", 1, OptionalInt.of(1))).isEqualTo(new Done(3, 0));
    }

    @Test
    void aWriteUnresolvedAtTheDeadlineIsReportedAsUnknownAndResolvedLater() {
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.HELD);
        orchestrator.tell(drop("default", 200));
        requester.expectMessageClass(Unknown.class);
        meta.arriveLate();
        awaitEpoch(2);
        assertThat(current().table("default")).isEmpty();
        requester.expectNoMessage(Duration.ofMillis(100));
    }

    @Test
    void aWriteThatMetaRejectsIsRetriedAndFinallyRejectedWithItsReason() {
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.REJECTED, Fate.REJECTED);
        orchestrator.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(2, 0));
        meta.setDown(true);
        OrchestratorReply reply;
        int attempts = 0;
        // If the deadline passes while a write is in flight, the outcome is rightly unknown.
        do {
            orchestrator.tell(create("t", 1, OptionalInt.of(1), 300));
            reply = requester.receiveMessage();
        } while (reply instanceof Unknown && ++attempts < 10);
        assertThat(reply)
                .isInstanceOfSatisfying(
                        Rejected.class,
                        rejected -> assertThat(rejected.reason()).isEqualTo(ErrorReason.NO_QUORUM));
        meta.setDown(false);
        assertThat(stored().epoch()).isEqualTo(new Epoch(2));
    }

    /** The change would reach {@code _meta}, but none of the nodes that must act on it. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anOrchestratorWhoseClusterPortIsClosedRejectsChangesUntilItOpens(boolean watchesOnlySomeNodes) {
        var orchestrator = bootstrapped();
        come(orchestrator, "n2");
        come(orchestrator, "n3");
        awaitEpoch(3);
        health.withClosedClusterPort("n2");
        if (watchesOnlySomeNodes) {
            health.faults.put(new NodeId("n1"), new Fault(Fault.Kind.ISOLATED, "n1 is cut off"));
        } else {
            health.withClosedClusterPort("n3");
        }
        OrchestratorReply reply;
        int attempts = 0;
        do {
            orchestrator.tell(drop("default", 300));
            reply = requester.receiveMessage(Duration.ofMillis(LONG));
        } while (!reply.toString().contains("check the firewall") && ++attempts < 10);
        assertThat(reply)
                .isInstanceOfSatisfying(
                        Rejected.class,
                        rejected -> assertThat(rejected.message()).contains("check the firewall"));
        assertThat(stored().epoch()).isEqualTo(new Epoch(3));

        health.with("n2", NodeState.UP);
        orchestrator.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class, Duration.ofMillis(LONG)))
                .isEqualTo(new Done(4, 0));
    }

    @Test
    void aNodeReadsTheTopologyFromMetaOnlyWhileItIsCutOffFromTheOrchestrator() {
        var orchestrator = bootstrapped();
        var stale = new TopologyView(stored(), "");
        come(orchestrator, "n2");
        awaitEpoch(2);
        var poller = new TopologyPoller(new NodeId("n2"), health, stale, store(), stale::offer);
        poller.poll();
        assertThat(stale.current().epoch()).isEqualTo(new Epoch(1));

        var cutOff = new FakeHealth().withClosedClusterPort("n1").with("n2", NodeState.UP);
        poller = new TopologyPoller(new NodeId("n2"), cutOff, stale, store(), stale::offer);
        meta.setDown(true);
        poller.poll();
        meta.setDown(false);
        poller.poll();
        assertThat(stale.current()).isEqualTo(stored());
    }

    // ---- two orchestrators

    @Test
    void anOrchestratorThatIsBehindCanChangeNothingUntilItHasCaughtUp() {
        var stale = bootstrapped();
        KnownCluster cluster = cluster();
        var fresh = start();
        come(fresh, "n1", cluster);
        nextWelcomeOf(cluster);
        assertThat(created(fresh, "mine", 1, OptionalInt.of(1)).epoch()).isEqualTo(2);

        stale.tell(create("mine", 9, OptionalInt.of(1), LONG));
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.TABLE_EXISTS);
        assertThat(created(stale, "other", 1, OptionalInt.of(1)).epoch()).isEqualTo(4);
        assertThat(stored().table("mine").orElseThrow().partitions()).isEqualTo(1);
        assertThat(stored().table("other")).isPresent();
    }

    @Test
    void anOrchestratorReplacedInTheMiddleOfAWriteLosesOrWinsAsAWhole() {
        var stale = bootstrapped();
        KnownCluster cluster = cluster();
        meta.nextWrites(Fate.HELD);
        stale.tell(create("late", 5, OptionalInt.of(1), LONG));
        registrar.awaitAssert(() -> {
            assertThat(meta.heldOrLate()).isEqualTo(1);
            return null;
        });
        var fresh = start();
        come(fresh, "n1", cluster);
        nextWelcomeOf(cluster);
        fresh.tell(drop("default", LONG));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(2, 0));
        KIT.stop(stale);
        meta.arriveLate();
        assertThat(stored().epoch())
                .as("the write of the stopped one found another head")
                .isEqualTo(new Epoch(2));
        assertThat(stored().table("late")).isEmpty();
        assertThat(stored().table("default")).isEmpty();
    }

    // ---- repeated requests

    @Test
    void aRequestIsDoneOnceWhereverItsOrchestratorDies() {
        for (Death death : Death.values()) {
            var fresh = new OrchestratorTest();
            fresh.isDoneOnce(death);
        }
    }

    /** When the first orchestrator dies, and what happens to its write in progress. */
    private enum Death {
        BEFORE_IT_IS_ASKED,
        BEFORE_THE_WRITE_ARRIVES,
        /** The write arrives after the next orchestrator has loaded the topology without it. */
        WHILE_THE_WRITE_IS_LATE,
        AND_THE_WRITE_WITH_IT,
        BEFORE_IT_RESPONSES
    }

    private void isDoneOnce(Death death) {
        var first = bootstrapped();
        KnownCluster cluster = cluster();
        var request = drop("default", LONG);
        if (death != Death.BEFORE_IT_IS_ASKED) {
            meta.nextWrites(
                    death == Death.AND_THE_WRITE_WITH_IT
                            ? Fate.UNKNOWN_AND_LOST
                            : death == Death.BEFORE_IT_RESPONSES ? Fate.APPLIED_NO_RESPONSE : Fate.HELD);
            first.tell(request);
            registrar.awaitAssert(() -> {
                assertThat(meta.writes()).isGreaterThan(1);
                return null;
            });
        }
        KIT.stop(first);
        if (death == Death.BEFORE_THE_WRITE_ARRIVES) {
            meta.arriveLate();
        }
        var second = start();
        come(second, "n1", cluster);
        nextWelcomeOf(cluster);
        meta.arriveLate();
        for (int i = 0; i < 3; i++) {
            second.tell(again(request));
            assertThat(requester.expectMessageClass(Done.class, Duration.ofMillis(LONG)))
                    .as("%s", death)
                    .isEqualTo(new Done(2, 0));
        }
        assertThat(stored().epoch()).as("%s", death).isEqualTo(new Epoch(2));
        KIT.stop(second);
    }

    @Test
    void aRequestThatIsRepeatedWhileItIsInProgressIsDoneOnce() {
        var orchestrator = bootstrapped();
        meta.nextWrites(Fate.HELD);
        var request = create("t", 1, OptionalInt.of(1), LONG);
        var behind = drop("default", LONG);
        orchestrator.tell(request);
        orchestrator.tell(behind);
        orchestrator.tell(again(behind));
        orchestrator.tell(again(request));
        registrar.awaitAssert(() -> {
            assertThat(meta.heldOrLate()).isEqualTo(1);
            return null;
        });
        meta.arriveLate();
        report(orchestrator, awaitTable("t").partition(0), 1, "n1");
        assertThat(List.of(requester.expectMessageClass(Done.class), requester.expectMessageClass(Done.class)))
                .containsExactlyInAnyOrder(new Done(2, 0), new Done(3, 0));
        requester.expectNoMessage(Duration.ofMillis(200));
    }

    @Test
    void aRetryThatAnEarlierOrchestratorMayHaveAppliedHasAnUnknownOutcome() {
        var orchestrator = bootstrapped();
        orchestrator.tell(again(drop("absent", LONG)));
        requester.expectMessageClass(Unknown.class);
        orchestrator.tell(drop("default", LONG));
        requester.expectMessageClass(Done.class);
        orchestrator.tell(again(drop("absent", LONG)));
        assertThat(requester.expectMessageClass(Rejected.class).reason())
                .as("an epoch of this one shuts out all that an earlier one began")
                .isEqualTo(ErrorReason.TABLE_NOT_FOUND);
    }

    // ---- admin commands, removed nodes, and the members of _meta

    @Test
    void anAdminCommandIsWrittenToTheTopologyOrRejectedIfInvalid() {
        var orchestrator = bootstrapped();
        orchestrator.tell(submit(AdminRequests.setNodeWeight(new NodeId("n1"), 7)));
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(2, 0));
        assertThat(current().node(new NodeId("n1")).orElseThrow().weight()).isEqualTo(7);
        orchestrator.tell(submit(AdminRequests.setNodeWeight(new NodeId("n9"), 7)));
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.NODE_NOT_FOUND);
        orchestrator.tell(submit(AdminRequests.preferPrimary("default", 99, new NodeId("n1"))));
        assertThat(requester.expectMessageClass(Rejected.class).reason()).isEqualTo(ErrorReason.PARTITION_NOT_FOUND);
        assertThat(current().epoch()).isEqualTo(new Epoch(2));
    }

    /** Otherwise a replica that is removed and added again to get rid of corrupt data might keep it. */
    @Test
    void aReplicaIsAddedToANodeOnlyAfterItsFormerReplicasDataIsRemoved() {
        var orchestrator = bootstrapped();
        come(orchestrator, "n2");
        nextWelcomeOf(cluster());
        awaitEpoch(2);
        var partition = current().partition("default", 0).orElseThrow().id();
        agents.leftovers.add(partition);
        var toN2 = AdminRequests.moveReplica(
                "default", 0, Optional.empty(), Optional.of(new NodeId("n2")), false, OptionalLong.empty());
        orchestrator.tell(new Change(toN2, requestInfo(500)));
        var late = requester.expectMessageClass(Rejected.class);
        assertThat(late.reason()).isEqualTo(ErrorReason.DEADLINE_EXCEEDED);
        assertThat(late.message()).contains("still removing the data of the replica that it held before");

        orchestrator.tell(submit(toN2));
        requester.expectNoMessage(Duration.ofMillis(200));
        orchestrator.tell(submit(AdminRequests.setNodeWeight(new NodeId("n1"), 7)));
        assertThat(requester.expectMessageClass(Done.class))
                .as("others continue")
                .isEqualTo(new Done(3, 0));
        agents.leftovers.clear();
        assertThat(requester.expectMessageClass(Done.class)).isEqualTo(new Done(4, 0));
        assertThat(current().partition(partition).orElseThrow().isHeldBy(new NodeId("n2")))
                .isTrue();
    }

    @Test
    void aRemovedNodeIsRejected() {
        var orchestrator = bootstrapped();
        come(orchestrator, "n2");
        nextWelcomeOf(cluster());
        awaitEpoch(2);
        health.without(FakeHealth.addressOf("n2"));
        orchestrator.tell(submit(AdminRequests.removeNode(new NodeId("n2"), false)));
        requester.expectMessageClass(Done.class);
        assertThat(current().node(new NodeId("n2"))).isEmpty();
        come(orchestrator, "n2", cluster());
        assertThat(rejection().reason()).isEqualTo(ErrorReason.NODE_REMOVED);
    }

    @Test
    void theOrchestratorUsesTheNewestKnownListOfMetaMembers() {
        var first = bootstrapped();
        KnownCluster stale = cluster();
        KIT.stop(first);
        meta.setDown(true);
        var second = start();
        come(second, "n1", stale);
        var moved = new KnownCluster(
                stale.clusterId(), new Epoch(9), List.of(new KnownCluster.MetaMember(new NodeId("n2"), "i-n2", false)));
        come(second, "n2", moved);
        registrar.fishForMessage(
                Duration.ofMillis(LONG),
                message -> message.equals(new Welcome(moved))
                        ? FishingOutcomes.complete()
                        : FishingOutcomes.continueAndIgnore());
        assertThat(welcome()).as("both are told").isEqualTo(moved);
    }

    // ---- the reconciler

    @Test
    void theReconcilersActionsAreExecutedAndTheirResultsAreReportedBack() {
        var told = new ReplicaCommand.AddLearner(PartitionId.META, new NodeId("n1"), new Term(3), new NodeId("n2"));
        var seen = new CopyOnWriteArrayList<PartitionReport>();
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> {
            seen.addAll(reports.values());
            List<TopologyCommand> writes = topology.epoch().value() > 1
                    ? List.of()
                    : List.of(
                            new TopologyCommand.ByAdmin(AdminRequests.setNodeWeight(new NodeId("n1"), 5), Set.of()),
                            new TopologyCommand.ByAdmin(AdminRequests.setNodeWeight(new NodeId("n9"), 5), Set.of()),
                            new TopologyCommand.ByAdmin(
                                    AdminRequests.setNodeZone(new NodeId("n1"), "cellar"), Set.of()));
            return new Reconciler.Actions(
                    writes,
                    reports.isEmpty() ? List.of(told) : List.of(),
                    Set.of(PartitionId.META),
                    4,
                    List.of(),
                    "",
                    Long.MAX_VALUE);
        };
        agents.reports(metaReport());
        var orchestrator = bootstrapped();
        Topology topology = awaitEpoch(2);
        var node = topology.node(new NodeId("n1")).orElseThrow();
        assertThat(node.weight()).isEqualTo(5);
        assertThat(node.zone()).as("in the same epoch").isEqualTo("cellar");
        registrar.awaitAssert(() -> {
            assertThat(seen).contains(metaReport());
            return null;
        });
        assertThat(agents.performed).containsOnly(told);
        orchestrator.tell(new OrchestratorMessage.AskStatus(requester.getRef()));
        assertThat(requester.expectMessageClass(OrchestratorReply.Status.class).movesPlanned())
                .hasValue(4);
    }

    @Test
    void theStatusReportsTheEpochOfItsPlan() {
        var mayPlan = new CompletableFuture<Void>();
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> {
            int planned = topology.epoch().value() == 1
                    ? 0
                    : mayPlan.thenApply(go -> 3).join();
            return new Reconciler.Actions(List.of(), List.of(), Set.of(), planned, List.of(), "", Long.MAX_VALUE);
        };
        var orchestrator = bootstrapped();
        Consumer<OrchestratorReply.Status> awaitStatus = expected -> requester.awaitAssert(() -> {
            orchestrator.tell(new OrchestratorMessage.AskStatus(requester.getRef()));
            assertThat(requester.receiveMessage()).isEqualTo(expected);
            return null;
        });
        try {
            awaitStatus.accept(new OrchestratorReply.Status(1, OptionalInt.of(0), List.of(), ""));
            orchestrator.tell(new OrchestratorMessage.Change(
                    AdminRequests.setNodeWeight(new NodeId("n1"), 5),
                    new OrchestratorMessage.RequestInfo("weight", false, 60_000, requester.getRef())));
            requester.expectMessageClass(OrchestratorReply.Done.class);
            awaitStatus.accept(new OrchestratorReply.Status(1, OptionalInt.of(0), List.of(), ""));
        } finally {
            mayPlan.complete(null);
        }
        awaitStatus.accept(new OrchestratorReply.Status(2, OptionalInt.of(3), List.of(), ""));
    }

    @Test
    void aNodeThatDidNotReportInTimeGetsALongerTimeout() {
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> new Reconciler.Actions(
                List.of(), List.of(), Set.of(PartitionId.META), 0, List.of(), "", Long.MAX_VALUE);
        var held = agents.hold(new NodeId("n1"));
        bootstrapped();
        registrar.awaitAssert(() -> assertThat(agents.asked).hasSize(1));
        var first = agents.timeouts.get(0);
        requester.expectNoMessage(first);

        held.complete(List.of());

        registrar.awaitAssert(() -> assertThat(agents.asked).hasSizeGreaterThan(1));
        assertThat(agents.timeouts.get(1)).isGreaterThan(first.multipliedBy(3).dividedBy(2));
    }

    @Test
    void aNodeGetsOneRequestAtATimeAndNoneWhenThereIsNothingToWatch() {
        var decisions = new AtomicInteger();
        var watch = new AtomicReference<>(Set.of(PartitionId.META));
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> {
            decisions.incrementAndGet();
            return new Reconciler.Actions(List.of(), List.of(), watch.get(), 0, List.of(), "", Long.MAX_VALUE);
        };
        var held = agents.hold(new NodeId("n1"));
        var orchestrator = bootstrapped();
        registrar.awaitAssert(() -> {
            assertThat(agents.asked).hasSize(1);
            return null;
        });
        orchestrator.tell(new OrchestratorMessage.NodesChanged());
        requester.expectNoMessage(Duration.ofMillis(400));
        assertThat(agents.asked).as("while it has not responded").hasSize(1);
        held.complete(List.of(metaReport()));
        registrar.awaitAssert(() -> {
            assertThat(agents.asked).hasSizeGreaterThan(3);
            return null;
        });
        watch.set(Set.of());
        orchestrator.tell(new OrchestratorMessage.NodesChanged());
        registrar.awaitAssert(() -> {
            int before = decisions.get();
            requester.expectNoMessage(Duration.ofMillis(300));
            assertThat(decisions.get()).isEqualTo(before);
            return null;
        });
    }

    @Test
    void replicaCommandsAreSentWhileAChangeWaitsForMeta() {
        var told = new ReplicaCommand.Transfer(PartitionId.META, new NodeId("n1"), new Term(3), new NodeId("n2"));
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> new Reconciler.Actions(
                List.of(new TopologyCommand.ByAdmin(AdminRequests.pauseBalancing(true), Set.of())),
                topology.moves().balancingPaused() || reports.isEmpty() ? List.of() : List.of(told),
                Set.of(PartitionId.META),
                0,
                List.of(),
                "",
                Long.MAX_VALUE);
        agents.reports(metaReport());
        var orchestrator = start();
        // The first write bootstraps the cluster, the second one is the reconciler's.
        meta.nextWrites(Fate.APPLIED, Fate.HELD);
        come(orchestrator, "n1");
        welcome();
        registrar.awaitAssert(() -> {
            assertThat(meta.heldOrLate()).isEqualTo(1);
            assertThat(agents.performed).contains(told);
            return null;
        });
        meta.arriveLate();
        assertThat(awaitEpoch(2).moves().balancingPaused()).isTrue();
    }

    @Test
    void movesThatArePlannedWhileAnUnrelatedChangeIsWrittenBeginAfterIt() {
        var create = AdminRequests.createTable(
                "other", OptionalInt.of(1), OptionalInt.of(1), TableOptions.getDefaultInstance());
        var repair = PlannedMove.add(
                PartitionId.META, new NodeId("n2"), ReplicaInfo.Role.VOTER, MoveCause.MOVE_CAUSE_REPAIR);
        var plans = new AtomicInteger();
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> {
            var writes = new ArrayList<TopologyCommand>();
            if (topology.epoch().value() == 2 && (plans.get() > 0 || meta.heldOrLate() > 0)) {
                writes.add(new TopologyCommand.BeginMoves(topology, List.of(repair), wall));
                plans.incrementAndGet();
            } else if (topology.epoch().value() == 2) {
                writes.add(new TopologyCommand.ByAdmin(create, nodes));
            }
            return new Reconciler.Actions(writes, List.of(), Set.of(), 0, List.of(), "", now + 10_000_000);
        };
        var orchestrator = start();
        meta.nextWrites(Fate.APPLIED, Fate.APPLIED, Fate.HELD);
        come(orchestrator, "n1");
        welcome();
        awaitEpoch(1);
        come(orchestrator, "n2");
        registrar.awaitAssert(Duration.ofMillis(LONG), () -> assertThat(plans).hasValueGreaterThan(1));

        meta.arriveLate();

        assertThat(awaitEpoch(4).moves().byPartition()).containsOnlyKeys(PartitionId.META);
        assertThat(current().table("other")).isPresent();
    }

    @Test
    void aReconcilerThatFailsIsCalledAgain() {
        var failures = new AtomicInteger();
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> {
            if (failures.incrementAndGet() < 2) {
                throw new IllegalStateException("planted");
            }
            return new Reconciler.Actions(
                    List.of(new TopologyCommand.ByAdmin(AdminRequests.pauseBalancing(true), Set.of())),
                    List.of(),
                    Set.of(),
                    0,
                    List.of(),
                    "",
                    Long.MAX_VALUE);
        };
        bootstrapped();
        assertThat(awaitEpoch(2).moves().balancingPaused()).isTrue();
    }

    @Test
    void aChangeOfRepairAfterCausesADecision() {
        var seen = new AtomicLong();
        reconciling = (topology, nodes, unhealthy, capacity, reports, now, wall) -> {
            seen.set(repairAfterNanos);
            return new Reconciler.Actions(List.of(), List.of(), Set.of(), 0, List.of(), "", Long.MAX_VALUE);
        };
        bootstrapped();
        // The bootstrap itself causes a few decisions.
        for (int change = 0; change < 5; change++) {
            repairAfterNanos = 100 + change;
            registrar.awaitAssert(Duration.ofSeconds(20), () -> assertThat(seen).hasValue(repairAfterNanos));
        }
    }

    @Test
    void metaGrowsFromOneToThreeReplicasOnceThreeNodesHaveJoined() {
        reconciling = new Reconciler(
                new Reconciler.Settings(8, 2, 4, 1L << 50, 1, 1L << 50, 1L << 50, true, SplitSettings.MANUAL))::decide;
        agents.follow(metaReport());
        var orchestrator = bootstrapped();
        orchestrator.tell(drop("default", LONG));
        requester.expectMessageClass(Done.class);
        report(orchestrator, PartitionId.META, 3, "n1");
        come(orchestrator, "n2");
        awaitEpoch(4);
        requester.expectNoMessage(Duration.ofMillis(500));
        assertThat(meta().replicas()).as("two would be worse than one").hasSize(1);
        come(orchestrator, "n3");
        registrar.awaitAssert(Duration.ofSeconds(20), () -> {
            assertThat(meta().voters())
                    .as("with the moves %s after the commands %s", current().moves(), agents.performed)
                    .containsExactlyInAnyOrder(new NodeId("n1"), new NodeId("n2"), new NodeId("n3"));
            assertThat(current().moves().inProgress().stream()
                            .filter(move -> move.partition().equals(PartitionId.META)))
                    .isEmpty();
            return null;
        });
        assertThat(KnownCluster.of(current()).initialVoters()).containsExactly(new NodeId("n1"));
        come(orchestrator, "n2");
        registrar.fishForMessage(
                Duration.ofMillis(LONG),
                message -> message instanceof Welcome welcome
                                && welcome.cluster().meta().size() == 3
                        ? FishingOutcomes.complete()
                        : FishingOutcomes.continueAndIgnore());
    }

    private PartitionInfo meta() {
        return current().partition(PartitionId.META).orElseThrow();
    }

    private static PartitionReport metaReport() {
        return new PartitionReport(
                PartitionId.META,
                new NodeId("n1"),
                new Term(3),
                true,
                false,
                true,
                null,
                new LogIndex(1),
                new LogIndex(1),
                Membership.ofVoters(new NodeId("n1")),
                Map.of(),
                Epoch.ZERO);
    }

    // ---- helpers

    private volatile Topology last = Topology.EMPTY;

    private volatile long repairAfterNanos = 1;

    private ActorRef<OrchestratorMessage> start() {
        var settings = new OrchestratorSettings(
                List.of(),
                expectNodes,
                3,
                16,
                3,
                Duration.ofSeconds(1),
                Duration.ofMillis(300),
                Duration.ofMillis(300),
                maxQueued,
                Duration.ofMillis(50),
                Duration.ofSeconds(3),
                Duration.ofMillis(50),
                () -> repairAfterNanos,
                LoadSupervisor.Timeouts.withMergeTimeout(Duration.ofSeconds(45).toNanos()),
                new Reconciler.Settings(8, 2, 4, 1, 1, 1, 1, true, SplitSettings.MANUAL));
        // The other parts are for the registrar.
        var node = new Orchestrator.Node(
                node("n1"), null, view, health, meta, new IndexSplitVeto(meta), agents, null, null, null);
        return KIT.spawn(Orchestrator.create(settings, node, () -> reconciling, topology -> last = topology));
    }

    private ActorRef<OrchestratorMessage> bootstrapped() {
        var orchestrator = start();
        come(orchestrator, "n1");
        welcome();
        awaitEpoch(1);
        return orchestrator;
    }

    private void come(ActorRef<OrchestratorMessage> orchestrator, String name) {
        come(orchestrator, name, null);
    }

    private void come(ActorRef<OrchestratorMessage> orchestrator, String name, KnownCluster known) {
        if (health.of(new NodeId(name)) != NodeState.UP) {
            health.with(name, NodeState.UP);
        }
        orchestrator.tell(
                new Hello(node(name), FakeHealth.addressOf(name), Optional.ofNullable(known), 0, registrar.getRef()));
    }

    private KnownCluster welcome() {
        return registrar
                .expectMessageClass(Welcome.class, Duration.ofMillis(LONG))
                .cluster();
    }

    /** Expects another welcome to the same cluster. A node may be welcomed more than once. */
    private KnownCluster nextWelcomeOf(KnownCluster cluster) {
        KnownCluster next = welcome();
        assertThat(next.clusterId()).isEqualTo(cluster.clusterId());
        assertThat(next.meta()).isEqualTo(cluster.meta());
        return next;
    }

    private JoinRejected rejection() {
        return next(JoinRejected.class);
    }

    private <T extends RegistrarMessage> T next(Class<T> type) {
        var fished = registrar.fishForMessage(
                Duration.ofMillis(LONG),
                message -> type.isInstance(message) ? FishingOutcomes.complete() : FishingOutcomes.continueAndIgnore());
        return type.cast(fished.get(0));
    }

    private void awaitRejection(Runnable hello) {
        registrar.awaitAssert(Duration.ofMillis(LONG), Duration.ofMillis(100), () -> {
            hello.run();
            var rejected = registrar.expectMessageClass(JoinRejected.class, Duration.ofMillis(100));
            assertThat(rejected.reason()).isEqualTo(ErrorReason.NODE_ID_IN_USE);
            assertThat(rejected.message()).contains("already running at n1:7401");
            return null;
        });
    }

    private Topology awaitEpoch(long epoch) {
        registrar.awaitAssert(Duration.ofMillis(LONG), () -> {
            assertThat(last.epoch().value()).isGreaterThanOrEqualTo(epoch);
            return null;
        });
        return last;
    }

    private TableInfo awaitTable(String name) {
        registrar.awaitAssert(Duration.ofMillis(LONG), () -> {
            assertThat(last.table(name)).isPresent();
            return null;
        });
        return last.table(name).orElseThrow();
    }

    private Topology current() {
        return last;
    }

    private KnownCluster cluster() {
        var members = current().partition(PartitionId.META).orElseThrow().voters().stream()
                .map(id -> new KnownCluster.MetaMember(id, "i-" + id))
                .toList();
        return new KnownCluster(current().clusterId(), members);
    }

    private MetaStore store() {
        return new MetaStore(meta, () -> TimeUnit.SECONDS.toNanos(3));
    }

    private Topology stored() {
        return ((MetaStore.Loaded.Found) store().load().toCompletableFuture().join()).topology();
    }

    private Topology at(long epoch) {
        return ((MetaStore.Loaded.Found)
                        store().loadAt(new Epoch(epoch)).toCompletableFuture().join())
                .topology();
    }

    private Change create(String name, int partitions, OptionalInt replicas, long millis) {
        return new Change(
                AdminRequests.createTable(
                        name, OptionalInt.of(partitions), replicas, TableOptions.getDefaultInstance()),
                requestInfo(millis));
    }

    /**
     * Creates a table. The partitions get n1 as their primary, all in the epoch after the one that creates the table.
     */
    private Done created(
            ActorRef<OrchestratorMessage> orchestrator, String name, int partitions, OptionalInt replicas) {
        orchestrator.tell(create(name, partitions, replicas, LONG));
        var table = awaitTable(name);
        var primary = new Primary(new Term(1), new NodeId("n1"));
        orchestrator.tell(new ReportPrimaries(IntStream.range(0, partitions)
                .mapToObj(partition -> new PrimaryReport(table.partition(partition), primary))
                .toList()));
        registrar.awaitAssert(Duration.ofMillis(LONG), () -> {
            assertThat(current().partitionsOf(name))
                    .allMatch(partition -> partition.primary().isPresent());
            return null;
        });
        return requester.expectMessageClass(Done.class, Duration.ofMillis(LONG));
    }

    private Change drop(String name, long millis) {
        return new Change(AdminRequests.dropTable(name), requestInfo(millis));
    }

    private Change submit(Message command) {
        return new Change(command, requestInfo(LONG));
    }

    private static Change again(Change sent) {
        return new Change(sent.command(), repeated(sent.request()));
    }

    private static OrchestratorMessage.RequestInfo repeated(OrchestratorMessage.RequestInfo request) {
        return new OrchestratorMessage.RequestInfo(request.requestId(), true, LONG, request.replyTo());
    }

    private OrchestratorMessage.RequestInfo requestInfo(long millis) {
        return new OrchestratorMessage.RequestInfo(UUID.randomUUID().toString(), false, millis, requester.getRef());
    }

    private static void report(
            ActorRef<OrchestratorMessage> orchestrator, PartitionId partition, long term, String node) {
        orchestrator.tell(new ReportPrimaries(
                List.of(new PrimaryReport(partition, new Primary(new Term(term), new NodeId(node))))));
    }

    static NodeInfo node(String name) {
        return NodeInfo.unregistered(new NodeId(name), "i-" + name, name, 7400, 7401, 7402, "z", 1);
    }
}
