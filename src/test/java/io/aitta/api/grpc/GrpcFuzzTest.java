package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import com.google.rpc.ErrorInfo;
import io.aitta.api.OpenServer;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.KvProto;
import io.grpc.CallOptions;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthProto;
import io.grpc.stub.ClientCalls;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.BeforeContainer;
import net.jqwik.api.statistics.Statistics;

/**
 * Sends random and corrupt messages to every unary method whose request has fields. Each gets a response, or an error
 * with a reason that blames the client. After an error, nothing has changed. The methods come from the service
 * descriptors, so none can be forgotten.
 */
@Tag("slow")
class GrpcFuzzTest {
    private static final List<String> OVER_MANY_PARTITIONS = List.of("DeleteRange", "Flush");

    private static OpenServer open;

    @BeforeContainer
    static void open() {
        open = new OpenServer();
        open.partitions.declineSnapshots();
    }

    @AfterContainer
    static void close() throws Exception {
        open.close();
    }

    @Property(tries = 1_000, shrinking = ShrinkingMode.OFF, seed = "1")
    void anyMessageGetsAResponseAndARejectedOneChangesNothing(
            @ForAll("methods") MethodDescriptor method, @ForAll long seed) {
        expectResponse(
                method,
                RandomMessages.of(method.getInputType(), new Random(seed)).toByteArray());
    }

    @Property(tries = 1_000, shrinking = ShrinkingMode.OFF, seed = "1")
    void anyMutationOfAMessageGetsAResponseAndARejectedOneChangesNothing(
            @ForAll("methods") MethodDescriptor method, @ForAll long seed) {
        var random = new Random(seed);
        byte[] bytes = RandomMessages.of(method.getInputType(), random).toByteArray();
        for (int i = random.nextInt(2); i >= 0; i--) {
            bytes = RandomMessages.mutated(bytes, random);
        }
        expectResponse(method, bytes);
    }

    @Provide
    Arbitrary<MethodDescriptor> methods() {
        return Arbitraries.of(
                Stream.of(KvProto.getDescriptor(), AdminProto.getDescriptor(), HealthProto.getDescriptor())
                        .flatMap(file -> file.getServices().stream())
                        .map(ServiceDescriptor::getMethods)
                        .flatMap(List::stream)
                        .filter(method -> !method.isClientStreaming() && !method.isServerStreaming())
                        // There is nothing to vary in a request without fields, and WireTest sends garbage to each.
                        // One of them, CheckCluster, pauses for 700 ms to confirm its findings.
                        .filter(method -> !method.getInputType().getFields().isEmpty())
                        .toList());
    }

    private static void expectResponse(MethodDescriptor method, byte[] request) {
        var before = open.partitions.contents();
        String response = "response";
        // No primary ever changes here, so a valid transfer responds only shortly before its deadline.
        int seconds = method.getName().equals("TransferPrimary") ? 3 : 20;
        try {
            ClientCalls.blockingUnaryCall(
                    open.channel,
                    WireTest.bytes(method.getService().getFullName() + "/" + method.getName()),
                    CallOptions.DEFAULT.withDeadlineAfter(seconds, TimeUnit.SECONDS),
                    request);
        } catch (StatusRuntimeException rejected) {
            response = "rejection";
            String reason = OpenServer.detail(rejected, ErrorInfo.class).getReason();
            if (reason.equals("OUTCOME_UNKNOWN") && OVER_MANY_PARTITIONS.contains(method.getName())) {
                // DeleteRange and Flush are atomic only within a partition. This error says how many partitions are
                // done, and why one of the others failed.
                return;
            }
            assertThat(rejected.getStatus().getCode())
                    .as("%s: %s", method.getFullName(), rejected.getMessage())
                    .isNotIn(Code.INTERNAL, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.UNAVAILABLE, Code.CANCELLED);
            assertThat(reason)
                    .as("%s lets through what replicas cannot read", method.getFullName())
                    .isNotEqualTo("MALFORMED_OPERATION");
            assertThat(open.partitions.contents())
                    .as("%s rejected, %s, and did it nevertheless", method.getFullName(), rejected.getMessage())
                    .isEqualTo(before);
        }
        // The test would prove little if all messages were rejected at once.
        Statistics.label("responses").collect(response).coverage(share -> {
            share.check("response").percentage(percent -> percent > 1);
            share.check("rejection").percentage(percent -> percent > 1);
        });
    }
}
