package io.aitta.tools.backup;

import static io.aitta.tools.backup.BackupWorld.DAY;
import static io.aitta.tools.backup.BackupWorld.HOUR;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.aitta.common.Invariant;
import io.aitta.tools.backup.restore.RestoreDrill;
import io.aitta.tools.transfer.BinlogCursor;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** One fault at a time, in the world of {@link BackupSimulation}. The advice of each error is followed. */
class BackupFaultsTest {
    private BackupWorld world;
    private ContinuousBackup backup;

    @BeforeEach
    void fill(@TempDir Path temporary) {
        world = new BackupWorld(temporary);
        write("old", 5);
    }

    @AfterEach
    void close() {
        world.close();
    }

    private void follow() throws IOException {
        backup = world.start();
        shipAndMaintain();
        shipAndMaintain();
    }

    private void shipAndMaintain() throws IOException {
        world.ship(backup);
        backup.merge();
        while (backup.backUpIfDue()) {
            world.ship(backup);
        }
        backup.report();
    }

    /** Returns the content afterwards. */
    private Map<String, Map<String, String>> write(String prefix, int count) {
        for (int i = 0; i < count; i++) {
            world.pass(10);
            world.node.write("a", prefix + i, prefix, world.clockMillis());
        }
        world.pass(10);
        return world.node.content();
    }

    private String now() {
        return Instant.ofEpochMilli(world.clockMillis()).toString();
    }

    private Map<String, Map<String, String>> restored(String until) throws IOException {
        return world.restore(until).content();
    }

    /** The values of --until that the error of a restore names. */
    private List<String> advice(String until, String problem) {
        var failure = catchThrowableOfType(BackupException.class, () -> world.restore(until));
        assertThat(failure).hasMessageContaining(problem);
        return Pattern.compile("--until ([\\db][^ ,]*)")
                .matcher(failure.getMessage())
                .results()
                .map(found -> found.group(1))
                .toList();
    }

    private void putBack(SimulatedNode snapshot) {
        world.node = snapshot;
        world.node.restart();
    }

    @Test
    @Timeout(60)
    void aBrokenInvariantEndsTheBackupBeforeItsBatchIsStored() throws IOException {
        follow();
        var written = new AtomicReference<Map<String, Map<String, String>>>();
        // Only after the first pass, because no failure of that pass is retried.
        world.step = () -> {
            if (Thread.currentThread().getName().equals("aitta-backup-follow")) {
                synchronized (world.node) {
                    if (written.get() == null) {
                        written.set(write("new", 3));
                    }
                }
            }
        };
        world.records = record -> {
            var repeated = record.toBuilder();
            if (record.hasEvents()) {
                repeated.getEventsBuilder().addAllEvents(record.getEvents().getEventsList());
            }
            return repeated.build();
        };
        var before = world.node.content();

        assertThatThrownBy(backup::run).isInstanceOf(Invariant.Broken.class);

        assertThat(restored("")).isEqualTo(before);
        world.records = record -> record;
        follow();
        assertThat(restored("")).isEqualTo(written.get());
    }

    @Test
    void aBatchThatDoesNotContinueTheLogIsNotStored() throws IOException {
        follow();
        var log = new LogWriter(world.repository, warning -> {});
        log.becomeWriter();
        var known = log.chain().tables().get("a");
        var ahead = Map.of(0, new BinlogCursor.Position(known.positions().get(0).index() + 1, 1));
        var time = ClockReading.read(world);
        var files = Set.copyOf(world.storage.files.keySet());

        for (long attachedIn : List.of(known.attachedIn(), log.nextSequence())) {
            var tables = new TreeMap<>(Map.of("a", new LogBatch.LoggedTable(known.definition(), attachedIn, ahead)));
            var pass = new ShippingPass.Result(
                    tables, Optional.empty(), List.of(), List.of(), Map.of(), Backlog.UNKNOWN, false);
            var batch = new NextBatch(log, Manifest.Scope.CLUSTER, world.tuning, time, world.topology())
                    .build(pass, List.of(), null, time.after());

            assertThatThrownBy(() -> log.append(batch, time)).isInstanceOf(Invariant.Broken.class);
        }
        assertThat(world.storage.files.keySet()).isEqualTo(files);
    }

