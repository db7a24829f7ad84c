package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.s3.FaultyS3;
import io.aitta.tools.s3.FaultyS3.Fault;
import io.aitta.tools.s3.FaultyS3.Request;
import io.aitta.tools.s3.S3Storage;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * The real S3 client backs up, restores and prunes over HTTP, while a {@link FaultyS3} cuts, delays and fails its requests. The node and
 * the target of the restore are simulated. The checks read the bucket directly.
 */
class S3FaultsTest {
    @TempDir
    private Path temporary;

    /** A command that begins in the same state each time. */
    private interface Command {
        void run() throws IOException;

        /** Checks the state after a failure, and does what the user is told to do then. */
        void resume() throws IOException;

        void checkResult() throws IOException;
    }

    private final class Trial implements AutoCloseable {
        final Random random;
        final BackupWorld world;
        final FaultyS3 s3;
        final BackupRepository remote;

        Trial(long seed, boolean isEncrypted) throws IOException {
            var keys = isEncrypted ? Optional.of(BackupWorld.newKeys(temporary)) : Optional.<BackupKeys>empty();
            random = new Random(seed * 7_919);
            world = new BackupWorld(temporary, keys);
            s3 = new FaultyS3(world.storage.files, seed);
            remote = BackupRepository.open(s3.open(), keys);
        }

        /** The next batch begins a group of the log. */
        void write() {
            for (int i = 0; i < 3; i++) {
                world.node.write("a", "k" + random.nextInt(6), "v" + random.nextInt(), world.clockMillis());
            }
            world.pass(BackupWorld.HOUR);
        }

        Backup backUp(BackupRepository to, boolean full, boolean resume) throws IOException {
            return world.backUp(to, new ScheduledBackup.Options(Scope.CLUSTER, full, resume, Integer.MAX_VALUE, true));
        }

        void checkRestorable() throws IOException {
            assertThat(world.verify()).isEmpty();
            assertThat(world.restore("").content()).isEqualTo(world.node.content());
        }

        /**
         * Runs a command with each fault at every request, and then once for each request with an outage from there on.
         *
         * @param commands each call resets the state outside the bucket
         */
        void withFaultsEverywhere(Supplier<Command> commands) throws IOException {
            var before = Map.copyOf(world.storage.files);
            for (Fault fault : Fault.PASSING) {
                var command = reset(before, commands, Duration.ZERO);
                s3.faults = everyOtherAttempt(fault);
                command.run();
                s3.recover();
                command.checkResult();
            }
            boolean hasFailed = true;
            for (int point = 0; hasFailed; point++) {
                var command = reset(before, commands, Duration.ofMinutes(3));
                var fault = Fault.PASSING.get(random.nextInt(Fault.PASSING.size()));
                var left = new AtomicInteger(point);
                s3.faults = request -> left.getAndDecrement() > 0 ? Fault.NONE : fault;
                try {
                    command.run();
                    s3.recover();
                } catch (BackupException failure) {
                    s3.recover();
                    assertThat(failure)
                            .as("%s from request %d on", fault, point)
                            .isNotInstanceOf(BackupException.Corrupt.class)
                            .hasMessageMatching("cannot .* 's3://bucket.*");
                    command.resume();
                }
                command.checkResult();
                hasFailed = left.get() < 0;
            }
        }

        private Command reset(Map<String, byte[]> files, Supplier<Command> commands, Duration pause)
                throws IOException {
            world.storage.files.clear();
            world.storage.files.putAll(files);
            s3.clock.shortestPause = pause;
            // The client retries again only after a success.
            remote.storage().list("");
            return commands.get();
        }

        @Override
        public void close() throws IOException {
            remote.close();
            s3.close();
            world.close();
        }
    }

    private static Function<Request, Fault> everyOtherAttempt(Fault fault) {
        var failed = new HashSet<List<Object>>();
        return request -> {
            List<Object> id = List.of(request.method(), request.key(), request.query());
            return failed.add(id) || !failed.remove(id) ? fault : Fault.NONE;
        };
    }

