package io.aitta.api;

import com.google.rpc.ErrorInfo;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.testkit.AittaExtension;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Generated stubs for a real node, on a channel that lasts for one test. */
public final class PlainStubs implements BeforeEachCallback, AfterEachCallback {
    private final AittaExtension aitta;
    private ManagedChannel channel;

    public PlainStubs(AittaExtension aitta) {
        this.aitta = aitta;
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        var node = aitta.endpoint();
        channel = Grpc.newChannelBuilderForAddress(node.host(), node.port(), InsecureChannelCredentials.create())
                .build();
    }

    @Override
    public void afterEach(ExtensionContext context) throws InterruptedException {
        channel.shutdownNow().awaitTermination(20, TimeUnit.SECONDS);
    }

    public KvGrpc.KvBlockingStub kv() {
        return KvGrpc.newBlockingStub(channel).withDeadlineAfter(60, TimeUnit.SECONDS);
    }

    public KvGrpc.KvFutureStub futures() {
        return KvGrpc.newFutureStub(channel).withDeadlineAfter(60, TimeUnit.SECONDS);
    }

    /** The reason with which a call is rejected; empty if it succeeds. */
    public static String reasonOf(Runnable call) {
        try {
            call.run();
            return "";
        } catch (StatusRuntimeException rejected) {
            return OpenServer.detail(rejected, ErrorInfo.class).getReason();
        }
    }
}