    @ParameterizedTest
    @ValueSource(longs = {2 * HOUR, 8 * DAY, -8 * DAY})
    void aClockThatIsWrongForAWhileLosesNothingAndDeletesNothing(long error) throws IOException {
        world.retention = Optional.of(Duration.ofDays(7));
        follow();
        var before = write("before", 3);
        String timeBefore = now();
        shipAndMaintain();
        world.clockErrorMillis = error;
        write("meanwhile", 3);
        shipAndMaintain();
        world.clockErrorMillis = 0;
        shipAndMaintain();
        var after = write("after", 3);
        String timeAfter = now();
        var last = write("last", 3);
        shipAndMaintain();

        assertThat(restored(timeBefore)).isEqualTo(before);
        assertThat(restored(timeAfter)).isEqualTo(after);
        assertThat(restored("")).isEqualTo(last);
        assertThat(world.events.backups).hasSize(1);
        assertThat(world.events.reports.get(world.events.reports.size() - 1).getStartedMillis())
                .isBetween(world.clockMillis() - 100, world.clockMillis());
    }

    @Test
    void aTimeThatTheClockHasPassedTwiceIsAnErrorThatNamesBoth() throws IOException {
        follow();
        world.pass(30_000);
        var first = write("first", 3);
        String time = now();
        world.pass(30_000);
        shipAndMaintain();
        world.clockErrorMillis = -60_000;
        shipAndMaintain();
        var second = write("second", 3);
        world.pass(60_000);
        write("later", 3);
        shipAndMaintain();

        var candidates = advice(time, "has passed " + time + " 2 times");
        assertThat(candidates).hasSize(2);
        assertThat(restored(candidates.get(0))).isEqualTo(first);
        assertThat(restored(candidates.get(1))).isEqualTo(second);
    }

    @Test
    void aWriteWithAWrongTimestampIsPlacedByItsBatch() throws IOException {
        follow();
        var before = write("before", 1);
        shipAndMaintain();
        world.node.write("a", "misdated", "value", world.clockMillis() + DAY);
        String near = now();
        shipAndMaintain();
        String later = now();
        shipAndMaintain();

        assertThat(restored(later)).isEqualTo(world.node.content());
        var candidates = advice(near, "a wrong clock has dated changes");
        assertThat(restored(candidates.get(0))).isEqualTo(before);
        assertThat(restored(candidates.get(1))).isEqualTo(world.node.content());
    }

    @Test
    void aWrongClockBetweenScheduledBackupsIsAnErrorThatNamesTheCandidates() throws IOException {
        world.backUp(false, false);
        var first = world.node.content();
        world.node.write("a", "misdated", "value", world.clockMillis() + DAY);
        var second = write("second", 1);
        String near = now();
        world.pass(HOUR);
        world.backUp(false, false);
        world.pass(2 * HOUR);
        String later = now();
        world.pass(HOUR);
        world.backUp(false, false);

        assertThat(restored(later)).isEqualTo(second);
        var candidates = advice(near, "a wrong clock has dated changes");
        assertThat(restored(candidates.get(0))).isEqualTo(first);
        assertThat(restored(candidates.get(1))).isEqualTo(second);
        world.clockErrorMillis = -2 * HOUR;
        world.backUp(false, false);
        var third = write("third", 1);
        world.pass(2 * HOUR);
        world.backUp(false, false);
        candidates = advice(later, "2 times");
        assertThat(restored(candidates.get(0))).isEqualTo(second);
        assertThat(restored(candidates.get(1))).isEqualTo(third);
    }

    @Test
    void aScheduledBackupFailsWhileATableCannotBeReadAndTheNextOneContinues() throws IOException {
        world.backUp(false, false);
        var now = write("new", 3);
        world.timesOut = request -> true;
        assertThatThrownBy(() -> world.backUp(false, false)).hasMessageContaining("The next backup continues here");
        world.timesOut = request -> false;
        assertThat(world.backUp(false, false).holdsAllData()).isFalse();
        assertThat(restored("2")).isEqualTo(now);
    }

    @Test
    void aLogWithoutAnyReadableBatchNamesTheFullBackup() throws IOException {
        world.backUp(false, false);
        world.storage.files.subMap("log/", "log0").replaceAll((name, content) -> new byte[1]);

        assertThat(world.verify()).isNotEmpty();
        assertThat(restored(advice("", "the log cannot be read").get(0))).isEqualTo(world.node.content());
        assertThat(world.backUp(false, false).holdsAllData()).isTrue();
        assertThat(restored("")).isEqualTo(world.node.content());
    }

    @Test
    void anIncrementalBackupWhoseBatchIsLostNamesTheFullOne() throws IOException {
        world.backUp(false, false);
        var first = world.node.content();
        var now = write("new", 3);
        world.backUp(false, false);
        world.storage.files.remove(world.storage.files.lowerKey("log/tail0"));

        assertThat(world.verify()).singleElement().asString().contains("backup 2 cannot be restored");
        assertThat(restored(advice("2", "backup 2 cannot be restored").get(0))).isEqualTo(first);
        assertThat(restored(advice("", "the log has lost").get(0))).isEqualTo(first);
        assertThat(world.backUp(false, false).holdsAllData()).isTrue();
        assertThat(restored("")).isEqualTo(now);
    }