    @Test
    @Tag("slow")
    @Simulator(minSeeds = 2)
    void aBackupIsCompleteOrCanBeResumedWhereverS3Fails() {
        Seeds.each(seed -> {
            boolean isFull = seed % 2 == 1;
            try (var trial = new Trial(seed, seed / 2 % 2 == 1)) {
                var world = trial.world;
                trial.write();
                world.backUp(true, false);
                trial.write();
                trial.withFaultsEverywhere(() -> new Command() {
                    @Override
                    public void run() throws IOException {
                        trial.backUp(trial.remote, isFull, false);
                    }

                    @Override
                    public void resume() throws IOException {
                        assertThat(world.verify()).isEmpty();
                        world.backUp(isFull, true);
                    }

                    @Override
                    public void checkResult() throws IOException {
                        assertThat(world.repository
                                        .catalog()
                                        .backup(2)
                                        .orElseThrow()
                                        .holdsAllData())
                                .isEqualTo(isFull);
                        assertThat(world.events.notes).noneMatch(note -> note.matches(".*(corrupt|missing|gap).*"));
                        trial.checkRestorable();
                    }
                });
            }
        });
    }

    @Test
    @Tag("slow")
    @Simulator(minSeeds = 2)
    void aRestoreIsExactOrCanBeResumedWhereverS3Fails() {
        Seeds.each(seed -> {
            try (var trial = new Trial(seed, seed % 2 == 0)) {
                for (int number = 1; number <= 2; number++) {
                    trial.write();
                    trial.world.backUp(false, false);
                }
                trial.withFaultsEverywhere(() -> new Command() {
                    final SimulatedTarget target = new SimulatedTarget();
                    final AtomicBoolean hasBegun = new AtomicBoolean();

                    @Override
                    public void run() throws IOException {
                        target.step = request -> hasBegun.set(true);
                        new Restore(trial.remote, target, Restore.Options.DEFAULT, now -> {}).run();
                    }

                    @Override
                    public void resume() throws IOException {
                        assertThat(target.content).isEmpty();
                        var again = new Restore(trial.world.repository, target, Restore.Options.DEFAULT, now -> {});
                        // This fails if the loads were cancelled.
                        assertThat((hasBegun.get() ? again.resume() : again.run()).tables())
                                .hasSize(1);
                    }

                    @Override
                    public void checkResult() {
                        assertThat(target.content).isEqualTo(trial.world.node.content());
                    }
                });
            }
        });
    }

    @Test
    @Tag("slow")
    @Simulator(minSeeds = 2)
    void aPruneDeletesNothingThatIsNeededWhereverS3Fails() {
        Seeds.each(seed -> {
            try (var trial = new Trial(seed, seed / 2 % 2 == 1)) {
                var world = trial.world;
                // Backup 3 is only kept as the base of backup 4, and perhaps all are kept for a continuous backup.
                for (int number = 1; number <= 3; number++) {
                    trial.write();
                    world.backUp(number != 2, false);
                }
                trial.write();
                var newest = world.backUp(false, false);
                boolean isClaimed = seed % 2 == 0;
                if (isClaimed) {
                    new Claims(world.repository.storage()).claimAll(Scope.CLUSTER);
                }
                var before = Map.copyOf(world.storage.files);
                assertThat(prune(world.repository, newest)).isEqualTo(isClaimed ? List.of() : List.of(1, 2));
                trial.checkRestorable();
                var kept = new HashSet<>(world.storage.files.keySet());
                var needed = new HashSet<>(kept);
                needed.retainAll(before.keySet());
                world.storage.files.clear();
                world.storage.files.putAll(before);
                trial.withFaultsEverywhere(() -> new Command() {
                    @Override
                    public void run() throws IOException {
                        prune(trial.remote, newest);
                    }

                    @Override
                    public void resume() throws IOException {
                        assertThat(world.storage.files.keySet()).containsAll(needed);
                        assertThat(world.verify()).isEmpty();
                        prune(world.repository, newest);
                    }

                    @Override
                    public void checkResult() {
                        assertThat(world.storage.files.keySet()).isEqualTo(kept);
                    }
                });
            }
        });
    }

