package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.ConcurrentHashMultiset;
import com.google.common.collect.Iterables;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.restore.Restore;
import java.io.IOException;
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
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A restore that is interrupted any number of times ends with the state that it first chose. */
class RestoreResumeTest {
    private static final List<String> TABLES = List.of("a", "b", "c");

    private static final String KILLED = "the restore was killed";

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
                temporary,
                false);
        return new Restore(world.repository, target, options, now -> {});
    }

    private Restore restore(BackupWorld world, SimulatedTarget target, boolean overwrite) {
        return restore(world, target, overwrite, OptionalInt.empty(), OptionalLong.empty());
    }

    private Restore restoreUntil(BackupWorld world, SimulatedTarget target, long millis) {
        return restore(world, target, false, OptionalInt.empty(), OptionalLong.of(millis));
    }

    /** Fails all requests of a kind, except for the first steps. A request has one step before its effect, and one after it. */
    private static void killAfter(SimulatedTarget target, Class<?> kind, int steps) {
        var left = new AtomicInteger(steps);
        target.step = request -> {
            if (kind.isInstance(request) && left.getAndDecrement() <= 0) {
                throw new IllegalStateException(KILLED);
            }
        };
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

            killAfter(target, BeginLoadRequest.class, 1 + random.nextInt(5));
            var first = restore(world, target, overwrite);
            assertThatThrownBy(first::run).hasMessageContaining(KILLED);
            assertThat(first.warnings()).anyMatch(warning -> warning.endsWith("--resume"));
            for (var kind : List.of(AppendRunRequest.class, FinishLoadRequest.class)) {
                assertThat(target.content.values()).allMatch(Map.of("old", "value")::equals);
                write(world, random, 10);
                world.backUp(random.nextBoolean(), false);
                killAfter(target, kind, random.nextInt(6));
                assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining(KILLED);
            }
            target.step = request -> {};
            int switched = TABLES.size() - target.tables().getLoadsCount();
            var result = restore(world, target, false).resume();

            assertThat(target.content).isEqualTo(expected);
            assertThat(result.replacedEarlier()).isEqualTo(switched);
            assertThat(target.writes).as("each key is sent once").isEqualTo(keys);
            assertThat(target.tables().getLoadsList()).isEmpty();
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

    /** A restore to a time that fails after its first partition. */
    private SimulatedTarget interruptedAt(BackupWorld world, long millis) {
        var target = new SimulatedTarget();
        killAfter(target, AppendRunRequest.class, 1);
        assertThatThrownBy(restoreUntil(world, target, millis)::run).hasMessageContaining(KILLED);
        target.step = request -> {};
        return target;
    }

    @Test
    void aRestoreToATimeKeepsItsCutWhenTheLogCompletesATransaction() throws IOException {
        try (var world = new BackupWorld(temporary)) {
            var process = followTwoPartitions(world);
            world.node.write("a", "a", "old", world.clockMillis());
            world.node.write("a", "b", "logged", world.clockMillis());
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
            assertThat(firstChoice.content().get("a")).isEqualTo(Map.of("a", "old", "b", "logged"));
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

    /** Makes a full backup, and a restore of it that is killed after one request of a kind. */
    private SimulatedTarget interrupted(BackupWorld world, Class<?> kind) throws IOException {
        world.backUp(true, false);
        var target = new SimulatedTarget();
        killAfter(target, kind, 2);
        assertThatThrownBy(restore(world, target, false)::run).hasMessage(KILLED);
        target.step = request -> {};
        return target;
    }

    @Test
    void otherOptionsAnotherLocationOrNewDataAreRejected() throws IOException {
        try (var world = worldWithKeys(new Random(1));
                var other = worldWithKeys(new Random(2))) {
            var target = interrupted(world, AppendRunRequest.class);
            other.pass(1);
            other.backUp(true, false);

            assertThatThrownBy(restore(world, target, false, OptionalInt.of(1), OptionalLong.empty())::resume)
                    .hasMessageContaining("Use the same options");
            assertThatThrownBy(restore(other, target, false)::resume).hasMessageContaining("Use the same location");
            assertThatThrownBy(restore(world, target, false)::run)
                    .hasMessageContaining("'aitta restore LOCATION --resume' continues it");
            target.content.put("c", Map.of("new", "value"));
            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining("'c' has data");
            assertThat(target.content).containsOnlyKeys("c");

            assertThat(restore(other, target, true).run().warnings())
                    .contains("an unfinished restore of table 'a' was cancelled");
            assertThat(target.content).isEqualTo(other.node.content());
        }
    }

    @Test
    void aTableThatWasSwitchedIsNotReplacedAgain() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            var target = interrupted(world, FinishLoadRequest.class);
            String switched = Iterables.getOnlyElement(target.content.keySet());
            target.content.get(switched).put("new", "value");

            assertThat(restore(world, target, false).resume().replacedEarlier()).isEqualTo(1);

            assertThat(target.content).containsOnlyKeys(TABLES);
            assertThat(target.content.remove(switched)).containsKey("new");
            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining("was dropped or replaced");
        }
    }

    @Test
    void aFailedVerificationCancelsAllLoads() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            var target = interrupted(world, AppendRunRequest.class);
            target.losesWrite = true;

            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining("with the digest");

            assertThat(target.content).isEmpty();
            assertThatThrownBy(restore(world, target, false)::resume).hasMessageContaining("no restore to resume");
        }
    }

    @Test
    void aClusterOfAnOldReleaseMustBeUpgradedFirst() {
        try (var world = new BackupWorld(temporary)) {
            var target = new SimulatedTarget();
            target.clusterVersion = 4;
            assertThatThrownBy(restore(world, target, false)::run)
                    .hasMessageContainingAll("cluster version 4", "stop all nodes");
        }
    }

    @Test
    void onePartitionIsRestoredInto256WithoutBeingReadForEach() throws IOException {
        try (var world = worldWithKeys(new Random(1))) {
            world.backUp(true, false);
            write(world, new Random(2), 20);
            world.backUp(false, false);
            var reads = ConcurrentHashMultiset.<String>create();
            world.storage.step = request -> reads.add(request, request.endsWith(".records") ? 1 : 0);
            var options = new Restore.Options(
                    Scope.of("a"),
                    Optional.empty(),
                    OptionalInt.empty(),
                    OptionalLong.empty(),
                    OptionalLong.empty(),
                    OptionalInt.of(256),
                    false,
                    temporary,
                    false);
            var target = new SimulatedTarget();
            killAfter(target, AppendRunRequest.class, 100);
            assertThatThrownBy(new Restore(world.repository, target, options, now -> {})::run)
                    .hasMessage(KILLED);
            target.step = request -> {};
            reads.clear();

            new Restore(world.repository, target, options, now -> {}).resume();

            assertThat(target.content.get("a")).isEqualTo(world.node.content().get("a"));
            assertThat(target.table("a").orElseThrow().getPartitions()).isEqualTo(256);
            // Up to 16 groups of partitions seek with two cursors in each of two passes.
            assertThat(reads.entrySet()).isNotEmpty().allMatch(segment -> segment.getCount() <= 128);
        }
    }
}