    /** The new history is shorter than the one that was shipped, as long, or longer. */
    @ParameterizedTest
    @ValueSource(ints = {2, 5, 20})
    void aDiskThatIsPutBackLeavesAGapThatAFullBackupCloses(int newWrites) throws IOException {
        follow();
        var snapshot = world.node.copy();
        world.node.restart();
        var undone = write("undone", 5);
        shipAndMaintain();
        putBack(snapshot);
        var now = write("new", newWrites);
        backup = world.start();
        world.ship(backup);

        assertThat(world.verify()).singleElement().asString().contains("a gap after the newest backup");
        assertThat(restored(advice("", "a gap follows").get(0))).isEqualTo(undone);
        shipAndMaintain();
        assertThat(restored("")).isEqualTo(now);
        assertThat(world.verify()).isEmpty();
    }

    @Test
    void aDiskWithAnOlderTopologyIsFollowedToo() throws IOException {
        follow();
        var snapshot = world.node.copy();
        world.node.restart();
        world.node.create("b");
        world.node.restart();
        shipAndMaintain();
        putBack(snapshot);
        var now = write("new", 5);
        follow();
        assertThat(restored("")).isEqualTo(now);
    }

    @Test
    void anIncrementalBackupDoesNotJoinTwoHistories() throws IOException {
        var snapshot = world.node.copy();
        world.node.restart();
        write("undone", 5);
        world.backUp(true, false);
        putBack(snapshot);
        var now = write("new", 10);
        assertThat(world.backUp(false, false).holdsAllData()).isTrue();
        assertThat(restored("")).isEqualTo(now);
    }

    @Test
    void aFullBackupOfWritesThatWereNeverShippedIsNotRolledForward() throws IOException {
        follow();
        var snapshot = world.node.copy();
        write("undone", 5);
        world.backUpBeside(false);
        putBack(snapshot);
        var now = write("new", 10);
        backup = world.start();
        world.ship(backup);
        world.ship(backup);

        assertThat(world.verify()).singleElement().asString().contains("backup 2 has writes to table 'a' that");
        var restored = world.restore("");
        assertThat(restored.content()).isEqualTo(now);
        assertThat(restored.warnings()).singleElement().asString().endsWith("backup 1 is used instead");
        shipAndMaintain();
        assertThat(world.restore("")).isEqualTo(new BackupWorld.Restored(now, List.of()));
        assertThat(world.verify()).isEmpty();
    }

    /** The upload of a second process arrives after the first has stored two batches. */
    @Test
    void aReplacedBatchIsFoundAndHealed() throws IOException {
        world.storage.overwrites = true;
        follow();
        var inReplacement = write("both", 2);
        world.storage.step = request -> {
            if (request.startsWith("put log/tail")) {
                world.storage.step = later -> {};
                shipTwoBatches();
            }
        };
        var second = world.start();
        world.ship(second);

        assertThat(world.verify()).singleElement().asString().contains("follows a hole: partition 0 of table 'a'");
        assertThat(restored(advice("", "follows a hole").get(0))).isEqualTo(inReplacement);
        backup = second;
        shipAndMaintain();
        assertThat(restored("")).isEqualTo(world.node.content());
    }

