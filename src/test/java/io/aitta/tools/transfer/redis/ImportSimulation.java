package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaTable;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.transfer.load.TableLoader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * One live import, from {@code --follow} to {@code --finish}, with the real {@link LiveImport} and the real commands of
 * a partition. Before each call to the outside, time passes, clients write, and a fault may strike. An operator does
 * what each error says. The rule: the operator gets to an exact copy, and is only told to start again if Redis has lost
 * something, if a client has written to the table, or if two imports have met.
 *
 * <p>Three races are left out, which only a compare-and-set in the partitions could decide: a request that is delayed
 * across a rollback of Redis, a delayed request of the second importer, and a second importer during {@code --finish}.
 * The second importer has a copy of the progress file. With the same file it could not start.
 */
final class ImportSimulation {
    enum Fault {
        KILL,
        LOST_REQUEST,
        LOST_REPLY,
        LATE_REQUEST,
        TOO_SLOW,
        TABLE_UNAVAILABLE,
        SPLIT,
        BROKEN_LINK,
        STALLED_LINK,
        REDIS_UNREACHABLE,
        FAILOVER,
        ROLLBACK,
        BACKLOG_LOST,
        FLUSH,
        MIGRATION,
        SHARD_REMOVED,
        DISK_FULL,
        SECOND_IMPORTER,
        OLD_PROGRESS_FILE,
        FOREIGN_WRITE
    }

    /** Each hides from the import what one of its safeguards needs. */
    enum Bug {
        NONE,
        OUTDATED_KEYS_ARE_NOT_SAVED,
        GENERATIONS_ARE_NOT_CHECKED,
        EXPIRED_KEYS_SURVIVE_A_RELOAD,
        EXPIRED_KEYS_ARE_NOT_LOADED,
        THE_SIDES_ARE_NOT_COMPARED,
        LOST_CHANGES_ARE_NOT_NOTICED,
        MOVING_SLOTS_ARE_NOT_NOTICED,
        A_STALLED_LINK_COUNTS_AS_IDLE,
        TRANSACTIONS_ARE_DIVIDED;

        /** The faults that expose this bug. Without the other faults, few seeds find it. */
        List<Fault> triggers() {
            return switch (this) {
                case GENERATIONS_ARE_NOT_CHECKED -> List.of(Fault.SECOND_IMPORTER, Fault.OLD_PROGRESS_FILE);
                case LOST_CHANGES_ARE_NOT_NOTICED -> List.of(Fault.ROLLBACK, Fault.OLD_PROGRESS_FILE);
                case MOVING_SLOTS_ARE_NOT_NOTICED -> List.of(Fault.MIGRATION);
                case A_STALLED_LINK_COUNTS_AS_IDLE -> List.of(Fault.STALLED_LINK);
                default -> List.of();
            };
        }
    }

    private enum Command {
        FOLLOW,
        RESUME
    }

    /** Ends a process at once. */
    private static final class Killed extends Error {
        private static final long serialVersionUID = 1L;

        Killed() {
            super(null, null, false, false);
        }
    }

    private static final class ProgressFile {
        byte[] content;
    }

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final RedisAddress URL = RedisAddress.parse("redis://host:0/0", null, null);
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

    private final Random random;
    private final Bug bug;
    private final Map<String, Integer> seen;
    private final SimulatedSource source;
    private final SimulatedTable table;
    private final SimulatedLoads loads;

    /** False for a cluster of version 4. */
    private final boolean takesLoads;

    private final List<Fault> faults = new ArrayList<>();
    private final List<List<ByteString>> lateRequests = new ArrayList<>();

    /** On average, one in this many steps has a fault. */
    private final int faultSteps;

    /** About how long the migration of one key takes. */
    private final int migrationMillis;

    private final long writersStopNanos;
    private final long faultsEndNanos;

    private ProgressFile file = new ProgressFile();

    /** The file of the second importer, or the file that an old one has replaced. */
    private ProgressFile otherFile = new ProgressFile();

    private byte[] oldContent;
    private boolean isInSecondImporter;
    private boolean hasHadSecondImporter;
    private boolean mayStartAgain;
    private long diskFullUntilNanos;
    private long unavailableUntilNanos;

    /**
     * @param onlyFaults the faults besides kills; empty to choose them at random
     * @param seen counts the faults and the advice
     */
    ImportSimulation(long seed, Bug bug, List<Fault> onlyFaults, Map<String, Integer> seen) {
        this(seed, bug, onlyFaults, seen, false);
    }

