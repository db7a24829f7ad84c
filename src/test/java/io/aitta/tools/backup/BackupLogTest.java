package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Role;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.LogBatch.Checkpoint;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.transfer.BinlogCursor.Position;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files and rules of a continuous backup, without a cluster. Batch n is read at hour n; a group has three. */
class BackupLogTest {
    private static final long HOUR = 3_600_000;
    private static final long GIB = 1 << 30;

    @TempDir
    private Path root;

    private BackupLog log;
    private final List<String> problems = new ArrayList<>();

    @BeforeEach
    void appendThreeGroups() throws IOException {
        log = BackupRepository.in(root).log();
        for (int sequence = 1; sequence <= 8; sequence++) {
            assertThat(log.append(batch(sequence))).isTrue();
        }
    }

    private static LogBatch batch(long sequence) throws IOException {
        long group = sequence - (sequence - 1) % 3;
        var checkpoint = Optional.of(new Checkpoint("cluster", Manifest.Scope.CLUSTER, List.of(), List.of(), List.of()))
                .filter(first -> sequence == group);
        var header = new Header(
                sequence,
                LogBatch.NO_BATCH,
                group,
                group * HOUR,
                sequence * HOUR,
                sequence * HOUR,
                sequence * HOUR,
                Map.of(),
                1,
                0,
                checkpoint,
                checkpoint.map(first -> List.of()),
                Optional.empty(),
                List.of());
        return LogBatch.of(header, new byte[10]);
    }

    private List<Gap> merge() throws IOException {
        var gaps = new ArrayList<Gap>();
        log.merge(batch(8).header(), (corrupt, gap) -> {
            problems.add(corrupt.getMessage());
            gaps.add(gap);
        });
        return gaps;
    }

    private static List<Long> rest(BackupLog.Reader reader) throws IOException {
        var sequences = new ArrayList<Long>();
        for (var batch = reader.next(); batch != null; batch = reader.next()) {
            sequences.add(batch.header().sequence());
        }
        return sequences;
    }

    private Path inTail(int sequence) {
        return root.resolve("log/tail/00000000000" + sequence);
    }

    @Test
    void aReaderContinuesWhileItsBatchesAreMerged() throws IOException {
        try (var reader = log.read(log.list(), 1)) {
            assertThat(reader.next().header()).isEqualTo(batch(1).header());
            assertThat(merge()).isEmpty();
            assertThat(rest(reader)).containsExactly(2L, 3L, 4L, 5L, 6L, 7L, 8L);
        }
        assertThat(log.list().tail()).containsExactly(7L, 8L);
        assertThat(log.list().merged()).containsOnlyKeys(1L, 4L);
    }

    @Test
    void anInterruptedMergeIsCompleted() throws IOException {
        byte[] left = Files.readAllBytes(inTail(6));
        merge();
        Files.write(inTail(6), left);
        merge();
        assertThat(log.list().tail()).containsExactly(7L, 8L);
        assertThat(problems).isEmpty();
    }

    @Test
    void aSecondWriterCannotTakeANumberAgainEvenAfterItsFileWasMerged() throws IOException {
        assertThat(log.append(batch(8))).isFalse();
        merge();
        assertThat(log.append(batch(5))).isFalse();
        assertThat(log.list().tail()).containsExactly(7L, 8L);
    }

    @Test
    void aCorruptGroupIsKeptAndNamedAndTheOthersAreMerged() throws IOException {
        Files.writeString(inTail(2), "x".repeat(100));
        assertThat(merge()).containsExactly(new Gap(1, HOUR, 4, 4 * HOUR, List.of()));
        assertThat(problems).singleElement().asString().contains(inTail(2).toString());
        assertThat(log.list().tail()).containsExactly(1L, 2L, 3L, 7L, 8L);
        try (var reader = log.read(log.list(), 2)) {
            assertThatThrownBy(reader::next).isInstanceOf(Corrupt.class);
            assertThat(rest(reader)).containsExactly(3L, 4L, 5L, 6L, 7L, 8L);
        }
    }