    private void shipTwoBatches() {
        try {
            for (String prefix : List.of("replaced", "next")) {
                write(prefix, 2);
                world.ship(backup);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Test
    void aSecondProcessStandsByUntilTheLogStopsGrowing() throws IOException {
        follow();
        var first = backup;
        var second = world.start();
        world.ship(second);
        for (int i = 0; i < 2 * LogWriter.QUIET_PASSES; i++) {
            write("key", 1);
            world.ship(first);
            world.ship(second);
            assertThat(first.isWriting()).isFalse();
        }
        var now = write("last", 1);
        for (int i = 0; i <= LogWriter.QUIET_PASSES; i++) {
            world.ship(first);
        }
        assertThat(restored("")).isEqualTo(now);
    }

    @Test
    void theErrorForACorruptFullBackupSaysWhatCanBeRestored() throws IOException {
        follow();
        var first = world.node.content();
        write("between", 2);
        world.ship(backup);
        var second = world.backUpBeside(false);
        var newest = write("later", 2);
        world.ship(backup);
        world.storage.files.replaceAll((name, bytes) ->
                name.startsWith(second.directory()) && name.endsWith(".records") ? new byte[9] : bytes);

        assertThat(restored(advice("", "move '000002.json' out of the location").get(0)))
                .isEqualTo(first);
        world.storage.files.remove("000002.json");
        assertThat(restored("")).isEqualTo(newest);

        world.storage.files.keySet().removeIf(name -> name.endsWith(".records"));
        assertThat(advice("", "is missing; there is no earlier full backup")).isEmpty();
    }

    @Test
    void aLogThatWasDeletedIsNamedAndBeginsAgain() throws IOException {
        follow();
        world.storage.files.subMap("log/", "log0").clear();
        assertThat(world.verify()).singleElement().asString().contains("the log has lost batches");
        assertThat(restored(advice("", "the log is missing").get(0))).isEqualTo(world.node.content());
        var now = write("new", 3);
        shipAndMaintain();
        assertThat(restored("")).isEqualTo(now);
    }

    @Test
    void verifyFindsThatTheLogOfAnOlderFullBackupIsLost() throws IOException {
        follow();
        write("new", 3);
        shipAndMaintain();
        world.backUp(false, false);
        world.backUp(true, false);
        assertThat(world.verify()).isEmpty();
        world.storage.files.remove(world.storage.files.higherKey("log/merged"));

        assertThatThrownBy(() -> world.restore("2")).hasMessageContaining("is missing");
        assertThat(world.verify()).singleElement().asString().contains("which backup 1 has seen");
    }

    @Test
    void aLogOfRelease020IsRestoredAndContinued() throws IOException {
        follow();
        var earlier = write("earlier", 3);
        String time = now();
        world.pass(HOUR / 4);
        var later = write("later", 3);
        shipAndMaintain();
        OldLogs.toRelease020(world.storage);

        assertThat(world.verify()).isEmpty();
        assertThat(restored(time)).isEqualTo(earlier);
        assertThat(restored("")).isEqualTo(later);
        var now = write("new", 3);
        follow();
        assertThat(restored(time)).isEqualTo(earlier);
        assertThat(restored("")).isEqualTo(now);
        assertThat(drill().partitions()).isOne();
    }

    @Test
    void aLogOfRelease020WithAJumpOfTheClockIsNotCutShortSilently() throws IOException {
        follow();
        var before = write("before", 3);
        shipAndMaintain();
        world.clockErrorMillis = 2 * HOUR;
        shipAndMaintain();
        world.clockErrorMillis = 0;
        var after = write("after", 3);
        String time = now();
        shipAndMaintain();
        OldLogs.toRelease020(world.storage);

        assertThat(restored(advice(time, "the cluster's clock has jumped").get(0)))
                .isEqualTo(before);
        assertThat(restored("")).isEqualTo(after);
    }

    private RestoreDrill.Report drill() throws IOException {
        return new RestoreDrill(world.repository, world.temporary, bytes -> {})
                .run()
                .orElseThrow();
    }

    /** Every checksum is right, and the chain is whole. Only an end-to-end check can find this bug. */
    @Test
    void theDrillFindsAWriteThatTheLogLacks() throws IOException {
        follow();
        write("logged", 3);
        world.node.writeOnlyToStore("a", "old0", "not in the binlog");
        world.backUpBeside(false);
        assertThat(drill().skipped()).singleElement().asString().contains("has not caught up yet");
        shipAndMaintain();

        assertThat(world.verify()).isEmpty();
        assertThat(drill().problems()).singleElement().asString().contains("partition 0 of table 'a' differs");
        assertThat(restored("2")).isEqualTo(world.node.content());
    }

    @Test
    void aRestoreNoticesThatTheTargetHasLostAWrite() throws IOException {
        follow();
        var target = new SimulatedTarget();
        target.losesWrite = true;
        assertThatThrownBy(() -> world.restore("", target, world.temporary))
                .hasMessageContainingAll("has 4 rows", "has written 5 rows", "repeat the command");
        assertThat(target.content).isEmpty();
        assertThat(world.restore("", target, world.temporary).content()).isEqualTo(world.node.content());
    }

    @Test
    void aRestoreSaysWhatItKeepsAndWhatItCouldNotReach() throws IOException {
        follow();
        write("unread", 1);
        world.timesOut = request -> true;
        world.ship(backup);
        var target = new SimulatedTarget();
        target.content.put("other", new TreeMap<>());
        assertThat(world.restore("", target, world.temporary).warnings())
                .satisfiesExactly(
                        behind -> assertThat(behind).contains("table 'a' only until", "could not read the later ones"),
                        kept -> assertThat(kept).startsWith("table 'other' is kept"));
    }

    @Test
    void anUnusableTemporaryDirectoryFailsTheRestoreBeforeItWrites() throws IOException {
        follow();
        write("logged", 1);
        shipAndMaintain();
        var target = new SimulatedTarget();
        Path file = Files.createFile(world.temporary.resolve("file"));
        assertThatThrownBy(() -> world.restore("", target, file)).hasMessageContaining("--temp-dir");
        assertThat(target.content).isEmpty();
    }
}
