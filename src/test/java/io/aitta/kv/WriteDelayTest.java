package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Waiting;
import io.aitta.proto.v1.ErrorReason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class WriteDelayTest {
    @Test
    void theDocumentationListsEveryDelayWithItsResumer() throws IOException {
        assertThat(tableWithFirstColumn("delay").map(cells -> cells.get(0) + " " + cells.get(cells.size() - 1)))
                .containsExactlyElementsOf(Stream.of(WriteDelay.values())
                        .map(delay -> delay + " " + delay.resumer())
                        .toList());
    }

    @Test
    void theDocumentationExplainsEveryResumer() throws IOException {
        assertThat(tableWithFirstColumn("resumer").map(cells -> cells.get(0)))
                .containsExactlyElementsOf(
                        Stream.of(WriteDelay.Resumer.values()).map(Enum::name).toList());
    }

    @Test
    void onlyDeferredAndMisroutedOperationsReturnToTheirLane() {
        var deferred = Outcome.newBuilder().setDeferred(true).build();
        var misrouted = Rejected.outcome(ErrorReason.WRONG_PARTITION, "split");
        var blocked =
                Outcome.newBuilder().setWaiting(Waiting.getDefaultInstance()).build();
        var rejected = Rejected.outcome(ErrorReason.OVERLOADED, "busy");
        var canceled = Outcome.newBuilder().setCanceled(true).build();

        assertThat(Stream.of(deferred, misrouted, blocked, rejected, canceled)
                        .filter(outcome -> WriteDelay.mustBeSentAgain(outcome.toByteArray())))
                .containsExactly(deferred, misrouted);
    }

    /** The cells of each row of a table in docs/internals/threads.md, without backticks. */
    private static Stream<List<String>> tableWithFirstColumn(String heading) throws IOException {
        return Files.readAllLines(Path.of("docs/internals/threads.md")).stream()
                .dropWhile(line -> !line.startsWith("| " + heading + " |"))
                .skip(2)
                .takeWhile(line -> line.startsWith("|"))
                .map(line -> List.of(line.replace("`", "").substring(2).split(" \\| ?")));
    }
}
