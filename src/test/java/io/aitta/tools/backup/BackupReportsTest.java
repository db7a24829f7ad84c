package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.backup.restore.RestoreDrill;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Plants one fault for each check that is to report it: the drill's, those of 'backup show', and 'aitta check'. */
@Tag("slow")
class BackupReportsTest {
    private BackupWorld world;
    private ContinuousBackup backup;

    @BeforeEach
    void follow(@TempDir Path temporary) throws IOException {
        world = new BackupWorld(temporary);
        backup = world.start();
        writeAndShip();
        backup.backUpIfDue();
        writeAndShip();
    }

    @AfterEach
    void close() {
        world.close();
    }

    private void writeAndShip() throws IOException {
        for (int i = 0; i < 5; i++) {
            world.pass(10);
            world.node.write("a", "key" + world.clockMillis(), "value", world.clockMillis());
        }
        world.ship(backup);
    }

    private RestoreDrill.Report drill() throws IOException {
        return new RestoreDrill(world.repository, world.temporary, bytes -> {})
                .run()
                .orElseThrow();
    }

    /** Changes the first segment in a manifest, which keeps a right checksum. */
    private void setDigest(String manifest, Optional<String> digest) throws IOException {
        var content = ChecksummedJson.read(world.storage, manifest, ObjectNode.class);
        var segment = (ObjectNode) content.at("/tables/0/files/0/segments/0");
        digest.ifPresentOrElse(value -> segment.put("digest", value), () -> segment.remove("digest"));
        world.storage.delete(manifest);
        ChecksummedJson.create(world.storage, manifest, content);
    }

    @Test
    void theDigestOfARowNeverChanges() {
        var string = Event.newBuilder()
                .setKind(Event.Kind.KIND_SET)
                .setKey(ByteString.copyFromUtf8("key"))
                .setValue(ByteString.copyFromUtf8("value"));
        var hash = string.clone()
                .setKind(Event.Kind.KIND_EXPIRY_CHANGED)
                .setType(ValueType.VALUE_TYPE_HASH)
                .setExpiresAtMillis(1);
        assertThat(List.of(RowDigest.of(string.build()), RowDigest.of(hash.build())))
                .containsExactly(430001628280436009L, -1069001157180951601L);
    }

    @Test
    void theDrillComparesASingleFullBackupWithItsDigest() throws IOException {
        assertThat(drill().problems()).isEmpty();
        assertThat(drill().skipped()).singleElement().asString().contains("with --full adds a full backup");
        setDigest("000001.json", Optional.of("1"));
        assertThat(world.verify()).isEmpty();
        assertThat(drill().problems()).singleElement().asString().contains("is not restored with the digest");
    }

    @Test
    void theDrillChecksTheDigestOfABackupThatWasMadeUnderWrites() throws IOException {
        world.requests = request -> {
            if (!request.getCursor().isEmpty()) {
                world.node.write("a", "changing", "value" + request.getCursor().hashCode(), world.clockMillis());
            }
            return request;
        };
        var full = world.backUpBeside(false);
        world.requests = request -> request;
        writeAndShip();
        assertThat(full.tables().get(0).files().get(0).segments()).anyMatch(Manifest.Segment::changes);
        assertThat(drill()).isEqualTo(new RestoreDrill.Report(1, 2, 1, 11, List.of(), List.of()));
        setDigest("000002.json", Optional.of("1"));
        assertThat(drill().problems()).singleElement().asString().contains("is not restored with the digest");
    }

    @Test
    void aFullBackupOfRelease020IsComparedByItsRows() throws IOException {
        world.node.writeOnlyToStore("a", "key", "not in the binlog");
        world.backUpBeside(false);
        writeAndShip();
        setDigest("000002.json", Optional.empty());
        assertThat(drill().problems()).singleElement().asString().contains("partition 0 of table 'a' differs");
    }

    private List<String> missing() throws IOException {
        return MissingFiles.in(world.repository, world.repository.catalog());
    }

    @Test
    void theListingShowsAMissingBatchACorruptEndAndMissingFilesOfABackup() throws IOException {
        writeAndShip();
        writeAndShip();
        assertThat(missing()).isEmpty();
        world.storage.delete("log/tail/000000000002");
        world.storage.files.put("log/tail/000000000004", new byte[1]);
        world.storage.deleteDirectory(world.repository.catalog().directories().get(0));
        assertThat(missing())
                .containsExactly(
                        "the files of backup 1 are missing",
                        "the log cannot be read after batch 3",
                        "the log lacks the batches 2 to 2");
    }

    private RecordBackupRequest report() {
        backup.report();
        return Iterables.getLast(world.events.reports);
    }

    @Test
    void theClusterLearnsOfAGapUntilAFullBackupClosesIt() throws IOException {
        world.node.write("a", "lost", "value", world.clockMillis());
        world.node.trim("a", "lost");
        writeAndShip();
        writeAndShip();
        assertThat(report().getProblem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_GAP);
        backup.backUpIfDue();
        assertThat(report().getProblem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_UNSPECIFIED);
    }

    /** The next append creates the file again, with only the later changes. */
    @Test
    void aRestoreNoticesThatItsTemporaryFileWasDeleted() throws IOException {
        writeAndShip();
        var options = new Restore.Options(
                Manifest.Scope.CLUSTER,
                Optional.empty(),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                world.temporary,
                false);
        var target = new SimulatedTarget();
        var restore = new Restore(world.repository, target, options, now -> {
            if (now.phase() == Restore.Phase.READ_LOG && now.done() < now.total()) {
                deleteStagedChanges();
            }
        });
        assertThatThrownBy(restore::run).hasMessageContainingAll("has 5 changes instead of 10", "--temp-dir");
        assertThat(world.restore("", target, world.temporary).content()).isEqualTo(world.node.content());
    }

    private void deleteStagedChanges() {
        try (var files = Files.walk(world.temporary)) {
            for (Path file : files.toList()) {
                if (file.getFileName().toString().startsWith("changes-")) {
                    Files.delete(file);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
