package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Each test plants a bug in the state of the journal, or in the order of calls. */
class SegmentInvariantsTest {
    private static final int ROWS = 10;

    private final FaultyDisk disk = new FaultyDisk(new Random(1));
    private final Corruption corruption = new Corruption();

    @TempDir
    private Path directory;

    @Test
    void aWrongCountOfLiveBytesHaltsTheJournalAndLosesNoWrite() throws IOException {
        try (var journal = open()) {
            for (int row = 1; row <= ROWS; row++) {
                Rig.await(journal.append("a", List.of(row(row))));
            }

            Rig.await(journal.writer().submit("a", 0, frame -> journal.reader().oldest().liveBytes = 0));

            assertThatThrownBy(() -> journal.append("a", List.of(row(ROWS + 1))).join())
                    .hasMessageContainingAll("although it has live records", "restart the node");
            assertThat(journal.status().failure()).get().asString().contains("invariant broken");
        }
        try (var journal = open()) {
            Rig.await(journal.append("a", List.of(row(ROWS + 1))));
            assertThat(journal.reader().events("a", 1, Long.MAX_VALUE, Long.MAX_VALUE))
                    .hasSize(ROWS + 1);
        }
        assertThat(corruption.isFound()).isFalse();
    }

    @Test
    void theCleanerDoesNotRewriteASegmentForEver() throws IOException {
        try (var log = SegmentLog.open(disk, directory, 4096)) {
            log.roll();
            log.oldest().liveBytes = 1;
            var cleaner = new SegmentCleaner(log, Rig.settings(directory, ""), corruption);

            assertThatThrownBy(() -> cleaner.step(0)).isInstanceOf(Invariant.Broken.class);
        }
    }

    @Test
    void noWriteFollowsAFailedOneWithoutARepair() throws IOException {
        var records = List.of(new SegmentRecord(Kind.EVENT, "a", row(1)));
        try (var log = SegmentLog.open(disk, directory, 4096)) {
            disk.failAt(1, false);
            assertThatThrownBy(() -> log.append(records)).isInstanceOf(IOException.class);

            assertThatThrownBy(() -> log.append(records)).isInstanceOf(Invariant.Broken.class);

            log.repair();
            log.append(records);
        }
    }

    private SegmentJournal open() {
        return new SegmentJournal(
                disk,
                Rig.settings(directory, "segment-size = 4 KiB, reopen-delay = 1ms"),
                JournalMetrics.none(),
                corruption);
    }

    private static EventRow row(long number) {
        return Rig.row(number, new byte[1_000]);
    }
}
