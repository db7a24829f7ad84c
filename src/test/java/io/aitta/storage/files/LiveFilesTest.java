package io.aitta.storage.files;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.ChildJvm;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LiveFilesTest {
    @TempDir
    Path dir;

    private Path file;

    @BeforeEach
    void create() throws IOException {
        file = Files.writeString(dir.resolve("1.seg"), "the header of a segment");
    }

    @ParameterizedTest
    @ValueSource(strings = {"deleted", "renamed", "replaced", "emptied"})
    void aFileThatAnotherProgramRemovesIsLost(String how) throws IOException {
        var files = new LiveFiles(() -> List.of(file));
        assertThat(files.findLost(false)).isEmpty();
        Files.writeString(file, ", and what its owner appends", StandardOpenOption.APPEND);
        assertThat(files.findLost(false)).isEmpty();
        switch (how) {
            case "deleted" -> Files.delete(file);
            case "renamed" -> Files.move(file, dir.resolve("1.seg.1"));
            case "replaced" -> Files.move(Files.copy(file, dir.resolve("copy")), file, REPLACE_EXISTING);
            default -> Files.writeString(file, "\n");
        }
        assertThat(files.findLost(false)).containsExactly(file);
    }

    @Test
    void aFileThatItsOwnerDeletesDuringACheckIsNotLost() throws IOException {
        var listings = List.of(List.of(file), List.of(file), List.<Path>of()).iterator();
        var files = new LiveFiles(listings::next);
        assertThat(files.findLost(true)).isEmpty();
        Files.delete(file);
        assertThat(files.findLost(true)).isEmpty();
    }

    @Test
    void anEmptiedSegmentIsLostEvenAfterItsOwnerHasExtendedItAgain() throws IOException {
        var files = new LiveFiles(() -> List.of(file));
        try (var owner = FileChannel.open(file, StandardOpenOption.WRITE)) {
            assertThat(files.findLost(false)).isEmpty();
            owner.truncate(0).write(ByteBuffer.wrap(new byte[] {1}), 4096);
        }
        assertThat(files.findLost(false)).containsExactly(file);
    }

    @Test
    void aSegmentThatIsOverwrittenInPlaceIsLost() throws IOException {
        var files = new LiveFiles(() -> List.of(file));
        assertThat(files.findLost(false)).isEmpty();
        Files.writeString(file, "cleaned\n");
        assertThat(files.findLost(false)).containsExactly(file);
    }

    @Test
    void aFileThatIsNotAppendOnlyMayBeRewrittenButNotEmptied() throws IOException {
        Path database = Files.writeString(dir.resolve("journal.mv.db"), "the header of a database, and its chunks");
        var files = new LiveFiles(() -> List.of(database));
        assertThat(files.findLost(false)).isEmpty();
        Files.writeString(database, "another header, and fewer chunks");
        assertThat(files.findLost(false)).isEmpty();
        Files.writeString(database, "");
        assertThat(files.findLost(false)).containsExactly(database);
    }

    /** Such a file may be root's copy of the node's file. Permissions do not apply to root, so a child process drops that privilege. */
    @Test
    @Tag("slow")
    void aFileThatTheNodeMayNoLongerReachIsLost() throws Exception {
        var jvm = ChildJvm.of(Denied.class, file.toString());
        if (Files.getAttribute(dir, "unix:uid").equals(0)) {
            Prerequisites.require(Programs.find("setpriv").isPresent(), "setpriv, or another user than root");
            jvm.command().addAll(0, List.of("setpriv", "--bounding-set=-all", "--inh-caps=-all"));
        }
        var child = jvm.redirectErrorStream(true).start();
        assertThat(child.inputReader().lines()).contains("lost: [" + file + "]");
        assertThat(child.waitFor()).isZero();
    }

    static final class Denied {
        public static void main(String[] arguments) throws IOException {
            Path file = Path.of(arguments[0]);
            var before = Files.getPosixFilePermissions(file.getParent());
            var files = new LiveFiles(() -> List.of(file));
            try {
                files.findLost(true);
                Files.setPosixFilePermissions(file.getParent(), Set.of());
                System.out.println("lost: " + files.findLost(true));
            } finally {
                Files.setPosixFilePermissions(file.getParent(), before);
            }
        }
    }

    @Test
    void threeChecksExamineEachFileOfATerabyteOnce() throws IOException {
        var all =
                IntStream.range(0, 5_000).mapToObj(i -> dir.resolve(i + ".sst")).toList();
        for (Path link : all) {
            Files.createLink(link, file);
        }
        var files = new LiveFiles(() -> all);
        assertThat(files.findLost(false)).isEmpty();
        Files.writeString(file, "");
        var lost = new ArrayList<Path>();
        for (int i = 0; i < 3; i++) {
            lost.addAll(files.findLost(false));
        }
        assertThat(lost).hasSameSizeAs(all);
        assertThat(new HashSet<>(lost)).hasSameSizeAs(all);
    }
}
