package io.aitta.tools.cli.cluster;

import static io.aitta.tools.cli.cluster.CannedResponses.move;
import static io.aitta.tools.cli.cluster.CannedResponses.moves;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.tools.cli.text.ProgressDisplay;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class MovesProgressTest {
    private static final String CLEAR = "\u001b[J\u001b[?7l";
    private static final String END = "\u001b[?7h";

    private static final ListMigrationsResponse FIRST = moves(
            move(1, "n1", "n4", MigrationPhase.MIGRATION_PHASE_DONE, 100),
            move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 50)
                    .setReceivedBytes(2_000_000)
                    .setSnapshotBytes(10_000_000));
    private static final ListMigrationsResponse SECOND = moves(
            move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 51).setLag(12));
    private static final ListMigrationsResponse LAST =
            moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_DONE, 100));

    private final ByteArrayOutputStream screen = new ByteArrayOutputStream();
    private final PrintStream to = new PrintStream(screen, true, StandardCharsets.UTF_8);

    private String shown() {
        String text = screen.toString(StandardCharsets.UTF_8);
        screen.reset();
        return text;
    }

    @Test
    void withoutATerminalEachUpdateIsALine() {
        var progress = new MovesProgress(new ProgressDisplay(to, false), () -> 0);
        progress.update("1 left", FIRST.getMigrationsList(), 0);
        assertThat(shown()).as("what had ended before is no news").isEqualTo("""
                move 2: users/3 n1 -> n4 (drain) snapshot, 50 %, 1.9 MiB of 9.5 MiB
                1 left
                """);
        progress.update("1 left", SECOND.getMigrationsList(), 0);
        assertThat(shown()).as("a percent is no news").isEmpty();
        progress.update("0 left", LAST.getMigrationsList(), 0);
        assertThat(shown()).isEqualTo("""
                move 2: users/3 n1 -> n4 (drain) done after 1m5s
                0 left
                """);
    }

    @Test
    void atATerminalTheBlockIsRedrawnAndFinishedMovesStay() {
        var progress = new MovesProgress(new ProgressDisplay(to, true), () -> 0);
        progress.update("1 left", FIRST.getMigrationsList(), 0);
        assertThat(shown())
                .isEqualTo("\r" + CLEAR + "1 left\n" //
                        + "ID  PARTITION  MOVE      CAUSE  PHASE     DONE                     LAG  COPIED\n"
                        + " 2  users/3    n1 -> n4  drain  snapshot  [========        ] 50 %    0  1.9 MiB of 9.5 MiB\n"
                        + END);
        progress.update("1 left", SECOND.getMigrationsList(), 0);
        assertThat(shown())
                .isEqualTo("\u001b[3A\r" + CLEAR + "1 left\n"
                        + "ID  PARTITION  MOVE      CAUSE  PHASE     DONE                     LAG  COPIED\n"
                        + " 2  users/3    n1 -> n4  drain  snapshot  [========        ] 51 %   12  -\n"
                        + END);
        progress.update("0 left", LAST.getMigrationsList(), 0);
        assertThat(shown())
                .isEqualTo("\u001b[3A\r" + CLEAR + "move 2: users/3 n1 -> n4 (drain) done after 1m5s\n0 left\n" + END);
        progress.update("0 left", LAST.getMigrationsList(), 0);
        assertThat(shown()).as("nothing has changed").isEmpty();
    }

    @Test
    void theBlockIsNeverHigherThanASmallTerminal() {
        var progress = new MovesProgress(new ProgressDisplay(to, true), () -> 0);
        progress.update(
                "100 left",
                moves(IntStream.rangeClosed(1, 100)
                                .mapToObj(i -> move(i, "n1", "n4", MigrationPhase.MIGRATION_PHASE_WAITING, 0))
                                .toArray(Migration.Builder[]::new))
                        .getMigrationsList(),
                0);
        assertThat(shown().lines().toList()).hasSizeLessThan(24).contains("and 84 more");
    }

    @Test
    void theTimeLeftIncludesThePlannedMoves() {
        var nanos = new AtomicLong();
        var progress = new MovesProgress(new ProgressDisplay(to, false), nanos::get);
        progress.update("2 left", FIRST.getMigrationsList(), 1);
        nanos.set(TimeUnit.SECONDS.toNanos(6));
        var later = FIRST.getMigrations(1).toBuilder().setPercent(72).setReceivedBytes(8_000_000);
        progress.update("2 left", List.of(later.build()), 1);
        assertThat(shown()).endsWith("about 12s left\n");
    }
}
