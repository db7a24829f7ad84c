package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A torn tail is removed. Any other loss of a row that is needed is reported as corruption, and the files stay as they are. */
class SegmentRecoveryTest {
    private static final int SEGMENT_BYTES = 8192;
    private static final int ROWS = 12;

    @TempDir
    Path directory;

    private Path manifest;
    private Path last;
    /** The places of the last two frames in the last segment. */
    private int secondLastFrame;

    private int lastFrame;
    private int end;
    private int recordBytes;

    /** Leaves three segments of four frames each, as a killed process would. */
    @BeforeEach
    void fill() throws IOException {
        try (var log = open()) {
            for (int row = 1; row <= ROWS; row++) {
                secondLastFrame = lastFrame;
                lastFrame = log.active().length();
                append(log, row);
            }
            end = log.active().length();
            recordBytes = (int) (log.liveBytes() / ROWS);
            assertThat(log.active().number).isEqualTo(3);
        }
        manifest = directory.resolve("segments.manifest");
        last = segment(3);
    }

    private SegmentLog open() {
        return SegmentLog.open(Segment.Disk.REAL, directory, SEGMENT_BYTES);
    }

    private Path segment(int number) {
        return directory.resolve("segments/%016x.seg".formatted(number));
    }

    private static void append(SegmentLog log, long row) throws IOException {
        var payload = new byte[1600];
        new Random(row).nextBytes(payload);
        log.append(List.of(new SegmentRecord(Kind.EVENT, "a", Rig.row(row, payload))));
    }

    private static List<EventRow> rows(SegmentLog log) throws IOException {
        return log.events("a", 0, Long.MAX_VALUE, Long.MAX_VALUE);
    }

    private static byte[] withoutSector(byte[] file, int at) {
        var torn = file.clone();
        Arrays.fill(torn, at, (at / 512 + 1) * 512, (byte) 0);
        return torn;
    }

    @Test
    void aSegmentWithTheOldSuffixIsReadAndIsRenamedOnlyByAWriter() throws IOException {
        Path old = Files.move(segment(2), directory.resolve("segments/0000000000000002.log"));
        try (var log = SegmentLog.openReadOnly(directory)) {
            assertThat(rows(log)).hasSize(ROWS);
        }
        assertThat(old).exists();
        try (var log = open()) {
            assertThat(rows(log)).hasSize(ROWS);
        }
        assertThat(old).doesNotExist();
    }

    @Test
    void aLastFrameThatLacksASectorOrItsEndIsRemovedAndTheLogContinues() throws IOException {
        byte[] whole = Files.readAllBytes(last);
        byte[] oldManifest = Files.readAllBytes(manifest);
        for (int at = lastFrame; at < end; at = (at / 512 + 1) * 512) {
            for (byte[] torn : List.of(withoutSector(whole, at), Arrays.copyOf(whole, at))) {
                Files.write(last, torn);
                Files.write(manifest, oldManifest);
                try (var log = open()) {
                    assertThat(rows(log)).hasSize(ROWS - 1);
                    append(log, ROWS);
                }
                try (var log = open()) {
                    assertThat(rows(log)).hasSize(ROWS);
                }
            }
        }
    }

    @Test
    void anEntryLargerThanASegmentIsWholeOrAbsentAfterACrash() throws IOException {
        var payload = new byte[(3 << 20) + 17];
        new Random(1).nextBytes(payload);
        try (var log = open()) {
            log.append(List.of(new SegmentRecord(Kind.EVENT, "a", Rig.row(ROWS + 1, payload))));
        }
        Path own = segment(4);
        byte[] whole = Files.readAllBytes(own);
        byte[] oldManifest = Files.readAllBytes(manifest);
        for (int at : new int[] {512, 1 << 20, 2 << 20, (3 << 20) - 512}) {
            for (byte[] torn : List.of(withoutSector(whole, at), Arrays.copyOf(whole, at))) {
                Files.write(own, torn);
                Files.write(manifest, oldManifest);
                try (var log = open()) {
                    assertThat(rows(log)).hasSize(ROWS);
                }
            }
        }
        Files.write(own, whole);
        try (var log = open()) {
            append(log, ROWS + 2);
            assertThat(Arrays.equals(rows(log).get(ROWS).payload(), payload)).isTrue();
        }
    }

    @Test
    void aLostSectorBeforeTheLastFrameIsCorruption() throws IOException {
        byte[] whole = Files.readAllBytes(last);
        for (int at = secondLastFrame; at / 512 < lastFrame / 512; at = (at / 512 + 1) * 512) {
            assertCorruptWith(last, withoutSector(whole, at));
        }
    }

    @Test
    void aFlippedBitAnywhereIsCorruptionUnlessAllRowsAreIntact() throws IOException {
        for (Path file : List.of(manifest, segment(1), last)) {
            byte[] whole = Files.readAllBytes(file);
            int length = file.equals(last) ? end : whole.length;
            for (int at = 0; at < length; at += at < 60 || at >= lastFrame - 40 && at < lastFrame + 30 ? 1 : 41) {
                var flipped = whole.clone();
                flipped[at] ^= 4;
                if (!file.equals(manifest) && isBetweenRecords(at)) {
                    assertIntactWith(file, flipped);
                } else {
                    assertCorruptWith(file, flipped);
                }
            }
        }
    }

    /** All frames have the same size: a header of 12 bytes, a record, and padding. */
    private boolean isBetweenRecords(int at) {
        int inFrame = (at - Segment.HEADER_BYTES) % (end - lastFrame);
        return at >= Segment.HEADER_BYTES && (inFrame < 12 || inFrame >= 12 + recordBytes);
    }

