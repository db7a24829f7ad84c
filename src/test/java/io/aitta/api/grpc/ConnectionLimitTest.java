package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.KvGrpc;
import io.grpc.ManagedChannel;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ConnectionLimitTest {
    @Test
    void aClientAboveTheLimitIsRejectedAndAdmittedWhenAnotherHasLeft() throws Exception {
        var settings =
                new GrpcSettings(0, 2, Duration.ofSeconds(5), Duration.ofSeconds(30), Duration.ofMinutes(2), 2 << 20);
        try (var open = new OpenServer(settings, OpenServer.LIMITS)) {
            var second = open.newChannel();
            var third = open.newChannel();
            try {
                ask(open.channel);
                ask(second);
                var rejected = catchThrowableOfType(StatusRuntimeException.class, () -> ask(third));
                assertThat(rejected.getStatus().getCode()).isEqualTo(Code.UNAVAILABLE);
                assertThat(rejected).hasMessageContaining("this node has reached its limit of 2 connections");
                ask(second);
                second.shutdownNow().awaitTermination(10, TimeUnit.SECONDS);
                Eventually.holds(() -> {
                    third.resetConnectBackoff();
                    assertThatCode(() -> ask(third)).doesNotThrowAnyException();
                });
            } finally {
                second.shutdownNow();
                third.shutdownNow();
            }
        }
    }

    @Test
    void connectionsWithoutARequestMakeWayForAClient() throws Exception {
        var settings =
                new GrpcSettings(0, 2, Duration.ofSeconds(5), Duration.ofSeconds(30), Duration.ofMinutes(2), 2 << 20);
        try (var open = new OpenServer(settings, OpenServer.LIMITS);
                var first = new RawHttp2(
                        new Socket("127.0.0.1", open.server.address().getPort()));
                var second = new RawHttp2(
                        new Socket("127.0.0.1", open.server.address().getPort()))) {
            first.start();
            second.start();
            assertThatCode(() -> ask(open.channel)).doesNotThrowAnyException();
        }
    }

    /** Not a health check, which would not authenticate the connection. */
    private static void ask(ManagedChannel channel) {
        KvGrpc.newBlockingStub(channel)
                .withDeadlineAfter(10, TimeUnit.SECONDS)
                .getTime(GetTimeRequest.getDefaultInstance());
    }
}
