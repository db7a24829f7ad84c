package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.CorruptDataException;
import io.aitta.storage.journal.SegmentRecord.Kind;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Old segments cost neither time at a restart nor file descriptors, and their index files are only a cache. */
class SegmentIndexFileTest {
    private static final int ROWS = 160;

    @TempDir
    Path directory;

    /** Without faults, it only saves the time of real fsyncs. */
    private final FaultyDisk disk = new FaultyDisk(new Random(1));

    private final List<FileChannel> openedSegments = new CopyOnWriteArrayList<>();

    /** Leaves 40 segments with four rows of each of two binlogs. The first ten rows of one binlog are purged. */
    @BeforeEach
    void fill() throws IOException {
        try (var log = open()) {
            for (int row = 1; row <= ROWS; row++) {
                log.append(List.of(event("a", row), event("b", row)));
                if (row == 50) {
                    log.append(List.of(SegmentRecord.deletion(Kind.DELETE_EVENTS, "a", 10)));
                }
            }
            assertThat(log.active().number).isEqualTo(40);
            assertThat(openedSegments).filteredOn(FileChannel::isOpen).hasSize(4);
        }
        openedSegments.clear();
    }

    private SegmentLog open() {
        Segment.Disk counting = (path, options) -> {
            var file = disk.open(path, options);
            if (path.toString().endsWith(".seg")) {
                openedSegments.add(file);
            }
            return file;
        };
        return SegmentLog.open(counting, directory, 8192);
    }

    private static SegmentRecord event(String id, int row) {
        var payload = new byte[900];
        Arrays.fill(payload, (byte) row);
        return new SegmentRecord(Kind.EVENT, id, Rig.row(row, payload));
    }

    private Path file(int number, String suffix) {
        return directory.resolve("segments/%016x.%s".formatted(number, suffix));
    }

    private static void assertHasAllRows(SegmentLog log) throws IOException {
        assertThat(log.events("a", 0, Long.MAX_VALUE, Long.MAX_VALUE))
                .allMatch(row -> row.payload()[0] == (byte) row.sequenceNumber())
                .extracting(EventRow::sequenceNumber)
                .isEqualTo(LongStream.rangeClosed(11, ROWS).boxed().toList());
        assertThat(log.events("b", 7, ROWS, 5_000))
                .extracting(EventRow::sequenceNumber)
                .containsExactly(7L, 8L, 9L, 10L, 11L);
    }

    @Test
    void aRestartOpensOnlyTheNewestSegments() throws IOException {
        try (var log = open()) {
            assertThat(openedSegments).hasSizeLessThan(10);
            assertHasAllRows(log);
        }
    }

    @Test
    void aMissingTruncatedOrCorruptIndexFileIsWrittenAgain() throws IOException {
        Files.delete(file(2, "index"));
        byte[] whole = Files.readAllBytes(file(3, "index"));
        Files.write(file(3, "index"), Arrays.copyOf(whole, whole.length - 8));
        flip(file(13, "index"), 60);
        try (var log = open()) {
            assertHasAllRows(log);
        }
        openedSegments.clear();
        try (var log = open()) {
            assertThat(openedSegments).hasSizeLessThan(10);
            assertHasAllRows(log);
        }
    }

    @Test
    void aCorruptLocationFailsTheReadAndIsGoneAfterARestart() throws IOException {
        flip(file(5, "index"), (int) Files.size(file(5, "index")) - 4);
        try (var log = open()) {
            assertThatThrownBy(() -> log.events("b", 1, ROWS, Long.MAX_VALUE)).isInstanceOf(CorruptDataException.class);
        }
        try (var log = open()) {
            assertThat(log.events("b", 1, ROWS, Long.MAX_VALUE)).hasSize(ROWS);
        }
    }

    @Test
    void aCorruptOldRowIsFoundByInspectionByItsReaderAndThenByTheNextStart() throws IOException {
        flip(file(5, "seg"), 300);
        assertThatThrownBy(() -> SegmentLog.openReadOnly(directory).close()).hasMessageContaining("is corrupt");
        try (var log = open()) {
            assertThatThrownBy(() -> assertHasAllRows(log)).isInstanceOf(CorruptDataException.class);
        }
        // This binlog has no checkpoint that would make the row expendable.
        assertThatThrownBy(() -> open().close()).hasMessageContaining("is corrupt");
    }

    @Test
    void aTruncatedOrMissingOldSegmentIsCorruption() throws IOException {
        Files.write(file(5, "seg"), Arrays.copyOf(Files.readAllBytes(file(5, "seg")), 4_000));
        assertThatThrownBy(() -> open().close()).hasMessageContaining("is corrupt");
        Files.delete(file(5, "seg"));
        assertThatThrownBy(() -> open().close()).hasMessageContaining("is corrupt");
    }

    private static void flip(Path file, int offset) throws IOException {
        byte[] bytes = Files.readAllBytes(file);
        bytes[offset] ^= 1;
        Files.write(file, bytes);
    }
}