    /** @param crossesPartitions whether a single Redis, whose transactions have any keys, goes into a table that splits */
    ImportSimulation(long seed, Bug bug, List<Fault> onlyFaults, Map<String, Integer> seen, boolean crossesPartitions) {
        random = new Random(new SplittableRandom(seed).nextLong());
        this.bug = bug;
        this.seen = seen;
        boolean isCluster = random.nextInt(3) > 0 && !crossesPartitions;
        source = new SimulatedSource(random, isCluster ? 1 + random.nextInt(3) : 1, isCluster);
        source.hasTwins = crossesPartitions;
        source.dividesTwins = bug == Bug.TRANSACTIONS_ARE_DIVIDED;
        table = new SimulatedTable(isCluster || crossesPartitions);
        loads = new SimulatedLoads(table, this::stepOfLoad);
        loads.removesExpiredKeys = bug == Bug.EXPIRED_KEYS_ARE_NOT_LOADED;
        takesLoads = seed % 4 != 0;
        Stream.of(Fault.values()).filter(fault -> random.nextBoolean()).forEach(faults::add);
        if (random.nextBoolean()) {
            // These often make the import start again, which would hide what it has got wrong before.
            faults.removeAll(List.of(Fault.ROLLBACK, Fault.BACKLOG_LOST, Fault.FAILOVER, Fault.FOREIGN_WRITE));
        }
        faults.addAll(List.of(Fault.KILL, Fault.MIGRATION));
        if (!onlyFaults.isEmpty()) {
            faults.retainAll(List.of(Fault.KILL));
            faults.addAll(onlyFaults);
        }
        faultSteps = 10 << random.nextInt(4);
        migrationMillis = random.nextInt(4) == 0 ? 5_000 : 1_000;
        writersStopNanos = (2 + random.nextInt(20)) * SECOND;
        faultsEndNanos = writersStopNanos + random.nextInt(6) * SECOND;
        for (int i = random.nextInt(60); i > 0; i--) {
            source.write();
        }
        for (int i = random.nextInt(5); i > 0; i--) {
            table.split(random.nextInt(KeyHash.SLOTS));
        }
    }

    void run() {
        var command = Command.FOLLOW;
        int errorsWithoutFaults = 0;
        while (true) {
            boolean finishes = !areWritersActive() && command == Command.RESUME && file.content != null;
            try {
                var importer = new Importer(file, !finishes);
                var result = finishes ? importer.work.finish() : importer.work.run(command == Command.RESUME);
                if (result.complete()) {
                    break;
                }
                command = Command.RESUME;
            } catch (Killed killed) {
                command = Command.RESUME;
                useOldFileAtTimes();
            } catch (IOException | AittaException e) {
                // ImportCommand adds that --resume continues from here.
                log("error: " + e);
                command = Command.RESUME;
                source.nanos += SECOND;
            } catch (TransferFailure e) {
                assertThat(errorsWithoutFaults += source.nanos > faultsEndNanos + 100 * SECOND ? 1 : 0)
                        .as("the advice does not help: " + e.getMessage())
                        .isLessThan(5);
                command = followAdvice(e.getMessage());
                source.nanos += SECOND;
            }
            requireProgress();
        }
        assertThat(table.content()).isEqualTo(source.content());
        assertThat(table.hasForeignKey()).as("the table has a foreign key").isFalse();
        assertThat(table.isFollowing()).isFalse();
        assertThat(loads.hasLoad() && !hasHadSecondImporter)
                .as("a load is abandoned")
                .isFalse();
        assertThat(file.content).isNull();
    }

    private void requireProgress() {
        if (source.nanos > faultsEndNanos + 300 * SECOND) {
            throw new AssertionError("the import does not finish");
        }
    }

    private Command followAdvice(String message) {
        log("error: " + message);
        if (message.contains("use the progress file of that process") && otherFile.content != null) {
            count("advice: use the other progress file");
            file = otherFile;
            otherFile = new ProgressFile();
            return Command.RESUME;
        } else if (message.contains(LiveImport.START_AGAIN) || message.contains("is not empty")) {
            count("advice: flush and start again");
            assertThat(mayStartAgain).as("there is a reason for: " + message).isTrue();
            table.flush();
            // The files of the old import are of no use to the new one.
            file = new ProgressFile();
            otherFile = new ProgressFile();
            oldContent = null;
            return Command.FOLLOW;
        } else if (message.contains("start again")) {
            count("advice: start again");
            return Command.FOLLOW;
        }
        assertThat(message).containsAnyOf("--resume continues", "continue with --resume");
        count("advice: resume");
        return Command.RESUME;
    }

