package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.ReadTime;
import io.aitta.kv.space.LockedKeys;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.redis.DataCommands;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.RocksDBException;

/** A RocksDB snapshot loses the rows whose files are removed. A read that misses such rows has found no corruption. */
class RemovedUnderReadTest {
    private static final PartitionId PARTITION = new PartitionId("t", 1, 0);

    private final Corruption corruption = new Corruption();
    private RocksStore store;
    private ReplicaStore replica;

    /** The pieces of each document are in files of their own, and its header is in the memtable. */
    @BeforeEach
    void writeDocuments(@TempDir Path directory) throws RocksDBException {
        store = RocksStore.open(directory, 8 << 20, 64 << 20, 0, Duration.ofMinutes(1)::toNanos, corruption);
        replica = store.replica(PARTITION);
        var random = new Random(1);
        for (int i = 0; i < 8; i++) {
            String items = IntStream.range(0, 20_000)
                    .mapToObj(item -> '"' + HexFormat.of().toHexDigits(random.nextLong()) + '"')
                    .collect(Collectors.joining(","));
            Writes.apply(replica, Commands.write("json.set", "doc" + i, "$", "{\"n\":0,\"items\":[" + items + "]}"));
        }
        var db = store.engine().db();
        db.setOptions(MutableColumnFamilyOptions.builder()
                .setTargetFileSizeBase(32 << 10)
                .build());
        try (var rewrite = new CompactRangeOptions()
                .setBottommostLevelCompaction(CompactRangeOptions.BottommostLevelCompaction.kForce)) {
            db.compactRange(db.getDefaultColumnFamily(), null, null, rewrite);
        }
        Writes.apply(replica, Commands.write("json.numincrby", "doc0", "$.n", 1));
    }

    @AfterEach
    void close() {
        store.close();
    }

    @Test
    void aReadOfADroppedReplicaFailsWithoutReportingCorruption() {
        assertThatThrownBy(() -> readDuring(() -> store.drop(PARTITION))).hasMessageContaining("was dropped");
        assertThat(corruption.isFound()).isFalse();
    }

    @Test
    void aReadIsRepeatedOnTheSnapshotThatReplacesItsRows() {
        var source = store.replica(new PartitionId("source", 1, 0));
        for (int i = 0; i < 20; i++) {
            Writes.apply(source, Commands.write("json.set", "doc0", "$", "{\"n\":7}"));
        }
        String found = readDuring(() -> {
            Writes.transferSnapshot(source, replica, 1 << 20);
            store.flush();
        });
        assertThat(found).isEqualTo("[7]");
        assertThat(corruption.isFound()).isFalse();
    }

    @Test
    void aPinnedStateKeepsTheFilesOfItsRowsUntilItIsClosed() {
        var get = GetOperation.newBuilder()
                .setRedis(Commands.request(Commands.command("json.get", "doc3", "$.n")))
                .build();
        try (var pinned = replica.pin()) {
            store.drop(PARTITION);
            var outcomes = pinned.get(List.of(get), DataCommands.TABLE, 1);
            assertThat(outcomes.get(0).getRedis().getText().toStringUtf8()).isEqualTo("[0]");
            assertThat(fileBytes()).isGreaterThan(500_000);
        }
        Await.until("the space is reclaimed", Duration.ofSeconds(60), () -> fileBytes() < 100_000);
    }

    private long fileBytes() {
        return store.engine().db().getLiveFilesMetaData().stream()
                .mapToLong(file -> file.size())
                .sum();
    }

    @Test
    void aReaderThatOutlivesItsReplicaReportsNoCorruption() {
        var rows = replica.rows();
        store.drop(PARTITION);
        assertThatThrownBy(() -> {
                    throw rows.corrupt("a row is missing");
                })
                .hasMessageContaining("was dropped");
        assertThat(corruption.isFound()).isFalse();
    }

    @Test
    void corruptionThatAFreshReadDoesNotConfirmIsNotReported() {
        String found = readDuring(() -> {
            throw replica.rows().corrupt("a row is missing");
        });
        assertThat(found).isEqualTo("[1]");
        assertThat(corruption.isFound()).isFalse();
    }

    /** Reads a document, and runs the action once, just after the read has taken its snapshot. */
    private String readDuring(Runnable action) {
        var get = GetOperation.newBuilder()
                .setRedis(Commands.request(Commands.command("json.get", "doc0", "$.n")))
                .build();
        var isFirst = new AtomicBoolean(true);
        var outcomes = replica.get(List.of(get), DataCommands.TABLE, ReadTime.at(1), LockedKeys.NONE, () -> {
            if (isFirst.getAndSet(false)) {
                action.run();
            }
        });
        return outcomes.get(0).getRedis().getText().toStringUtf8();
    }
}
