package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.platform.security.TestCa;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.tools.cli.Shell;
import io.grpc.Status;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Moves data between a real Redis and Aitta. */
@Tag("slow")
@Timeout(120)
class RedisImportTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());
    private final EveryType copy = new EveryType(aitta.redisAddress());

    @TempDir
    private Path directory;

    private int port;
    private Process server;
    private EveryType redis;

    @BeforeEach
    void startRedis() throws Exception {
        Prerequisites.require(Programs.find("redis-server").isPresent(), "redis-server 7 or newer");
        port = freePort();
        server = new ProcessBuilder(
                        "redis-server",
                        "--bind",
                        "127.0.0.1",
                        "--port",
                        "" + port,
                        "--save",
                        "",
                        "--sanitize-dump-payload",
                        "yes")
                .directory(directory.toFile())
                .start();
        assertThat(server.inputReader().lines().anyMatch(line -> line.contains("Ready to accept")))
                .isTrue();
        redis = new EveryType(new InetSocketAddress("127.0.0.1", port));
    }

    private static int freePort() throws Exception {
        try (var socket = new ServerSocket(0)) {
            return socket.getLocalPort();
        }
    }

    @AfterEach
    void stopRedis() throws Exception {
        copy.close();
        if (server != null) {
            server.destroyForcibly().waitFor();
            redis.close();
        }
    }

    private String importOf(String url) {
        return "import " + url + " --progress-file " + directory.resolve("progress");
    }

    @Test
    void aittaAndRedisRestoreEachOthersDumps() {
        redis.fill();
        var original = redis.content();

        redis.copyTo(copy);
        assertThat(copy.content()).isEqualTo(original);

        redis.run("FLUSHALL");
        copy.copyTo(redis);
        assertThat(redis.content()).isEqualTo(original);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anImportThatFailsInTheMiddleOfAListIsResumed(boolean isWrittenMeanwhile) {
        redis.run("SET early 1");
        redis.run("SELECT 3");
        redis.fill();
        try (var proxy = new GrpcProxy(aitta.endpoint())) {
            var parts = new AtomicInteger();
            proxy.edit(ExecuteRequest.class, request -> {
                if (request.getArguments(1).toStringUtf8().equals("large-list") && parts.incrementAndGet() > 2) {
                    throw GrpcProxy.error(
                            Status.Code.PERMISSION_DENIED, "PERMISSION_DENIED", "no", Duration.ZERO, Map.of());
                }
                return request;
            });
            new Shell(proxy.endpoints())
                    .runLine(importOf("redis://127.0.0.1:" + port) + " --as-writes")
                    .fails(3, "--resume continues from here\n");
        }
        assertThat(copy.run("GETDEL early")).isEqualTo("1");
        if (isWrittenMeanwhile) {
            redis.run("SET passing 1");
            redis.run("DEL passing");
        }

        shell.runLine(importOf("redis://127.0.0.1:" + port) + " --resume")
                .prints(isWrittenMeanwhile ? 1 : 0, "imported 16 keys\n");

        assertThat(copy.content()).as("database 0 is not copied again").isEmpty();
        copy.run("SELECT 3");
        assertThat(copy.content()).isEqualTo(redis.content());
        assertThat(directory.resolve("progress")).doesNotExist();
    }

    @Test
    void theImportWarnsOfAReplicaThatIsNotConnected() {
        redis.run("REPLICAOF 127.0.0.1 1");
        assertThat(shell.runLine(importOf("redis://127.0.0.1:" + port)).err()).contains("outdated or incomplete");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", " --as-writes"})
    void keysThatDoNotFitAreReportedAndAllOthersCopied(String path) {
        redis.jedis().eval("for i = 1, 2500 do redis.call('set', i, i) end");
        redis.jedis().set("", "empty key");
        redis.run("SETRANGE huge 17000000 x");
        redis.run("RPUSH wide a " + "x".repeat(17_000_000) + " b");
        redis.run("RPUSH wider " + "x".repeat(70_000_000));

        var result = shell.runLine(importOf("redis://127.0.0.1:" + port) + " --progress --timeout 60s" + path);

        result.prints(2, "imported 2501 keys, failed 3\n");
        assertThat(result.err()).contains("key ''", "key 'wide'", "key 'wider'", "2,504 rows");
        shell.runLine("redis strlen huge").prints("17000001\n");
    }

    @Test
    void theImportAuthenticatesOverTls() throws Exception {
        var ca = new TestCa(directory, "redis=127.0.0.1");
        int tls = freePort();
        redis.run("CONFIG SET tls-cert-file " + ca.certificate("redis") + " tls-key-file " + ca.key("redis")
                + " tls-auth-clients no tls-port " + tls);
        redis.run("ACL SETUSER reader on >p@ss ~* +@read +info +select");
        redis.run("SELECT 2");
        redis.run("SET a 1");
        String command = "-t default " + importOf("rediss://reader:p%40ss@127.0.0.1:" + tls + "/2");

        assertThat(shell.runLine(command).err()).contains("certification path").doesNotContain("p%40ss");
        shell.runLine(command + " --redis-ca " + ca.authority()).prints("imported 1 keys\n");
        assertThat(copy.run("GET a")).isEqualTo("1");
    }
}
