package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TestQuotas;
import io.aitta.proto.v1.ErrorReason;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** An import with the real client (default retry budget) and gRPC server. */
@Timeout(60)
@Tag("slow")
class ImportLimitsTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private final List<Pump.Failure<FileRows.Line>> failures = new ArrayList<>();
    private OpenServer open;
    private AittaClient client;

    private void serve(Quotas quotas) {
        open = new OpenServer(
                new GrpcSettings(
                        0, 4096, Duration.ofSeconds(5), Duration.ofSeconds(60), Duration.ofMinutes(2), 9 << 20),
                new LimitSettings(1024, 512 << 10, 10_000, 8 << 20, 4096, 64 << 20, 16, 16, 1024),
                new PortSecurity(PortSecurity.NONE.access(), new AuditLog(), Optional.empty(), quotas));
        client = AittaClient.builder()
                .endpoints(open.standForAllNodes())
                .deadline(DEADLINE)
                .build();
        Eventually.holds(() -> assertThat(catchThrowable(client.table("default").get("warm")::await))
                .isNull());
    }

    @AfterEach
    void close() throws Exception {
        if (client != null) {
            client.close();
            open.close();
        }
    }

    @Test
    void anImportIsSlowedByAQuota(@TempDir Path dir) throws IOException {
        serve(TestQuotas.of(Map.of("table.default", "keys=200")));
        assertImported(1_500);
    }

    /** With pauses, this would exceed the time limit of the test. */
    @Test
    void writesToAFullDiskFailWithoutPauses() {
        var full = new AittaException.Rejected(
                AittaException.Rejected.Kind.EXHAUSTED,
                ErrorReason.DISK_FULL,
                "full",
                Duration.ofSeconds(5),
                Map.of(),
                null);
        var window = new WriteWindow<Boolean>(512, 5);
        var errors = new ArrayList<AittaException>();
        for (int i = 0; i < 512; i++) {
            window.add(1, () -> CompletableFuture.failedFuture(full), (result, error) -> errors.add(error));
        }
        window.settle();
        assertThat(errors).hasSize(512).containsOnly(full);
    }

    @Test
    void aRowWithAnUnknownOutcomeIsNotReportedAsRejected() throws IOException {
        var tries = new AtomicInteger();
        run(
                1,
                (line, row) -> CompletableFuture.failedFuture(
                        tries.incrementAndGet() == 1
                                ? new AittaException.OutcomeUnknown("the primary was lost")
                                : new AittaException.Unavailable(ErrorReason.NO_QUORUM, "no majority")));
        assertThat(failures.get(0).cause().orElseThrow()).isInstanceOf(AittaException.OutcomeUnknown.class);
    }

    private void assertImported(int rows) throws IOException {
        var table = client.table("default");
        long begun = System.nanoTime();
        var result = run(rows, (line, row) -> table.set(row.key(), row.value()).thenApply(version -> true));
        assertThat(result.written())
                .as(result + " after " + (System.nanoTime() - begun) / 1_000_000 + " ms, "
                        + failures.stream().findFirst())
                .isEqualTo(rows);
    }

    private Totals run(int rows, Pump.Sink<FileRows.Line> writer) throws IOException {
        var file = new StringBuilder();
        for (int i = 0; i < rows; i++) {
            file.append("{\"key\":\"k").append(i).append("\",\"value\":\"v\"}\n");
        }
        var pump = new Pump<FileRows.Line>(
                writer,
                Checkpoint.none(),
                failure -> {
                    failures.add(failure);
                    return false;
                },
                totals -> {});
        var in = new ByteArrayInputStream(file.toString().getBytes(StandardCharsets.UTF_8));
        pump.run(
                new FileRows(in, ReadOptions.of(RowFormat.JSONL), false, FileRows.KeyCheck.NONE, (notice, line) -> {}));
        return pump.totals();
    }
}
