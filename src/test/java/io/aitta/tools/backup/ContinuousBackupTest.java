package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.KeyRange;
import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.User;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import io.grpc.Status;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Continuous backups of the shared node. Most tests run the tasks of the backup one by one, without its threads. */
@Tag("slow")
@Timeout(120)
class ContinuousBackupTest extends BackupFixture {
    /** Batches are cut off after a few changes, and a group has a few batches. */
    private static final Tuning SMALL = new Tuning(600, Duration.ofMinutes(10), 3_000, Duration.ZERO, 2);

    private static final Tuning NEVER_IDLE = new Tuning(32 << 20, Duration.ofMinutes(10), 1 << 30, Duration.ZERO, 64);

    private enum Fault {
        NONE,
        OUTAGE,
        LOST_RESPONSE
    }

    /** Collects what a backup reports. */
    static final class Events implements ContinuousBackup.Listener {
        final List<String> notes = new CopyOnWriteArrayList<>();
        final List<Manifest> backups = new CopyOnWriteArrayList<>();
        final List<RecordBackupRequest> reports = new CopyOnWriteArrayList<>();

        @Override
        public void backedUp(Manifest made) {
            backups.add(made);
        }

        @Override
        public void record(RecordBackupRequest request) {
            reports.add(request);
        }

        @Override
        public void note(String sentence) {
            notes.add(sentence);
        }
    }

    private final Shell shell = new Shell(endpoints());
    private final Events events = new Events();
    private final List<String> notes = events.notes;
    private final List<Manifest> backups = events.backups;
    private final List<RecordBackupRequest> reports = events.reports;

    @TempDir
    private Path root;

    private volatile Fault fault = Fault.NONE;
    private Tuning tuning = NEVER_IDLE;
    private Scope scope = Scope.CLUSTER;
    private Optional<Duration> retention = Optional.empty();
    private ContinuousBackup backup;

    @BeforeEach
    void fill() {
        createFilled("t", 2, 20);
    }

    @AfterEach
    void close() {
        if (backup != null) {
            backup.close();
        }
    }

    /** Replaces the backup by one that knows only what is stored, as after a crash. */
    private void restart(BackupSource from) {
        close();
        var options = new ContinuousBackup.Options(scope, Duration.ofMillis(20), retention);
        backup = new ContinuousBackup(new BackupRepository(faultyStorage()), from, options, events, tuning);
    }

    private void begin() throws IOException {
        restart(source);
        ship();
        backup.backUpIfDue();
    }

    private FutureTask<Void> runInBackground() {
        var running = new FutureTask<Void>(() -> {
            backup.run();
            return null;
        });
        new Thread(running).start();
        return running;
    }

    private BackupStorage faultyStorage() {
        var storage = new DirectoryStorage(root);
        InvocationHandler handler = (proxy, method, arguments) -> {
            if (fault == Fault.OUTAGE) {
                throw new BackupException("the storage is down");
            }
            try {
                Object result = method.invoke(storage, arguments);
                return fault == Fault.LOST_RESPONSE && result instanceof BackupStorage.Upload upload
                        ? new LostResponse(upload)
                        : result;
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        };
        return (BackupStorage)
                Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {BackupStorage.class}, handler);
    }

    private record LostResponse(BackupStorage.Upload upload) implements BackupStorage.Upload {
        @Override
        public void write(byte[] bytes) throws IOException {
            upload.write(bytes);
        }

        @Override
        public boolean commit() throws IOException {
            upload.commit();
            throw new BackupException("the response was lost");
        }

        @Override
        public void close() throws IOException {
            upload.close();
        }
    }

    private void ship() throws IOException {
        while (backup.ship()) {
            // More changes wait.
        }
    }

    /** A time after all earlier writes, and before all later ones. */
    private static long pointInTime() {
        long millis = System.currentTimeMillis() + 1;
        Await.until("the clock advances", () -> System.currentTimeMillis() > millis + 1);
        return millis;
    }

