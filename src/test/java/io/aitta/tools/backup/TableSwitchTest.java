package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.proto.v1.Partition;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.restore.RestoreDrill;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Backups of the tables a and b, while a load replaces a, which has two partitions. */
class TableSwitchTest {
    private static final Map<String, String> OLD = Map.of("key", "old");
    private static final Map<String, String> LOADED = Map.of("loaded", "1");

    private BackupWorld world;

    @BeforeEach
    void fill(@TempDir Path temporary) {
        world = new BackupWorld(temporary);
        world.tuning = new ContinuousBackup.Tuning(1 << 20, Duration.ofMinutes(10), 1 << 20, Duration.ZERO, 64);
        world.node.create("b");
        write("a", "old");
        write("b", "old");
        world.node.split("a", "key", world.clockMillis());
    }

    @AfterEach
    void close() {
        world.close();
    }

    @Test
    void untilItsCopyIsCompleteOnlyTheSwitchedTableCannotBeRestored() throws IOException {
        var process = follow();
        long generation = world.node.beginLoad();
        String before = shipped(process);
        world.node.switchTo("a", generation, LOADED);
        write("b", "new");
        String between = shipped(process);

        for (String until : List.of("", between)) {
            var failure = catchThrowable(() -> world.restore(until));
            assertThat(failure).hasMessageContaining("table 'a' was replaced");
            String advice = failure.getMessage().replaceAll(".*--until (\\S+) restores.*", "$1");
            assertThat(world.restore(advice).content()).isEqualTo(Map.of("a", OLD, "b", OLD));
            assertThat(world.restoreTable("b", until)).containsEntry("key", "new");
        }
        assertThat(world.verify()).singleElement().asString().contains("table 'a'");
        assertThat(ranges(Scope.CLUSTER).awaitedCopies()).containsExactly("a");

        assertThat(process.backUpIfDue()).isTrue();
        write("a", "new");
        String after = shipped(process);
        assertThat(process.backUpIfDue()).isFalse();
        assertThat(tablesOfBackups()).containsExactly("ab", "a");
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
        assertThat(world.restore(after).content()).isEqualTo(world.node.content());
        assertThat(world.restoreTable("a", before)).isEqualTo(OLD);
        assertThatThrownBy(() -> world.restore(between)).hasMessageContaining("was replaced");
        assertThat(ranges(Scope.of("a")).ranges()).hasSize(2);
        assertThat(ranges(Scope.of("b")).ranges()).hasSize(1);
        assertThat(world.verify()).isEmpty();
    }

    @Test
    void aTableThatWasDroppedToMakeRoomIsNamedWithAdviceThatRestoresIt() throws IOException {
        var process = follow();
        write("a", "new");
        shipped(process);
        world.node.drop("a");
        shipped(process);

        var restored = world.restore("");

        assertThat(restored.content()).containsOnlyKeys("b");
        assertThat(restored.warnings()).singleElement().asString().startsWith("table 'a' is left out");
        String until = restored.warnings().get(0).replaceAll(".*--until (\\S+)' restores.*", "$1");
        assertThat(world.restoreTable("a", until)).containsEntry("key", "new");
    }

    @Test
    void aTableThatCannotBeReadAtFirstLeavesNoGapAndIsFoundBySearchAndDrill() throws IOException {
        var process = follow();
        load("a");
        world.timesOut = request -> request.getTable().equals("a");
        shipped(process);
        assertThat(process.backUpIfDue()).isFalse();
        assertThatThrownBy(() -> world.restore("")).hasMessageContaining("was replaced");
        world.timesOut = request -> false;
        shipped(process);
        process.backUpIfDue();
        write("a", "new");
        world.backUpBeside(false);
        shipped(process);

        assertThat(tablesOfBackups()).containsExactly("ab", "a", "ab");
        assertThat(new RestoreDrill(world.repository, world.temporary, bytes -> {}).run())
                .contains(new RestoreDrill.Report(1, 3, 2, 3, List.of(), List.of()));
        var query = new LogSearch.Query(Scope.CLUSTER, Optional.empty(), OptionalLong.empty(), OptionalLong.empty());
        var found = new LogSearch(world.repository, query, warning -> {})
                .run()
                .orElseThrow()
                .findings();
        assertThat(found).extracting(LogSearch.Finding::kind).containsExactly(LogSearch.Kind.REPLACE_TABLE);
        assertThat(world.restoreTable(
                        "a", Instant.ofEpochMilli(found.get(0).beforeMillis()).toString()))
                .isEqualTo(OLD);
    }

