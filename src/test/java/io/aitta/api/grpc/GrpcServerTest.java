package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.AdmissionControl;
import io.aitta.api.FakeChanges;
import io.aitta.api.FakePartitions;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Routing;
import io.aitta.api.TestCalls;
import io.aitta.api.admin.FakeAdmin;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.AnnounceBackupResponse;
import io.aitta.redis.DataCommands;
import io.aitta.redis.codec.ElementCodec;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorSystem;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class GrpcServerTest {
    private final ActorSystem<?> system = OpenServer.newSystem();

    @AfterEach
    void stop() {
        system.terminate();
    }

    @Test
    void aPortInUseIsReportedClearly() throws Exception {
        try (var taken = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            int port = taken.getLocalPort();
            assertThat(failure("127.0.0.1", port))
                    .hasMessageContainingAll(
                            "cannot listen on 127.0.0.1:" + port, "another process has this port", "--grpc-port");
        }
    }

    @Test
    void anAddressOfAnotherMachineIsReportedClearly() {
        assertThat(failure("192.0.2.1", 0)).hasMessageContainingAll("cannot listen on 192.0.2.1:0", "--host");
        assertThat(failure("no-such-host.invalid", 0)).hasMessageContainingAll("no-such-host.invalid", "--host");
    }

    private Throwable failure(String host, int port) {
        var settings = new GrpcSettings(
                port,
                OpenServer.GRPC.connections(),
                OpenServer.GRPC.defaultDeadline(),
                OpenServer.GRPC.maxDeadline(),
                OpenServer.GRPC.idleTimeout(),
                OpenServer.GRPC.maxMessageBytes());
        var services = new GrpcServer.Services(
                new FakePartitions(),
                new FakeChanges(),
                DataCommands.TABLE,
                OpenServer.fakeCommands(),
                ElementCodec.ALL_TYPES,
                new Routing(new FakeTopology()),
                new FakeAdmin(new FakeTopology(), new FakePartitions(), OpenServer.LIMITS).service,
                OpenServer::noLoads,
                (command, call) -> CompletableFuture.completedFuture(null),
                announcement -> AnnounceBackupResponse.getDefaultInstance(),
                OpenServer::httpService,
                () -> true,
                TestCalls.METRICS);
        Throwable failure = catchThrowable(() -> GrpcServer.open(
                        system,
                        host,
                        () -> settings,
                        new AdmissionControl(OpenServer.LIMITS),
                        PortSecurity.NONE,
                        services)
                .toCompletableFuture()
                .join());
        assertThat(failure).hasCauseInstanceOf(ConfigException.class);
        return failure.getCause();
    }
}
