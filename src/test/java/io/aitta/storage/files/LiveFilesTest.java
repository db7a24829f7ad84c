package io.aitta.storage.files;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.ChildJvm;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.config.Directories;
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
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LiveFilesTest {
    @TempDir
    Path dir;

    private Path file;

    @BeforeEach
    void create() throws IOException {
        file = Files.writeString(dir.resolve("1.seg"), "first");
    }

    @ParameterizedTest
    @ValueSource(strings = {"deleted", "renamed", "replaced"})
    void aLostFileIsRestoredWithWhatItsOwnerHasWrittenSince(String how) throws IOException {
        try (var files = new LiveFiles(dir, () -> List.of(file), 1);
                var owner = Files.newOutputStream(file, StandardOpenOption.APPEND)) {
            assertThat(files.findLost(false)).isEmpty();
            if (how.equals("renamed")) {
                Files.move(file, dir.resolve("1.seg.1"));
            } else {
                Files.delete(file);
            }
            if (how.equals("replaced")) {
                Files.writeString(file, "other");
            }
            assertThat(files.findLost(false)).containsExactly(file);
            owner.write('!');
            files.restore();
        }
        assertThat(file).hasContent("first!");
        assertThat(Files.exists(dir.resolve("replaced-1.seg.bak"))).isEqualTo(how.equals("replaced"));
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aFileThatWasNeverPinnedIsRestoredOnlyIfItsOwnerHasItOpen() throws IOException {
        Path closed = dir.resolve("2.seg");
        try (var files = new LiveFiles(dir, () -> List.of(file, closed), 0);
                var owner = FileChannel.open(file)) {
            Files.delete(file);
            assertThat(files.findLost(false)).containsExactly(file, closed);
            assertThat(files.canRestore(Set.of(closed))).isFalse();
            files.restore();
            assertThat(file).hasContent("first").hasSize(owner.size());
        }
    }

    @Test
    void aFileThatItsOwnerDeletesDuringACheckIsNotLost() throws IOException {
        var listings = List.of(List.of(file), List.of(file), List.<Path>of()).iterator();
        try (var files = new LiveFiles(dir, listings::next, 1)) {
            assertThat(files.findLost(true)).isEmpty();
            Files.delete(file);
            assertThat(files.findLost(true)).isEmpty();
        }
    }

    @Test
    void anEmptiedFileIsLostEvenAfterItsOwnerHasExtendedItAgain() throws IOException {
        try (var files = new LiveFiles(dir, () -> List.of(file), 1);
                var owner = FileChannel.open(file, StandardOpenOption.WRITE)) {
            assertThat(files.findLost(false)).isEmpty();
            owner.truncate(0).write(ByteBuffer.wrap(new byte[] {1}), 4096);
            assertThat(files.findLost(false)).containsExactly(file);
            assertThat(files.canRestore(Set.of(file))).isFalse();
        }
    }

    @Test
    void aSegmentThatIsOverwrittenInPlaceIsLost() throws IOException {
        Files.writeString(file, "the header of a segment, and its frames");
        try (var files = new LiveFiles(dir, () -> List.of(file), 1)) {
            assertThat(files.findLost(false)).isEmpty();
            Files.writeString(file, "cleaned\n");
            assertThat(files.findLost(false)).containsExactly(file);
            assertThat(files.canRestore(Set.of(file))).isFalse();
        }
    }

    @Test
    void theDeletedTargetOfALinkedDirectoryIsRestored() throws IOException {
        Path target = Files.createDirectory(dir.resolve("target"));
        Path link = Files.createSymbolicLink(dir.resolve("link"), target);
        Path linked = Files.move(file, link.resolve("1.seg"));
        try (var files = new LiveFiles(link, () -> List.of(linked), 1)) {
            assertThat(files.findLost(false)).isEmpty();
            Directories.delete(target);
            files.requireSameDisk();
            files.restore();
        }
        assertThat(target.resolve("1.seg")).hasContent("first");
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
            try (var files = new LiveFiles(file.getParent(), () -> List.of(file), 1)) {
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
        var lost = new ArrayList<Path>();
        try (var files = new LiveFiles(dir, () -> all, 0)) {
            for (int i = 0; i < 3; i++) {
                lost.addAll(files.findLost(false));
            }
        }
        assertThat(lost).hasSameSizeAs(all);
        assertThat(new HashSet<>(lost)).hasSameSizeAs(all);
    }

    @Test
    void theFileCurrentMayNameANewerManifestButNoOlderOne() throws IOException {
        var current = new CurrentFile(dir);
        current.noteManifest(List.of(dir.resolve("MANIFEST-999999"), file));
        Path path = Files.writeString(dir.resolve("CURRENT"), "MANIFEST-1000003\n");
        assertThat(current.findLost()).isEmpty();
        Files.writeString(path, "MANIFEST-000005\n");
        assertThat(current.findLost()).contains(path);
        current.restore();
        assertThat(Files.readString(path)).isEqualTo("MANIFEST-999999\n");
    }
}
