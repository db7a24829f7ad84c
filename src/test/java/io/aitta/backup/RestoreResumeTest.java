package io.aitta.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.restore.Restore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A restore that is interrupted any number of times ends with the state that it first chose. */
@Tag("seeded")
class RestoreResumeTest {
    private static final List<String> TABLES = List.of("a", "b", "c");

    /** Small, so that the progress is saved every four keys. */
    private static final long SAVE_EVERY_BYTES = 1_000;

    @TempDir
    private Path temporary;

    private Restore restore(BackupWorld world, SimulatedTarget target, boolean overwrite, OptionalInt number) {
        var options = new Restore.Options(
                Scope.CLUSTER,
                Optional.empty(),
                number,
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                overwrite,
                temporary);
        return new Restore(world.repository, target, options, now -> {}, SAVE_EVERY_BYTES);
    }

    private Restore restore(BackupWorld world, SimulatedTarget target, boolean overwrite) {
        return restore(world, target, overwrite, OptionalInt.empty());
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
    void interruptedRestoresEndWithTheStateFirstChosenWhileTheBackupGoesOn() {
        Seeds.each(Tier.seeds("aitta.resume.seeds", 2, 6, 100), this::interruptAtRandom);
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

            assertThatThrownBy(restore(world, target, false, OptionalInt.of(1))::resume)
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
