package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** After a kill, a torn last write and a corrupt one are told apart, whatever its data is and wherever it lies. */
@Tag("slow")
class TornWriteTest {
    private static final int SECTOR = 512;

    enum Data {
        ZEROS,
        /** One flipped bit makes such a sector look like one that was never written. */
        ONE_BIT_IN_EACH_SECTOR,
        RANDOM;

        byte[] of(int size) {
            var bytes = new byte[size];
            if (this == RANDOM) {
                new Random(size).nextBytes(bytes);
            }
            for (int at = 100; this == ONE_BIT_IN_EACH_SECTOR && at < size; at += SECTOR) {
                bytes[at] = 1;
            }
            return bytes;
        }
    }

    private final Warnings warnings = new Warnings();

    @TempDir
    Path directory;

    private Path journal;
    private FileChannel file;
    /** The segment with both writes, and the place of the second. */
    private byte[] whole;

    private int start;
    private int end;

    @AfterEach
    void close() throws IOException {
        warnings.close();
        if (file != null) {
            file.close();
        }
    }

    /** Leaves two writes, as a killed process would. */
    private void write(int firstBytes, byte[] last) throws IOException {
        if (file != null) {
            file.close();
        }
        journal = Files.createTempDirectory(directory, "journal");
        try (var log = SegmentLog.open(Segment.Disk.REAL, journal, 4096)) {
            log.append(List.of(new SegmentRecord(Kind.EVENT, "a", Rig.row(1, new byte[firstBytes]))));
            start = log.active().length();
            log.append(List.of(new SegmentRecord(Kind.EVENT, "a", Rig.row(2, last))));
            end = log.active().length();
        }
        Path segment = journal.resolve("segments/0000000000000001.seg");
        whole = Files.readAllBytes(segment);
        file = FileChannel.open(segment, StandardOpenOption.WRITE);
    }

    /** The number of writes that are recovered from this content; -1 if it is reported as corrupt. */
    private int recover(byte[] content) throws IOException {
        file.truncate(content.length).write(ByteBuffer.wrap(content), 0);
        try (var log = SegmentLog.openReadOnly(journal)) {
            return log.events("a", 0, Long.MAX_VALUE, Long.MAX_VALUE).size();
        } catch (JournalException e) {
            assertThat(Corruption.evidenceIn(e)).isPresent();
            return -1;
        }
    }

    private int recoverWithFlipped(int bit) throws IOException {
        var flipped = whole.clone();
        flipped[bit / 8] ^= (byte) (1 << bit % 8);
        return recover(flipped);
    }

    @ParameterizedTest
    @EnumSource
    void noFlippedBitDropsTheLastWrite(Data data) throws IOException {
        write(300, data.of(1100));
        // A seed flips one bit of each byte, and eight consecutive seeds flip all.
        Seeds.each(Tier.amount(2, 8), seed -> {
            for (int at = start; at < end; at++) {
                int bit = at * 8 + (int) ((at + seed) % 8);
                assertThat(recoverWithFlipped(bit)).as("bit %d", bit).isIn(-1, 2);
            }
        });
    }

    @Test
    void aFlippedBitInThePreallocatedSpaceLosesNothing() throws IOException {
        write(300, new byte[100]);
        for (int bit = end * 8; bit < (end + 40) * 8; bit++) {
            assertThat(recoverWithFlipped(bit)).as("bit %d", bit).isEqualTo(2);
        }
    }

    /** The write begins, and so also ends, at each possible place in a sector. */
    @ParameterizedTest
    @EnumSource
    void aWriteThatLacksAnyOfItsSectorsIsRemovedWithAWarning(Data data) throws IOException {
        for (int firstBytes = 0; firstBytes < SECTOR; firstBytes += 8) {
            write(firstBytes, data.of(1400));
            assertThat(recover(whole)).isEqualTo(2);
            assertThat(warnings.take()).isEmpty();
            int sectors = (end - 1) / SECTOR - start / SECTOR + 1;
            for (int lost = 1; lost < 1 << sectors; lost++) {
                var torn = whole.clone();
                for (int i = 0; i < sectors; i++) {
                    int at = (start / SECTOR + i) * SECTOR;
                    Arrays.fill(
                            torn, Math.max(at, start), (lost >> i & 1) == 1 ? at + SECTOR : Math.max(at, start), (byte)
                                    0);
                }
                assertRemoved(torn, lost != (1 << sectors) - 1);
            }
            for (int at = (start / SECTOR + 1) * SECTOR; at < end; at += SECTOR) {
                assertRemoved(Arrays.copyOf(whole, at), true);
            }
            for (int at : new int[] {start, start + 8, (start + end) / 2, end - 8, end - 1}) {
                assertThat(recoverWithFlipped(at * 8)).as("byte %d", at).isIn(-1, 2);
            }
            warnings.take();
        }
    }

    private void assertRemoved(byte[] torn, boolean hasLeftATrace) throws IOException {
        assertThat(recover(torn)).as("the write at %d", start).isEqualTo(1);
        assertThat(warnings.take())
                .hasSize(hasLeftATrace ? 1 : 0)
                .allMatch(message -> message.contains("incomplete write") && message.contains("at byte " + start));
    }
}
