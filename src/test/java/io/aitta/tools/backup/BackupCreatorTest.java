package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.restore.Restore;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests backups that fail, are interrupted and continued, or are rejected. */
@Tag("slow")
class BackupCreatorTest extends BackupFixture {
    @TempDir
    private Path root;

    @BeforeEach
    void fill() {
        createFilled("t", 4, 100);
    }

    /** Simulates a killed process: an exception that the code under test does not expect. */
    private static final class Killed extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    private BackupCreator backup(Manifest.Scope scope) {
        return new BackupCreator(
                BackupRepository.in(root),
                source,
                scope,
                new BackupProgress(state -> {}, trouble -> {}),
                new PartitionBackup.Timeout(TIMEOUT, TIMEOUT, Duration.ofMillis(1)),
                PartitionBackup.SEGMENT_BYTES);
    }

    @Test
    void aBackupIsDatedByTheClustersClock() throws IOException {
        source.clockAhead = Duration.ofHours(-2);
        long before = source.now().toEpochMilli();

        var manifest = backup(Manifest.Scope.CLUSTER).run();

        assertThat(manifest.startedMillis()).isBetween(before, manifest.completedMillis());
        assertThat(manifest.completedMillis()).isLessThanOrEqualTo(source.now().toEpochMilli());
    }

    @Test
    void anInterruptedBackupIsKeptIfANewOneCannotBegin() throws IOException {
        backup(Manifest.Scope.CLUSTER).run();
        Path interrupted = Files.createDirectory(root.resolve(BackupRepository.newDirectory(2)));
        Path copied = Files.writeString(interrupted.resolve("copied"), "data");
        assertThatThrownBy(backup(Manifest.Scope.of("nope"))::run).hasMessageContaining("no table");
        assertThat(copied).exists();
    }

    private void restoresAsItIs() throws IOException {
        var before = content("t");
        dropTable("t");
        new Restore(BackupRepository.in(root), target, Restore.Options.DEFAULT, state -> {}).run();
        assertThat(content("t")).isEqualTo(before);
    }

    @Test
    void aBrokenReadIsRestartedAndIncludesLaterWrites() throws IOException {
        var breaks = new AtomicInteger(3);
        source.fault = (partition, number) -> {
            if (partition == 2 && number == 2 && breaks.getAndDecrement() > 0) {
                put("t", "written-" + breaks.get(), "meanwhile");
                throw new AittaException.Unavailable(ErrorReason.UNREACHABLE, "n1 is gone");
            }
        };
        backup(Manifest.Scope.CLUSTER).run();
        assertThat(source.readings).filteredOn("t/2"::equals).hasSize(4);
        source.fault = Source.NO_FAULT;
        assertThat(new BackupVerifier(BackupRepository.in(root), bytes -> {})
                        .run()
                        .problems())
                .isEmpty();
        schedule(root);
        restoresAsItIs();
    }

    @Test
    void anIncrementalBackupOutlastsTheLossOfAPrimary() throws IOException {
        schedule(root);
        put("t", "key-1", "again");
        // The first read of changes fails, and so does the first comparison with the full backup.
        var failed = ConcurrentHashMap.<Boolean>newKeySet();
        source.beforeRead = request -> {
            if (request.getPartition() == 0 && failed.add(request.getMaxBytes() == 1)) {
                throw new AittaException.Unavailable(ErrorReason.NO_PRIMARY, "n1 is gone");
            }
        };
        assertThat(schedule(root).holdsAllData()).isFalse();
        assertThat(failed).hasSize(2);
        restoresAsItIs();
    }

    @Test
    void aPermanentRejectionAbortsTheBackupAtOnce() {
        source.fault = (partition, number) -> {
            throw new AittaException.Rejected(
                    AittaException.Rejected.Kind.PRECONDITION, ErrorReason.PERMISSION_DENIED, "PERMISSION_DENIED");
        };
        assertThatThrownBy(() -> backup(Manifest.Scope.CLUSTER).run()).hasMessageContaining("PERMISSION_DENIED");
        assertThat(source.readings).hasSizeLessThanOrEqualTo(BackupCreator.PARALLEL);
    }

