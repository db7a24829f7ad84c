package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.ApiException;
import io.aitta.platform.config.ConfigException;
import io.aitta.proto.v1.ErrorReason;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.http.javadsl.server.Directives;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class HttpServerTest {
    private static OpenHttpServer server;

    @BeforeAll
    static void open() {
        server = new OpenHttpServer(
                (request, wanted) -> new HttpGuard.Verdict(
                        "someone",
                        request.getHeader("forbidden")
                                .map(header ->
                                        ApiException.of(ErrorReason.NO_TOKEN, wanted.need() + " " + wanted.action()))),
                List.of(),
                Directives.path("metrics", () -> Directives.get(() -> Directives.complete("all is well"))));
    }

    @AfterAll
    static void close() throws Exception {
        server.close();
    }

    @Test
    void aNodeReportsStartupAndReadinessWithAReasonIfTheyFail() {
        server.health.startedUnless(() -> Optional.of("the binlogs are being replayed"));
        server.health.readyUnless(() -> Optional.of("the node has not joined the cluster"));
        assertThat(server.get("/startup").statusCode()).isEqualTo(500);
        assertThat(server.get("/startup").body()).isEqualTo("not started: the binlogs are being replayed\n");
        assertThat(server.get("/ready").statusCode()).isEqualTo(500);
        assertThat(server.get("/ready").body()).isEqualTo("not ready: the node has not joined the cluster\n");
        assertThat(server.health.isReady()).isFalse();
        server.health.startedUnless(Optional::empty);
        server.health.readyUnless(Optional::empty);
        assertThat(server.health.isReady()).isTrue();
        assertThat(server.get("/startup").statusCode()).isEqualTo(200);
        assertThat(server.get("/ready").statusCode()).isEqualTo(200);
    }

    @Test
    void aNodeIsAliveUntilItReportsAProblem() {
        assertThat(server.get("/alive").statusCode()).isEqualTo(200);
        server.health.aliveUnless(() -> Optional.of("the journal hangs"));
        assertThat(server.get("/alive").statusCode()).isEqualTo(500);
        assertThat(server.get("/alive").body()).contains("the journal hangs");
        server.health.aliveUnless(Optional::empty);
    }

    @Test
    void furtherRoutesShareThePort() {
        assertThat(server.get("/metrics").body()).isEqualTo("all is well");
        assertThat(server.get("/elsewhere").statusCode()).isEqualTo(404);
    }

    @Test
    void theGuardRunsFirst() {
        assertThat(rejected("/metrics")).contains("\"reason\":\"NO_TOKEN\"", "\"message\":\"READ /metrics\"");
        assertThat(rejected("/cluster/members")).contains("READ /cluster/members");
        assertThat(rejected("/aitta/v1/nothing")).contains("READ /aitta/v1/nothing");
        assertThat(rejected("/alive")).contains("NOTHING /alive");
        assertThat(server.send(server.request("/metrics")
                                .header("forbidden", "yes")
                                .DELETE())
                        .body())
                .contains("CHANGE /metrics");
    }

    private static String rejected(String path) {
        var response = server.send(server.request(path).header("forbidden", "yes"));
        assertThat(response.statusCode()).isEqualTo(401);
        return response.body();
    }

    @Test
    void aPortInUseIsReportedClearly() throws Exception {
        try (var taken = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            int port = taken.getLocalPort();
            Throwable failure =
                    catchThrowable(() -> server.open(port, server.services(new LoopbackGuard("127.0.0.1"), List.of())));
            assertThat(failure).hasCauseInstanceOf(ConfigException.class);
            assertThat(failure.getCause())
                    .hasMessageContainingAll("127.0.0.1:" + port, "another process has this port", "--http-port");
        }
    }
}
