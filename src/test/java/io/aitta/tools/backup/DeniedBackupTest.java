package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.tools.backup.Manifest.Scope;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A backup does not repeat a request that the cluster has denied. */
@Timeout(60)
class DeniedBackupTest {
    private final Rejected denial = new Rejected(Rejected.Kind.PRECONDITION, ErrorReason.PERMISSION_DENIED, "denied");

    private final AtomicInteger denied = new AtomicInteger();

    @TempDir
    private Path directory;

    private BackupWorld world;

    @BeforeEach
    void start() {
        world = new BackupWorld(directory);
    }

    @AfterEach
    void stop() {
        world.close();
    }

    private void denyReadsAfter(int allowed) {
        var reads = new AtomicInteger();
        world.requests = request -> {
            if (reads.incrementAndGet() <= allowed) {
                return request;
            }
            denied.incrementAndGet();
            throw denial;
        };
    }

    @Test
    void aBackupThatIsDeniedFromTheStartLeavesNoFile() {
        denyReadsAfter(0);
        var location = BackupRepository.in(directory.resolve("location"));
        var backup = new ScheduledBackup(
                location, world, ScheduledBackup.Options.of(Scope.of("a")), now -> {}, warning -> {});

        assertThatThrownBy(backup::run).isSameAs(denial);

        assertThat(denied).hasValue(1);
        assertThat(directory).isEmptyDirectory();
    }

    @Test
    void aScheduledBackupEndsWhenItLosesItsPermission() throws IOException {
        world.backUp(false, false);
        denyReadsAfter(0);
        assertThatThrownBy(() -> world.backUp(false, false)).isSameAs(denial);
        assertThat(denied).hasValue(1);
    }

    @Test
    void aContinuousBackupEndsWhenItLosesItsPermission() {
        denyReadsAfter(10);
        var options = new ContinuousBackup.Options(Scope.CLUSTER, Duration.ofMillis(1), Optional.empty());
        try (var backup = new ContinuousBackup(world.repository, world, options, world.events)) {
            assertThatThrownBy(backup::run).isSameAs(denial);
        }
    }
}
