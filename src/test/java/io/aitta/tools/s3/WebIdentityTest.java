package io.aitta.tools.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.aitta.Await;
import io.aitta.platform.config.ConfigException;
import io.aitta.tools.backup.BackupException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** One server plays STS and S3. Its credentials are due for renewal at once. */
class WebIdentityTest {
    private static final String CREDENTIALS = """
            <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
            <AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
            <SessionToken>session-of-%s</SessionToken><Expiration>%s</Expiration>
            </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>""";

    private HttpServer server;
    private Path tokenFile;
    private Map<String, String> environment;
    private volatile String sessionAtS3;
    private final AtomicInteger failuresOfSts = new AtomicInteger();

    @BeforeEach
    void start(@TempDir Path directory) throws IOException {
        tokenFile = directory.resolve("token");
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", this::assumeRole);
        server.createContext("/bucket", exchange -> {
            sessionAtS3 = exchange.getRequestHeaders().getFirst("X-Amz-Security-Token");
            respond(exchange, 200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
        });
        server.start();
        environment = Map.of(
                "AWS_ENDPOINT_URL",
                "http://127.0.0.1:" + server.getAddress().getPort(),
                "AWS_ROLE_ARN",
                "arn:aws:iam::1:role/backups",
                "AWS_WEB_IDENTITY_TOKEN_FILE",
                tokenFile.toString());
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    private static S3Clients clients(Map<String, String> variables) {
        return new S3Clients(variables, warning -> {}, new VirtualClock(), S3Clients.READ_TIMEOUT);
    }

    @Test
    void anOutageOfStsIsOutlastedOrReportedAsTemporary() throws IOException {
        Files.writeString(tokenFile, "first");
        failuresOfSts.set(20);
        clients(environment).create().close();

        failuresOfSts.set(Integer.MAX_VALUE);
        assertThatThrownBy(clients(environment)::create)
                .isInstanceOf(BackupException.class)
                .hasMessageContaining("cannot assume the role");
    }

    @Test
    @Timeout(60)
    void anOutageOfStsDuringARenewalIsOutlasted() throws IOException {
        Files.writeString(tokenFile, "expired");
        try (var storage =
                S3Storage.open("s3://bucket", environment, warning -> {}, new VirtualClock(), S3Clients.READ_TIMEOUT)) {
            Files.writeString(tokenFile, "second");
            failuresOfSts.set(20);
            while (!"session-of-second".equals(sessionAtS3)) {
                storage.list("");
            }
            assertThat(failuresOfSts).hasValueLessThan(0);
        }
    }

    @Test
    void credentialsAreRenewedWithTheRotatedToken() throws IOException {
        Files.writeString(tokenFile, "first\n");
        try (var s3 = clients(environment).create()) {
            s3.listObjectsV2(list -> list.bucket("bucket"));
            assertThat(sessionAtS3).isEqualTo("session-of-first");

            Files.writeString(tokenFile, "second");
            Await.until("the credentials are renewed", () -> {
                s3.listObjectsV2(list -> list.bucket("bucket"));
                return sessionAtS3.equals("session-of-second");
            });
        }
    }

    @Test
    void aMissingOrRejectedTokenIsExplained() throws IOException {
        assertThatThrownBy(clients(environment)::create)
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("cannot read the token");

        Files.writeString(tokenFile, "foreign");
        assertThatThrownBy(clients(environment)::create)
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll("role/backups", "Not authorized", "trust policy")
                .hasMessageNotContaining("foreign");
    }

    @Test
    void noTokenIsSentToAnotherMachineOverHttp() throws IOException {
        Files.writeString(tokenFile, "first");
        // 127.0.0.1 as one number, which counts as another machine.
        String elsewhere = "http://2130706433:" + server.getAddress().getPort();
        var variables = new HashMap<>(environment);
        variables.put("AWS_ENDPOINT_URL_S3", elsewhere);
        assertThatThrownBy(clients(variables)::create).hasMessageContainingAll("session token", "without TLS");
        variables.put("AWS_ENDPOINT_URL_STS", elsewhere);
        assertThatThrownBy(clients(variables)::create).hasMessageContainingAll("web identity token", "without TLS");

        variables.remove("AWS_ENDPOINT_URL_STS");
        variables.put("AITTA_ALLOW_PLAINTEXT_CREDENTIALS", "true");
        clients(variables).create().close();
    }

    private void assumeRole(HttpExchange exchange) throws IOException {
        String token = new String(exchange.getRequestBody().readAllBytes(), UTF_8)
                .replaceFirst(".*WebIdentityToken=([^&]*).*", "$1");
        int failures = failuresOfSts.getAndDecrement();
        if (failures > 0) {
            boolean isOfProvider = failures % 2 == 0;
            String code = isOfProvider ? "IDPCommunicationError" : "ServiceUnavailable";
            respond(
                    exchange,
                    isOfProvider ? 400 : 503,
                    "<ErrorResponse><Error><Code>" + code + "</Code></Error></ErrorResponse>");
        } else if (token.equals("foreign")) {
            respond(exchange, 403, "<ErrorResponse><Error><Message>Not authorized</Message></Error></ErrorResponse>");
        } else {
            respond(
                    exchange,
                    200,
                    CREDENTIALS.formatted(token, Instant.now().plusSeconds(token.equals("expired") ? 1 : 61)));
        }
    }

    private static void respond(HttpExchange exchange, int status, String xml) throws IOException {
        try (exchange) {
            exchange.sendResponseHeaders(status, xml.length());
            exchange.getResponseBody().write(xml.getBytes(UTF_8));
        }
    }
}
