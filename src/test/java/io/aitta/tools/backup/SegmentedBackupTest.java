package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.KeyRange;
import io.aitta.node.AittaNode;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.cli.keys.EveryType;
import io.aitta.tools.transfer.PartitionStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Backups whose partitions have many segments, which are small here, and are interrupted between them. */
@Tag("slow")
@Timeout(240)
class SegmentedBackupTest extends BackupFixture {
    private static final int KEYS = 24;
    private static final int SMALL_SEGMENT_BYTES = 120;
    private static final Tuning SMALL =
            new Tuning(SMALL_SEGMENT_BYTES, Duration.ofHours(1), 1 << 20, Duration.ZERO, 64);

    private final EveryType redis = new EveryType(aitta.redisAddress());
    private final List<ReadPartitionRequest> requests = new CopyOnWriteArrayList<>();
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private Consumer<BackupProgress.State> listener = now -> {};

    @TempDir
    private Path root;

    @TempDir
    private Path temporary;

    /** Simulates a killed process: an exception that the code under test does not expect. */
    private static final class Killed extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    @BeforeEach
    void selectTable() {
        createTable("t", 1);
        redis.run("SELECT t");
        source.beforeRead = requests::add;
    }

    @AfterEach
    void close() {
        redis.close();
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void aBackupResumedUnderWritesRestoresTheStateOfItsLastSnapshot(long seed) throws IOException {
        var random = new Random(seed);
        write(random, 4 * KEYS);
        startLog();
        var atLastSnapshot = new AtomicReference<Map<String, Object>>();
        source.beforeRead = request -> {
            requests.add(request);
            // Writes before a read of changes follow the last snapshot, and so must be left out.
            write(random, request.hasAfter() ? 1 : 3);
            if (!request.hasAfter()) {
                atLastSnapshot.set(redis.content());
            }
        };
        source.fault = (partition, record) -> {
            if (requests.size() == 4 && record == 1) {
                throw new AittaException.Unavailable(ErrorReason.CONNECTION_LOST, "the connection was lost");
            } else if (requests.size() == 6 + seed && record == 1) {
                throw new Killed();
            }
        };

        assertThatThrownBy(() -> backUp(source, SMALL_SEGMENT_BYTES)).isInstanceOf(Killed.class);
        int killed = requests.size() - 1;
        write(random, 8);
        var file = fileOf(backUp(source, SMALL_SEGMENT_BYTES));

        assertThat(requests.get(4)).as("the retry").isEqualTo(requests.get(3));
        assertThat(requests.get(killed + 1)).as("the resumed run").isEqualTo(requests.get(killed));
        assertThat(requests).filteredOn(SegmentedBackupTest::isFromFirstRow).hasSize(1);
        assertThat(file.segments()).hasSize(requests.size() - 2).anyMatch(Segment::changes);
        assertThat(restored(temporary)).isEqualTo(atLastSnapshot.get());

        source.beforeRead = request -> {};
        source.fault = Source.NO_FAULT;
        var latest = redis.content();
        assertThat(schedule().holdsAllData()).isFalse();
        assertThat(restored(temporary)).isEqualTo(latest);
    }

    @Test
    void streamsExpiringFieldsRenamesAndAFlushBetweenSegmentsAreRestored() throws IOException {
        var random = new Random(9);
        for (boolean flushes : List.of(false, true)) {
            writeMixed(random, 3 * KEYS);
            var snapshots = new AtomicInteger();
            source.beforeRead = request -> {
                if (request.hasAfter()) {
                    return;
                }
                if (snapshots.incrementAndGet() == 3 && flushes) {
                    redis.run("FLUSHDB");
                    writeMixed(random, 2 * KEYS);
                }
                writeMixed(random, 8);
            };

            backUp(source, 2 * SMALL_SEGMENT_BYTES);

            assertThat(snapshots).hasValueGreaterThan(3);
            // Nothing was written after the last snapshot.
            var atLastSnapshot = contentOf(redis);
            assertThat(restored(temporary, SegmentedBackupTest::contentOf)).isEqualTo(atLastSnapshot);
        }
    }

    /** The rows of the collection are then in neither part of the backup, but only in the change that has unpacked it. */
    @Test
    void aCollectionThatIsUnpackedBetweenTheSegmentsOfRowsAndOfKeysIsRestored() throws IOException {
        var keys = IntStream.range(0, 8).mapToObj(i -> "small" + i).toList();
        redis.run("HSET large f " + "x".repeat(2_000));
        keys.forEach(key -> redis.run("HSET " + key + " kept 1 changed 2"));
        var snapshots = new AtomicInteger();
        source.beforeRead = request -> {
            if (!request.hasAfter() && snapshots.incrementAndGet() == 3) {
                keys.forEach(key -> redis.run("HSET " + key + " changed " + "y".repeat(2_000)));
            }
        };

        backUp(source, 40);

        assertThat(snapshots).hasValueGreaterThan(3);
        assertThat(restored(temporary)).isEqualTo(redis.content());
    }

    /** Changes streams, hashes whose fields expire, and strings that outgrow one row, and renames them. */
    private void writeMixed(Random random, int count) {
        for (int i = 0; i < count; i++) {
            String prefix = "{" + random.nextInt(3) + "}k";
            String key = prefix + random.nextInt(KEYS / 3);
            String field = " f" + random.nextInt(3);
            String type = redis.jedis().type(key);
            int choice = random.nextInt(8);
            if (type.equals("none")) {
                redis.run(List.of("XGROUP CREATE %s workers 0 MKSTREAM", "HSET %s f0 a f1 b f2 c", "SET %s small")
                        .get(choice % 3)
                        .formatted(key));
            } else if (choice == 0) {
                redis.run("RENAME " + key + " " + prefix + random.nextInt(KEYS / 3));
            } else if (type.equals("string")) {
                redis.run("SETRANGE " + key + " " + 9_000 * random.nextInt(4) + field);
            } else if (type.equals("hash")) {
                redis.run(List.of("HSET %s%s new", "HEXPIRE %s 36000 FIELDS 1%s", "HPERSIST %s FIELDS 1%s", "HDEL %s%s")
                        .get(choice % 4)
                        .formatted(key, field));
            } else {
                redis.run("XADD " + key + " *" + field + " value");
                redis.run(List.of("XREADGROUP GROUP workers ann COUNT 1 STREAMS %s >", "XTRIM %s MAXLEN 2")
                        .get(choice % 2)
                        .formatted(key));
            }
        }
    }

    /** The content, with the expiry times of the fields that {@link #writeMixed} writes. */
    private static Map<String, Object> contentOf(EveryType table) {
        var content = table.content();
        content.replaceAll((key, value) -> table.jedis().type(key).equals("hash")
                ? List.of(value, table.run("HPEXPIRETIME " + key + " FIELDS 3 f0 f1 f2"))
                : value);
        return content;
    }

    @Test
    void aBackupContinuesAfterItsNodeWasRestarted(@TempDir Path data) throws IOException {
        var builder = AittaNode.builder().dataDir(data).set("aitta.table.default-replicas", "1");
        var entries = IntStream.range(0, 40).boxed().collect(Collectors.toMap(i -> "key-" + i, i -> "old"));
        var scope = Manifest.Scope.of("default");
        try (var node = builder.start().awaitReady(Duration.ofMinutes(2));
                var client = clientOf(node)) {
            client.table("default").multiSet(entries).await();
            listener = now -> {
                if (now.events() > 25) {
                    throw new Killed();
                }
            };
            assertThatThrownBy(() -> backUp(BackupSource.of(client, TIMEOUT), scope, 100))
                    .isInstanceOf(Killed.class);
            entries.replaceAll((key, value) -> "new");
            client.table("default").multiSet(entries).await();
        }
        listener = now -> {};
        try (var node = builder.start().awaitReady(Duration.ofMinutes(2));
                var client = clientOf(node)) {
            var file = fileOf(backUp(BackupSource.of(client, TIMEOUT), scope, 100));
            assertThat(file.segments().get(0).number()).as("the first segment").isZero();
        }
        new Restore(BackupRepository.in(root), target, restoreOptions("default", temporary), now -> {}).run();
        assertThat(content("copy"))
                .hasSize(40)
                .allSatisfy((key, row) -> assertThat(row.value()).isEqualTo(ByteString.copyFromUtf8("new")));
    }

    private static AittaClient clientOf(AittaNode node) {
        return AittaClient.builder()
                .endpoints(node.endpoint())
                .deadline(TIMEOUT)
                .build();
    }

    @Test
    void aSplitBetweenTwoSegmentsLosesNoKeys() throws IOException {
        write(new Random(4), 4 * KEYS);
        var isDue = new AtomicBoolean(true);
        source.beforeRead = request -> {
            if (!request.getCursor().isEmpty() && isDue.getAndSet(false)) {
                splitTable("t", 2);
            }
        };
        var files = backUp(source, SMALL_SEGMENT_BYTES).tables().get(0).files();
        assertThat(files).hasSize(2);
        assertThat(restored(temporary)).isEqualTo(redis.content());
    }

    @Test
    void anIncrementalBackupResumesAndCompletesAlthoughWritesOutpaceIt() throws IOException {
        var random = new Random(5);
        schedule();
        write(random, KEYS);
        redis.run("SET last acknowledged");
        var reads = new AtomicInteger();
        source.beforeRead = request -> {
            if (reads.incrementAndGet() == 3) {
                throw new Killed();
            }
            IntStream.range(0, 8).forEach(i -> put("t", "outpacing", "x".repeat(SMALL_SEGMENT_BYTES / 4)));
        };
        var atStart = redis.content();
        assertThatThrownBy(this::schedule).isInstanceOf(Killed.class);
        assertThat(schedule().holdsAllData()).isFalse();
        assertThat(restored(temporary)).containsAllEntriesOf(atStart).containsKey("outpacing");
    }

    @Test
    void aPartitionWhoseChangesWereTrimmedRestartsAndFinallyUsesOneSnapshot() throws IOException {
        write(new Random(6), 4 * KEYS);
        source.hasTrimmedChanges = true;
        var writes = new AtomicInteger();
        source.beforeRead = request -> put("t", "counter", "" + writes.incrementAndGet());

        assertThat(fileOf(backUp(source, SMALL_SEGMENT_BYTES)).segments()).hasSize(1);

        assertThat(warnings).hasSize(2).allMatch(warning -> warning.contains("starts again"));
        assertThat(segmentFiles()).as("the others were deleted").hasSize(1);
        assertThat(restored(temporary)).isEqualTo(redis.content());
    }

    @Test
    void collectionsWithoutChangesNeedNoTemporaryDatabase() throws IOException {
        redis.fill();
        var states = new ArrayList<BackupProgress.State>();
        listener = states::add;
        var file = fileOf(backUp(source, 200_000));
        assertThat(file.segments()).hasSizeGreaterThan(4).noneMatch(Segment::changes);
        assertThat(states).allMatch(state -> state.done() <= state.total());
        assertThat(states).last().matches(state -> state.done() == file.bytes() && state.total() == file.bytes());
        assertThat(restored(temporary.resolve("missing"))).isEqualTo(redis.content());

        Path lost = segmentFiles().get(2);
        Files.delete(lost);
        assertThat(new BackupVerifier(BackupRepository.in(root), now -> {})
                        .run()
                        .problems())
                .containsExactly("'" + lost + "' is missing");
    }

    @Test
    void anyStoredRowsAreRestoredIntoMoreAndIntoFewerPartitions() throws IOException {
        alterTable("t", TableOptions.newBuilder().setRedisMode(RedisMode.REDIS_MODE_STANDALONE));
        redis.fill();
        // No command accepts this stream's overflowed counter, so it survives only if its rows are copied.
        redis.run("XADD overflowed 1-0 f v");
        redis.run("XGROUP CREATE overflowed workers 0");
        redis.run("XSETID overflowed 1-0 ENTRIESADDED " + Long.MAX_VALUE);
        redis.run("XADD overflowed 2-0 f v");
        var before = redis.content();

        for (int partitions : new int[] {7, 2}) {
            backUp(source, 100_000);
            redis.run("SET later 1");
            var options = new Restore.Options(
                    Manifest.Scope.of("t"),
                    Optional.empty(),
                    OptionalInt.empty(),
                    OptionalLong.empty(),
                    OptionalLong.empty(),
                    OptionalInt.of(partitions),
                    true,
                    temporary,
                    false);
            new Restore(BackupRepository.in(root), target, options, now -> {}).run();

            assertThat(target.table("t").orElseThrow().getPartitions()).isEqualTo(partitions);
            assertThat(redis.content()).isEqualTo(before);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"00", "0003", "000161", "000461"})
    void aCursorThatIsNotARowOfABackupIsRejected(String hex) {
        var request = ReadPartitionRequest.newBuilder().setTable("t").setCursor(ByteString.fromHex(hex));
        try (var stream = new PartitionStream(aitta.client(), request.build())) {
            assertThatThrownBy(() -> stream.next(TIMEOUT))
                    .isInstanceOfSatisfying(
                            AittaException.class,
                            rejected -> assertThat(rejected.reason()).isEqualTo(ErrorReason.BAD_CURSOR));
        }
    }

    /** Creates, changes, replaces and deletes a few keys of several types. */
    private void write(Random random, int count) {
        for (int i = 0; i < count; i++) {
            String key = "k" + (char) ('a' + random.nextInt(KEYS));
            String item = " item" + random.nextInt(6);
            switch (random.nextInt(16)) {
                case 0 -> redis.run("DEL " + key);
                case 1 -> redis.run("SET " + key + item);
                case 2, 3 -> redis.run("EXPIRE " + key + " " + 36_000 * (1 + random.nextInt(9)));
                case 4 -> redis.run("PERSIST " + key);
                case 5 ->
                    aitta.client()
                            .table("t")
                            .deleteRange(
                                    KeyRange.between(ByteString.copyFromUtf8(key), ByteString.copyFromUtf8(key + "z")))
                            .await();
                case 6, 7 -> writeAs("string", "SETRANGE", key, " " + 8_192 * random.nextInt(5) + item);
                case 8, 9 -> writeAs("hash", "HSET", key, item + " " + random.nextInt() + " other 1");
                case 10 -> writeAs("hash", "HDEL", key, item);
                case 11, 12 -> writeAs("list", "RPUSH", key, item + item);
                case 13 -> writeAs("list", "LPOP", key, "");
                case 14 -> writeAs("set", "SADD", key, item);
                default -> writeAs("zset", "ZADD", key, " " + random.nextInt(9) + item);
            }
        }
    }

    private void writeAs(String type, String command, String key, String arguments) {
        if (!redis.jedis().type(key).equals(type)) {
            redis.run("DEL " + key);
        }
        redis.run(command + " " + key + arguments);
    }

    private static boolean isFromFirstRow(ReadPartitionRequest request) {
        return !request.hasAfter() && request.getCursor().isEmpty();
    }

    private Manifest backUp(BackupSource from, long segmentBytes) throws IOException {
        return backUp(from, Manifest.Scope.of("t"), segmentBytes);
    }

    private Manifest backUp(BackupSource from, Manifest.Scope scope, long segmentBytes) throws IOException {
        var timeout = new PartitionBackup.Timeout(TIMEOUT, TIMEOUT, Duration.ofMillis(1));
        var repository = BackupRepository.in(root);
        var progress = new BackupProgress(listener, warnings::add);
        return new BackupCreator(repository, from, scope, progress, timeout, segmentBytes).run(true);
    }

    private void startLog() throws IOException {
        try (var shipper =
                new ChangeShipper(BackupRepository.in(root), source, Manifest.Scope.of("t"), SMALL, warnings::add)) {
            shipper.ship();
        }
        requests.clear();
    }

    private Backup schedule() throws IOException {
        return new ScheduledBackup(
                        BackupRepository.in(root),
                        source,
                        ScheduledBackup.Options.of(Manifest.Scope.of("t")),
                        new BackupProgress(listener, warnings::add),
                        PartitionBackup.Timeout.NORMAL,
                        SMALL_SEGMENT_BYTES,
                        SMALL)
                .run();
    }

    private static PartitionFile fileOf(Manifest backup) {
        return backup.tables().get(0).files().get(0);
    }

    private List<Path> segmentFiles() throws IOException {
        try (var all = Files.walk(root)) {
            return all.filter(file -> file.toString().endsWith(".records")).toList();
        }
    }

    private static Restore.Options restoreOptions(String table, Path temporaryDirectory) {
        return new Restore.Options(
                Manifest.Scope.of(table),
                Optional.of("copy"),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                temporaryDirectory,
                false);
    }

    private Map<String, Object> restored(Path temporaryDirectory) throws IOException {
        return restored(temporaryDirectory, EveryType::content);
    }

    private Map<String, Object> restored(Path temporaryDirectory, Function<EveryType, Map<String, Object>> content)
            throws IOException {
        var last = new AtomicReference<Restore.State>();
        new Restore(BackupRepository.in(root), target, restoreOptions("t", temporaryDirectory), last::set).run();
        assertThat(last.get().done()).isEqualTo(last.get().total());
        try (var copy = new EveryType(aitta.redisAddress())) {
            copy.run("SELECT copy");
            return content.apply(copy);
        }
    }
}
