package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/**
 * A separate file system that can stop answering writes for a while, like a failing disk or a lost volume. Only root can
 * mount it. For other users, a test that needs one is skipped.
 */
final class StoppableDisk implements AutoCloseable {
    private final Path path;
    private final Path image;
    private Process trouble;

    private StoppableDisk(Path path, Path image) {
        this.path = path;
        this.image = image;
    }

    /** Mounts a new, empty file system of 1 GiB at this directory. It only takes as much space as is written to it. */
    static StoppableDisk mount(Path path) throws Exception {
        Files.createDirectories(path);
        var image = path.resolveSibling(path.getFileName() + ".img");
        // Without a journal, because the file system would force it to disk with everything that a node forces.
        int status = start(
                        "truncate -s 1G \"$1\" && mkfs.ext4 -q -F -O ^has_journal \"$1\" && mount -o loop \"$1\" \"$0\"",
                        path,
                        image)
                .waitFor();
        if (status != 0) {
            Files.deleteIfExists(image);
        }
        assumeThat(status).as("a file system cannot be mounted here").isZero();
        return new StoppableDisk(path, image);
    }

    /** Stops answering writes for this many seconds. Returns at once. */
    void hangFor(int seconds) throws IOException {
        begin("fsfreeze -f \"$0\"; sleep " + seconds + "; fsfreeze -u \"$0\"");
    }

    /** Makes writes wait for up to {@code delay} each, for about this many seconds. Returns at once. */
    void beSlowFor(int seconds, Duration delay) throws IOException {
        begin("for i in $(seq " + Duration.ofSeconds(seconds).dividedBy(delay.plusMillis(20))
                + "); do fsfreeze -f \"$0\"; sleep " + delay.toMillis() / 1e3
                + "; fsfreeze -u \"$0\"; sleep 0.02; done");
    }

    /** Starts a script that also ends the fault, because a disk that hangs for good could not even be unmounted. */
    private void begin(String script) throws IOException {
        assertThat(answers()).isTrue();
        trouble = start(script, path, image);
    }

    boolean answers() {
        return trouble == null || !trouble.isAlive();
    }

    void awaitAnswers() throws InterruptedException {
        assertThat(trouble.waitFor()).isZero();
    }

    private static Process start(String script, Path path, Path image) throws IOException {
        return new ProcessBuilder("setsid", "sh", "-c", script, path.toString(), image.toString())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    @Override
    public void close() throws Exception {
        if (trouble != null) {
            trouble.waitFor();
        }
        assertThat(start("umount \"$0\"", path, image).waitFor()).isZero();
        Files.delete(image);
    }
}
