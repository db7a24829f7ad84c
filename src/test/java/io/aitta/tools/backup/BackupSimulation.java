package io.aitta.tools.backup;

import static io.aitta.tools.backup.BackupWorld.DAY;
import static io.aitta.tools.backup.BackupWorld.HOUR;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.client.AittaException;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.tools.backup.BackupWorld.Restored;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.restore.RestoreDrill;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * One random run of a continuous backup, or of scheduled ones, in a {@link BackupWorld}. Its rule: a restore is exact, or
 * fails with advice that works. Once the faults stop, the backup heals, after which a restore does not fail. And a
 * scheduled backup that succeeds can be restored, with every write from before its start.
 *
 * <p>Two combinations of faults are left out, because nothing could detect them. The clock jumps only once between two
 * batches, since a timestamp that is wrong but plausible cannot be told from a right one. And a run that puts the disk
 * back does not trim binlogs, since a fingerprint needs the binlog.
 *
 * <p>The seed decides all faults. Which partitions fit into a full batch also depends on the threads of the poller.
 */
final class BackupSimulation implements AutoCloseable {
    /** Each bug takes away what one rule needs. */
    enum Bug {
        NONE,
        /** A position is only an index and a term. */
        POSITIONS_NAME_NO_HISTORY,
        /** A batch says neither where it begins nor which batch it continues. */
        BATCHES_ARE_NOT_CHAINED,
        /** Periods and ages come from the cluster's clock. */
        CLOCK_ORDERS,
        /** The binlog lacks a write that the store has. All checksums are right, so only the drill can find that. */
        BINLOG_LACKS_A_WRITE,
        /** A loaded table is followed from its first log entry, as if it had been created empty. */
        LOADS_ARE_NOT_COPIED
    }

    private static final int ACTIONS = 60;
    private static final int KEYS = 24;
    private static final Duration RETENTION = Duration.ofHours(2);
    private static final Pattern ADVICE = Pattern.compile("--until (\\d{4}-\\S+Z(?:@\\d+)?|batch:\\d+|\\d+\\b)");

    private static final class Killed extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    private interface Task {
        void run() throws IOException;
    }

    /** The content from a time until the next moment. */
    private record Moment(long trueMillis, long clockMillis, Map<String, Map<String, String>> content) {}

    private final Random random;
    private final Bug bug;
    private final BackupWorld world;
    private final Thread main = Thread.currentThread();
    private final boolean rollsBack;

    /** Whether no continuous backup runs, so that only runs of 'backup create' write the log. */
    private final boolean isScheduled;

    private final OptionalInt keep;

    /** By the number of each scheduled backup that has succeeded, the moment at which it began. */
    private final TreeMap<Integer, Integer> numbered = new TreeMap<>();

    private final List<Moment> history = new ArrayList<>();

    /** The moments that must stay restorable. */
    private final List<Moment> promised = new ArrayList<>();

    /** The indexes of the moments whose writes a rollback may have taken away before they were shipped. */
    private final TreeSet<Integer> doubtful = new TreeSet<>();

    private ContinuousBackup process;
    private ContinuousBackup second;
    private SimulatedNode snapshot;
    private int values;
    private int switches;

    /** The moment up to which the log is known to be complete. */
    private int shipped;

    private boolean mayJump;
    private boolean hasRolledBack;
    private boolean isDamaged;
    private boolean needsOperator;

