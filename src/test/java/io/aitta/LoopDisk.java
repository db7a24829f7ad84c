package io.aitta;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.security.auth.module.UnixSystem;
import io.aitta.platform.config.RocksDbLibrary;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * A real ext4 file system on a loop device that a test can fill, freeze, fail and cut the power of. Mounting needs root, so
 * tests that use it belong to the slow tier.
 *
 * <p>All commands run in one shell, which thaws and unmounts the file system when its input is closed. So nothing is left
 * behind even if the test's JVM is killed. Not thread-safe.
 */
public final class LoopDisk implements AutoCloseable {
    /** A lazy unmount succeeds while files are still open. The kernel detaches the loop device after the last one. */
    private static final String CLEAN_UP_ON_EXIT = """
            disk=$1 image=$1.img
            trap '' PIPE
            trap 'if mountpoint -q "$disk"; then fsfreeze -u "$disk"; umount -l "$disk" || exit 1; fi; rm -f "$image"' EXIT
            """;

    private static final String MOUNT = "mount -o loop \"$image\" \"$disk\"";
    private static final String STATUS = "exit status ";
    private static final int BLOCK_BYTES = 4096;
    private static final long REFILL_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private record Result(boolean succeeded, String output) {}

    private final Path path;
    private final Path filler;
    private final Process shell;
    private final Writer commands;
    private final BufferedReader output;

    private volatile boolean keepFull;
    private CompletableFuture<Void> refilling = CompletableFuture.completedFuture(null);

    private LoopDisk(Path path) throws IOException {
        this.path = Files.createDirectories(path).toAbsolutePath();
        filler = this.path.resolve("filler");
        // In its own session, so that Ctrl-C does not stop it before it has cleaned up.
        shell = new ProcessBuilder("setsid", "sh", "-s", this.path.toString())
                .redirectErrorStream(true)
                .start();
        commands = shell.outputWriter(UTF_8);
        output = shell.inputReader(UTF_8);
        commands.write(CLEAN_UP_ON_EXIT);
    }

    /**
     * Mounts a new file system, or skips the test if this machine cannot. The image is a sparse file beside the directory.
     *
     * @param mebibytes the size of the device, at least 16; ext4 itself takes about a tenth of it
     */
    public static LoopDisk mount(Path directory, int mebibytes) {
        Prerequisites.require(
                System.getProperty("os.name").equals("Linux") && new UnixSystem().getUid() == 0,
                "root on Linux, to mount a file system");
        Prerequisites.require(
                List.of("mkfs.ext4", "xfs_io").stream()
                        .allMatch(program -> Programs.find(program).isPresent()),
                "mkfs.ext4 and xfs_io (Debian: e2fsprogs, xfsprogs)");
        // Otherwise RocksDB would unpack its library onto this disk, which could then never be unmounted.
        RocksDbLibrary.load();
        try {
            var disk = new LoopDisk(directory);
            disk.format(mebibytes);
            return disk;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void format(int mebibytes) {
        try {
            run("truncate -s %dM \"$image\" && mkfs.ext4 -q -m 0 -b %d \"$image\"".formatted(mebibytes, BLOCK_BYTES));
            var mount = execute(MOUNT);
            Prerequisites.require(mount.succeeded(), "a loop device (" + mount.output() + ")");
        } catch (RuntimeException | AssertionError e) {
            close();
            throw e;
        }
    }

    public Path path() {
        return path;
    }

    // ---- a full disk --------------------------------------------------------------------------------------------

    public long freeBytes() {
        return path.toFile().getUsableSpace();
    }

    /** Takes all free space except this many bytes, until {@link #releaseSpace}. */
    public void leaveFree(long bytes) {
        run("fallocate -o %d -l %d \"$disk/filler\"".formatted(filler.toFile().length(), freeBytes() - bytes));
    }

    /**
     * Keeps the disk full until {@link #releaseSpace}, like a runaway process that takes whatever a database frees. Do not
     * freeze or fail the disk meanwhile.
     */
    public void fill() {
        // Allocating is much faster than writing, but needs some blocks for its own metadata.
        if (freeBytes() > 2 << 20) {
            leaveFree(1 << 20);
        }
        appendUntilFull();
        keepFull = true;
        refilling = CompletableFuture.runAsync(this::refill, task -> new Thread(task, "disk-filler").start());
    }

    private void refill() {
        while (keepFull) {
            appendUntilFull();
            LockSupport.parkNanos(REFILL_PAUSE_NANOS);
        }
    }

    private void appendUntilFull() {
        byte[] block = new byte[BLOCK_BYTES];
        try (var out = Files.newOutputStream(filler, CREATE, APPEND)) {
            while (true) {
                out.write(block);
            }
        } catch (IOException full) {
            assertThat(full).hasMessageContaining("No space left on device");
        }
    }

    /** Undoes {@link #fill} and {@link #leaveFree}. */
    public void releaseSpace() {
        stopRefilling();
        // ext4 reuses freed blocks only after it has committed its journal.
        run("rm \"$disk/filler\" && sync \"$disk\"");
    }

    private void stopRefilling() {
        keepFull = false;
        refilling.join();
    }

    // ---- a hanging disk -----------------------------------------------------------------------------------------

    /** Blocks all writes until {@link #thaw} or {@link #close}. A process that is blocked cannot even be killed. */
    public void freeze() {
        run("fsfreeze -f \"$disk\"");
    }

    public void thaw() {
        run("fsfreeze -u \"$disk\"");
    }

    // ---- a failed disk, and power cuts --------------------------------------------------------------------------

    /** Discards all data that has not been synced, and fails all further I/O until {@link #remount}. */
    public void fail() {
        // ext4 shares this ioctl with XFS. Without -f, it flushes neither data nor the file system's journal.
        run("xfs_io -x -c shutdown \"$disk\"");
    }

    /** Mounts the file system again, as a reboot would. All files on it must have been closed. */
    public void remount() {
        run("umount \"$disk\" && " + MOUNT);
    }

    /**
     * Leaves the disk as a power cut and a reboot would. Kill its users first. Fails unless a control file that was written
     * without fsync is lost, because otherwise the test would prove nothing.
     */
    public void cutPower() {
        // A new file, because ext4 syncs one that was truncated and rewritten.
        run("rm -f \"$disk/control\" && echo never synced > \"$disk/control\"");
        fail();
        remount();
        assertThat(path.resolve("control").toFile().length())
                .as("bytes of the control file that survived the power cut without fsync")
                .isZero();
    }

    // ---- the shell ----------------------------------------------------------------------------------------------

    private void run(String command) {
        var result = execute(command);
        if (!result.succeeded()) {
            throw new AssertionError(command + " failed for " + path + ": " + result.output());
        }
    }

    private Result execute(String command) {
        try {
            commands.write("{ " + command + "; } </dev/null; printf '\\n" + STATUS + "%s\\n' $?\n");
            commands.flush();
            var printed = new StringBuilder();
            for (String line = output.readLine(); line != null; line = output.readLine()) {
                if (line.startsWith(STATUS)) {
                    return new Result(
                            line.equals(STATUS + 0), printed.toString().strip());
                }
                printed.append(line).append('\n');
            }
            throw new AssertionError("the shell for " + path + " has exited: " + printed);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Thaws and unmounts the file system, and deletes its image. Processes may still be using it. Idempotent. */
    @Override
    public void close() {
        try (commands) {
            stopRefilling();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        // Unlike waitFor(), this also works in a test that was interrupted by its timeout.
        int status = shell.onExit().join().exitValue();
        assertThat(status)
                .as(() -> "unmounting " + path + ": " + output.lines().toList())
                .isZero();
    }
}