    @Test
    void everyCorruptOrMissingByteIsFound() throws IOException {
        byte[] intact = Files.readAllBytes(inTail(1));
        for (int at = 0; at < intact.length; at++) {
            byte[] flipped = intact.clone();
            flipped[at] ^= 0x40;
            for (byte[] bytes : List.of(flipped, Arrays.copyOf(intact, at))) {
                assertThatThrownBy(() -> LogBatch.read(new ByteArrayInputStream(bytes), "file"))
                        .isInstanceOf(Corrupt.class);
            }
        }
    }

    @Test
    void aTimeIsFoundByTheNamesWithAMarginForClockSkew() throws IOException {
        merge();
        var head = log.head(log.list()).orElseThrow();
        assertThat(head.startOf(0)).isEqualTo(1);
        assertThat(head.startOf(4 * HOUR + 1_000)).isEqualTo(1);
        assertThat(head.startOf(5 * HOUR)).isEqualTo(4);
        assertThat(head.startOf(8 * HOUR)).isEqualTo(7);
    }

    @Test
    void aFullBackupIsDueWhenItShortensARestoreOrLetsOldFilesBeDeleted() {
        var day = Duration.ofDays(1);
        var forever = Optional.<Duration>empty();
        assertThat(FullBackupSchedule.reasonToReplace(day, GIB, GIB + 1, forever))
                .isPresent();
        assertThat(FullBackupSchedule.reasonToReplace(day, GIB, GIB, forever)).isEmpty();
        assertThat(FullBackupSchedule.reasonToReplace(day, 100, 1 << 20, forever))
                .as("a small log")
                .isEmpty();
        assertThat(FullBackupSchedule.reasonToReplace(Duration.ofMinutes(59), 100, GIB, forever))
                .as("a small table with many writes")
                .isEmpty();
        assertThat(FullBackupSchedule.reasonToReplace(day, GIB, 0, Optional.of(day)))
                .isPresent();
        assertThat(FullBackupSchedule.reasonToReplace(Duration.ofDays(7), GIB, 0, forever))
                .isPresent();
    }

    @Test
    void aPartitionIsIdleOnlyIfAMajorityOfItsVotersConfirmsIt() {
        var shipped = new Position(7, 1);
        assertThat(PartitionPoller.endsAt(voters(7, 7, -1).build(), shipped)).isTrue();
        assertThat(PartitionPoller.endsAt(voters(7, 7, 8).build(), shipped)).isFalse();
        assertThat(PartitionPoller.endsAt(voters(7, 7, 7).setMigration(1).build(), shipped))
                .isFalse();
        var withLearner = voters(7, -1, -1, 7);
        withLearner.getReplicasBuilder(3).setRole(Role.ROLE_LEARNER);
        assertThat(PartitionPoller.endsAt(withLearner.build(), shipped)).isFalse();
    }

    /** @param logIndexes negative for a node that has not responded */
    private static Partition.Builder voters(long... logIndexes) {
        var partition = Partition.newBuilder();
        for (long index : logIndexes) {
            partition
                    .addReplicasBuilder()
                    .setRole(Role.ROLE_SECONDARY)
                    .getStateBuilder()
                    .setKnown(index >= 0)
                    .setLogIndex(Math.max(0, index));
        }
        return partition;
    }

    @Test
    void aMergeDuringAListingIsNotTakenForALoss() throws Exception {
        var storage = new DirectoryStorage(root);
        var writer = new FutureTask<Void>(() -> {
            log.append(batch(9));
            log.append(batch(10));
            log.merge(batch(10).header(), (corrupt, gap) -> problems.add(corrupt.getMessage()));
            return null;
        });
        InvocationHandler writesAfterTheFirstCall = (proxy, method, arguments) -> {
            Object result = method.invoke(storage, arguments);
            writer.run();
            return result;
        };
        var listing = new BackupLog((BackupStorage) Proxy.newProxyInstance(
                        getClass().getClassLoader(), new Class<?>[] {BackupStorage.class}, writesAfterTheFirstCall))
                .list();
        writer.get(0, TimeUnit.SECONDS);
        assertThat(listing.merged()).containsOnlyKeys(1L, 4L, 7L);
        assertThat(listing.hasLostItsEnd()).isFalse();
    }
}
