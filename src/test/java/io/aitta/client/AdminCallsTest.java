package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.Message;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every method of the Admin service has the retries and the errors of the client. */
@Timeout(30)
@Tag("slow")
class AdminCallsTest extends SingleNodeFixture {
    /** Admin commands that are not safe to repeat: a second execution would do something else or be rejected. */
    private static final Set<String> ONCE = Set.of(
            "ResumeLocks",
            "CreateTable",
            "AlterTable",
            "DropTable",
            "RemoveNode",
            "EndSnapshot",
            "Migrate",
            "AddReplica",
            "RemoveReplica",
            "TransferPrimary",
            "RecoverPartition");

    /** These calls wait for all nodes, so they need their whole deadline for one attempt. */
    private static final Set<String> LONG = Set.of("BeginMaintenance", "GetDiskUsage", "SetSetting", "ResetSetting");

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();

    @AfterEach
    void close() {
        client.close();
    }

    static Stream<MethodDescriptor<?, ?>> methods() {
        return AdminGrpc.getServiceDescriptor().getMethods().stream()
                .filter(method ->
                        method.getType() == MethodType.UNARY && !method.equals(AdminGrpc.getGetTopologyMethod()));
    }

    /**
     * Calls a method with an empty request, which the proxy accepts in place of the node. Returns the failure, or null
     * if it succeeded.
     */
    private <Q, R> Throwable call(MethodDescriptor<Q, R> method) {
        Q request = ((PrototypeMarshaller<Q>) method.getRequestMarshaller()).getMessagePrototype();
        R response = ((PrototypeMarshaller<R>) method.getResponseMarshaller()).getMessagePrototype();
        proxy.stub(((Message) request).getClass(), (Message) response);
        return catchThrowable(
                () -> ClientCalls.blockingUnaryCall(client.admin().getChannel(), method, CallOptions.DEFAULT, request));
    }

    @ParameterizedTest
    @MethodSource("methods")
    void aRequestWhoseResponseWasLostIsRetriedIfThatIsSafe(MethodDescriptor<?, ?> method) {
        proxy.loseNextResponse();
        Throwable failure = call(method);
        if (ONCE.contains(method.getBareMethodName()) || LONG.contains(method.getBareMethodName())) {
            assertThat(failure).isInstanceOf(OutcomeUnknown.class);
            assertThat(proxy.received()).hasSize(1);
        } else {
            assertThat(failure).isNull();
            assertThat(proxy.received()).hasSize(2);
        }
    }

    @ParameterizedTest
    @MethodSource("methods")
    void aRequestThatWasNotBegunIsAlwaysSentAgain(MethodDescriptor<?, ?> method) {
        proxy.rejectNext(Status.Code.UNAVAILABLE, "NO_ORCHESTRATOR", "it is just moving");
        assertThat(call(method)).isNull();
        assertThat(proxy.received()).hasSize(2);
    }

    @Test
    void aDryRunChangesNothingAndIsSentAgain() {
        proxy.stub(RemoveNodeRequest.class, RemoveNodeResponse.getDefaultInstance());
        proxy.loseNextResponse();
        client.admin()
                .removeNode(RemoveNodeRequest.newBuilder()
                        .setNode("n1")
                        .setDryRun(true)
                        .build());
        assertThat(proxy.received()).hasSize(2);
    }

    @Test
    void aRejectionAfterALostResponseMayMeanThatTheCommandWasExecuted() {
        proxy.stub(CancelMigrationRequest.class, ChangeResponse.getDefaultInstance());
        proxy.loseNextResponse();
        proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "MOVE_NOT_CANCELLABLE", "it is over");
        var request = CancelMigrationRequest.newBuilder().setId(3).build();
        assertThatThrownBy(() -> client.admin().cancelMigration(request)).isInstanceOf(OutcomeUnknown.class);
    }

    @Test
    void aRejectionHasItsReason() {
        var request = GetTopologyRequest.newBuilder().setEpoch(epoch() + 99).build();
        assertThatThrownBy(() -> client.admin().getTopology(request))
                .isInstanceOfSatisfying(
                        Rejected.class,
                        rejected -> assertThat(rejected.reason()).isEqualTo(ErrorReason.EPOCH_NOT_FOUND));
    }

    @Test
    void theDeadlineOfAStubApplies() {
        proxy.kill(0);
        var hasty = client.admin().withDeadlineAfter(200, TimeUnit.MILLISECONDS);
        assertThatThrownBy(() -> hasty.listNodes(ListNodesRequest.getDefaultInstance()))
                .isInstanceOf(Unavailable.class);
    }
}