    BackupSimulation(long seed, Bug bug, Path temporary) throws IOException {
        // Consecutive seeds give java.util.Random similar first numbers.
        this.random = new Random(seed * 0x9E3779B97F4A7C15L);
        this.bug = bug;
        boolean isEncrypted = bug == Bug.NONE && seed % 3 == 0;
        this.world = new BackupWorld(
                temporary, isEncrypted ? Optional.of(BackupWorld.newKeys(temporary)) : Optional.empty());
        this.rollsBack = random.nextInt(3) > 0;
        this.isScheduled = seed % 2 == 0 && bug != Bug.BATCHES_ARE_NOT_CHAINED;
        this.keep = isScheduled && random.nextBoolean() ? OptionalInt.of(1 + random.nextInt(4)) : OptionalInt.empty();
        world.storage.overwrites = random.nextBoolean();
        world.retention = Optional.of(RETENTION).filter(limit -> !isScheduled && random.nextBoolean());
        world.tuning = new Tuning(
                random.nextBoolean() ? 100 : 1 << 20,
                Duration.ofMinutes(10),
                random.nextBoolean() ? 2_500 : 1 << 20,
                Duration.ZERO,
                64);
        world.lacksMonotonicClock = bug == Bug.CLOCK_ORDERS;
        world.hidesLoads = bug == Bug.LOADS_ARE_NOT_COPIED;
        if (bug == Bug.POSITIONS_NAME_NO_HISTORY) {
            world.records = record -> {
                var without = record.toBuilder();
                if (record.hasEnd()) {
                    without.getEndBuilder()
                            .clearLastFingerprint()
                            .getPositionBuilder()
                            .clearFingerprint();
                }
                return without.build();
            };
        }
        process = world.start();
        second = world.start();
        snapshot = world.node.copy();
    }

    void run() throws IOException {
        try {
            simulate();
        } catch (BackupException failure) {
            throw new AssertionError("a command has failed although it had to succeed: " + failure, failure);
        }
    }

    private void simulate() throws IOException {
        write(8);
        settle();
        for (int i = 0; i < ACTIONS; i++) {
            if (isScheduled) {
                actOnSchedule();
            } else {
                act();
            }
        }
        settle();
        for (Moment moment : promised) {
            checkPromise(moment);
        }
        checkDrill();
    }

    private void act() throws IOException {
        write(random.nextInt(5));
        switch (random.nextInt(30)) {
            case 0, 1, 2, 3 -> ship();
            case 4, 5, 6 -> withFaults("ship", false, () -> world.ship(process));
            case 7 -> withFaults("merge", true, () -> maintain(process));
            case 8 -> withFaults("backup create", true, () -> world.backUpBeside(random.nextBoolean()));
            case 9 -> killAndStart();
            case 10 -> changeTables();
            case 11 -> split();
            case 12, 13 -> jump();
            case 14 -> passAnHour();
            case 15 -> shipWithTimeouts();
            case 16, 17 -> changeDisk();
            case 18 -> race();
            case 19 -> runSecond();
            case 20 -> damage();
            case 21 -> settle();
            case 22, 23 -> checkNewest();
            case 24 -> checkFailedRestore();
            case 25 -> withFaults("a scheduled backup beside the follower", true, this::schedule);
            case 26, 27 -> load();
            default -> checkTime(history.get(random.nextInt(history.size())));
        }
    }

    private void actOnSchedule() throws IOException {
        write(random.nextInt(5));
        switch (random.nextInt(24)) {
            case 0, 1 -> scheduleAndRestore();
            case 2, 3 -> ship();
            case 4, 5, 6, 7 -> withFaults("a scheduled backup", false, this::schedule);
            case 8 -> changeTables();
            case 9 -> split();
            case 10, 11 -> jump();
            case 12 -> passAnHour();
            case 13 -> shipWithTimeouts();
            case 14, 15 -> changeDisk();
            case 16 -> race();
            case 17 -> damage();
            case 18 -> checkNewest();
            case 19 -> checkNumbered();
            case 20, 21 -> load();
            default -> checkTime(history.get(random.nextInt(history.size())));
        }
    }

    private void say(String what) {
        if (Seeds.isRepeating()) {
            var batches = world.storage.files.subMap("log/tail/", "log/tail0");
            System.out.println(Instant.ofEpochMilli(world.clockMillis()) + " moment " + history.size() + " "
                    + (batches.isEmpty() ? "" : batches.lastKey()) + ": " + what);
            world.events.notes.forEach(note -> System.out.println("    " + note));
            world.events.notes.clear();
        }
    }

