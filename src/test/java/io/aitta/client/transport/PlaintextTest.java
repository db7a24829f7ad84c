package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.Endpoint;
import io.aitta.common.Plaintext;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.tools.cli.command.Clients;
import io.aitta.tools.cli.command.ConnectionSecurity;
import io.aitta.tools.transfer.redis.RedisAddress;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PlaintextTest {
    /** 127.0.0.1 as one number. It counts as another machine, but even a broken rule reaches only the test's own port. */
    private static final String ELSEWHERE = "2130706433";

    @AutoClose
    private final ServerSocketChannel listener = ServerSocketChannel.open()
            .bind(new InetSocketAddress(InetAddress.getByAddress(new byte[] {127, 0, 0, 1}), 0));

    private final Endpoint elsewhere = new Endpoint(ELSEWHERE, listener.socket().getLocalPort());

    PlaintextTest() throws IOException {}

    @AfterEach
    void nothingHasConnected() throws IOException {
        listener.configureBlocking(false);
        assertThat(listener.accept()).isNull();
    }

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
                    elsewhere, KvGrpc.getGetMethod(), GetRequest.getDefaultInstance(), Duration.ofSeconds(30), true);
            assertThatThrownBy(call.toCompletableFuture()::join)
                    .hasCauseInstanceOf(AittaException.Unavailable.class)
                    .hasMessageContaining("without TLS");
        } finally {
            threads.shutdown();
        }
    }

    @Test
    void theCommandLineNeedsTlsOrConsentToo(@TempDir Path directory) throws IOException {
        String file = Files.writeString(directory.resolve("token"), "s3cret").toString();
        try (var clients = new Clients()) {
            assertThatThrownBy(() ->
                            clients.of(List.of(elsewhere), ConnectionSecurity.of(Map.of("AITTA_TOKEN_FILE", file))))
                    .hasMessageContainingAll("--ca", "--allow-plaintext-credentials");
            clients.of(
                    List.of(elsewhere),
                    ConnectionSecurity.of(Map.of("AITTA_TOKEN_FILE", file, Plaintext.VARIABLE, "true")));
        }
    }

    @Test
    void aRedisPasswordFollowsTheSameRule() {
        var address = RedisAddress.parse("redis://" + elsewhere, "s3cret", null);
        assertThatThrownBy(() -> address.openSocket(null))
                .hasMessageContainingAll("rediss://", "--allow-plaintext-credentials")
                .hasMessageNotContaining("s3cret");
        address.allowingPlaintext(true).checkPlaintext();
    }
}
