package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.Config;
import io.aitta.LoopDisk;
import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * On a real file system that loses power or is full, the journal keeps every row that it has acknowledged, and
 * recovers.
 */
@Tag("slow")
class JournalDiskFaultsTest {
    private static final String ID = "a";
    private static final int DISK_MEBIBYTES = 512;
    private static final int LARGE_ROW_BYTES = 512 << 10;

    @TempDir
    Path directory;

    private LoopDisk disk;
    private final Random random = new Random(1);
    private final Set<Long> acknowledged = new HashSet<>();
    private long next = 1;

    @BeforeEach
    void mount() {
        disk = LoopDisk.mount(directory.resolve("disk"), DISK_MEBIBYTES);
    }

    @AfterEach
    void unmount() {
        if (disk != null) {
            disk.close();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"segments", "h2"})
    void everyAcknowledgedRowSurvivesPowerCuts(String backend) throws Exception {
        for (int cut = 0; cut < 3; cut++) {
            assertThat(rowsLostInPowerCut(backend, method -> true)).isEmpty();
        }
    }

    /** The planted bug: this shows that a power cut of {@link LoopDisk} finds a missing fsync. */
    @ParameterizedTest
    @ValueSource(strings = {"segments", "h2"})
    void withoutFsyncAPowerCutLosesAcknowledgedRows(String backend) throws Exception {
        // The files themselves must survive.
        Rig.open(config(backend)).close();
        assertThat(rowsLostInPowerCut(backend, method -> !method.equals("sync")))
                .isNotEmpty();
    }

    private Set<Long> rowsLostInPowerCut(String backend, Rig.Interceptor interceptor) throws Exception {
        try (var journal = Rig.openIntercepted(config(backend), interceptor)) {
            for (int i = 0; i < 50; i++) {
                write(journal, random.nextInt(20_000));
            }
            // Before the database is closed, which might sync it.
            disk.fail();
            assertThatThrownBy(() -> write(journal, 100)).isInstanceOf(JournalException.class);
        }
        disk.remount();
        try (var journal = Rig.open(config(backend))) {
            return lostRows(journal);
        }
    }

    /** More than once, because connections from before a failure must not affect the reopened database. */
    @ParameterizedTest
    @ValueSource(strings = {"segments", "h2"})
    void aFullDiskFailsWritesAndTheJournalReopensByItselfWhenThereIsSpace(String backend) {
        try (var journal = Rig.open(config(backend))) {
            for (int round = 0; round < 3; round++) {
                write(journal, 300);
                assertThat(journal.whyClosed()).isEmpty();
                assertThat(lostRows(journal)).isEmpty();

                disk.fill();
                writeUntilTheDiskIsFull(journal);
                assertThat(journal.whyClosed().orElseThrow()).contains("No space left on device");

                disk.releaseSpace();
                // Nobody writes, because replicas begin by reading after a failure.
                awaitOpen(journal);
            }
            write(journal, 300);
            assertThat(lostRows(journal)).isEmpty();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"segments", "h2"})
    void aFullDiskAtStartupIsNotReportedAsCorruptionAndLosesNothing(String backend) {
        try (var journal = Rig.open(config(backend))) {
            write(journal, 300);
            disk.fill();
            writeUntilTheDiskIsFull(journal);
        }
        assertThatThrownBy(() -> Rig.open(config(backend)).close())
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("No space left on device")
                .hasMessageNotContaining("is corrupt:")
                .matches(failure -> Corruption.evidenceIn(failure).isEmpty());
        disk.releaseSpace();
        try (var journal = Rig.open(config(backend))) {
            write(journal, 300);
            assertThat(lostRows(journal)).isEmpty();
        }
    }

    @Test
    void theCleanerDoesNotTakeTheLastFreeSpace() throws IOException {
        try (var log = openSegments()) {
            append(log, "idle", 30);
            append(log, "dropped", 40);
            log.append(List.of(SegmentRecord.deletion(Kind.DROP, "dropped", 0)));
            var cleaner = new SegmentCleaner(log, Rig.settings(directory, "compact-above = 1"), new Corruption());

            disk.leaveFree(8 << 20);
            clean(cleaner);
            append(log, ID, 1);

            disk.releaseSpace();
            clean(cleaner);
            assertThat(log.bytes()).isLessThanOrEqualTo(2 * log.liveBytes());
        }
    }

    @Test
    void segmentsWithoutLiveRecordsDoNotKeepTheDiskFull() throws IOException {
        try (var log = openSegments()) {
            append(log, "dropped", 40);
            append(log, ID, 1);
            log.append(List.of(SegmentRecord.deletion(Kind.DROP, "dropped", 0)));
        }
        disk.leaveFree(1 << 20);
        try (var log = openSegments()) {
            assertThat(log.persistenceIds()).containsExactly(ID);
        }
    }

    private SegmentLog openSegments() {
        return SegmentLog.open(Segment.Disk.REAL, disk.path(), 16 << 20);
    }

    private static void append(SegmentLog log, String id, int rows) throws IOException {
        for (int row = 1; row <= rows; row++) {
            log.append(List.of(new SegmentRecord(Kind.EVENT, id, Rig.row(row, new byte[LARGE_ROW_BYTES]))));
        }
    }

    private static void clean(SegmentCleaner cleaner) throws IOException {
        while (cleaner.step(0)) {
            // The next step.
        }
    }

    private Config config(String backend) {
        return Rig.config(backend, disk.path().resolve("journal"));
    }

    private void write(Journal journal, int bytes) {
        long sequenceNumber = next++;
        byte[] incompressible = new byte[bytes];
        random.nextBytes(incompressible);
        Rig.await(Rig.write(journal, ID, sequenceNumber, incompressible));
        acknowledged.add(sequenceNumber);
    }

    /** The first writes may succeed: segments are preallocated, and H2 reuses gaps in its file. */
    private void writeUntilTheDiskIsFull(Journal journal) {
        assertThatThrownBy(() -> {
                    for (long bytes = 0; bytes < DISK_MEBIBYTES << 20; bytes += LARGE_ROW_BYTES) {
                        write(journal, LARGE_ROW_BYTES);
                    }
                })
                .isInstanceOf(JournalException.class)
                .hasMessageContainingAll("No space left on device", "whether the write is in it is not known");
    }

    private static void awaitOpen(Journal journal) {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (journal.whyClosed().isPresent()) {
            assertThat(System.nanoTime()).as(journal.whyClosed().toString()).isLessThan(until);
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(10));
        }
    }

    private Set<Long> lostRows(Journal journal) {
        var lost = new HashSet<>(acknowledged);
        Rig.rows(journal, ID).forEach(row -> lost.remove(row.sequenceNumber()));
        return lost;
    }
}
