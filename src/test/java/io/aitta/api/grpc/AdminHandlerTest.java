package io.aitta.api.grpc;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.aitta.api.OpenServer;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AdminHandlerFactory;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.WatchTopologyRequest;
import io.grpc.CallOptions;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Admin is served by Pekko gRPC's generated handler, and clients cannot tell that from our own dispatch. */
class AdminHandlerTest {
    private final OpenServer open = new OpenServer();
    private final AdminGrpc.AdminBlockingStub admin =
            AdminGrpc.newBlockingStub(open.channel).withDeadlineAfter(60, TimeUnit.SECONDS);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void theGeneratedHandlerCallsTheService() {
        admin.dropTable(DropTableRequest.newBuilder().setName("users").build());
        assertThat(open.admin.lastStack)
                .extracting(StackTraceElement::getClassName)
                .contains(AdminHandlerFactory.class.getName());
    }

    @Test
    void aResponseIsNotCompressedAlthoughTheClientAcceptsGzip() {
        var headers = new AtomicReference<Metadata>();
        admin.withInterceptors(MetadataUtils.newCaptureMetadataInterceptor(headers, new AtomicReference<>()))
                .listTables(ListTablesRequest.getDefaultInstance());
        assertThat(headers.get().get(Metadata.Key.of("grpc-encoding", Metadata.ASCII_STRING_MARSHALLER)))
                .isEqualTo("identity");
    }

    @Test
    void aMalformedRequestGetsTheSameErrorAsFromOurOwnDispatch() {
        byte[] unknownWireType = {0x0F};
        var own = failure("aitta.v1.Kv/Get", unknownWireType);
        var generated = failure("aitta.v1.Admin/DropTable", unknownWireType);
        assertThat(generated).hasMessage(own.getMessage());
        assertThat(generated.getTrailers().keys()).isEqualTo(own.getTrailers().keys());
        assertThat(OpenServer.detail(generated, ErrorInfo.class).getMetadataMap())
                .containsOnlyKeys("request_id");
    }

    @Test
    void aRequestIsChargedForItsDecodedSizeBeforeTheHandlerDecodesIt() {
        // Unknown fields of two bytes each, whose estimated heap is several times the budget. The end is malformed, so
        // a
        // request that was decoded first would be rejected without a charge.
        byte[] request = ByteString.copyFromUtf8("z\0".repeat(500_000) + "\17").toByteArray();
        failure("aitta.v1.Admin/DropTable", request);
        assertThat(open.admission.memory().evictions()).isEqualTo(1);
    }

    @Test
    void clientsGetTheTopologyWhileTheCommonPoolIsBlocked() {
        var released = new CountDownLatch(1);
        try {
            for (int i = 0; i < 200; i++) {
                ForkJoinPool.commonPool().execute(() -> Uninterruptibles.awaitUninterruptibly(released));
            }
            var topology = admin.getTopology(GetTopologyRequest.getDefaultInstance());
            assertThat(admin.watchTopology(WatchTopologyRequest.getDefaultInstance())
                            .next())
                    .isEqualTo(topology);
        } finally {
            released.countDown();
        }
    }

    private StatusRuntimeException failure(String method, byte[] request) {
        return rejected(() -> ClientCalls.blockingUnaryCall(
                        open.channel, WireTest.bytes(method), CallOptions.DEFAULT, request))
                .failure();
    }
}