    private static List<Integer> prune(BackupRepository repository, Backup newest) throws IOException {
        return Retention.apply(repository, newest, OptionalInt.of(1), warning -> {});
    }

    @ParameterizedTest
    @EnumSource(names = {"CONFLICT", "CUT", "CUT_AFTER_HEADERS"})
    void aSegmentOfSeveralPartsIsStoredAlthoughEachRequestFailsOnce(Fault fault) throws IOException {
        try (var trial = new Trial(1, false)) {
            var value = new byte[S3Storage.PART_BYTES / 10];
            for (int i = 0; i < 8; i++) {
                trial.random.nextBytes(value);
                trial.world.node.write(
                        "a", "k" + i, Base64.getEncoder().encodeToString(value), trial.world.clockMillis());
            }
            var seen = new HashSet<List<Object>>();
            trial.s3.faults = request -> seen.add(List.of(
                            request.method(),
                            request.key(),
                            request.query().keySet(),
                            request.headers().getOrDefault("Range", "")))
                    ? fault
                    : Fault.NONE;

            var made = new BackupCreator(trial.remote, trial.world, Scope.CLUSTER, now -> {}, warning -> {}).run();

            assertThat(made.bytes()).isGreaterThan(S3Storage.PART_BYTES);
            assertThat(trial.world.verify()).isEmpty();
        }
    }

    @Test
    void aBatchCountsAsStoredAlthoughItsResponseIsLost() throws IOException {
        try (var trial = new Trial(1, false)) {
            trial.write();
            trial.world.backUp(true, false);
            trial.write();
            var faults = everyOtherAttempt(Fault.CUT_AFTER_HEADERS);
            trial.s3.faults = request -> request.method().equals("PUT") ? faults.apply(request) : Fault.NONE;

            var made = (Increment) trial.backUp(trial.remote, false, false);

            assertThat(made.batch()).isEqualTo(2);
            trial.checkRestorable();
        }
    }

    @Test
    void aSnapshotThatExpiresWhileAWriteWaitsForS3IsReadAgain() throws IOException {
        try (var world = new BackupWorld(temporary)) {
            world.node.write("a", "key", "value", world.clockMillis());
            var isExpired = new AtomicBoolean();
            world.storage.beforeWrite = name -> {
                if (name.endsWith(".records")) {
                    world.storage.beforeWrite = later -> {};
                    world.pass(Duration.ofMinutes(4).toMillis());
                    isExpired.set(true);
                }
            };
            world.records = record -> {
                if (isExpired.getAndSet(false)) {
                    throw new AittaException.Rejected(
                            AittaException.Rejected.Kind.PRECONDITION, ErrorReason.SCAN_EXPIRED, "expired");
                }
                return record;
            };

            world.backUp(true, false);

            assertThat(world.events.notes).anyMatch(note -> note.contains("is read again"));
            assertThat(world.restore("").content()).isEqualTo(world.node.content());
        }
    }

    @Test
    void aStoppedRestoreDoesNotWaitForTheEndOfAnOutage() throws IOException {
        try (var trial = new Trial(1, false)) {
            var restore = new Restore(trial.remote, new SimulatedTarget(), Restore.Options.DEFAULT, now -> {});
            trial.s3.faults = request -> {
                restore.stop();
                return Fault.SLOW_DOWN;
            };
            assertThatThrownBy(restore::run).hasMessageContaining("HTTP 503");
            assertThat(trial.s3.clock.nanoTime()).isZero();
        }
    }
}
