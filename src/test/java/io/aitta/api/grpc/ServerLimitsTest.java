package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Rejections;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.TestQuotas;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.SetRequest;
import io.grpc.Status.Code;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests how the gRPC server limits misbehaving clients: silent and half-open connections, and too many requests. */
@Timeout(60)
@Tag("slow")
class ServerLimitsTest {
    private static final byte[] PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes();
    private static final Duration IDLE = Duration.ofSeconds(1);

    @TempDir
    private static Path dir;

    /** Closes idle connections soon. */
    private static OpenServer hasty;

    private static OpenServer withQuotas;

    @BeforeAll
    static void open() throws Exception {
        hasty = new OpenServer(
                new GrpcSettings(0, 4096, Duration.ofSeconds(5), Duration.ofSeconds(30), IDLE, 2 << 20),
                OpenServer.LIMITS);
        var quotas = TestQuotas.of(Map.of("table.default", "keys=2"));
        withQuotas = new OpenServer(
                OpenServer.GRPC,
                OpenServer.LIMITS,
                new PortSecurity(Authorizer.OPEN, new AuditLog(), Optional.empty(), quotas));
    }

    @AfterAll
    static void close() throws Exception {
        withQuotas.close();
        hasty.close();
    }

    @Test
    void aSilentConnectionIsClosed() throws Exception {
        try (var silent = connected()) {
            drain(silent.getInputStream());
        }
    }

    @Test
    void aConnectionThatStallsInItsPrefaceIsClosed() throws Exception {
        try (var half = connected()) {
            half.getOutputStream().write(PREFACE, 0, 10);
            drain(half.getInputStream());
        }
    }

    @Test
    void aConnectionThatSendsNoRequestAfterItsPrefaceIsClosed() throws Exception {
        try (var idle = connected()) {
            idle.getOutputStream().write(PREFACE);
            idle.getOutputStream().write(new byte[] {0, 0, 0, 4, 0, 0, 0, 0, 0});
            drain(idle.getInputStream());
        }
    }

    @Test
    void pingsKeepAConnectionWithoutCallsOpen() throws Exception {
        for (int attempt = 0; !survivesWithPings(); attempt++) {
            assertThat(attempt).as("attempts that a stall has spoiled").isLessThan(10);
        }
    }

    /** Pings for three idle timeouts. Returns false if the machine has stalled, so that the connection was idle. */
    private static boolean survivesWithPings() throws Exception {
        long begin = System.nanoTime();
        long lastAcknowledgedPing = begin;
        try (var client = new RawHttp2(connected())) {
            client.start();
            while (lastAcknowledgedPing - begin < 3 * IDLE.toNanos()) {
                long sent = System.nanoTime();
                client.send(RawHttp2.frame(RawHttp2.PING, 0, 0, RawHttp2.ascii("keep you")));
                assertThat(client.next(RawHttp2.PING).text()).isEqualTo("keep you");
                lastAcknowledgedPing = sent;
                Thread.sleep(IDLE.toMillis() / 24);
            }
            return true;
        } catch (IOException closed) {
            if (System.nanoTime() - lastAcknowledgedPing < IDLE.toNanos()) {
                throw closed;
            }
            return false;
        }
    }

    @Test
    void incompleteHeadersAreNotWaitedForIndefinitely() throws Exception {
        try (var endless = connected()) {
            var out = endless.getOutputStream();
            out.write(PREFACE);
            out.write(new byte[] {0, 0, 0, 4, 0, 0, 0, 0, 0});
            // HEADERS of stream 1 without END_HEADERS, and then nothing.
            out.write(new byte[] {0, 0, 1, 1, 0, 0, 0, 0, 1, (byte) 0x82});
            drain(endless.getInputStream());
        }
    }

    @Test
    void requestsAboveATablesQuotaAreRejectedWithARetryDelay() throws Exception {
        withQuotas.topology.publish(FakeTopology.of(4, "default", 16));
        var kv = KvGrpc.newBlockingStub(withQuotas.channel);
        var get = GetRequest.newBuilder()
                .setTable("default")
                .setKey(ByteString.copyFromUtf8("k"))
                .build();
        var rejected = Rejections.rejected(() -> {
            for (int i = 0; i < 100; i++) {
                kv.get(get);
            }
        });
        rejected.with(Code.RESOURCE_EXHAUSTED, "QUOTA_EXCEEDED")
                .saying("'default'")
                .toBeRetried();
        var length = ExecuteRequest.newBuilder()
                .setTable("default")
                .addArguments(ByteString.copyFromUtf8("LLEN"))
                .addArguments(get.getKey())
                .build();
        Rejections.rejected(() -> IntStream.range(0, 100).forEach(i -> kv.execute(length)))
                .with(Code.RESOURCE_EXHAUSTED, "QUOTA_EXCEEDED");
        Rejections.rejected(() -> kv.get(get.toBuilder().setTable("other").build()))
                .with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
    }

    @Test
    void theCallsOfASessionCountAgainstTheQuota() throws Exception {
        var responses = new LinkedBlockingQueue<PipelineResponse>();
        StreamObserver<PipelineRequest> session = KvGrpc.newStub(withQuotas.channel)
                .pipeline(new StreamObserver<>() {
                    @Override
                    public void onNext(PipelineResponse response) {
                        responses.add(response);
                    }

                    @Override
                    public void onError(Throwable failure) {}

                    @Override
                    public void onCompleted() {}
                });
        var many = PipelineRequest.newBuilder();
        for (int i = 1; i <= 50; i++) {
            many.addCalls(PipelineCall.newBuilder()
                    .setId(i)
                    .setSet(SetRequest.newBuilder().setTable("default").setKey(ByteString.copyFromUtf8("k" + i))));
        }
        session.onNext(many.build());
        int got = 0;
        int rejected = 0;
        while (got < 50) {
            var response = responses.poll(20, TimeUnit.SECONDS);
            assertThat(response).isNotNull();
            got += response.getResultsCount();
            rejected += (int) response.getResultsList().stream()
                    .filter(reply -> reply.getError().getReason().equals("QUOTA_EXCEEDED")
                            && reply.getError().getRetryMillis() > 0)
                    .count();
        }
        session.onCompleted();
        assertThat(rejected).isBetween(40, 50);
    }

    private static Socket connected() throws Exception {
        var socket = new Socket(
                hasty.server.address().getAddress(), hasty.server.address().getPort());
        socket.setSoTimeout(20_000);
        return socket;
    }

    /** Reads until the server closes or resets the connection. Fails with a timeout if it does neither. */
    private static void drain(InputStream in) throws Exception {
        try {
            in.transferTo(OutputStream.nullOutputStream());
        } catch (SocketException reset) {
            assertThat(reset).hasMessageContaining("reset");
        }
    }
}