    // ---- the node

    private String key() {
        return "key-" + random.nextInt(KEYS);
    }

    private String table() {
        return world.node.has("b") && random.nextInt(3) == 0 ? "b" : "a";
    }

    private Moment record() {
        var moment = new Moment(world.trueMillis, world.clockMillis(), world.node.content());
        if (hasRolledBack) {
            doubtful.add(history.size());
        }
        history.add(moment);
        world.pass(20);
        return moment;
    }

    private void write(int count) {
        for (int i = 0; i < count; i++) {
            if (random.nextInt(40) == 0) {
                world.node.flush(table(), key(), world.clockMillis());
                record();
            } else {
                write(table(), key(), random.nextInt(8) == 0 ? null : "value-" + values++);
            }
        }
    }

    private void write(String table, String key, String value) {
        world.node.write(table, key, value, world.clockMillis());
        record();
    }

    private void changeTables() throws IOException {
        if (world.node.has("b")) {
            // The binlog of a dropped table is deleted at once.
            ship();
            say("drop b");
            world.node.drop("b");
        } else {
            say("create b");
            world.node.create("b");
        }
        record();
    }

    private void load() throws IOException {
        long generation = world.node.beginLoad();
        if (random.nextBoolean()) {
            ship();
        }
        switchTo(generation);
        if (random.nextBoolean()) {
            ship();
            checkNewest();
        }
    }

    /** The end of a merge, which keeps the keys, or of an import, which may also create its table. */
    private void switchTo(long generation) {
        String table = random.nextBoolean() ? "a" : "b";
        say("switch " + table);
        switches++;
        var rows = new TreeMap<String, String>();
        IntStream.range(0, KEYS / 2).forEach(i -> rows.put(key(), "value-" + values++));
        world.node.switchTo(
                table,
                generation,
                random.nextBoolean() ? rows : world.node.content().getOrDefault(table, rows));
        record();
        if (rollsBack) {
            // A disk that was put back uses the same epochs again, so the position needs a fingerprint.
            write(table, key(), "value-" + values++);
        }
    }

    /** Parent and child get a change near the split, so that their positions have fingerprints. */
    private void split() {
        String table = table();
        String key = key();
        write(table, key, "value-" + values++);
        if (world.node.split(table, key, world.clockMillis())) {
            say("split " + table);
            world.pass(20);
            IntStream.range(0, KEYS / 2).forEach(i -> write(table, "key-" + i, "value-" + values++));
        }
    }

    private void changeDisk() {
        int kind = random.nextInt(4);
        if (kind == 0) {
            say("restart the node");
            world.node.restart();
        } else if (!rollsBack) {
            say("trim a binlog");
            world.node.trim(table(), key());
        } else if (kind == 1) {
            say("take a snapshot of the disk");
            snapshot = world.node.copy();
        } else {
            say("put the disk back");
            IntStream.range(shipped, history.size()).forEach(doubtful::add);
            hasRolledBack = true;
            world.node = snapshot.copy();
            world.node.restart();
            record();
            // Enough writes to pass the indexes that were shipped, or too few.
            write(random.nextInt(40));
            snapshot = world.node.copy();
        }
    }

    private void jump() {
        if (!mayJump) {
            return;
        }
        mayJump = false;
        long right = world.clockErrorMillis;
        record();
        if (random.nextInt(4) == 0) {
            say("the clock is wrong for one write");
            world.node.write(
                    "a", key(), "value-" + values++, world.clockMillis() + (random.nextBoolean() ? 30 : -30) * DAY);
        } else {
            long[] errors = {-8 * DAY, -3 * HOUR, 3 * HOUR, 8 * DAY};
            world.clockErrorMillis = right == 0 ? errors[random.nextInt(errors.length)] : 0;
            say("the clock has jumped");
        }
        record();
    }

