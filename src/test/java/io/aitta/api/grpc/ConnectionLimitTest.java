package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.config.GrpcSettings;
import io.grpc.ManagedChannel;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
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
                assertThat(ask(open.channel)).isEqualTo(ServingStatus.SERVING);
                assertThat(ask(second)).isEqualTo(ServingStatus.SERVING);
                var rejected = catchThrowableOfType(StatusRuntimeException.class, () -> ask(third));
                assertThat(rejected.getStatus().getCode()).isEqualTo(Code.UNAVAILABLE);
                assertThat(rejected).hasMessageContaining("this node has reached its limit of 2 connections");
                assertThat(ask(second)).isEqualTo(ServingStatus.SERVING);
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

    private static ServingStatus ask(ManagedChannel channel) {
        return HealthGrpc.newBlockingStub(channel)
                .withDeadlineAfter(10, TimeUnit.SECONDS)
                .check(HealthCheckRequest.getDefaultInstance())
                .getStatus();
    }
}
