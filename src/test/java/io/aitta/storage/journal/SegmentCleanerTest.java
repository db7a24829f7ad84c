package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The space of deleted records comes back, at a bounded price in records that are written again. */
class SegmentCleanerTest {
    private static final int SEGMENT_BYTES = 32 << 10;
    private static final int ROW_BYTES = 2_000;

    @TempDir
    Path directory;

    private final Corruption corruption = new Corruption();
    /** Without faults, it only saves the time of real fsyncs. */
    private final FaultyDisk disk = new FaultyDisk(new Random(1));

    private SegmentLog log;
    private SegmentCleaner cleaner;
    private long writtenBytes;

    @BeforeEach
    void open() {
        log = SegmentLog.open(disk, directory, SEGMENT_BYTES);
        cleaner = new SegmentCleaner(log, Rig.settings(directory, "compact-above = 1"), corruption);
    }

    @AfterEach
    void close() throws IOException {
        log.close();
    }

    private void write(String id, int bytes) throws IOException {
        apply(new SegmentRecord(Kind.EVENT, id, Rig.row(log.index().highest(id) + 1, new byte[bytes])));
    }

    /** Writes rows, and keeps only the newest ones. */
    private void churn(int rows, int kept) throws IOException {
        for (int i = 0; i < rows; i++) {
            write("busy", ROW_BYTES);
            long to = log.index().highest("busy") - kept;
            if (to > 0 && to % 20 == 0) {
                apply(SegmentRecord.deletion(Kind.DELETE_EVENTS, "busy", to));
            }
        }
    }

    private void apply(SegmentRecord record) throws IOException {
        log.append(List.of(record));
        writtenBytes += record.row().payload().length;
        clean();
    }

    private void clean() throws IOException {
        while (cleaner.step(0)) {
            // The next step.
        }
    }

    private List<EventRow> rows(String id) {
        try {
            return log.events(id, 0, Long.MAX_VALUE, Long.MAX_VALUE);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private double writeAmplification() {
        return log.active().number * (double) SEGMENT_BYTES / writtenBytes;
    }

    @Test
    void anIdleReplicaDoesNotPinOldSegments() throws IOException {
        write("idle", 100);
        churn(1_000, 200);
        assertThat(log.fileBytes()).isLessThan(220 * ROW_BYTES + 3 * SEGMENT_BYTES);
        var segments = directory.resolve("segments").toFile();
        assertThat(segments.list((parent, name) -> name.endsWith(".seg"))).hasSizeLessThan(18);
        assertThat(segments.list((parent, name) -> name.endsWith(".index"))).hasSizeLessThan(14);
        assertThat(writeAmplification()).isLessThan(1.2);
        close();
        open();
        assertThat(rows("idle")).hasSize(1);
        assertThat(rows("busy")).hasSize(200);
    }

    @Test
    void aLaggingReplicaThatFillsOldSegmentsAtMostDoublesSizeAndWrites() throws IOException {
        for (int i = 0; i < 100; i++) {
            write("lagging", ROW_BYTES);
        }
        for (int i = 0; i < 50; i++) {
            churn(20, 1);
            assertThat(log.bytes()).isLessThanOrEqualTo(2 * log.liveBytes());
        }
        assertThat(writeAmplification()).isLessThan(2.2);
        assertThat(rows("lagging")).hasSize(100);
    }

    @Test
    void lowDiskSpaceMakesTheCleanerCompactMostlyLiveSegments() throws IOException {
        for (int i = 0; i < 100; i++) {
            write("kept", ROW_BYTES);
            write("dropped", ROW_BYTES / 2);
        }
        apply(SegmentRecord.deletion(Kind.DROP, "dropped", 0));
        assertThat(log.oldest().number).isEqualTo(1);
        cleaner.onLowSpace();
        clean();
        assertThat(log.bytes() - log.liveBytes()).isLessThanOrEqualTo(64 << 10);
        assertThat(rows("kept")).hasSize(100);
    }

    @Test
    void readersAlwaysFindRecordsThatAreBeingMoved() throws IOException {
        for (int i = 0; i < 30; i++) {
            write("idle", 10);
            churn(5, 1);
        }
        var isDone = new AtomicBoolean();
        var reader = CompletableFuture.runAsync(() -> {
            while (!isDone.get()) {
                assertThat(rows("idle")).hasSize(30);
            }
        });
        try {
            churn(1_500, 1);
        } finally {
            isDone.set(true);
        }
        Rig.await(reader);
    }

    @Test
    void aCorruptRecordIsReportedAndNotCopiedAndWritesContinue() throws IOException {
        write("idle", 100);
        Path first = directory.resolve("segments/0000000000000001.seg");
        byte[] bytes = Files.readAllBytes(first);
        bytes[100] ^= 1;
        Files.write(first, bytes);
        churn(100, 1);
        assertThat(corruption.isFound()).isTrue();
        assertThat(first).exists();
    }

    @Test
    void anIdleJournalShrinksByItselfWhenItsBinlogsAreDropped(@TempDir Path own) {
        var settings = Rig.settings(own, "compact-above = 1 MiB");
        try (var journal = new SegmentJournal(Segment.Disk.REAL, settings, JournalMetrics.none(), corruption)) {
            Rig.await(journal.append("kept", List.of(Rig.row(1, new byte[10]))));
            for (int row = 1; row <= 4; row++) {
                Rig.await(journal.append("dropped", List.of(Rig.row(row, new byte[500_000]))));
            }
            Rig.await(journal.drop("dropped"));
            long until = System.nanoTime() + 20_000_000_000L;
            while (journal.sizeBytes() > 1 << 20) {
                assertThat(System.nanoTime()).isLessThan(until);
                Thread.yield();
            }
        }
    }
}
