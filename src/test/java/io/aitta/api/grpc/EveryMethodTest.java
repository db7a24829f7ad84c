package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthProto;
import io.grpc.stub.ClientCalls;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * No method of the gRPC port is a stub. An empty request is well-formed, so it reaches the method, which must respond with
 * some content or say what the request lacks. A stub would respond with an empty message, INTERNAL or UNIMPLEMENTED.
 */
@Tag("slow")
class EveryMethodTest extends SingleNodeFixture {
    private static ManagedChannel channel;

    @BeforeAll
    static void connect() {
        channel = ManagedChannelBuilder.forTarget(endpoints()).usePlaintext().build();
    }

    @AfterAll
    static void disconnect() {
        channel.shutdownNow();
    }

    @Test
    void everyMethodAcceptsAnEmptyRequestOrNamesTheMissingInput() {
        assertThat(methods()).isNotEmpty().allSatisfy(EveryMethodTest::assertImplemented);
    }

    private static void assertImplemented(String method) {
        // On the wire, a unary response is a stream of one message.
        var call = channel.newCall(
                WireTest.bytes(method).toBuilder()
                        .setType(MethodType.SERVER_STREAMING)
                        .build(),
                CallOptions.DEFAULT.withDeadlineAfter(20, TimeUnit.SECONDS));
        try {
            var responses = ClientCalls.blockingServerStreamingCall(call, new byte[0]);
            assertThat(responses.next()).as(method).isNotEmpty();
        } catch (StatusRuntimeException rejected) {
            assertThat(rejected.getStatus().getCode())
                    .as("%s: %s", method, rejected.getMessage())
                    .isIn(Code.INVALID_ARGUMENT, Code.NOT_FOUND);
        } finally {
            call.cancel("the first response is enough", null);
        }
    }

    /** All but Kv.Pipeline, which has no method of its own; see {@link PipelineTest}. */
    private static List<String> methods() {
        return Stream.of(
                        KvProto.getDescriptor(),
                        AdminProto.getDescriptor(),
                        BackupProto.getDescriptor(),
                        LoadProto.getDescriptor(),
                        HealthProto.getDescriptor())
                .flatMap(file -> file.getServices().stream())
                .flatMap(service -> service.getMethods().stream())
                .filter(method -> !method.isClientStreaming())
                .map(method -> method.getService().getFullName() + "/" + method.getName())
                .toList();
    }
}