    // ---- the backup

    private void killAndStart() {
        say("kill");
        process.close();
        process = world.start();
    }

    /** Runs 'backup create', with the options that an operator might give. */
    private Backup schedule() throws IOException {
        int moment = history.size() - 1;
        var made = world.backUp(new ScheduledBackup.Options(
                Scope.CLUSTER, random.nextInt(8) == 0, random.nextBoolean(), keep.orElse(Integer.MAX_VALUE), true));
        say("made " + (made.holdsAllData() ? "full" : "incremental") + " backup " + made.number());
        // A resumed backup has the writes from before its first start.
        boolean isResumed =
                made.startedMillis() < history.get(moment).clockMillis() || made.startedMillis() > world.clockMillis();
        numbered.put(made.number(), isResumed ? 0 : moment);
        Retention.apply(world.repository, made, keep, warning -> {}).forEach(numbered::remove);
        return made;
    }

    private void scheduleAndRestore() throws IOException {
        ship();
        int number = numbered.lastKey();
        checkExisted(restore("" + number), numbered.get(number));
        checkExisted(restore(""), numbered.get(number));
    }

    /** Ships without faults, for long enough to take over from another process. */
    private void ship() throws IOException {
        say("ship");
        int moment = history.size() - 1;
        if (isScheduled) {
            schedule();
        }
        for (int pass = 0; !isScheduled && pass < LogWriter.QUIET_PASSES + 2; pass++) {
            long before = world.repository.log().list().last();
            world.ship(process);
            if (world.repository.log().list().last() > before) {
                break;
            }
        }
        if (!hasRolledBack) {
            shipped = moment;
            mayJump = true;
        }
    }

    private void maintain(ContinuousBackup backup) throws IOException {
        if (!backup.isWriting()) {
            return;
        }
        backup.merge();
        int switchesBefore = switches;
        for (int i = 0; backup.backUpIfDue(); i++) {
            assertThat(i).as("full backups in a row").isLessThan(4 + switches - switchesBefore);
        }
        backup.report();
    }

    private void passAnHour() throws IOException {
        ship();
        if (mayJump) {
            say("an hour passes");
            world.pass(HOUR + 60_000);
            ship();
            withFaults("merge", true, () -> maintain(process));
            promised.removeIf(moment -> world.retention.isPresent()
                    && world.trueMillis - moment.trueMillis() > RETENTION.toMillis() - HOUR / 2);
        }
    }

    private void shipWithTimeouts() {
        int silent = random.nextInt(2);
        world.timesOut = request -> request.getPartition() == silent;
        withFaults("ship without partition " + silent, false, isScheduled ? this::schedule : () -> world.ship(process));
        world.timesOut = request -> false;
    }

    /**
     * Runs a task, during which clients write. At one of its steps, the process may be killed, or a request may fail or
     * lose its response.
     *
     * @param shipsMeanwhile whether the task runs beside the shipper, in another thread or process
     */
    private void withFaults(String name, boolean shipsMeanwhile, Task task) {
        say(name);
        int[] stepsLeft = {random.nextInt(shipsMeanwhile || isScheduled ? 60 : 12)};
        boolean kills = random.nextBoolean();
        String fatalSegment = random.nextInt(3) == 0 ? "/0000" + random.nextInt(2) + "-1.records" : "none";
        var meanwhile = new Random(random.nextLong());
        boolean[] isNested = {false};
        Runnable step = () -> {
            if (Thread.currentThread() != main || isNested[0]) {
                return;
            }
            if (stepsLeft[0]-- == 0) {
                throw kills ? new Killed() : new AittaException.Unavailable(ErrorReason.NO_QUORUM, "a request fails");
            }
            if (meanwhile.nextInt(8) == 0) {
                isNested[0] = true;
                write(2);
                if (meanwhile.nextInt(12) == 0) {
                    switchTo(world.node.beginLoad());
                }
                if (shipsMeanwhile) {
                    tolerating(() -> world.ship(process));
                }
                isNested[0] = false;
            }
        };
        world.step = step;
        world.storage.step = request -> {
            if (request.startsWith("put") && request.endsWith(fatalSegment)) {
                throw new Killed();
            }
            step.run();
        };
        try {
            tolerating(task);
        } catch (Killed killed) {
            killAndStart();
        } finally {
            world.step = () -> {};
            world.storage.step = request -> {};
        }
    }

