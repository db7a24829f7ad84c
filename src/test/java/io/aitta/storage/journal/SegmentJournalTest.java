package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.Config;
import io.aitta.common.PartitionId;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the journal's tests with segment files, and checks what only they do. */
class SegmentJournalTest extends JournalContract {
    @TempDir
    Path directory;

    @Override
    Config config() {
        return Rig.segments(directory);
    }

    @Override
    void removeAll() {
        // JUnit deletes the whole directory.
    }

    @Test
    void theTopologysBinlogIsKeptWhereSqlCanReadIt(@TempDir Path own) {
        String meta = "n1|" + PartitionId.META;
        try (Journal journal = Rig.open(Rig.segments(own))) {
            Rig.await(Rig.write(journal, meta, 1, new byte[10]));
            Rig.await(Rig.write(journal, "n1|users@3/0", 1, new byte[20]));
        }
        try (var binlog = OfflineBinlog.open(own)) {
            assertThat(binlog.replicas())
                    .extracting(OfflineBinlog.Replica::persistenceId)
                    .containsExactly(meta, "n1|users@3/0");
            for (var replica : binlog.replicas()) {
                assertThat(binlog.rows(replica, 0)).hasSize(1);
            }
        }
        assertThat(own.resolve("journal.mv.db")).exists();
    }

    /** In a JDBC URL of H2, a semicolon ends the path. */
    @Test
    void theDirectoryMayHaveASemicolonInItsName(@TempDir Path parent) {
        Path own = parent.resolve("a;MODE=b 100%3B");
        String meta = "n1|" + PartitionId.META;
        try (Journal journal = Rig.open(Rig.segments(own))) {
            Rig.await(Rig.write(journal, meta, 1, new byte[10]));
        }
        try (Journal journal = Rig.open(Rig.segments(own))) {
            assertThat(Rig.rows(journal, meta)).hasSize(1);
        }
        try (var binlog = OfflineBinlog.open(own)) {
            assertThat(binlog.replicas()).hasSize(1);
        }
        assertThat(parent.toFile().list()).containsExactly("a;MODE=b 100%3B");
    }

    @Test
    void aCorruptRecordIsReportedByTheReadThatFindsIt(@TempDir Path own) throws Exception {
        var corruption = new Corruption();
        try (Journal journal = Journal.open(Rig.segments(own), JournalMetrics.none(), corruption)) {
            for (int i = 1; i <= 50; i++) {
                Rig.await(Rig.write(journal, "a", i, new byte[500]));
            }
            try (var file = FileChannel.open(own.resolve("segments/0000000000000001.seg"), StandardOpenOption.WRITE)) {
                file.write(ByteBuffer.wrap(new byte[] {-1}), 10_000);
            }
            assertThat(corruption.isFound()).isFalse();
            assertThatThrownBy(() -> Rig.rows(journal, "a")).hasMessageContaining("checksum mismatch");
            assertThat(corruption.isFound()).isTrue();
        }
    }

    @Test
    @SuppressWarnings("try")
    void theWritesOfAllReplicasShareOneFsyncAndAnInvalidWriteFailsAlone(@TempDir Path own) {
        var fsyncs = new AtomicInteger();
        try (var journal = Rig.openIntercepted(
                Rig.segments(own), operation -> fsyncs.addAndGet(operation.equals("sync") ? 1 : 0) >= 0)) {
            Rig.await(Rig.write(journal, "bad", 1, new byte[10]));
            var good = new ArrayList<CompletionStage<Void>>();
            CompletionStage<Void> bad;
            try (var disk = new StalledDisk(journal, "a")) {
                fsyncs.set(0);
                good.add(Rig.write(journal, "first", 1, new byte[10]));
                bad = Rig.write(journal, "bad", 1, new byte[10]);
                IntStream.range(0, 100).forEach(i -> good.add(Rig.write(journal, "good-" + i, 1, new byte[10])));
            }
            good.forEach(Rig::await);
            assertThatThrownBy(() -> Rig.await(bad)).hasMessageContaining("the binlog is at 1 already");
            assertThat(fsyncs).hasValue(1);
        }
    }

    @Test
    void aSecondUserOfTheSameDirectoryIsRejected() {
        assertThatThrownBy(() -> Rig.open(config()))
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("in use");
    }
}
