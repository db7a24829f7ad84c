package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Backups of a real node, across merges of a table. */
@Tag("slow")
@Timeout(300)
class MergeBackupTest extends BackupFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void regularBackupsAndSplitsContinueAfterAMerge(@TempDir Path root) throws IOException {
        createFilled("t", 2, 20);
        createFilled("other", 1, 1);
        schedule(root);
        put("t", "a", "1");
        var earlier = content("t");
        Instant time = source.now().plusMillis(10);
        Await.until("that time has passed", () -> source.now().isAfter(time.plusMillis(10)));
        schedule(root);

        run("table merge t --yes");
        put("t", "a", "2");
        splitTable("t", 2);
        // The second merge comes while the table is being copied.
        source.beforeRead = request -> {
            if (request.getPartition() == 1 && !request.hasAfter() && request.getMaxBytes() > 1) {
                source.beforeRead = later -> {};
                run("table merge t --yes");
            }
        };
        schedule(root);
        put("t", "a", "3");
        schedule(root);

        assertThat(BackupRepository.in(root).catalog().manifests())
                .extracting(Manifest::scope)
                .containsExactly(Manifest.Scope.CLUSTER, Manifest.Scope.of("t"), Manifest.Scope.of("t"));
        run("backup verify " + root);
        run("restore " + root + " --table t --as earlier --until " + time);
        run("restore " + root + " --table t --as newest");
        assertThat(content("earlier")).isEqualTo(earlier);
        assertThat(content("newest")).isEqualTo(content("t")).hasSize(21);
    }

    private void run(String line) {
        var result = shell.runLine("--timeout 60s " + line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
    }
}