    private void useOldFileAtTimes() {
        if (faults.contains(Fault.OLD_PROGRESS_FILE)
                && areWritersActive()
                && oldContent != null
                && otherFile.content == null
                && random.nextBoolean()) {
            count(Fault.OLD_PROGRESS_FILE);
            // The old file may name a replication history that Redis has forgotten.
            mayStartAgain = true;
            lateRequests.clear();
            otherFile.content = file.content;
            file.content = oldContent;
            oldContent = null;
        }
    }

    private boolean areWritersActive() {
        return source.nanos < writersStopNanos;
    }

    private void count(Object event) {
        seen.merge(event.toString(), 1, Integer::sum);
        log(event.toString());
    }

    private void log(String text) {
        if (Seeds.isRepeating()) {
            System.out.printf("%8.3f %s%s%n", source.nanos / 1e9, isInSecondImporter ? "(second) " : "", text);
        }
    }

    // ---- time and faults

    /** Lets time pass. Returns the fault that is to strike the current call; null for none. */
    private Fault step(long millis) {
        source.nanos += TimeUnit.MILLISECONDS.toNanos(millis);
        requireProgress();
        if (areWritersActive() && random.nextInt(100) < 10 + millis) {
            source.write();
        }
        if (source.isMigrating() && random.nextInt(migrationMillis) < 10 + millis) {
            source.continueMigration();
        }
        if (random.nextInt(1000) < millis) {
            source.anyShard().emit("PING");
        }
        if (random.nextInt(200) == 0) {
            source.anyShard().save();
        }
        if (!lateRequests.isEmpty() && random.nextInt(100) == 0) {
            table.execute(lateRequests.remove(random.nextInt(lateRequests.size())));
        }
        if (source.nanos >= faultsEndNanos || random.nextInt(faultSteps) > 0) {
            return null;
        }
        var fault = faults.get(random.nextInt(faults.size()));
        if (strike(fault, source.anyShard())) {
            count(fault);
        }
        return fault;
    }

    /** A request fails as it does after its last retry. The loader would wait for those in real time. */
    private void stepOfLoad() {
        var fault = step(20);
        if (fault == Fault.LOST_REQUEST || fault == Fault.LOST_REPLY) {
            count("a request of a load fails");
            throw new Rejected(Rejected.Kind.BAD_INPUT, ErrorReason.CLIENT_CLOSED, "no response");
        }
    }

    /** Returns false if the fault is not possible now, or is one of a single call. */
    private boolean strike(Fault fault, SimulatedSource.Shard shard) {
        long until = source.nanos + (random.nextInt(20) == 0 ? 70 : random.nextInt(4)) * SECOND;
        switch (fault) {
            case KILL -> {
                count(fault);
                throw new Killed();
            }
            case TABLE_UNAVAILABLE -> unavailableUntilNanos = source.nanos + random.nextInt(20) * SECOND / 1000;
            case SPLIT -> table.split(random.nextInt(KeyHash.SLOTS));
            case BROKEN_LINK -> shard.breakLinks();
            case STALLED_LINK -> shard.stalledUntilNanos = Math.max(shard.stalledUntilNanos, until);
            case REDIS_UNREACHABLE -> {
                shard.downUntilNanos = until;
                shard.breakLinks();
            }
            case DISK_FULL -> {
                diskFullUntilNanos = until;
                source.shards.forEach(SimulatedSource.Shard::breakLinks);
            }
            case FAILOVER -> {
                // Redis remembers only one earlier history.
                mayStartAgain |= shard.secondOffset >= 0;
                source.changeHistory(shard, random.nextBoolean());
            }
            case BACKLOG_LOST -> {
                mayStartAgain = true;
                shard.backlogStart = shard.stream.length();
            }
            default -> {
                return strikeIfPossible(fault, shard);
            }
        }
        return true;
    }