    private void assertIntactWith(Path file, byte[] content) throws IOException {
        byte[] whole = Files.readAllBytes(file);
        Files.write(file, content);
        try (var log = SegmentLog.openReadOnly(directory)) {
            assertThat(rows(log)).hasSize(ROWS);
        }
        Files.write(file, whole);
    }

    @Test
    void afterACleanStopEvenALostLastFrameIsCorruption() throws IOException {
        try (var log = open()) {
            append(log, ROWS + 1);
            log.markEnd();
        }
        byte[] whole = Files.readAllBytes(segment(4));
        assertCorruptWith(segment(4), withoutSector(whole, 512));
        assertCorruptWith(segment(4), Arrays.copyOf(whole, Segment.HEADER_BYTES));
    }

    @Test
    void anOlderSegmentThatLacksWholeFramesIsCorrupt() throws IOException {
        assertCorruptWith(segment(2), Arrays.copyOf(Files.readAllBytes(segment(2)), lastFrame));
        assertCorruptWith(segment(2), new byte[0]);
    }

    @Test
    void aMissingOrMisplacedSegmentIsCorruption() throws IOException {
        assertCorruptWith(segment(2), Files.readAllBytes(segment(1)));
        for (int number = 1; number <= 3; number++) {
            var elsewhere = Files.move(segment(number), directory.resolve("elsewhere"));
            assertCorrupt();
            Files.move(elsewhere, segment(number));
        }
    }

    @Test
    void anOutdatedManifestDoesNotHideSegments() throws IOException {
        assertCorruptWith(
                manifest,
                new SegmentManifest(1, 2, Segment.HEADER_BYTES).encode().array());
    }

    @Test
    void aLogWithoutItsManifestOrItsDirectoryIsNotReplacedByAnEmptyOne() throws IOException {
        for (Path part : List.of(manifest, last.getParent())) {
            var elsewhere = Files.move(part, directory.resolve("elsewhere"));
            assertThatThrownBy(this::open)
                    .hasMessageContainingAll(part + " is missing", "start the node with an empty one");
            Files.move(elsewhere, part);
        }
    }

    @Test
    void aLogOfAnotherVersionIsRejectedAndNotCalledCorrupt() throws IOException {
        var newer = ByteBuffer.wrap(Files.readAllBytes(manifest)).putInt(4, 99);
        Files.write(
                manifest, newer.putInt(0, Segment.crc(newer, 0, newer.limit())).array());
        assertThatThrownBy(this::open)
                .hasMessageContainingAll("version 99", "start the release that wrote them")
                .matches(failure -> Corruption.evidenceIn(failure).isEmpty());
    }

    /** A header and one frame of two sectors, with records of each kind. The bytes come from the Javadoc of the formats, not from this code. */
    @Test
    void theFormatOfVersionTwoIsRead(@TempDir Path own) throws IOException {
        Files.write(
                own.resolve("segments.manifest"),
                HexFormat.of().parseHex("39d891db000000020000000000000007000000000000000700000238"));
        Files.createDirectory(own.resolve("segments"));
        Files.write(
                own.resolve("segments/0000000000000007.seg"),
                HexFormat.of()
                        .parseHex("8f9cf5461335577911335577000000000000000700000063" + "ab6c20b1113355770000021c"
                                + "00ae6c5900000030e903c706000000000000000004000000000000000900016100000004000173000261640001770102"
                                + "5c2284b4000000304b164c32000000000000000005000000000000000900016100000004000173000261640001770102"
                                + "763d2feb00000030dacf7cba010000000000000004000000000000000900016100000004000173000261640001770102"
                                + "2ab1c7460000003078daf78e010000000000000005000000000000000900016100000004000173000261640001770102"
                                + "185d525b000000308e9ab07e020000000000000004000000000000000900016100000004000173000261640001770102"
                                + "3242f824000000301f4380f6030000000000000005000000000000000900016100000004000173000261640001770102"
                                + "773f51540000003028b5e9e1000000000000000001000000000000000900016200000004000173000261640001770102"
                                + "fc0fe8470000003045928c25040000000000000000000000000000000900016200000004000173000261640001770102"
                                + "ca46cc4100000030775135be000000000000000001000000000000000900016300000004000173000261640001770102"
                                + "41767512000000301a76507a04000000000000000000000000000000090001630000000400017300026164001242567b"
                                + "4d11d393000000304b164c32000000000000000005000000000000000900016100000004000173000261640001770102"
                                + "00000000"));
        try (var log = SegmentLog.openReadOnly(own)) {
            assertThat(log.persistenceIds()).containsExactly("a");
            assertThat(rows(log))
                    .usingRecursiveComparison()
                    .isEqualTo(List.of(new EventRow(5, "w", 9, "ad", 4, "s", new byte[] {1, 2})));
            assertThat(log.newestSnapshot("a").orElseThrow().sequenceNumber()).isEqualTo(4);
        }
    }

    private void assertCorruptWith(Path file, byte[] content) throws IOException {
        byte[] whole = Files.readAllBytes(file);
        Files.write(file, content);
        assertCorrupt();
        assertThat(Files.readAllBytes(file)).as("not touched").isEqualTo(content);
        Files.write(file, whole);
    }

    private void assertCorrupt() {
        assertThatThrownBy(() -> open().close())
                .isInstanceOf(JournalException.class)
                .hasMessageContainingAll("is corrupt:", "start the node with an empty one")
                .matches(failure -> Corruption.evidenceIn(failure).isPresent());
    }
}
