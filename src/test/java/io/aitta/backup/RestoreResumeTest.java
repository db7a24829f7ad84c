package io.aitta.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.restore.Restore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A restore that is interrupted any number of times ends with the state that it first chose. */
class RestoreResumeTest {
    private static final List<String> TABLES = List.of("a", "b", "c");

    /** Small, so that the progress is saved every four keys. */
    private static final long SAVE_EVERY_BYTES = 1_000;

    /** A value after which the progress is saved. */
    private static final String LARGE = "x".repeat((int) SAVE_EVERY_BYTES);

    @TempDir
    private Path temporary;

    private Restore restore(
            BackupWorld world, SimulatedTarget target, boolean overwrite, OptionalInt number, OptionalLong millis) {
        var options = new Restore.Options(
                Scope.CLUSTER,
                Optional.empty(),
                number,
                millis,
                OptionalLong.empty(),
                OptionalInt.empty(),
                overwrite,
                temporary);
        return new Restore(world.repository, target, options, now -> {}, SAVE_EVERY_BYTES);
    }

    private Restore restore(BackupWorld world, SimulatedTarget target, boolean overwrite) {
        return restore(world, target, overwrite, OptionalInt.empty(), OptionalLong.empty());
    }

    private Restore restoreUntil(BackupWorld world, SimulatedTarget target, long millis) {
        return restore(world, target, false, OptionalInt.empty(), OptionalLong.of(millis));
    }

    private BackupWorld worldWithKeys(Random random) {
        var world = new BackupWorld(temporary);
        TABLES.stream().skip(1).forEach(world.node::create);
        write(world, random, 150);
        return world;
    }

    private static void write(BackupWorld world, Random random, int writes) {
        for (int i = 0; i < writes; i++) {
            String table = TABLES.get(random.nextInt(TABLES.size()));
            world.node.write(table, "k" + random.nextInt(50), "v" + random.nextInt(), world.clockMillis());
        }
        world.pass(1_000);
    }

    @Test
    @Simulator(minSeeds = 6)
    void interruptedRestoresEndWithTheStateFirstChosenWhileTheBackupGoesOn() {
        Seeds.each(2, this::interruptAtRandom);
    }

    private void interruptAtRandom(long seed) throws IOException {
        var random = new Random(seed * 7_919);
        try (var world = worldWithKeys(random)) {
            world.backUp(true, false);
            if (random.nextBoolean()) {
                write(world, random, 40);
                world.backUp(false, false);
            }
            var expected = world.node.content();
            long keys = expected.values().stream().mapToLong(Map::size).sum();
            var target = new SimulatedTarget();
            boolean overwrite = random.nextBoolean();
            if (overwrite) {
                TABLES.forEach(table -> target.content.put(table, new TreeMap<>(Map.of("old", "value"))));
            }

            target.rejectedWrite = random.nextInt(25);
            var first = restore(world, target, overwrite);
            assertThatThrownBy(first::run).hasMessageContaining(SimulatedTarget.REJECTION);
            assertThat(first.warnings()).anyMatch(warning -> warning.endsWith("--resume"));
            for (int round = 0; round < 2; round++) {
                write(world, random, 10);
                world.backUp(random.nextBoolean(), false);
                target.rejectedWrite = target.writes + random.nextInt(25);
                assertThatThrownBy(restore(world, target, false)::resume)
                        .hasMessageContaining(SimulatedTarget.REJECTION);
            }
            var result = restore(world, target, false).resume();

            assertThat(target.content).isEqualTo(expected);
            assertThat(result.rows()).isEqualTo(keys);
            assertThat(result.notCompared()).isZero();
            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining("no restore to resume");
        }
    }

    /** Ships a log after a full backup of the table 'a', whose keys b and a are in the partitions 0 and 1. */
    private static ContinuousBackup followTwoPartitions(BackupWorld world) throws IOException {
        world.node.clock = world::clockMillis;
        world.node.split("a", "b", world.clockMillis());
        world.node.write("a", "a", "old", world.clockMillis());
        world.node.write("a", "b", "old", world.clockMillis());
        var process = world.start();
        world.ship(process);
        world.backUpBeside(false);
        world.ship(process);
        world.ship(process);
        return process;
    }

    /** A restore to a time that fails at the second key. */
    private SimulatedTarget interruptedAt(BackupWorld world, long millis) {
        var target = new SimulatedTarget();
        target.rejectedWrite = 1;
        assertThatThrownBy(restoreUntil(world, target, millis)::run).hasMessageContaining(SimulatedTarget.REJECTION);
        return target;
    }