    private boolean strikeIfPossible(Fault fault, SimulatedSource.Shard shard) {
        boolean mayReshard = source.isCluster && !source.isMigrating();
        if (fault == Fault.ROLLBACK && areWritersActive() && !isInSecondImporter) {
            mayStartAgain = true;
            lateRequests.clear();
            source.rollBack(shard, random.nextBoolean());
        } else if (fault == Fault.FLUSH && areWritersActive()) {
            source.flush(shard);
        } else if (fault == Fault.FOREIGN_WRITE && areWritersActive()) {
            mayStartAgain = true;
            table.writeForeignKey();
        } else if (fault == Fault.MIGRATION && mayReshard) {
            source.beginMigration();
        } else if (fault == Fault.SHARD_REMOVED && mayReshard && source.shards.size() > 1) {
            // If no shard remains that the import knows, it cannot tell this cluster from another one.
            mayStartAgain = true;
            source.removeShard();
        } else if (fault == Fault.SECOND_IMPORTER
                && areWritersActive()
                && !isInSecondImporter
                && otherFile.content == null) {
            runSecondImporter();
        } else {
            return false;
        }
        return true;
    }

    /** The first importer pauses meanwhile, in the middle of a call. */
    private void runSecondImporter() {
        mayStartAgain = true;
        isInSecondImporter = true;
        hasHadSecondImporter = true;
        otherFile.content = file.content;
        try {
            new Importer(otherFile, true).work.run(true);
        } catch (Killed | IOException | AittaException | TransferFailure e) {
            log("ends: " + e);
        } finally {
            isInSecondImporter = false;
        }
    }

    // ---- a process

    private final class Importer implements ImportHost, ImportHost.Table, LiveImport.Target {
        final LiveImport work = new LiveImport(URL, this, this, false);

        private final ProgressFile progress;
        private final boolean stopsWithWriters;
        private long loggedGeneration;

        Importer(ProgressFile progress, boolean stopsWithWriters) {
            this.progress = progress;
            this.stopsWithWriters = stopsWithWriters;
            log(stopsWithWriters ? "--follow" : "--finish");
        }

        @Override
        public long nanos() {
            return source.nanos;
        }

        @Override
        public void sleep(long millis) {
            step(millis);
        }

        @Override
        public String query(RedisAddress server, String... command) throws IOException {
            var fault = step(1);
            if (fault == Fault.LOST_REQUEST || fault == Fault.LOST_REPLY) {
                throw new IOException("Read timed out");
            }
            String reply = source.query(server, command[0], bug == Bug.A_STALLED_LINK_COUNTS_AS_IDLE);
            return switch (bug) {
                case LOST_CHANGES_ARE_NOT_NOTICED -> reply.replaceAll("second_repl_offset:-?", "second_repl_offset:99");
                case MOVING_SLOTS_ARE_NOT_NOTICED -> reply.replaceAll(" \\[.*]", "");
                default -> reply;
            };
        }

        @Override
        public Feed openFeed(RedisAddress server) throws IOException {
            requireDiskSpace();
            return source.openFeed(server, this::sleep);
        }

        private void requireDiskSpace() throws IOException {
            step(1);
            if (source.nanos < diskFullUntilNanos) {
                throw new IOException("No space left on device");
            }
        }

        @Override
        public Table openTable(String name) {
            return this;
        }

        @Override
        public Path progressFile() {
            return Path.of("progress");
        }

        @Override
        public Optional<ImportState.Progress> takeProgress() throws IOException {
            return progress.content == null
                    ? Optional.empty()
                    : Optional.of(JSON.readValue(progress.content, ImportState.Progress.class));
        }

        @Override
        public void saveProgress(ImportState.Progress next) throws IOException {
            requireDiskSpace();
            String json = JSON.writeValueAsString(next);
            json = bug == Bug.OUTDATED_KEYS_ARE_NOT_SAVED ? json.replaceAll("dated\":\\[[^]]*", "dated\":[") : json;
            progress.content = json.getBytes(StandardCharsets.UTF_8);
            if (progress == file && (oldContent == null || random.nextInt(20) == 0)) {
                oldContent = progress.content;
            }
            if (next.plan().generation() != loggedGeneration) {
                loggedGeneration = next.plan().generation();
                log("saves " + json);
            }
        }

        @Override
        public void deleteProgress() {
            step(1);
            progress.content = null;
        }

        @Override
        public void close() {}

        // ---- the table

        @Override
        public String name() {
            return "default";
        }

