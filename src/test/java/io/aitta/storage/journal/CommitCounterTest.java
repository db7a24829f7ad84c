package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CommitCounterTest {
    @TempDir
    Path dir;

    @Test
    void aTornWriteLeavesThePreviousCount() throws IOException {
        var counter = CommitCounter.open(dir);
        for (int commits = 1; commits <= 3; commits++) {
            byte[] before = Files.readAllBytes(counter.file());
            counter.increment();
            byte[] whole = Files.readAllBytes(counter.file());
            byte[] torn = whole.clone();
            torn[Arrays.mismatch(before, whole)] ^= 0x40;

            Files.write(counter.file(), torn);
            assertThat(CommitCounter.open(dir).commits()).isEqualTo(commits - 1);
            Files.write(counter.file(), whole);
            assertThat(CommitCounter.open(dir).commits()).isEqualTo(commits);
            assertThat(CommitCounter.open(dir).writer()).isEqualTo(counter.writer());
        }
    }

    @Test
    void aStoredRecordKeepsItsMeaning() throws IOException {
        var record = HexFormat.of().parseHex("0102030405060708" + "000000000000002a" + "41d187c5");
        Files.write(CommitCounter.fileIn(dir), Arrays.copyOf(record, 8192));
        var counter = CommitCounter.open(dir);
        assertThat(counter.writer()).isEqualTo(0x0102030405060708L);
        assertThat(counter.commits()).isEqualTo(42);
    }

    @Test
    void anEmptiedOrZeroedFileIsCorrupt() throws IOException {
        for (int length : new int[] {0, 8192}) {
            Files.write(CommitCounter.fileIn(dir), new byte[length]);
            assertThatThrownBy(() -> CommitCounter.open(dir))
                    .matches(failure -> Corruption.evidenceIn(failure).isPresent());
        }
    }
}