    @Test
    void aNewTableThatIsDroppedBeforeItsCopyHindersNoLaterRestore() throws IOException {
        var process = follow();
        load("c");
        shipped(process);
        assertThatThrownBy(() -> world.restoreTable("c", ""))
                .hasMessageContaining("was created by")
                .hasMessageNotContaining("--until");
        world.node.drop("c");
        shipped(process);

        assertThat(process.backUpIfDue()).isFalse();
        assertThat(world.restore(shipped(process)).content()).isEqualTo(world.node.content());
    }

    @Test
    void aCopyIsKeptAsLongAsItsFullBackup() throws IOException {
        world.backUp(false, false);
        load("a");
        load("c");
        world.backUp(false, false);
        write("c", "new");
        assertThat(Retention.apply(world.repository, world.backUp(false, false), OptionalInt.of(1), warning -> {}))
                .isEmpty();
        assertThat(tablesOfBackups()).containsExactly("ab", "a", "c");
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
        assertThat(world.restore("4").content()).isEqualTo(Map.of("a", LOADED, "b", OLD, "c", LOADED));

        assertThat(Retention.apply(world.repository, world.backUp(true, false), OptionalInt.of(1), warning -> {}))
                .containsExactly(1, 2, 3, 4, 5);
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
        assertThat(world.verify()).isEmpty();
    }

    @Test
    void aFullBackupFollowsASwitchThatRemovesThePartitionItWants() throws IOException {
        var process = follow();
        world.requests = request -> {
            if (request.getPartition() == 1) {
                load("a");
            }
            return request;
        };
        world.backUpBeside(false);

        assertThat(world.restore("2").content()).isEqualTo(Map.of("a", LOADED, "b", OLD));
        write("a", "before the log follows the table");
        shipped(process);
        process.backUpIfDue();
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
    }

    @Test
    void aForkNoLongerMattersOnceItsTableIsReplaced() throws IOException {
        var process = world.start();
        shipped(process);
        var disk = world.node.copy();
        write("a", "only in the full backup");
        process.backUpIfDue();
        world.node = disk;
        shipped(process);
        shipped(process);
        assertThatThrownBy(() -> world.restore("")).hasMessageContaining("the cluster has lost");
        assertThat(world.verify()).singleElement().asString().contains("the cluster has lost");

        load("a");
        shipped(process);
        process.backUpIfDue();
        assertThat(world.restore("").content()).isEqualTo(world.node.content());
        assertThat(world.verify()).isEmpty();
    }

    @Test
    void aCopyWithoutSpaceIsRejectedBeforeItBegins() throws IOException {
        world.backUp(false, false);
        load("a");
        var partition = Partition.newBuilder().setTable("a");
        partition.getLoadBuilder().setStoreBytes(100 << 20);
        world.sizes = List.of(partition.build());
        world.storage.freeBytes = OptionalLong.of(40 << 20);
        assertThatThrownBy(() -> world.backUp(false, false)).hasMessageContainingAll("40 MiB of free space", "100 MiB");
        assertThat(world.repository.catalog().unfinished()).isEmpty();

        world.storage.freeBytes = OptionalLong.of(150 << 20);
        world.backUp(false, false);
        assertThat(world.events.notes).anyMatch(note -> note.contains("may need twice as much"));
        assertThat(world.restoreTable("a", "")).isEqualTo(LOADED);
    }

    private ContinuousBackup follow() throws IOException {
        var process = world.start();
        world.ship(process);
        process.backUpIfDue();
        world.ship(process);
        return process;
    }

    /** Ships, and returns a time just before. */
    private String shipped(ContinuousBackup process) throws IOException {
        var time = Instant.ofEpochMilli(world.clockMillis() + 5);
        world.ship(process);
        return time.toString();
    }

    private void write(String table, String value) {
        world.node.write(table, "key", value, world.clockMillis());
    }

    private void load(String table) {
        world.node.switchTo(table, world.node.beginLoad(), LOADED);
    }

    private RestorableRanges ranges(Scope scope) throws IOException {
        return RestorableRanges.of(world.repository, world.repository.catalog(), scope)
                .orElseThrow();
    }

    private List<String> tablesOfBackups() throws IOException {
        return world.repository.catalog().manifests().stream()
                .map(backup ->
                        backup.tables().stream().map(Manifest.TableBackup::name).collect(Collectors.joining()))
                .toList();
    }
}
