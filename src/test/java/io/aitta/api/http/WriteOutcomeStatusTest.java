package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SetRequest;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The status alone must tell a client whether a failed write may have been applied. */
@Timeout(60)
class WriteOutcomeStatusTest {
    private static OpenHttpServer open;

    @BeforeAll
    static void open() {
        open = new OpenHttpServer(ApiRoute.all(
                (method, request, call) -> CompletableFuture.failedFuture(ApiException.of(
                        ErrorReason.valueOf(((SetRequest) request).getKey().toStringUtf8()), "as the key says"))));
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    @ParameterizedTest
    @EnumSource(
            mode = EnumSource.Mode.EXCLUDE,
            names = {"ERROR_REASON_UNSPECIFIED", "UNRECOGNIZED"})
    void onlyAnUnknownOutcomeReturns504AndOnlyABugReturns500(ErrorReason reason) {
        int status = new KeyClient(new InetSocketAddress(open.port()), "t")
                .put(reason.name(), "v")
                .status();
        switch (reason) {
            case OUTCOME_UNKNOWN -> assertThat(status).isEqualTo(504);
            case INTERNAL -> assertThat(status).isEqualTo(500);
            default -> assertThat(status).isGreaterThanOrEqualTo(400).isNotIn(500, 504);
        }
    }

    @Test
    void aWriteThatIsStuckPastTheTimeoutOfThePortReturns504() throws Exception {
        var stuck = ApiRoute.all((method, request, call) -> new CompletableFuture<Message>());
        var server = open.openWithRequestTimeout(Duration.ofMillis(200), stuck);
        try {
            new KeyClient(server.address(), "t").put("k", "v").assertError(504, "OUTCOME_UNKNOWN");
        } finally {
            server.close(Duration.ofMillis(100)).toCompletableFuture().get(10, TimeUnit.SECONDS);
        }
    }

    /** Pekko HTTP resets the connection right after this response, so a client sees it only sometimes. */
    @Test
    void aWriteThatIsCutOffByAShutdownReturns504() {
        var response = HttpServer.limits(open.system).getTerminationDeadlineExceededResponse();
        assertThat(response.status().intValue()).isEqualTo(504);
    }
}
