package io.aitta.orchestrator;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_DRAIN;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TurnState;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.balancer.SpaceShortage;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.SeedElection;
import io.aitta.topology.rules.AdminRequests;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.SerializationTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class MessageSerializationTest {
    private static final ActorTestKit KIT = ActorTestKit.create(ConfigFactory.parseString(
                    "pekko.actor.provider = local\n"
                            + "pekko.actor.allow-java-serialization = off\n"
                            + "pekko.actor.serialization-bindings { \"io.aitta.platform.config.CborMessage\" = jackson-cbor }")
            .withFallback(ConfigFactory.load()));

    private final SerializationTestKit serialization = KIT.serializationTestKit();

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void messagesToTheOrchestratorRoundTrip() {
        var registrar = KIT.<RegistrarMessage>createTestProbe().getRef();
        var requester = new OrchestratorMessage.RequestInfo(
                "r", true, 100, KIT.<OrchestratorReply>createTestProbe().getRef());
        var node = OrchestratorTest.node("n1");
        survives(new OrchestratorMessage.Hello(node, "a", Optional.of(cluster()), 7, registrar));
        survives(new OrchestratorMessage.Hello(node, "a", Optional.empty(), 0, registrar));
        survives(new OrchestratorMessage.Change(
                AdminRequests.createTable("t", OptionalInt.of(4), OptionalInt.of(3), TableOptions.getDefaultInstance()),
                requester));
        survives(new OrchestratorMessage.Change(
                AdminRequests.alterTable(
                        "t",
                        TableOptions.newBuilder()
                                .setDefaultTimeToLiveMillis(5)
                                .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_SESSION)
                                .build()),
                requester));
        survives(new OrchestratorMessage.Change(
                AdminRequests.createTable(
                        "t", OptionalInt.empty(), OptionalInt.empty(), TableOptions.getDefaultInstance()),
                requester));
        survives(new OrchestratorMessage.Change(AdminRequests.dropTable("t"), requester));
        survives(new OrchestratorMessage.ReportPrimaries(
                List.of(new PrimaryReport(new PartitionId("t", 1, 2), new Primary(new Term(3), new NodeId("n1"))))));
        survives(new OrchestratorMessage.Change(AdminRequests.splitTable("t", OptionalInt.of(8)), requester));
        survives(new OrchestratorMessage.Stop());
    }

    @Test
    void aGreetingRoundTrips() {
        var announcement = new SeedElection.Announcement(new NodeId("n1"), "a:1", "c", "a:1", 2, "a:1", 5, 4);
        survives(new ClusterJoiner.Greeting(announcement, true, 7404, 1, 2, true, List.of("former"), true));
        survives(new Inviter.Invitation(new NodeId("n1"), new NodeId("n2"), "b:1", "c", true));
    }

    @Test
    void theMessagesOfAFailoverRoundTrip() {
        var topology = ByteString.copyFromUtf8("topology");
        var turns = TurnState.newBuilder().setLocked(true).build();
        var end = new ReplicaEnd(SlotRange.ALL, new Term(3), 7, 9, Membership.ofVoters(new NodeId("n1")), turns);
        var held = new FailoverAgent.Held(new PartitionId("t", 1, 2), end);
        survives(new FailoverAgent.GetHoldings(
                5, 1_000, KIT.<FailoverAgent.Holdings>createTestProbe().getRef()));
        survives(new FailoverAgent.Holdings(
                true, List.of(held), topology, "c", false, new FailoverAgent.Directory("", "")));
        survives(new FailoverAgent.Holdings(
                false, List.of(), topology, "", true, new FailoverAgent.Directory("i", "c")));
        survives(new FailoverAgent.Adopt(
                topology, KIT.<FailoverAgent.Adopted>createTestProbe().getRef()));
        survives(new FailoverAgent.Adopted("c"));
        survives(new ClusterJoiner.Successor(topology));
    }

    @Test
    void messagesFromTheOrchestratorRoundTrip() {
        survives(new TopologyGossip.Flush());
        survives(new OrchestratorReply.Done(4, 2));
        survives(new OrchestratorReply.Rejected(ErrorReason.STALE_EPOCH, "sentence"));
        survives(new OrchestratorReply.Unknown("sentence"));
        var shortage = new SpaceShortage(MOVE_CAUSE_DRAIN, new NodeId("n1"), 2, 100);
        survives(new OrchestratorReply.Status(7, OptionalInt.of(1), List.of(shortage), ""));
        survives(new RegistrarMessage.Welcome(cluster()));
        survives(new RegistrarMessage.MustWait("sentence"));
        survives(new RegistrarMessage.JoinRejected(ErrorReason.NODE_REMOVED, "sentence"));
    }

    private void survives(Object message) {
        serialization.verifySerialization(message, true);
    }

    private static KnownCluster cluster() {
        return new KnownCluster("c", List.of(new KnownCluster.MetaMember(new NodeId("n1"), "i1")));
    }
}