    /** Runs a task whose failure the backup would retry. */
    private void tolerating(Task task) {
        try {
            task.run();
        } catch (BackupException | AittaException retried) {
            say("failed: " + retried.getMessage());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** A second process starts, and its first upload is so slow that the first process ships meanwhile. */
    private void race() throws IOException {
        say("two processes race");
        second.close();
        second = world.start();
        world.storage.step = request -> {
            if (request.startsWith("put log/tail")) {
                world.storage.step = later -> {};
                for (int i = random.nextInt(3); i >= 0; i--) {
                    write(4);
                    tolerating(isScheduled ? this::schedule : () -> world.ship(process));
                }
            }
        };
        tolerating(isScheduled ? this::schedule : () -> world.ship(second));
        world.storage.step = request -> {};
        checkNewest();
    }

    private void runSecond() {
        say("the second process runs");
        for (int i = random.nextInt(LogWriter.QUIET_PASSES + 2); i >= 0; i--) {
            tolerating(() -> world.ship(second));
        }
        tolerating(() -> maintain(second));
    }

    private void damage() {
        var names = List.copyOf(world.storage.files.subMap("log/", "log0").keySet());
        if (names.isEmpty() || random.nextBoolean()) {
            return;
        }
        String name = names.get(Math.max(0, names.size() - 1 - random.nextInt(6)));
        say("damage " + name);
        byte[] content = world.storage.files.remove(name);
        if (random.nextBoolean()) {
            world.storage.files.put(name, Arrays.copyOf(content, content.length - 1));
        }
        isDamaged = true;
        // The backup does not read merged files again. The guide says to verify them, and to make a full backup.
        needsOperator |= name.startsWith("log/merged");
        shipped = 0;
        mayJump = false;
        promised.clear();
    }

    /** Stops the faults until the backup has healed, and checks that it has. */
    private void settle() throws IOException {
        say("settle");
        for (int pass = 0; pass < (isScheduled ? 1 : 4); pass++) {
            ship();
            // Long enough to believe an older topology, and to start a new group, so that the last one is merged.
            world.pass(pass < 2 ? 11 * 60_000 : 0);
            maintain(process);
        }
        if (needsOperator && !isScheduled) {
            world.backUpBeside(false);
            needsOperator = false;
        }
        hasRolledBack = false;
        ship();
        write(3);
        Moment moment = record();
        write(3);
        ship();
        promised.removeIf(old ->
                world.retention.isPresent() && world.trueMillis - old.trueMillis() > RETENTION.toMillis() - HOUR / 2);
        if (keep.isEmpty()) {
            promised.add(moment);
        }
        assertThat(restore("").content()).as("after healing").isEqualTo(world.node.content());
        if (!isDamaged && !world.storage.hasOverwritten) {
            assertThat(world.verify()).isEmpty();
        }
    }

    // ---- the checks

    private Restored restore(String until) throws IOException {
        var intact = new TreeMap<>(world.storage.files);
        if (bug == Bug.BATCHES_ARE_NOT_CHAINED) {
            world.storage.files.subMap("log/", "log0").replaceAll((name, content) -> OldLogs.unchained(content));
            // These name the checksums of batches, which have changed.
            world.storage.files.keySet().removeIf(name -> name.endsWith(".increment.json"));
        }
        try {
            return world.restore(until);
        } finally {
            world.storage.files.putAll(intact);
        }
    }

    private void checkNewest() throws IOException {
        say("restore");
        try {
            Restored restored = restore("");
            // A table that is behind is named. A late upload may replace the newest batch by an earlier one.
            boolean isCurrent = restored.warnings().stream()
                            .allMatch(warning -> warning.contains("is left out, because it was dropped"))
                    && !world.storage.hasOverwritten
                    && !hasRolledBack;
            checkExisted(restored, isCurrent ? shipped : 0);
        } catch (BackupException failure) {
            if (bug == Bug.NONE) {
                assertThat(world.verify()).as(failure.getMessage()).isNotEmpty();
            }
            assertThat(followAdvice(failure, 0)).as(failure.getMessage()).isNotEmpty();
        }
    }

    private void checkNumbered() throws IOException {
        var numbers = List.copyOf(numbered.keySet());
        int number = numbers.get(random.nextInt(numbers.size()));
        say("restore backup " + number);
        try {
            checkExisted(restore("" + number), numbered.get(number));
        } catch (BackupException failure) {
            // A retention that was killed may have deleted the backup.
            if (world.repository.catalog().backup(number).isPresent()) {
                assertThat(isDamaged || world.storage.hasOverwritten)
                        .as(failure.getMessage())
                        .isTrue();
                assertThat(world.verify()).as(failure.getMessage()).isNotEmpty();
                assertThat(followAdvice(failure, 0)).as(failure.getMessage()).isNotEmpty();
            }
        }
    }

    /** A restore is killed, or loses a write or its temporary directory. The next attempt must give the same as ever. */
    private void checkFailedRestore() throws IOException {
        if (bug == Bug.BATCHES_ARE_NOT_CHAINED) {
            // The restores below would read the chained files. That bug must be found by a wrong result.
            return;
        }
        say("restore with a fault");
        Restored expected;
        try {
            expected = restore("");
        } catch (BackupException checkedElsewhere) {
            return;
        }
        var target = new SimulatedTarget();
        int fault = random.nextInt(3);
        int[] stepsLeft = {fault == 0 ? random.nextInt(30) : -1};
        world.storage.step = request -> {
            if (stepsLeft[0]-- == 0) {
                throw new Killed();
            }
        };
        target.losesWrite = fault == 1;
        Path temporary = fault == 2 ? world.temporary.resolve("missing") : world.temporary;
        try {
            assertThat(world.restore("", target, temporary).content()).isEqualTo(expected.content());
        } catch (Killed killed) {
            say("the restore was killed");
        } catch (BackupException failure) {
            assertThat(failure).hasMessageContaining(fault == 1 ? "with the digest" : "--temp-dir");
        }
        world.storage.step = request -> {};
        target.losesWrite = false;
        assertThat(world.restore("", target, world.temporary).content()).isEqualTo(expected.content());
    }

    private void checkTime(Moment moment) throws IOException {
        long millis = moment.clockMillis() + 5;
        say("restore until " + Instant.ofEpochMilli(millis));
        try {
            checkExact(restore(Instant.ofEpochMilli(millis).toString()), millis);
        } catch (BackupException failure) {
            if (followAdvice(failure, 0).isEmpty()) {
                // Without advice, the error has the times that can be restored, or says that there are none.
                assertThat(failure.getMessage()).containsAnyOf("cannot be restored", "backup ");
                assertThat(promised).as(failure.getMessage()).doesNotContain(moment);
            }
        }
    }

    private void checkPromise(Moment moment) throws IOException {
        String time = Instant.ofEpochMilli(moment.clockMillis() + 5).toString();
        say("restore the promised " + time);
        List<Restored> candidates;
        try {
            candidates = List.of(restore(time));
        } catch (BackupException failure) {
            assertThat(failure).hasMessageContaining("the cluster's clock was set back");
            candidates = followAdvice(failure, 0);
        }
        assertThat(candidates).as("at " + time).anyMatch(restored -> matches(restored, moment));
    }

    /** Restores with each value of --until that an error names. That may lead to more precise advice. */
    private List<Restored> followAdvice(BackupException failure, int depth) throws IOException {
        say("failed: " + failure.getMessage());
        var results = new ArrayList<Restored>();
        for (var advice = ADVICE.matcher(failure.getMessage()); advice.find(); ) {
            try {
                results.add(restore(advice.group(1)));
                checkExisted(results.get(results.size() - 1), 0);
            } catch (BackupException next) {
                String both = failure.getMessage() + "\nthen: " + next.getMessage();
                assertThat(depth).as(both).isLessThan(2);
                var further = followAdvice(next, depth + 1);
                assertThat(further).as(both).isNotEmpty();
                results.addAll(further);
            }
        }
        return results;
    }

    /** The content must be that of a moment at which the clock passed this time. */
    private void checkExact(Restored restored, long millis) {
        var passed = IntStream.range(0, history.size())
                .filter(i -> history.get(i).clockMillis() <= millis
                        && (i + 1 == history.size() || history.get(i + 1).clockMillis() > millis))
                .boxed()
                .toList();
        if (passed.stream().anyMatch(doubtful::contains)) {
            checkExisted(restored, 0);
        } else {
            assertThat(passed.stream().map(history::get))
                    .as("restored %s", restored)
                    .anyMatch(moment -> matches(restored, moment));
        }
    }

    /** An empty table equals a missing one. A table that was dropped just before may be restored, with a warning. */
    private static boolean matches(Restored restored, Moment moment) {
        return List.of("a", "b").stream()
                .filter(table -> restored.warnings().stream()
                        .noneMatch(warning ->
                                warning.contains("'" + table + "'") && warning.contains("was dropped before")))
                .allMatch(table -> restored.content()
                        .getOrDefault(table, Map.of())
                        .equals(moment.content().getOrDefault(table, Map.of())));
    }

    /** Each partition must have a content that it had at some moment, not before {@code earliest}. */
    private void checkExisted(Restored restored, int earliest) {
        assertThat(restored.content()).containsKey("a");
        for (String table : List.of("a", "b")) {
            for (int quarter = 0; quarter < SimulatedNode.MAX_PARTITIONS; quarter++) {
                int part = quarter;
                var found = partOf(restored.content(), table, part);
                assertThat(history.subList(earliest, history.size()).stream()
                                .anyMatch(moment ->
                                        partOf(moment.content(), table, part).equals(found)))
                        .as("part %d of table %s never was %s, from moment %d on", part, table, found, earliest)
                        .isTrue();
            }
        }
    }

    private static Map<String, String> partOf(Map<String, Map<String, String>> content, String table, int quarter) {
        var part = new TreeMap<>(content.getOrDefault(table, Map.of()));
        part.keySet()
                .removeIf(key -> SimulatedNode.slotOf(key) * SimulatedNode.MAX_PARTITIONS / KeyHash.SLOTS != quarter);
        return part;
    }

    private void checkDrill() throws IOException {
        for (int i = 0; i < 2; i++) {
            write(10);
            split();
            if (bug == Bug.BINLOG_LACKS_A_WRITE) {
                world.node.writeOnlyToStore("a", key(), "value-" + values++);
            }
            if (isScheduled) {
                world.backUp(true, false);
            } else {
                world.backUpBeside(false);
            }
            write(10);
            if (isScheduled) {
                world.backUp(false, false);
            } else {
                ship();
            }
        }
        var drill = new RestoreDrill(world.repository, world.temporary, bytes -> {})
                .run()
                .orElseThrow();
        assertThat(drill.problems()).isEmpty();
        assertThat(drill.skipped()).isEmpty();
        assertThat(drill.partitions()).isPositive();
    }

    @Override
    public void close() {
        world.close();
    }
}