    @Test
    void anInterruptedBackupIsIncompleteUntilItIsResumed() throws IOException {
        var directory = BackupRepository.in(root);
        source.fault = (partition, number) -> {
            if (partition == 3 && number == 2) {
                throw new Killed();
            }
        };
        assertThatThrownBy(() -> backup(Manifest.Scope.CLUSTER).run()).isInstanceOf(Killed.class);
        source.fault = Source.NO_FAULT;
        assertThat(directory.catalog().manifests()).isEmpty();
        assertThat(directory.catalog().unfinished()).hasSize(1);
        assertThatThrownBy(() -> new Restore(directory, target, Restore.Options.DEFAULT, state -> {}).run())
                .isInstanceOf(BackupException.class)
                .hasMessageContaining("no complete backup");
        long whole = filesThatAreWhole();
        source.readings.clear();
        var manifest = backup(Manifest.Scope.CLUSTER).run(true);
        assertThat(source.readings).as("what was whole is not read again").hasSize((int) (4 - whole));
        assertThat(manifest.number()).isEqualTo(1);
        assertThat(new BackupVerifier(directory, bytes -> {}).run().problems()).isEmpty();
        restoresAsItIs();
    }

    private long filesThatAreWhole() throws IOException {
        try (var all = Files.walk(root)) {
            return all.filter(file -> file.toString().endsWith(".records")).count();
        }
    }

    @Test
    void anInterruptedIncrementalBackupIsContinuedByTheNext() throws IOException {
        schedule(root);
        put("t", "key-1", "again");
        source.fault = (partition, number) -> {
            if (partition == 3) {
                throw new Killed();
            }
        };
        assertThatThrownBy(() -> schedule(root)).isInstanceOf(Killed.class);
        source.fault = Source.NO_FAULT;
        assertThat(schedule(root)).matches(made -> made.number() == 2 && made.events() == 1 && !made.holdsAllData());
        restoresAsItIs();
    }

    /**
     * A nightly backup must work without manual cleanup after an earlier one failed, for example because the disk was
     * full.
     */
    @Test
    void aNewBackupReplacesAnInterruptedBackup() throws IOException {
        source.fault = (partition, number) -> {
            if (partition == 3) {
                throw new Killed();
            }
        };
        assertThatThrownBy(() -> backup(Manifest.Scope.CLUSTER).run()).isInstanceOf(Killed.class);
        source.fault = Source.NO_FAULT;
        put("t", "key-1", "after the first was begun");
        assertThat(backup(Manifest.Scope.CLUSTER).run().number()).isEqualTo(1);
        assertThat(BackupRepository.in(root).catalog().directories()).hasSize(1);
        restoresAsItIs();
    }

    @Test
    void anInterruptedBackupFreesItsSpaceBeforeChangesAreShipped() throws IOException {
        Path interrupted = Files.createDirectory(root.resolve(BackupRepository.newDirectory(1)));
        source.beforeRead = request -> assertThat(interrupted).doesNotExist();
        assertThat(schedule(root).number()).isOne();
    }

    @Test
    void aBackupThatFailedBeforeItBeganDoesNotBlockTheNext() throws IOException {
        Files.createDirectories(root.resolve(BackupRepository.newDirectory(1)));
        assertThat(backup(Manifest.Scope.CLUSTER).run(true).number()).isEqualTo(1);
        Files.createDirectories(root.resolve(BackupRepository.newDirectory(2)));
        assertThat(backup(Manifest.Scope.CLUSTER).run().number()).isEqualTo(2);
        restoresAsItIs();
    }

    @Test
    void aBackupThatCannotBeResumedReportsTheReason() throws IOException {
        source.fault = (partition, number) -> {
            throw new Killed();
        };
        assertThatThrownBy(() -> backup(Manifest.Scope.CLUSTER).run()).isInstanceOf(Killed.class);
        source.fault = Source.NO_FAULT;
        dropTable("t");
        createTable("t", 2);
        assertThatThrownBy(() -> backup(Manifest.Scope.CLUSTER).run(true))
                .isInstanceOf(BackupException.class)
                .hasMessageContaining("leave out --resume to start a new backup");
        put("t", "new", "table");
        assertThat(backup(Manifest.Scope.CLUSTER).run().tables().get(0).partitions())
                .isEqualTo(2);
        restoresAsItIs();
    }

    @Test
    void withRetentionEveryNthBackupIsFullAndAllThatRemainAreIntact() throws IOException {
        var repository = BackupRepository.in(root);
        for (int number = 1; number <= 8; number++) {
            put("t", "key-" + number, "changed");
            var options = new ScheduledBackup.Options(Manifest.Scope.CLUSTER, false, false, 3, true);
            var made = new ScheduledBackup(repository, source, options, now -> {}, warning -> {}).run();
            Retention.apply(repository, made, OptionalInt.of(3), warning -> {});
            assertThat(made.holdsAllData()).as("backup %d is full", number).isEqualTo(number % 3 == 1);
            var report = new BackupVerifier(repository, bytes -> {}).run();
            assertThat(report.problems()).isEmpty();
            assertThat(report.backups()).isBetween(Math.min(number, 3), 5);
        }
        var oldest = repository.catalog().manifests().get(0);
        assertThat(repository.log().list().first())
                .isEqualTo(oldest.log().orElseThrow().start().group())
                .isGreaterThan(1);
        restoresAsItIs();
    }

