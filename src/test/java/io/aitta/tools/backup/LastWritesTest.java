package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.cli.Shell;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Neither the drop of a table nor another command's retention takes writes out of a backup. */
class LastWritesTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess();

    private static final Duration LIMIT = Duration.ofMinutes(1);

    @TempDir
    Path dir;

    private final Shell shell = new Shell(aitta.endpoint().toString());

    private Shell.Result run(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as("%s: %s", line, result.err()).isZero();
        return result;
    }

    /** With an interval of a minute, only the drop can make the backup ship the writes. */
    @Test
    void theContinuousBackupHasEveryAcknowledgedWriteOfADroppedTable() throws Exception {
        run("table create busy --partitions 2");
        var events = new ContinuousBackupTest.Events();
        var options = new ContinuousBackup.Options(Scope.CLUSTER, Duration.ofMinutes(1), Optional.empty());
        var source = BackupSource.of(aitta.client(), LIMIT);
        var acknowledged = new AtomicLong();
        try (var threads = Executors.newCachedThreadPool();
                var backup = new ContinuousBackup(BackupRepository.in(dir), source, options, events)) {
            var running = threads.submit(() -> {
                backup.run();
                return null;
            });
            try {
                Await.until("the first full backup", LIMIT, () -> Files.exists(dir.resolve("000001.json")));
                var writer = threads.submit(() -> {
                    var table = aitta.client().table("busy");
                    while (true) {
                        acknowledged.set(table.increment("count", 1).await().value());
                    }
                });
                Await.until("some writes", LIMIT, () -> acknowledged.get() > 10);

                assertThat(run("table drop busy --yes").err()).isEmpty();
                assertThatThrownBy(writer::get).hasCauseInstanceOf(AittaException.class);
            } finally {
                backup.stop();
            }
            running.get();
        }

        run("restore " + dir + " --table busy --as back");
        assertThat(run("-t back get count").out().strip()).isEqualTo(Long.toString(acknowledged.get()));
        run("table drop back --yes --timeout 20s");
    }

    @Test
    void aTableStaysWritableIfARunningBackupCannotShipItAndForceDropsIt() {
        run("table create kept");
        var stuck = AnnounceBackupRequest.newBuilder().setLocation("/stuck").setTable("kept");
        BackupSource.of(aitta.client(), LIMIT).announce(stuck.build());

        var rejected = shell.runLine("table drop kept --yes --timeout 4s");
        assertThat(rejected.status()).as(rejected.err()).isNotZero();
        Await.until(
                "the pause has ended",
                LIMIT,
                () -> aitta.client()
                        .admin()
                        .listTables(ListTablesRequest.getDefaultInstance())
                        .getLoadsList()
                        .isEmpty());
        run("-t kept set key value");

        run("table drop kept --yes --force");
    }

    @Test
    void aBackupWithoutKeepOutlastsEveryRetentionAndHoldsNoLog() throws Exception {
        run("table create few");
        String create = "backup create " + dir + " -t few";
        run(create + " --keep 2");
        run("-t few set key manual");
        run(create);
        for (int i = 0; i < 5; i++) {
            run("-t few set key later" + i);
            assertThat(run(create + " --keep 2").err()).doesNotContain("are kept");
        }

        var repository = BackupRepository.in(dir);
        assertThat(repository.catalog().backups()).extracting(Backup::number).isEqualTo(List.of(2, 6, 7));
        assertThat(repository.log().list().first()).isGreaterThan(4);
        run("backup verify " + dir);
        run("restore " + dir + " --table few --as early --until 2");
        assertThat(run("-t early get key").out().strip()).isEqualTo("manual");

        Files.delete(dir.resolve("claims/manual/2"));
        run(create + " --keep 2");
        assertThat(repository.catalog().backup(2)).isEmpty();
    }
}
