package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorMessage.ReportPrimaries;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Primary;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.FishingOutcomes;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class PrimaryReporterTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final TableInfo TABLE = new TableInfo("t", new Epoch(1), 2, 1);

    private final TopologyView view = new TopologyView(Topology.EMPTY, "");
    private final TestProbe<OrchestratorMessage> orchestrator = KIT.createTestProbe();
    private final PrimaryReport first = new PrimaryReport(TABLE.partition(0), primary(3, "n1"));

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void anElectionIsReportedUntilTheTopologyShowsIt() {
        view.offer(topology(1, 0));
        var reporter = KIT.spawn(PrimaryReporter.create(view, orchestrator.getRef()));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(0), primary(3, "n1")));
        assertThat(next()).containsExactly(first);
        assertThat(next()).containsExactly(first);
        view.offer(topology(2, 3));
        var second = new PrimaryReport(TABLE.partition(1), primary(1, "n1"));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(1), primary(1, "n1")));
        // The first election may have been reported again before the topology showed it.
        orchestrator.fishForMessage(
                Duration.ofSeconds(20),
                message -> message.equals(new ReportPrimaries(List.of(first)))
                        ? FishingOutcomes.continueAndIgnore()
                        : message.equals(new ReportPrimaries(List.of(second)))
                                ? FishingOutcomes.complete()
                                : FishingOutcomes.fail("unexpected: " + message));
        assertThat(next()).containsExactly(second);
    }

    @Test
    void simultaneousElectionsAreBatchedAndTheNewestTermWins() {
        view.offer(topology(1, 0));
        var allAreSent = new CountDownLatch(1);
        ActorRef<PrimaryReporter.Message> reporter = KIT.spawn(Behaviors.setup(context -> {
            allAreSent.await();
            return PrimaryReporter.create(view, orchestrator.getRef());
        }));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(0), primary(3, "n1")));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(0), primary(2, "n1")));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(1), primary(1, "n1")));
        allAreSent.countDown();
        assertThat(next()).containsExactlyInAnyOrder(first, new PrimaryReport(TABLE.partition(1), primary(1, "n1")));
    }

    @Test
    void aKnownOrIrrelevantElectionIsNotReported() {
        view.offer(topology(2, 3));
        var reporter = KIT.spawn(PrimaryReporter.create(view, orchestrator.getRef()));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(0), primary(3, "n1")));
        reporter.tell(new PrimaryReporter.Elected(new PartitionId("dropped", 1, 0), primary(3, "n1")));
        reporter.tell(new PrimaryReporter.Elected(TABLE.partition(1), primary(3, "elsewhere")));
        orchestrator.expectNoMessage(Duration.ofMillis(200));
    }

    @Test
    void theMetaPartitionIsReportedBeforeAnyTopologyIsKnown() {
        var reporter = KIT.spawn(PrimaryReporter.create(view, orchestrator.getRef()));
        reporter.tell(new PrimaryReporter.Elected(PartitionId.META, primary(1, "n1")));
        assertThat(next()).containsExactly(new PrimaryReport(PartitionId.META, primary(1, "n1")));
    }

    private List<PrimaryReport> next() {
        return orchestrator.expectMessageClass(ReportPrimaries.class).reports();
    }

    private static Topology topology(long epoch, long term) {
        var bootstrapped = TABLE.newPartition(0, List.of(new NodeId("n1")));
        return new Topology(
                new Epoch(epoch),
                "c",
                List.of(OrchestratorTest.node("n1")),
                Map.of(
                        TABLE,
                        List.of(
                                term == 0 ? bootstrapped : bootstrapped.withPrimary(primary(term, "n1")),
                                TABLE.newPartition(1, List.of(new NodeId("n1"))))));
    }

    private static Primary primary(long term, String node) {
        return new Primary(new Term(term), new NodeId(node));
    }
}
