package io.aitta.tools.backup.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaClient;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.platform.config.FileLocks;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.tools.backup.BackupFixture;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Manifest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** A restore with --overwrite that cannot succeed leaves the data alone. */
@Timeout(60)
class RestoreChecksTest extends BackupFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    @TempDir
    Path root;

    @TempDir
    Path temporary;

    private Map<ByteString, Row> before;

    /** The second backup is incremental, so a restore needs a temporary database. */
    @BeforeEach
    void backUp() throws IOException {
        createFilled("a", 1, 3);
        createTable("b", 1);
        for (String value : List.of("first", "v".repeat(1000))) {
            put("a", "changed", value);
            schedule(root);
        }
        put("a", "newer", "than the backup");
        before = content("a");
    }

    private void restore() throws IOException {
        var overwrite = new Restore.Options(
                Manifest.Scope.CLUSTER,
                Optional.empty(),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                temporary,
                false);
        try (var client = AittaClient.builder().endpoints(proxy.endpoints()).build()) {
            var proxied = new RestoreTarget.ClientTarget(client, TIMEOUT);
            new Restore(BackupRepository.in(root), proxied, overwrite, now -> {}).run();
        }
    }

    @Test
    void aTableWithoutSpaceFailsTheRestoreBeforeDataIsChanged() {
        dropTable("b");
        proxy.edit(
                BeginLoadRequest.class,
                request -> request.getTable().equals("b")
                        ? request.toBuilder().setEstimatedBytes(1L << 60).build()
                        : request);
        assertThatThrownBy(this::restore).hasMessageContaining("add capacity");
        assertThat(target.tables().getLoadsList()).isEmpty();
        assertThat(content("a")).isEqualTo(before);
    }

    @Test
    @SuppressWarnings("try")
    void theLeftoversOfAKilledRestoreAreRemovedByTheNextRestore() throws IOException {
        Path left = Files.createDirectories(temporary.resolve("aitta-scratch-123/partition"));
        Files.createFile(left.resolveSibling("lock"));
        Path running = Files.createDirectories(temporary.resolve("aitta-scratch-456/partition"));
        try (var lock = FileLocks.lock(running.resolveSibling("lock"), own -> new IllegalStateException())) {
            restore();
        }
        assertThat(temporary.toFile().list()).containsExactly("aitta-scratch-456");
    }
}