    @Test
    void aFileThatCannotBeReadBackFailsTheBackup() throws IOException {
        var storage = new DirectoryStorage(root);
        InvocationHandler losesRecords = (proxy, method, arguments) ->
                method.getName().equals("read") && arguments[0].toString().endsWith(".records")
                        ? InputStream.nullInputStream()
                        : method.invoke(storage, arguments);
        var faulty = new BackupRepository((BackupStorage) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {BackupStorage.class}, losesRecords));
        assertThatThrownBy(new BackupCreator(faulty, source, Manifest.Scope.CLUSTER, now -> {}, trouble -> {})::run)
                .isInstanceOf(BackupException.Corrupt.class);
        assertThat(BackupRepository.in(root).catalog().newest()).isZero();
    }

    @Test
    void aRecreatedTableIsFollowedFromItsFirstChange() throws IOException {
        schedule(root);
        dropTable("t");
        createTable("t", 2);
        put("t", "new", "table");
        assertThat(schedule(root).holdsAllData()).isFalse();
        restoresAsItIs();
    }

    @Test
    void twoBackupsAtOnceInOneDirectoryAreRejected() {
        source.fault = (partition, number) -> assertThatThrownBy(
                        () -> backup(Manifest.Scope.CLUSTER).run())
                .isInstanceOf(BackupException.class)
                .hasMessageContaining("another backup is being made");
        assertThat(org.assertj.core.api.Assertions.catchThrowable(
                        () -> backup(Manifest.Scope.CLUSTER).run()))
                .isNull();
    }

    @Test
    void aTableWithDataIsOverwrittenOnlyOnRequest() throws IOException {
        source.replicas = 3;
        backup(Manifest.Scope.CLUSTER).run();
        var before = content("t");
        put("t", "later", "x");
        assertThatThrownBy(() -> restore(Optional.empty(), false))
                .isInstanceOf(BackupException.class)
                .hasMessageContainingAll("'t' has data", "--overwrite");
        assertThat(content("t")).containsKey(ByteString.copyFromUtf8("later"));

        restore(Optional.of("copy"), false);
        assertThat(content("copy")).isEqualTo(before);
        assertThat(target.table("copy").orElseThrow().getReplicas())
                .as("as many as in the backup, although there is one node")
                .isEqualTo(3);

        restore(Optional.empty(), true);
        assertThat(content("t")).isEqualTo(before);
    }

    /** The limit of a table may have been lowered after its values were written. */
    @Test
    void valuesThatAreLargerThanTheTableNowAcceptsAreRestored() throws IOException {
        put("t", "large", "x".repeat(100));
        alterTable("t", TableOptions.newBuilder().setMaxValueBytes(50));
        backup(Manifest.Scope.CLUSTER).run();
        var before = content("t");

        restore(Optional.of("copy"), false);
        assertThat(content("copy")).isEqualTo(before);
        assertThat(target.table("copy").orElseThrow().getOptions().getMaxValueBytes())
                .isEqualTo(50);

        restore(Optional.empty(), true);
        assertThat(content("t")).isEqualTo(before);
        assertThat(target.table("t").orElseThrow().getOptions().getMaxValueBytes())
                .isEqualTo(50);
    }

    private Restore.Result restore(Optional<String> as, boolean overwrite) throws IOException {
        var options = new Restore.Options(
                Manifest.Scope.of("t"),
                as,
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                overwrite,
                Restore.Options.DEFAULT.temporary(),
                false);
        return new Restore(BackupRepository.in(root), target, options, state -> {}).run();
    }

    @Test
    void anUnknownTableIsNamed() throws IOException {
        assertThatThrownBy(() -> backup(Manifest.Scope.of("nope")).run())
                .isInstanceOf(BackupException.class)
                .hasMessageContaining("'nope'");
        backup(Manifest.Scope.CLUSTER).run();
        var options = new Restore.Options(
                Manifest.Scope.of("nope"),
                Optional.empty(),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                false,
                Restore.Options.DEFAULT.temporary(),
                false);
        assertThatThrownBy(() -> new Restore(BackupRepository.in(root), target, options, state -> {}).run())
                .isInstanceOf(BackupException.class)
                .hasMessageContaining("'nope'");
    }
}
