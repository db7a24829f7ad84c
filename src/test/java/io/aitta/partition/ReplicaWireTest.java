package io.aitta.partition;

import static io.aitta.partition.FakeStore.gets;
import static io.aitta.partition.FakeStore.got;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.Message;
import com.typesafe.config.ConfigFactory;
import io.aitta.journal.JournalFormatException;
import io.aitta.metrics.Stages;
import io.aitta.partition.PartitionAccess.ReadLevel;
import io.aitta.partition.PartitionAccess.Reason;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import java.util.HexFormat;
import java.util.List;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class ReplicaWireTest {
    private static final ActorTestKit KIT =
            ActorTestKit.create(ConfigFactory.parseString("pekko.actor.allow-java-serialization = off")
                    .withFallback(ConfigFactory.defaultApplication().withOnlyPath("nothing"))
                    .withFallback(ConfigFactory.defaultReference()));
    private static final byte[] A = {1, 2, 3};
    private static final byte[] B = {};

    private final ReplicaWire wire = new ReplicaWire((ExtendedActorSystem) Adapter.toClassic(KIT.system()));
    private final ActorRef<Replica.Answer> asker =
            KIT.<Replica.Answer>createTestProbe().getRef();

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void whatIsAskedOfAReplicaSurvivesTheWay() {
        survives(Requests.write(Long.MAX_VALUE, 7, true, 5_000, asker, 3, List.of(A, B)));
        survives(Requests.write(1, 0, false, 0, asker, 0, List.of(A)));
        survives(Requests.read(ReadLevel.STRONG, 5_000, asker, 9, 1, gets("a", "")));
        survives(Requests.read(ReadLevel.EVENTUAL, -1, asker, 9, 1, List.of()));
        survives(Requests.read(new ReadLevel.Session(17), 5_000, asker, 9, 0, gets("a")));
        survives(Requests.read(new ReadLevel.Eventual(250), 5_000, asker, 9, 0, gets("a")));
    }

    @Test
    void whatAReplicaAnswersSurvivesTheWay() {
        survives(new Replica.Written(9, List.of(new Replica.Outcomes(5, 2, List.of(A, B))), new Stages(1, 20, 300, 4)));
        survives(new Replica.Written(
                12, List.of(new Replica.Outcomes(1, 0, List.of(A)), new Replica.Outcomes(2, 5, List.of(B, A)))));
        survives(new Replica.Ordered(12, List.of(new Replica.Range(1, 2, 3))));
        survives(new Replica.ReadValues(4, 12, true, List.of(got("a", 5), GetOutcome.getDefaultInstance())));
        survives(new Replica.Refused(Reason.TOO_STALE, "why", List.of(new Replica.Range(4, 0, 1))));
        survives(new Replica.OutcomesUnknown("why", List.of(new Replica.Range(1, 0, 2))));
    }

    @Test
    void theBytesOfAnAnswerStayWhatTheyAre() {
        var bytes = wire.toBinary(new Replica.Written(300, List.of(new Replica.Outcomes(5, 2, List.of(A, B)))));
        assertThat(HexFormat.of().formatHex(bytes)).isEqualTo("ac020105020203010203" + "00");
    }

    @Test
    void whatIsNoMessageIsRefusedByName() {
        assertThatThrownBy(() -> wire.fromBinary(new byte[] {1}, "x9")).isInstanceOf(JournalFormatException.class);
        assertThatThrownBy(() -> wire.fromBinary(new byte[] {1}, "d3")).isInstanceOf(JournalFormatException.class);
        assertThatThrownBy(() -> wire.fromBinary(new byte[] {1, 0, 0}, "o1"))
                .isInstanceOf(JournalFormatException.class)
                .hasMessageContaining("left over");
    }

    private static boolean areAboutEqual(Object oneNanos, Object otherNanos) {
        return Math.abs((long) oneNanos - (long) otherNanos) < 1_000_000_000;
    }

    private void survives(Object message) {
        var copy = wire.fromBinary(wire.toBinary(message), wire.manifest(message));
        assertThat(copy)
                .usingRecursiveComparison()
                .withEqualsForFields(ReplicaWireTest::areAboutEqual, "sinceNanos", "deadlineNanos")
                .withEqualsForType(Message::equals, GetOperation.class)
                .withEqualsForType(Message::equals, GetOutcome.class)
                .isEqualTo(message);
    }
}
