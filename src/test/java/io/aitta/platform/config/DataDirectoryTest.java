package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.ChildJvm;
import io.aitta.common.NodeId;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DataDirectoryTest {
    private static final Optional<NodeId> ANY = Optional.empty();

    @TempDir
    Path parent;

    @Test
    void aFreshDirectoryGetsAnIdentityAndKeepsIt() throws Exception {
        NodeIdentity first;
        try (var data = DataDirectory.open(directory(), ANY)) {
            first = data.identity();
        }
        assertThat(first.nodeId().value()).matches("n-[0-9a-f]{6}");
        assertThat(first.incarnation()).matches("[0-9a-f]{16}");
        try (var data = DataDirectory.open(directory(), ANY)) {
            assertThat(data.identity()).isEqualTo(first);
        }
        try (var data = DataDirectory.open(directory(), Optional.of(first.nodeId()))) {
            assertThat(data.identity()).isEqualTo(first);
        }
    }

    @Test
    void otherUsersOfTheMachineCannotReadTheDirectory() throws Exception {
        DataDirectory.open(directory(), ANY).close();
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(directory())))
                .isEqualTo("rwx------");
    }

    @Test
    void theSameNodeOverAnotherDirectoryIsAnotherIncarnation() throws Exception {
        try (var here = DataDirectory.open(parent.resolve("a"), node("n1"));
                var there = DataDirectory.open(parent.resolve("b"), node("n1"))) {
            assertThat(here.identity().nodeId()).isEqualTo(there.identity().nodeId());
            assertThat(here.identity().incarnation())
                    .isNotEqualTo(there.identity().incarnation());
        }
    }

    @Test
    void anotherNodesDirectoryIsRejected() throws Exception {
        DataDirectory.open(directory(), node("n1")).close();
        rejected(directory(), node("n2"), "belongs to node n1, not n2");
        DataDirectory.open(directory(), node("n1")).close();
    }

    @Test
    void aDirectoryInUseByThisProcessIsRejected() throws Exception {
        try (var data = DataDirectory.open(directory(), ANY)) {
            rejected(data.path(), ANY, "is in use by this process");
            Process other = startHolder();
            try {
                assertThat(other.getInputStream().read())
                        .as("the rejected attempt has not released the lock")
                        .isEqualTo(-1);
            } finally {
                other.destroyForcibly().waitFor(20, TimeUnit.SECONDS);
            }
        }
    }

    @Test
    void aDirectoryInUseByAnotherProcessIsRejectedWithItsPid() throws Exception {
        Process holder = startHolder();
        try {
            assertThat(holder.getInputStream().read())
                    .as("the other process holds it")
                    .isEqualTo('+');
            rejected(directory(), ANY, "is in use by process " + holder.pid());
        } finally {
            holder.destroyForcibly().waitFor(20, TimeUnit.SECONDS);
        }
        DataDirectory.open(directory(), ANY).close();
    }

    private Process startHolder() throws Exception {
        return ChildJvm.of(Holder.class, directory().toString())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    @Test
    void aRegularFileIsRejected() throws Exception {
        Path file = Files.writeString(parent.resolve("file"), "");
        rejected(file, ANY, "it is a file, not a directory", "--data-dir");
        rejected(file.resolve("below"), ANY, "data directory " + file.resolve("below") + " cannot be used");
    }

    @Test
    void anUnwritableDirectoryIsRejected() {
        rejected(Path.of("/proc/aitta"), ANY, "data directory /proc/aitta cannot be used", "--data-dir");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "{\"version\": 1, \"nodeId\": \"n1\", \"incar",
                "{}",
                "[1]",
                "{\"version\": 1, \"nodeId\": \"N 1\", \"incarnation\": \"0123456789abcdef\"}",
                "{\"version\": 1, \"nodeId\": \"n1\", \"incarnation\": \"short\"}"
            })
    void aCorruptIdentityIsRejectedAndNotReplaced(String json) throws Exception {
        Files.createDirectories(directory());
        Files.writeString(directory().resolve("node.json"), json);
        rejected(directory(), ANY, "node.json, is corrupt");
        rejected(directory(), ANY, "Do not put back older copies of the node's files");
        assertThat(directory().resolve("node.json")).hasContent(json);
    }

    /** A program that removes old files may delete node.json, because it is written only once. */
    @Test
    void aLostIdentityIsNotReplacedByANewOne() throws Exception {
        DataDirectory.open(directory(), node("n1")).close();
        Files.createDirectory(directory().resolve("store"));
        Files.writeString(directory().resolve("store/CURRENT"), "MANIFEST-000004\n");
        Files.delete(directory().resolve("node.json"));
        rejected(directory(), node("n1"), "node.json, is missing");
        rejected(directory(), ANY, "node.json, is missing");
        assertThat(directory().resolve("node.json")).doesNotExist();
    }

    @Test
    void emptyMountPointsDoNotCountAsData() throws Exception {
        Files.createDirectories(directory().resolve("store"));
        Files.createDirectories(directory().resolve("journal"));
        DataDirectory.open(directory(), node("n1")).close();
    }

    @Test
    void anIdentityOfANewerReleaseIsRejected() throws Exception {
        Files.createDirectories(directory());
        Files.writeString(directory().resolve("node.json"), "{\"version\": 2}");
        rejected(directory(), ANY, "version 2, written by a newer release");
    }

    @Test
    void aCrashBeforeTheIdentityWasCompleteLeavesAFreshDirectory() throws Exception {
        Files.createDirectories(directory());
        Files.writeString(directory().resolve("node.json.new"), "{\"vers");
        try (var data = DataDirectory.open(directory(), node("n1"))) {
            assertThat(data.identity().nodeId()).hasToString("n1");
        }
    }

    private Path directory() {
        return parent.resolve("deep").resolve("data");
    }

    private static Optional<NodeId> node(String id) {
        return Optional.of(new NodeId(id));
    }

    private static void rejected(Path directory, Optional<NodeId> node, String... parts) {
        assertThatThrownBy(() -> DataDirectory.open(directory, node))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll(parts);
    }

    /** Runs in another process and holds a data directory until it is killed. */
    static final class Holder {
        public static void main(String[] arguments) throws Exception {
            DataDirectory.open(Path.of(arguments[0]), ANY);
            System.out.write('+');
            System.out.flush();
            System.in.read();
        }
    }
}
