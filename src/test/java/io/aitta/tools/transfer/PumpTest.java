package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.ErrorReason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What every source and sink can rely on. */
@Timeout(60)
class PumpTest {
    private static final AittaException TOO_LARGE = new AittaException.Rejected(
            AittaException.Rejected.Kind.BAD_INPUT, ErrorReason.VALUE_TOO_LARGE, "too large");

    private final Checkpoint checkpoint = Checkpoint.none();
    private final List<CompletableFuture<Boolean>> writes = new ArrayList<>();
    private final List<String> failed = new ArrayList<>();

    private Pump<String> pump(boolean skips) {
        Pump.Sink<String> sink = (origin, row) -> {
            writes.add(new CompletableFuture<>());
            return writes.get(writes.size() - 1);
        };
        return new Pump<>(sink, checkpoint, failure -> failed.add(failure.origin()) && skips, totals -> {});
    }

    private static Row row(String key) {
        return new Row(ByteString.copyFromUtf8(key), ByteString.EMPTY, OptionalLong.empty());
    }

    private static void writePages(Pump<String> pump, String... keys) throws IOException {
        for (String key : keys) {
            pump.write(key, row(key));
            pump.reached(0, ByteString.copyFromUtf8(key));
        }
    }

    @Test
    void theCheckpointStaysBeforeAFailureThoughLaterRowsAreWritten() throws IOException {
        var pump = pump(false);
        boolean isComplete = pump.run((from, into) -> {
            writePages(into, "a", "b", "c");
            assertThat(checkpoint.state().cursor()).as("nothing is written yet").isEmpty();
            writes.get(2).complete(true);
            writes.get(1).completeExceptionally(TOO_LARGE);
            writes.get(0).complete(true);
        });

        assertThat(isComplete).isFalse();
        assertThat(checkpoint.state().cursor()).asString().isEqualTo("a");
        assertThat(checkpoint.state().totals()).isEqualTo(new Totals(1, 0, 0, 1));
        assertThat(pump.totals()).isEqualTo(new Totals(2, 0, 1, 2));
    }

    @Test
    void aKeyWhoseLaterRowsFailIsCountedAndReportedOnce() throws IOException {
        var pump = pump(true);
        boolean isComplete = pump.run((from, into) -> {
            into.write("a", row("a"));
            writes.get(0).complete(true);
            into.write("a", row("a"));
            writes.get(1).completeExceptionally(TOO_LARGE);
            into.invalid("a", "the rest cannot be read");
        });

        assertThat(isComplete).isTrue();
        assertThat(failed).containsExactly("a");
        assertThat(pump.totals()).isEqualTo(new Totals(0, 0, 1, 1));
    }

    @Test
    void aStopWaitsForTheWritesInFlight() throws IOException {
        boolean isComplete = pump(false).run((from, into) -> {
            writePages(into, "a");
            into.stop();
            writes.get(0).complete(true);
            writePages(into, "b");
        });

        assertThat(isComplete).isFalse();
        assertThat(writes).hasSize(1);
        assertThat(checkpoint.state().cursor()).asString().isEqualTo("a");
    }

    @Test
    void aLargeRowIsAloneInTheWindow() {
        var large =
                new Row(ByteString.copyFromUtf8("a"), ByteString.copyFrom(new byte[16 << 20]), OptionalLong.empty());
        assertThatThrownBy(() -> pump(false).run((from, into) -> {
                    into.write("a", large);
                    // Makes the wait for capacity fail at once.
                    Thread.currentThread().interrupt();
                    into.write("b", row("b"));
                }))
                .hasMessageContaining("interrupted");
        assertThat(writes).hasSize(1);
    }
}
