package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.tools.cli.Shell;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
@Timeout(60)
class LockCommandTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void theCommandGetsATokenAndDecidesTheExitCode() {
        shell.run("lock", "a", "--", "sh", "-c", "[ $AITTA_LOCK_TOKEN -gt 0 ] && exit 42")
                .prints(42, "");
        shell.runLine("lock a --no-wait -- no-such-program").prints(2, "");
        shell.runLine("lock a --no-wait -- true").prints("");
    }

    @Test
    void aSignalIsForwardedAndTheLockReleased() {
        shell.run("lock", "a", "--", "sh", "-c", "trap 'exit 7' TERM; kill $PPID; while :; do :; done")
                .prints(7, "");
        shell.runLine("lock a --no-wait -- true").prints("");
    }

    @Test
    void aCommandThatIgnoresSigtermIsKilledWhenTheLockIsLost(@TempDir Path directory) throws Exception {
        Path pid = directory.resolve("pid");
        Path orphan = directory.resolve("orphan");
        String script = "trap '' TERM; (sleep 100 & echo $! > " + orphan + "); echo $$ > " + pid + "; exec sleep 100";
        var holder =
                CompletableFuture.supplyAsync(() -> shell.run("lock", "a", "--lease", "3s", "--", "sh", "-c", script));
        Await.until("the command runs", () -> Files.exists(pid));
        shell.runLine("lock a --no-wait -- true").fails(1, "is taken\n");

        shell.run("del", "a");

        holder.get().fails(4, "was lost, so the command was stopped\n");
        assertThat(ProcessHandle.of(Long.parseLong(Files.readString(pid).strip())))
                .isEmpty();
        if (OS.LINUX.isCurrentOs()) {
            // Unlike isAlive, this does not wait for some parent to reap the process.
            long id = Long.parseLong(Files.readString(orphan).strip());
            Await.until(
                    "the orphan is killed",
                    () -> ProcessHandle.of(id)
                            .flatMap(found -> found.info().command())
                            .isEmpty());
        }
    }
}