    private Shell.Result restore(String table, Object until) {
        String time =
                until instanceof Long millis ? Instant.ofEpochMilli(millis).toString() : String.valueOf(until);
        return shell.runLine("--timeout 30s restore " + root + " -t " + table + " --as copy --overwrite"
                + (until == null ? "" : " --until " + time));
    }

    /** @param until milliseconds, an argument of --until, or null for the newest state */
    private Map<ByteString, Row> restored(String table, Object until) {
        var result = restore(table, until);
        assertThat(result.status()).as(result.err()).isZero();
        return content("copy");
    }

    private JsonNode json(String command, String options) throws IOException {
        var result = shell.runLine("-o json backup " + command + " " + root + " " + options);
        assertThat(result.status()).as(result.err()).isZero();
        return new ObjectMapper().readTree(result.out());
    }

    private long restorableUntil() {
        try {
            return json("show", "").at("/ranges/0/to_millis").asLong();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void write(Random random) {
        var table = aitta.client().table("t");
        int number = random.nextInt(30);
        var key = ByteString.copyFromUtf8("key-" + number);
        var write = switch (random.nextInt(10)) {
            case 0 -> table.deleteRange(KeyRange.between(key, ByteString.copyFromUtf8("key-" + number + "5")));
            case 1 -> table.delete(key);
            case 2 -> table.expire(key, Duration.ofHours(1 + random.nextInt(5)));
            default -> table.append(key, ByteString.copyFromUtf8("-" + random.nextInt()));
        };
        write.await();
    }

    @Test
    void everyPointInTimeIsRestoredAfterSplitsCrashesAndOutages() throws IOException {
        tuning = SMALL;
        source.listsPartitions = true;
        begin();
        var random = new Random(1);
        var states = new TreeMap<Long, Map<ByteString, Row>>();
        for (int step = 0; step < 10; step++) {
            IntStream.range(0, 12).forEach(i -> write(random));
            states.put(pointInTime(), content("t"));
            IntStream.range(0, 4).forEach(i -> write(random));
            switch (step) {
                case 1, 5 -> splitTable("t", step + 2);
                case 2, 6 -> restart(source);
                case 3, 7 -> {
                    fault = step == 3 ? Fault.OUTAGE : Fault.LOST_RESPONSE;
                    assertThatThrownBy(backup::ship).isInstanceOf(BackupException.class);
                    fault = Fault.NONE;
                }
                // A backup that is made beside the log, and ahead of it, is the base for later times.
                case 4 ->
                    new BackupCreator(BackupRepository.in(root), source, Scope.CLUSTER, now -> {}, notes::add).run();
                default -> {
                    ship();
                    backup.merge();
                }
            }
        }
        assertThat(root.resolve("log/merged")).isNotEmptyDirectory();
        assertThat(json("show", "").get("ranges")).hasSize(1);
        assertThat(json("verify", "").get("problems")).isEmpty();
        states.forEach((millis, state) ->
                assertThat(restored("t", millis)).as("at %d", millis).isEqualTo(state));
        assertThat(restored("t", null)).isEqualTo(content("t"));
        assertThat(restored("t", Instant.ofEpochMilli(states.firstKey()) + "@1"))
                .isEqualTo(states.firstEntry().getValue());
        assertThat(backups).hasSize(1);
    }

    /** The backup has one file, but the deletion of each child covers only a part of its slots. */
    @Test
    void aRangeThatIsDeletedAfterASplitKeepsTheKeysThatWereWrittenAgain() throws IOException {
        createFilled("u", 1, 20);
        begin();
        splitTable("u", 4);
        aitta.client().table("u").flush().await();
        IntStream.range(10, 40).forEach(i -> put("u", "key-" + i, "again"));
        ship();
        assertThat(restored("u", null)).hasSize(30).isEqualTo(content("u"));
    }

    @Test
    void aRevokedUserLeavesTheLogBeforeTheNextReport() throws IOException {
        source.clusterData =
                new ClusterData(List.of(User.newBuilder().setName("eve").build()), List.of(), Map.of(), Map.of());
        begin();
        backup.report();
        ship();

        source.clusterData = ClusterData.NONE;
        backup.followUsers();
        ship();

        var log = BackupRepository.in(root).log();
        assertThat(log.head(log.list()).orElseThrow().newest().clusterData()).contains(ClusterData.NONE);
    }

    @Test
    void allTypesAndScriptsComeFromTheLog() throws IOException {
        restart(BackupSource.of(aitta.client(), TIMEOUT));
        ship();
        backup.backUpIfDue();
        try (var redis = new EveryType(aitta.redisAddress())) {
            redis.fill();
            redis.jedis().scriptLoad("return 'after the full backup'");
            backup.report();
            ship();
            var before = redis.content();
            pointInTime();
            redis.run("FLUSHDB");
            ship();

            var flush = json("search", "-t default").get("findings");
            assertThat(flush.findValuesAsText("kind")).containsExactly("flush");
            var result = shell.runLine("--timeout 30s -o json restore " + root + " --overwrite --until "
                    + flush.get(0).get("restore_until").asText());

            assertThat(result.status()).as(result.err()).isZero();
            assertThat(redis.content()).isEqualTo(before);
            List<StoredScript> scripts =
                    BackupSource.of(aitta.client(), TIMEOUT).clusterData().scripts();
            assertThat(result.out()).contains("\"scripts\":" + scripts.size() + ",");
        }
    }

    @Test
    void theDrillReproducesAFullBackupOfAllTypesFromTheLog() throws IOException {
        restart(BackupSource.of(aitta.client(), TIMEOUT));
        ship();
        try (var redis = new EveryType(aitta.redisAddress())) {
            redis.run("HSET packed a 1 b 2");
            backup.backUpIfDue();
            var tooEarly = shell.runLine("backup verify --deep " + root);
            assertThat(tooEarly.status()).isEqualTo(1);
            assertThat(tooEarly.err()).contains("with --full adds a full backup");
            redis.run("HDEL packed a");
            redis.fill();
            splitTable("t", 3);
            put("t", "key-1", "before the second backup");
            assertThat(shell.runLine("backup create --full " + root).status()).isZero();
            put("t", "key-1", "after it");
            ship();

            var drill = json("verify", "--deep").get("drill");
            assertThat(drill.get("keys").asInt()).isEqualTo(20 + redis.content().size());
            assertThat(shell.runLine("backup verify --deep " + root).out())
                    .contains("no corruption found; compared backup 1 and the log with backup 2");
        }
    }

    @Test
    void tablesThatAreCreatedAndDroppedAreRestoredAsTheyWereAtEachTime() throws IOException {
        begin();
        long beforeCreation = pointInTime();
        createFilled("u", 3, 10);
        var first = content("u");
        long filled = pointInTime();
        ship();
        dropTable("u");
        createFilled("u", 1, 5);
        ship();

        assertThat(restore("u", beforeCreation).err()).contains("has no table 'u' at");
        assertThat(restored("u", filled)).isEqualTo(first);
        assertThat(target.table("copy").orElseThrow().getPartitions()).isEqualTo(3);
        assertThat(restored("u", null)).isEqualTo(content("u"));
        var drop = json("search", "").get("findings");
        assertThat(drop.findValuesAsText("kind")).containsExactly("drop_table");
        assertThat(restored("u", drop.get(0).get("restore_until").asText())).isEqualTo(first);
        assertThat(backups).hasSize(1);
    }

    @Test
    void aSearchFindsEachAccidentOnceAndTheChangesOfAKey() throws IOException {
        begin();
        var table = aitta.client().table("t");
        put("t", "key-1", "wrong");
        pointInTime();
        var before = content("t");
        table.deleteRange(KeyRange.between(ByteString.copyFromUtf8("key-1"), ByteString.copyFromUtf8("key-2")))
                .await();
        pointInTime();
        table.flush().await();
        pointInTime();
        var keys = IntStream.range(0, LogSearch.MANY_DELETES)
                .mapToObj(i -> "{one}" + i)
                .toList();
        table.multiSet(keys.stream().collect(Collectors.toMap(key -> key, key -> "value")))
                .await();
        table.execute(Stream.concat(Stream.of("DEL"), keys.stream()).toArray(String[]::new))
                .await();
        ship();

        var accidents = json("search", "").get("findings");
        assertThat(accidents.findValuesAsText("kind")).containsExactly("delete_range", "flush", "many_deletes");
        assertThat(restored("t", accidents.get(0).get("restore_until").asText()))
                .isEqualTo(before);
        assertThat(json("search", "--key key-1").findValuesAsText("kind"))
                .containsExactly("set", "delete_range", "flush");
        assertThat(shell.runLine("backup search " + root).out())
                .contains("delete range from 'key-1' to 'key-2'", "delete 1000 keys");
        assertThat(json("search", "--from " + Instant.now().plusSeconds(1)).get("findings"))
                .isEmpty();
    }

    @Test
    void lostChangesLeaveAGapThatEndsWithANewFullBackup() throws IOException {
        createFilled("u", 1, 5);
        begin();
        put("t", "key-1", "shipped");
        var shipped = content("t");
        long beforeGap = pointInTime();
        ship();
        put("t", "key-1", "lost");
        long inGap = pointInTime();
        put("t", "key-2", "lost too");
        source.trimmedTable = "t";
        backup.ship();
        source.trimmedTable = "";
        ship();
        put("t", "key-3", "after the gap");
        ship();

        assertThat(json("show", "").get("awaits_full_backup").asBoolean()).isTrue();
        var rejected = restore("t", null);
        assertThat(rejected.status()).isEqualTo(3);
        assertThat(rejected.err()).contains("table 't' only until", "a gap follows");
        assertThat(restored("t", rejected.err().replaceFirst("(?s).*--until (batch:\\d+).*", "$1")))
                .isEqualTo(shipped);
        assertThat(restored("u", inGap)).isEqualTo(content("u"));
        reports.clear();
        backup.report();
        assertThat(reports).singleElement().satisfies(report -> {
            assertThat(report.getProblem()).isEqualTo(BackupProblem.BACKUP_PROBLEM_GAP);
            assertThat(report.getStartedMillis()).as("the lag must grow").isLessThanOrEqualTo(beforeGap);
        });
        reports.clear();
        // The full backup covers the restored table only if the log follows that table already.
        ship();
        backup.backUpIfDue();
        put("t", "key-4", "after the full backup");
        long afterGap = pointInTime();
        ship();

        assertThat(reports).singleElement().matches(report -> report.getNumber() == 2 && report.getContinuous());
        assertThat(json("show", "").get("ranges")).hasSize(2);
        assertThat(json("show", "-t u").get("ranges")).hasSize(1);
        assertThat(restore("t", inGap).err()).contains("cannot be restored. The log has ", ", and ");
        assertThat(restored("t", beforeGap)).isEqualTo(shipped);
        assertThat(restored("t", afterGap)).isEqualTo(content("t"));
    }

    @Test
    void anUnreadableTableDelaysNoOtherTableAndCatchesUpLater() throws IOException {
        createFilled("u", 1, 5);
        begin();
        source.beforeRead = request -> {
            if (request.getTable().equals("u")) {
                throw new AittaException.Unavailable(ErrorReason.NO_QUORUM, "two nodes are down");
            }
        };
        put("t", "key-1", "new");
        put("u", "key-1", "new");
        long written = pointInTime();
        ship();
        assertThat(shell.runLine("backup show " + root).out()).contains("table 'u' is behind");
        assertThat(restored("t", written)).isEqualTo(content("t"));
        assertThat(restore("u", written).err()).contains("cannot be restored");

        source.beforeRead = request -> {};
        ship();
        assertThat(restored("u", written)).isEqualTo(content("u"));
    }

    @Test
    void idlePartitionsAreNotRead() throws IOException {
        tuning = SMALL;
        source.listsPartitions = true;
        createTable("u", 3);
        begin();
        source.readings.clear();
        put("t", "key-1", "new");
        ship();
        assertThat(source.readings).singleElement().asString().startsWith("t/");
        assertThat(restored("t", null)).isEqualTo(content("t"));
    }

    @Test
    void aCorruptBatchIsNamedAndTheLogRecoversWithANewFullBackup() throws IOException {
        begin();
        put("t", "key-1", "intact");
        var intact = content("t");
        long beforeCorruption = pointInTime();
        ship();
        put("t", "key-1", "in the corrupt batch");
        ship();
        long newest = BackupRepository.in(root).log().list().last();
        Path file = root.resolve(String.format(Locale.ROOT, "log/tail/%012d", newest));
        Files.writeString(file, "x".repeat(100));

        assertThat(shell.runLine("backup verify " + root).err()).contains(file + "' is corrupt");
        assertThat(restore("t", null).err()).contains(file + "' is corrupt", "--until");
        assertThat(target.table("copy")).isEmpty();
        assertThat(restored("t", beforeCorruption)).isEqualTo(intact);

        begin();
        put("t", "key-2", "later");
        ship();
        assertThat(backups).hasSize(2);
        assertThat(restored("t", null)).isEqualTo(content("t"));
    }

    @Test
    void theLossOfAllBatchesAfterAMergedFileIsReportedAndTheLogRecovers() throws IOException {
        begin();
        put("t", "key-1", "merged");
        ship();
        var merged = content("t");
        source.clockAhead = Duration.ofHours(1);
        put("t", "key-1", "in the lost batch");
        ship();
        backup.merge();
        for (long batch : BackupRepository.in(root).log().list().tail()) {
            Files.delete(root.resolve(String.format(Locale.ROOT, "log/tail/%012d", batch)));
        }

        String loss = "the log has lost its batches after ";
        assertThat(shell.runLine("backup show " + root).err()).contains(loss);
        assertThat(shell.runLine("backup verify " + root).err()).contains(loss);
        var rejected = restore("t", null);
        assertThat(rejected.err()).contains(loss);
        assertThat(restored("t", rejected.err().replaceFirst("(?s).*--until (batch:\\d+).*", "$1")))
                .isEqualTo(merged);

        begin();
        put("t", "key-2", "later");
        ship();
        assertThat(backups).hasSize(2);
        assertThat(notes).noneMatch(note -> note.contains("another process"));
        assertThat(restored("t", null)).isEqualTo(content("t"));
    }

    @Test
    void theRetentionKeepsEveryTimeWithinItAndDeletesTheRest() throws IOException {
        scope = Scope.of("t");
        retention = Optional.of(Duration.ofHours(2));
        begin();
        for (int hour = 1; hour <= 7; hour++) {
            source.clockAhead = Duration.ofMinutes(61L * hour);
            put("t", "key-" + hour, "changed");
            ship();
            backup.merge();
            while (backup.backUpIfDue()) {
                ship();
            }
            var ranges = json("show", "").get("ranges");
            assertThat(ranges).hasSize(1);
            long kept = ranges.get(0).get("to_millis").asLong()
                    - ranges.get(0).get("from_millis").asLong();
            assertThat(Duration.ofMillis(kept)).isBetween(Duration.ofHours(Math.min(hour, 2)), Duration.ofHours(5));
        }
        assertThat(backups).extracting(Manifest::number).containsExactly(1, 2, 3, 4);
        assertThat(json("list", "").findValuesAsText("number")).containsExactly("3", "4");
        assertThat(BackupRepository.in(root).log().list().merged()).hasSizeBetween(3, 4);
        assertThat(json("verify", "").get("problems")).isEmpty();
        long oldest = json("show", "").at("/ranges/0/from_millis").asLong();
        assertThat(restored("t", oldest)).hasSize(20);
        assertThat(restored("t", null)).isEqualTo(content("t"));
    }

    @Test
    void anInterruptedFullBackupIsResumed() throws IOException {
        restart(source);
        ship();
        source.beforeRead = request -> {
            throw new BackupException("killed");
        };
        assertThatThrownBy(backup::backUpIfDue).hasMessage("killed");
        source.beforeRead = request -> {};
        var unfinished = BackupRepository.in(root).catalog().unfinished();
        assertThat(shell.runLine("backup show " + root).status()).isEqualTo(1);
        begin();
        assertThat(backups).extracting(Manifest::directory).isEqualTo(unfinished);
    }

    @Test
    void aRunningBackupOutlastsAnOutageAndExcludesASecondOne() throws Exception {
        restart(source);
        var running = runInBackground();
        try {
            Await.until("the first full backup", () -> !backups.isEmpty() || running.isDone());
            shell.runLine("backup create " + root + " --follow").fails(3, "wait for its end\n");
            var beside = shell.runLine("backup create " + root + " -t t");
            assertThat(beside.err()).contains("a full one, because another process writes the log");
            assertThat(beside.out()).startsWith("backup 2 of 1 table: 20 keys");
            fault = Fault.OUTAGE;
            put("t", "key-1", "during the outage");
            long written = pointInTime();
            Await.until("a pass fails", () -> notes.toString().contains("shipping changes failed"));
            fault = Fault.NONE;
            Await.until("a pass succeeds", () -> notes.contains("shipping changes works again"));
            // That pass may have read the partitions before the write.
            Await.until("the write is shipped", () -> restorableUntil() >= written);
        } finally {
            backup.stop();
            running.get();
        }
        assertThat(restored("t", null)).isEqualTo(content("t"));
    }

    @Test
    void anExceptionThatTheStopHasCausedIsNoFailure() throws Exception {
        restart(source);
        var running = runInBackground();
        Await.until("the first full backup", () -> !backups.isEmpty() || running.isDone());
        source.beforeTopology = () -> {
            backup.stop();
            throw Status.CANCELLED.withDescription("Thread interrupted").asRuntimeException();
        };
        assertThat(running).succeedsWithin(Duration.ofSeconds(30));
    }

    @Test
    void aBackupContinuesTheLogThatAnotherProcessHasStartedAtTheSameTime() throws Exception {
        restart(source);
        var options = new ContinuousBackup.Options(scope, Duration.ofMillis(20), retention);
        try (var other = new ContinuousBackup(new BackupRepository(faultyStorage()), source, options, new Events())) {
            // A FutureTask runs only once.
            var firstBatch = new FutureTask<Boolean>(other::ship);
            source.beforeRead = request -> firstBatch.run();
            backup.ship();
            firstBatch.get();
        }
        assertThat(notes).anyMatch(note -> note.contains("has grown meanwhile"));
        for (int pass = 0; pass < LogWriter.QUIET_PASSES; pass++) {
            ship();
        }
        backup.backUpIfDue();
        assertThat(backups).hasSize(1);
    }

    @Test
    void aBackupThatCanNeverSucceedIsRejectedAtOnce() throws IOException {
        shell.runLine("backup show " + root).fails(1, "shows the other backups\n");
        shell.runLine("backup create " + root + " --follow -t nope").fails(3, "'aitta table list' shows all\n");
        restart(source);
        ship();
        shell.runLine("backup create " + root + " --follow -t t").fails(3, "give the same, or another location\n");
    }
}