    @Test
    void aRestoreToATimeKeepsItsCutWhenTheLogCompletesATransaction() throws IOException {
        try (var world = new BackupWorld(temporary)) {
            var process = followTwoPartitions(world);
            world.node.write("a", "a", "old", world.clockMillis());
            world.node.write("a", "b", LARGE, world.clockMillis());
            // A transaction commits after the next batch has read partition 0, and before it reads partition 1.
            var firstIsRead = new CompletableFuture<Void>();
            var isCommitted = new AtomicBoolean();
            world.records = record -> {
                if (record.hasEnd()) {
                    firstIsRead.complete(null);
                }
                return record;
            };
            world.requests = request -> {
                if (request.getPartition() == 1 && !isCommitted.getAndSet(true)) {
                    firstIsRead.join();
                    world.node.commit("a", Map.of("a", "new", "b", "new"), world.clockMillis());
                }
                return request;
            };
            world.pass(2_000);
            long millis = world.clockMillis();
            process.ship();
            var firstChoice = world.restore(Instant.ofEpochMilli(millis).toString());
            assertThat(firstChoice.content().get("a")).isEqualTo(Map.of("a", "old", "b", LARGE));
            var target = interruptedAt(world, millis);

            world.ship(process);
            restoreUntil(world, target, millis).resume();

            assertThat(target.content).isEqualTo(firstChoice.content());
            assertThat(world.restore(Instant.ofEpochMilli(millis).toString())
                            .content()
                            .get("a"))
                    .as("a new restore to the same time")
                    .isEqualTo(Map.of("a", "new", "b", "new"));
        }
    }

    @Test
    void aRestoreToATimeIsResumedAfterTheClockHasPassedThatTimeAgain() throws IOException {
        try (var world = new BackupWorld(temporary)) {
            var process = followTwoPartitions(world);
            long millis = world.clockMillis();
            // An idle log gets a batch only every 10 s.
            world.pass(10_000);
            world.ship(process);
            var target = interruptedAt(world, millis);

            world.clockErrorMillis = -BackupWorld.HOUR;
            world.ship(process);
            world.node.write("a", "b", "new", world.clockMillis());
            world.pass(2 * BackupWorld.HOUR);
            world.ship(process);
            restoreUntil(world, target, millis).resume();

            assertThat(target.content.get("a")).isEqualTo(Map.of("a", "old", "b", "old"));
        }
    }

    /** Makes a full backup, and a restore of it that fails after 60 keys. */
    private SimulatedTarget interrupted(BackupWorld world) throws IOException {
        world.backUp(true, false);
        var target = new SimulatedTarget();
        target.rejectedWrite = 60;
        assertThatThrownBy(restore(world, target, false)::run).hasMessageContaining(SimulatedTarget.REJECTION);
        return target;
    }

    @Test
    void savedKeysAreNotWrittenAgain() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            var target = interrupted(world);
            long before = target.writes;

            var result = restore(world, target, false).resume();

            assertThat(target.writes - before).isBetween(result.rows() - 60, result.rows() - 56);
        }
    }

    @Test
    void aKeyThatWasDeletedDuringTheInterruptionFailsTheRestore() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            var target = interrupted(world);
            target.content.get("a").clear();

            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContainingAll("'a'", "--overwrite");

            restore(world, target, true).run();
            assertThat(target.content).isEqualTo(world.node.content());
        }
    }

    @Test
    void otherOptionsOrNewDataAreRejectedBeforeAnyWrite() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            var target = interrupted(world);
            long before = target.writes;

            assertThatThrownBy(restore(world, target, false, OptionalInt.of(1), OptionalLong.empty())::resume)
                    .hasMessageContaining("Use the same options");
            target.content.get("c").put("new", "value");
            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining("'c' has data");
            assertThat(target.writes).isEqualTo(before);

            restore(world, target, true).resume();
            assertThat(target.content).isEqualTo(world.node.content());
        }
    }

    @Test
    void aProgressFileOfOtherKeysIsNoticed() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            var target = interrupted(world);
            var file = temporary.resolve("aitta-restore-target.progress");
            Files.writeString(file, Files.readString(file).replaceFirst("\"hash\":-?\\d+", "\"hash\":1"));

            var resumed = restore(world, target, false);
            assertThatThrownBy(resumed::resume).hasMessageContaining("no longer yields the keys");
            assertThat(resumed.warnings()).anyMatch(warning -> warning.endsWith("--overwrite"));
        }
    }
}
