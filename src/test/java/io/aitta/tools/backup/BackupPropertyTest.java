package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.SetOptions;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.tools.backup.restore.Restore;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks with random writes, splits and backups that a restore gives exactly the earlier content. */
@Timeout(60)
@Tag("slow")
class BackupPropertyTest extends BackupFixture {
    private static final int PARTITIONS = 3;
    private static final int BACKUPS = 3;
    private static final int WRITES_BETWEEN_BACKUPS = 24;
    private static final int WRITES_BETWEEN_POINTS_IN_TIME = 9;
    private static final int WRITES_BETWEEN_SPLITS = 10;
    /** The orchestrator's clock is this far ahead during a restore, so by that clock some keys have expired. */
    private static final int HOURS_AHEAD = 2;

    private final AittaTable table = aitta.client().table("t");

    @TempDir
    private Path root;

    @BeforeEach
    void createTable() {
        createTable("t", PARTITIONS);
    }

    @ParameterizedTest(name = "seed {0}, restored to {1} partitions, changes trimmed: {2}")
    @CsvSource({"1, 1, false", "2, 2, false", "3, 7, false", "4, 2, true"})
    void everyBackupAndEveryPointInTimeBetweenIsRestoredExactly(long seed, int partitions, boolean trims)
            throws IOException {
        var random = new Random(seed);
        var backups = new ArrayList<Map<ByteString, Row>>();
        var pointsInTime = new TreeMap<Long, Map<ByteString, Row>>();
        while (backups.size() < BACKUPS) {
            for (int i = 1; i <= WRITES_BETWEEN_BACKUPS; i++) {
                write(random);
                if (seed > 1 && i % WRITES_BETWEEN_SPLITS == 0 && !backups.isEmpty()) {
                    splitTable("t", partitions() + 2);
                }
                if (!trims && !backups.isEmpty() && i % WRITES_BETWEEN_POINTS_IN_TIME == 0) {
                    pointsInTime.put(pointInTime(), content("t"));
                }
            }
            backups.add(content("t"));
            if (trims && backups.size() == 2) {
                source.trimOnce();
            }
            backup();
        }
        assertThat(new BackupVerifier(BackupRepository.in(root), bytes -> {})
                        .run()
                        .problems())
                .isEmpty();
        for (int number = 1; number <= BACKUPS; number++) {
            assertThat(restored(OptionalInt.of(number), OptionalLong.empty(), partitions))
                    .as("backup %d", number)
                    .isEqualTo(backups.get(number - 1));
        }
        for (var point : pointsInTime.entrySet()) {
            assertThat(restored(OptionalInt.empty(), OptionalLong.of(point.getKey()), partitions))
                    .as("as of %d", point.getKey())
                    .isEqualTo(point.getValue());
        }
    }

    /** If the changes between two backups were not kept, a restore to a time between them is rejected. */
    @Test
    void aPointInTimeInAGapIsRejected() throws IOException {
        put("t", "a", "1");
        backup();
        put("t", "a", "2");
        long between = pointInTime();
        put("t", "a", "3");
        source.trimOnce();
        backup();
        assertThatThrownBy(() -> restored(OptionalInt.empty(), OptionalLong.of(between), 2))
                .isInstanceOf(BackupException.class)
                .hasMessageContainingAll("cannot be restored", "--until NUMBER");
    }

    /** The topology that the backup has fetched is outdated when the partitions are read. */
    @Test
    void splitsDuringBackupsLoseNoKeysAndKeepThemIncremental() throws IOException {
        IntStream.range(0, 60).forEach(i -> put("t", "key-" + i, "old"));
        for (int goal : List.of(4, 14)) {
            var isDue = new AtomicBoolean(true);
            source.fault = (partition, number) -> {
                // The first run is to meet the split in its full backup, and the second one in the log.
                boolean isFull = Thread.currentThread().getName().equals("aitta-backup");
                if (partition == 0 && isFull == (goal == 4) && isDue.getAndSet(false)) {
                    splitTable("t", goal);
                    table.deleteRange(KeyRange.between(
                                    ByteString.copyFromUtf8("key-1"), ByteString.copyFromUtf8("key-2")))
                            .await();
                    throw new AittaException.Unavailable(ErrorReason.NO_PRIMARY, "read it again");
                }
            };
            assertThat(backup().holdsAllData()).isEqualTo(goal == 4);
            assertThat(restored(OptionalInt.empty(), OptionalLong.empty(), 2)).containsAllEntriesOf(content("t"));
            // The log lacks the rows of a restored table, so the next backup would have to copy it.
            dropTable("copy");
            IntStream.range(10, 30).forEach(i -> put("t", "key-" + i, "new"));
        }
        assertThat(((Increment) backup()).tables()).anyMatch(last -> last.partitions() == 14);
        assertThat(restored(OptionalInt.empty(), OptionalLong.empty(), 2)).isEqualTo(content("t"));
    }

