package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.Endpoint;
import io.aitta.common.Plaintext;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.tools.transfer.redis.RedisAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The other machine is 0.0.0.0 wherever a call is made, so that no packet leaves this one even if the rule is broken. */
class PlaintextTest {
    @Test
    void onlyLocalhostAndLoopbackAddressesAreLoopback() {
        assertThat(List.of("localhost", "LOCALHOST", "127.0.0.1", "127.8.9.1", "::1", "[::1]"))
                .allMatch(Plaintext::isLoopback);
        assertThat(List.of(
                        "n1",
                        "0.0.0.0",
                        "::",
                        "192.0.2.1",
                        "127.0.0.1.invalid",
                        "localhost.invalid",
                        "fe80::1%nowhere"))
                .noneMatch(Plaintext::isLoopback);
    }

    @Test
    void aClientWithATokenNeedsTlsOrConsentForAnotherMachine() {
        var builder = AittaClient.builder().endpoints("127.0.0.1:7400,192.0.2.1:7400");
        builder.build().close();
        assertThatThrownBy(builder.token("s3cret")::build)
                .hasMessageContainingAll("192.0.2.1:7400", "tls()", "allowPlaintextCredentials()")
                .hasMessageNotContaining("s3cret");
        builder.allowPlaintextCredentials().build().close();
        AittaClient.builder()
                .endpoints("192.0.2.1:7400")
                .token("s3cret")
                .tls()
                .build()
                .close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void anAddressFromTheTopologyGetsNoTokenInPlaintext(boolean pipelining) {
        var threads = Executors.newSingleThreadScheduledExecutor();
        try (var transport =
                new Transport(Credentials.NONE.withToken("s3cret"), pipelining, List.of(), threads, threads)) {
            var call = transport.call(
                    new Endpoint("0.0.0.0", 1),
                    KvGrpc.getGetMethod(),
                    GetRequest.getDefaultInstance(),
                    Duration.ofSeconds(30),
                    true);
            assertThatThrownBy(call.toCompletableFuture()::join)
                    .hasCauseInstanceOf(AittaException.Unavailable.class)
                    .hasMessageContaining("without TLS");
        } finally {
            threads.shutdown();
        }
    }

    @Test
    void aRedisPasswordFollowsTheSameRule() {
        var address = RedisAddress.parse("redis://0.0.0.0:1", "s3cret", null);
        assertThatThrownBy(() -> address.openSocket(null))
                .hasMessageContainingAll("rediss://", "--allow-plaintext-credentials")
                .hasMessageNotContaining("s3cret");
        address.allowingPlaintext(true).checkPlaintext();
    }
}
