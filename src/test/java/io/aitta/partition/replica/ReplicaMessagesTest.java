package io.aitta.partition.replica;

import static io.aitta.partition.replica.FakeStore.gets;
import static io.aitta.partition.replica.FakeStore.got;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.dataformat.cbor.databind.CBORMapper;
import com.google.protobuf.Message;
import com.typesafe.config.ConfigFactory;
import io.aitta.node.metrics.WriteStages;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.v1.ErrorReason;
import java.io.IOException;
import java.util.Arrays;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.serialization.SerializationExtension;
import org.apache.pekko.serialization.Serializers;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class ReplicaMessagesTest {
    private static final ActorTestKit KIT = ActorTestKit.create(
            "messages",
            ConfigFactory.parseString(
                            """
                            pekko.actor.provider = local
                            pekko.loggers = ["org.apache.pekko.event.slf4j.Slf4jLogger"]
                            """)
                    .withFallback(ConfigFactory.load()));
    private static final byte[] A = {1, 2, 3};
    private static final byte[] B = {};

    private final ActorRef<Replica.Response> requester =
            KIT.<Replica.Response>createTestProbe().getRef();

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void requestsSurviveSerialization() {
        survives(Requests.write(Long.MAX_VALUE, 7, true, 5_000, requester, 3, List.of(A, B)));
        survives(Requests.write(1, 0, false, 0, requester, 0, List.of(A)));
        survives(Requests.read(ReadLevel.STRONG, 5_000, requester, 9, 1, gets("a", "")));
        survives(Requests.read(ReadLevel.EVENTUAL, -1, requester, 9, 1, List.of()));
        survives(Requests.read(new ReadLevel.Session(17), 5_000, requester, 9, 0, gets("a")));
        survives(Requests.read(new ReadLevel.Eventual(250), 5_000, requester, 9, 0, gets("a")));
    }

    @Test
    void responsesSurviveSerialization() {
        survives(new Replica.Written(
                9, List.of(new Replica.Outcomes(5, 2, List.of(A, B))), new WriteStages(1, 20, 300, 4)));
        survives(new Replica.Written(
                12, List.of(new Replica.Outcomes(1, 0, List.of(A)), new Replica.Outcomes(2, 5, List.of(B, A)))));
        survives(new Replica.Settled(new WriteReply.Ordered(12), List.of(new Replica.Range(1, 2, 3))));
        survives(new Replica.ReadValues(4, 12, true, List.of(got("a", 5), GetOutcome.getDefaultInstance())));
        survives(new Replica.ReadTooLarge(4, 500_000));
        survives(new Replica.Settled(new Rejection(ErrorReason.TOO_STALE, "why"), List.of(new Replica.Range(4, 0, 1))));
        survives(new Replica.Settled(new WriteReply.Unknown("why"), List.of(new Replica.Range(1, 0, 2))));
    }

    @Test
    void theEncodingOfAResponseIsStable() {
        var bytes = bytesOf(new Replica.Written(300, List.of(new Replica.Outcomes(5, 2, List.of(A, B)))));
        assertThat(HexFormat.of().formatHex(bytes))
                .isEqualTo("bf65696e64657819012c686f7574636f6d6573819f0502824301020340ff66737461676573f6ff");
    }

    @Test
    void aMessageThatIsCutOffIsRejected() {
        var message = new Replica.Settled(new WriteReply.Ordered(12), List.of(new Replica.Range(1, 2, 3)));
        var bytes = bytesOf(message);
        assertThatThrownBy(() -> read(Arrays.copyOf(bytes, bytes.length - 2), message))
                .isInstanceOf(JsonProcessingException.class);
    }

    /** The clocks of two nodes may differ by years. */
    @Test
    void aDeadlineIsSentAsTheTimeThatIsLeft() throws IOException {
        long before = System.nanoTime();
        long hour = TimeUnit.HOURS.toNanos(1);
        var write = new Replica.Write(1, 0, false, before, before + hour, requester, 0, List.of(A));
        var sent = new CBORMapper().readTree(bytesOf(write));
        long passed = System.nanoTime() - before;
        assertThat(sent.get("deadlineNanos").asLong()).isBetween(hour - passed, hour);
        assertThat(sent.get("sinceNanos").asLong()).isBetween(-passed, 0L);
    }

    @Test
    void theOverheadOfACallInAResponseIsWithinItsEstimate() {
        var call = new Replica.Outcomes(Long.MAX_VALUE, Integer.MAX_VALUE, List.of(B));
        int without = bytesOf(new Replica.Written(1, List.of())).length;
        assertThat(bytesOf(new Replica.Written(1, Collections.nCopies(100, call))))
                .hasSizeLessThan(without + 100 * InFlightWrites.CALL_OVERHEAD);
    }

    private static byte[] bytesOf(Object message) {
        return SerializationExtension.get(KIT.system()).serialize(message).get();
    }

    private static Object read(byte[] bytes, Object like) {
        var serialization = SerializationExtension.get(KIT.system());
        var serializer = serialization.findSerializerFor(like);
        return serialization
                .deserialize(bytes, serializer.identifier(), Serializers.manifestFor(serializer, like))
                .get();
    }

    private static boolean areAboutEqual(Object oneNanos, Object otherNanos) {
        return Math.abs((long) oneNanos - (long) otherNanos) < 1_000_000_000;
    }

    private void survives(Object message) {
        var snapshot = read(bytesOf(message), message);
        assertThat(snapshot)
                .usingRecursiveComparison()
                .withEqualsForFields(ReplicaMessagesTest::areAboutEqual, "sinceNanos", "deadlineNanos")
                .withEqualsForType(Message::equals, GetOperation.class)
                .withEqualsForType(Message::equals, GetOutcome.class)
                .isEqualTo(message);
    }
}