    @Test
    void aRestoreKeepsTheKindOfEachTable() throws IOException {
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("single")
                        .setSinglePartition(true)
                        .build());
        createTable("sharded", 1);
        backup();
        dropTable("single");
        dropTable("sharded");
        new Restore(BackupRepository.in(root), target, Restore.Options.DEFAULT, state -> {}).run();
        assertThat(target.table("single").orElseThrow().getSharded()).isFalse();
        assertThat(target.table("sharded").orElseThrow().getSharded()).isTrue();
    }

    private void write(Random random) {
        var key = key(random);
        var other = key(random);
        var timeToLive = Duration.ofHours(1 + random.nextInt(2 * HOURS_AHEAD));
        boolean isOrdered = ByteString.unsignedLexicographicalComparator().compare(key, other) < 0;
        var write = switch (random.nextInt(24)) {
            case 0, 1 -> table.delete(key);
            case 2 -> table.deleteRange(KeyRange.between(key, isOrdered ? other : ByteString.EMPTY));
            case 3, 4 -> table.expire(key, timeToLive);
            case 5, 6 -> table.persist(key);
            case 7, 8, 9, 10, 11 -> table.set(key, other, SetOptions.DEFAULT.expiringAfter(timeToLive));
            case 12, 13 -> table.set(key, bytes(random, 40_000));
            case 14, 15, 16 -> table.append(key, bytes(random, 20_000));
            case 17, 18, 19 ->
                table.execute(Element.of("SETRANGE", key, random.nextInt(60_000), other)
                        .items());
            default -> table.set(key, other);
        };
        write.await();
    }

    private static ByteString bytes(Random random, int maxSize) {
        var bytes = new byte[random.nextInt(maxSize)];
        random.nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }

    /** Few keys, so that writes meet, with bytes on both sides of the sign bit. */
    private static ByteString key(Random random) {
        var key = new byte[1 + random.nextInt(2)];
        for (int i = 0; i < key.length; i++) {
            key[i] = (byte) (random.nextInt(3) - 1);
        }
        return ByteString.copyFrom(key);
    }

    /** Returns the node's time of the last write, and waits until further writes get a later one. */
    private long pointInTime() {
        long millis = IntStream.range(0, partitions())
                .mapToObj(partition -> records("t", partition))
                .mapToLong(records -> records.get(records.size() - 1).getEnd().getTimestampMillis())
                .max()
                .orElseThrow();
        Eventually.holds(() -> assertThat(System.currentTimeMillis()).isGreaterThan(millis + 1));
        return millis;
    }

    private int partitions() {
        return target.table("t").orElseThrow().getPartitions();
    }

    private Backup backup() throws IOException {
        return schedule(root);
    }

    private Map<ByteString, Row> restored(OptionalInt number, OptionalLong until, int partitions) throws IOException {
        var options = new Restore.Options(
                Manifest.Scope.of("t"),
                Optional.of("copy"),
                number,
                until,
                OptionalLong.empty(),
                OptionalInt.of(partitions),
                true,
                Restore.Options.DEFAULT.temporary(),
                false);
        var ahead = targetAhead(Duration.ofHours(HOURS_AHEAD).plusMinutes(1));
        new Restore(BackupRepository.in(root), ahead, options, state -> {}).run();
        assertThat(target.table("copy").orElseThrow().getPartitions()).isEqualTo(partitions);
        return content("copy");
    }
}