        @Override
        public CompletionStage<RedisReply> execute(List<ByteString> command) {
            var fault = step(1);
            var words = command.stream().map(ByteString::toStringUtf8).toList();
            boolean isReplay = words.get(0).equals("REPLAY");
            if (fault == Fault.LOST_REQUEST || source.nanos < unavailableUntilNanos) {
                return lost(Fault.LOST_REQUEST);
            } else if (isReplay && renamesLargeKey(words)) {
                return rejected(ErrorReason.REQUEST_TOO_LARGE);
            } else if (isReplay && fault == Fault.TOO_SLOW) {
                count(fault);
                return rejected(ErrorReason.REQUEST_TOO_SLOW);
            } else if (isReplay && fault == Fault.LATE_REQUEST && !isInSecondImporter) {
                lateRequests.add(command);
                return lost(fault);
            }
            var reply = table.execute(withBug(command, words));
            return fault == Fault.LOST_REPLY ? lost(fault) : CompletableFuture.completedStage(withBug(reply, words));
        }

        private static boolean renamesLargeKey(List<String> words) {
            for (int i = 0; i < words.size(); i++) {
                if (words.get(i).equals("RENAME") && words.get(i + 2).endsWith(SimulatedSource.LARGE)) {
                    return true;
                }
            }
            return false;
        }

        private CompletionStage<RedisReply> lost(Fault fault) {
            count(fault);
            return CompletableFuture.failedStage(new OutcomeUnknown("no response"));
        }

        private CompletionStage<RedisReply> rejected(ErrorReason reason) {
            return CompletableFuture.failedStage(new Rejected(Rejected.Kind.BAD_INPUT, reason, reason.name()));
        }

        private List<ByteString> withBug(List<ByteString> command, List<String> words) {
            if (bug != Bug.EXPIRED_KEYS_SURVIVE_A_RELOAD || !words.contains("FLUSHDB")) {
                return command;
            }
            var keys = table.visibleKeys().stream()
                    .filter(key -> KeyHash.slotOf(key.toByteArray()) >= Integer.parseInt(words.get(5))
                            && KeyHash.slotOf(key.toByteArray()) <= Integer.parseInt(words.get(6)))
                    .toList();
            var delete = keys.isEmpty() ? Element.of(0) : Element.of(keys.size() + 1, "DEL");
            return new Element(command.subList(0, command.size() - 2))
                    .and(delete.items())
                    .and(keys)
                    .items();
        }

        private RedisReply withBug(RedisReply reply, List<String> words) {
            if (bug != Bug.GENERATIONS_ARE_NOT_CHECKED || !words.contains("STATUS") || reply.getElementsCount() < 2) {
                return reply;
            }
            return reply.toBuilder()
                    .setElements(1, reply.getElements(1).toBuilder().setInteger(LiveImportState.START))
                    .build();
        }

        @Override
        public void flush() {
            step(1);
            table.flush();
        }

        @Override
        public boolean hasKeys() {
            step(1);
            return !table.visibleKeys().isEmpty();
        }

        @Override
        public List<List<String>> indexes() {
            return List.of();
        }

        // ---- the command

        @Override
        public String tableOf(int database) {
            return name();
        }

        @Override
        public AittaTable open(String name) {
            throw new AssertionError("the host opens the tables");
        }

        @Override
        public Optional<LiveImport.Loads> loads() {
            return takesLoads
                    ? Optional.of(new LiveImport.Loads(loads, Path.of("unused"), new TableLoader.Listener() {}))
                    : Optional.empty();
        }

        @Override
        public void failed(int database, ByteString key, String problem) {
            throw new AssertionError(key.toStringUtf8() + ": " + problem);
        }

        @Override
        public void progressed(long keys, long bytes, long totalKeys) {}

        @Override
        public void followed(long changes, String lag) {
            step(0);
            if (stopsWithWriters && !areWritersActive() || isInSecondImporter && random.nextInt(50) == 0) {
                work.stop();
            }
        }

        /** Stands in for the {@link Comparison}, but finds only the foreign key, so that it hides no bug. */
        @Override
        public void verify(Set<Integer> databases) {
            step(100);
            if (table.hasForeignKey() && bug != Bug.THE_SIDES_ARE_NOT_COMPARED) {
                throw new TransferFailure("a key differs; " + LiveImport.START_AGAIN);
            }
        }

        @Override
        public void warn(String sentence) {
            log(sentence);
        }
    }
}
