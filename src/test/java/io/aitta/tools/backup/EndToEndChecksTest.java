package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.client.AittaException;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.backup.restore.RestoreDrill;
import io.aitta.tools.backup.restore.RestoreTarget;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The restore drill, and the check after a restore, on a real node: they raise no false alarm, and miss no fault. */
@Tag("slow")
@Timeout(240)
class EndToEndChecksTest extends BackupFixture {
    /**
     * A word that begins with $ is a key of that type, # is a small number, and ~ a value of any size. A word that
     * ends with * is repeated with a number, which makes a collection too large to stay packed.
     */
    private static final List<String> COMMANDS = List.of(
            "SET $v ~",
            "SET $v ~ EX 9000",
            "APPEND $v ~",
            "SETRANGE $v #000 ~",
            "SETBIT $v #00000 1",
            "SETBIT $v # 0",
            "GETDEL $v",
            "PERSIST $v",
            "PFADD $p #",
            "PFADD $p e*",
            "HSET $h f# ~",
            "HSET $h f* g*",
            "HDEL $h f#",
            "HEXPIRE $h 90# FIELDS 2 f# f#",
            "HPERSIST $h FIELDS 1 f#",
            "HPEXPIRE $h 1 FIELDS 1 f#",
            "EXPIRE $h 9000",
            "COPY $h $h REPLACE",
            "DEL $h",
            "RPUSH $l ~",
            "LPUSH $l e*",
            "LPOP $l #",
            "LREM $l 0 e#",
            "LINSERT $l BEFORE e# ~",
            "LTRIM $l # -#",
            "RENAME $l $l",
            "LMOVE $l $l LEFT RIGHT",
            "SORT $l ALPHA STORE $l",
            "PEXPIRE $l 1",
            "SADD $s ~",
            "SADD $s e*",
            "SREM $s e#",
            "SPOP $s #",
            "SUNIONSTORE $s $s $s",
            "EXPIRE $s 9000",
            "ZADD $z -0 ~",
            "ZADD $z 1* 2*",
            "ZINCRBY $z 0.# 2#",
            "ZREMRANGEBYRANK $z # #0",
            "ZPOPMIN $z #",
            "ZRANGESTORE $z $z 0 #",
            "XADD $x * f ~",
            "XADD $x IDMP p# i# * f v",
            "XGROUP CREATE $x g# 0 MKSTREAM",
            "XGROUP CREATE $x g 0",
            "XREADGROUP GROUP g c# COUNT 2 STREAMS $x >",
            "XAUTOCLAIM $x g c# 0 0 COUNT 1",
            "XTRIM $x MAXLEN #",
            "XGROUP DELCONSUMER $x g c#",
            "XGROUP DESTROY $x g#",
            "XCFGSET $x IDMP-DURATION #00",
            "ARSET $a #0 ~",
            "ARINSERT $a e*",
            "ARDEL $a #");

    private final Set<String> unused = ConcurrentHashMap.newKeySet();

    @TempDir
    private Path root;

    @TempDir
    private Path temporary;

    private static void run(String command) {
        aitta.client().table("t").execute(command.split(" ")).await();
    }

    private void write(Random random, int commands) {
        for (int i = 0; i < commands; i++) {
            var words = new StringBuilder();
            String command = COMMANDS.get(random.nextInt(COMMANDS.size()));
            for (String word : command.split(" ")) {
                words.append(expand(word.replace("#", "" + (1 + random.nextInt(9))), random))
                        .append(' ');
            }
            try {
                run(words.toString());
            } catch (AittaException.Rejected rejected) {
                // For example, the key or the group does not exist. But each command must succeed some time.
                continue;
            }
            unused.remove(command);
        }
    }

    private static String expand(String word, Random random) {
        if (word.startsWith("$")) {
            return "{" + word + "}" + random.nextInt(3);
        } else if (word.equals("~")) {
            return "x".repeat(random.nextInt(5) == 0 ? random.nextInt(20_000) : 1) + random.nextInt(9);
        } else if (word.length() > 1 && word.endsWith("*")) {
            return IntStream.range(0, 200)
                    .mapToObj(i -> word.replace("*", "" + i))
                    .collect(Collectors.joining(" "));
        }
        return word;
    }

    private Manifest backUp(long segmentBytes) throws IOException {
        var progress = new BackupProgress(now -> {}, note -> {});
        var timeout = PartitionBackup.Timeout.NORMAL;
        return new BackupCreator(BackupRepository.in(root), source, Scope.CLUSTER, progress, timeout, segmentBytes)
                .run();
    }

    private Restore restore(RestoreTarget into) {
        return restore(into, Scope.CLUSTER, Optional.empty());
    }

    private Restore restoreCopy(RestoreTarget into) {
        return restore(into, Scope.of("t"), Optional.of("copy"));
    }

    private Restore restore(RestoreTarget into, Scope scope, Optional<String> as) {
        var options = new Restore.Options(
                scope,
                as,
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                temporary,
                false);
        return new Restore(BackupRepository.in(root), into, options, now -> {});
    }

    /** The node as a target that fails at the first request of a kind. */
    private RestoreTarget failingAt(Class<?> kind) {
        return intercepted(
                request -> {
                    if (kind.isInstance(request)) {
                        throw new BackupException("interrupted");
                    }
                },
                response -> response);
    }

    @Test
    void randomCommandsOfAllTypesRaiseNoFalseAlarm() throws IOException {
        createTable("t", 1);
        var random = new Random(1);
        unused.addAll(COMMANDS);
        var options = new ContinuousBackup.Options(Scope.CLUSTER, Duration.ofMillis(20), Optional.empty());
        var tuning = new Tuning(32 << 20, Duration.ofMinutes(10), 1 << 30, Duration.ZERO, 64);
        var repository = BackupRepository.in(root);
        try (var log = new ContinuousBackup(repository, source, options, new ContinuousBackupTest.Events(), tuning)) {
            log.ship();
            backUp(PartitionBackup.SEGMENT_BYTES);
            for (int round = 0; round < 2; round++) {
                write(random, 400);
                boolean isUnderWrites = round % 2 == 1;
                if (isUnderWrites) {
                    source.beforeRead = request -> write(random, request.hasAfter() ? 0 : 10);
                }
                var full = backUp(isUnderWrites ? 30_000 : PartitionBackup.SEGMENT_BYTES);
                source.beforeRead = request -> {};
                write(random, 20);
                log.ship();
                log.ship();

                var file = full.tables().get(0).files().get(0);
                assertThat(file.digest()).isPresent();
                assertThat(file.segments().stream().anyMatch(Segment::changes)).isEqualTo(isUnderWrites);
                var drill = new RestoreDrill(repository, temporary, bytes -> {})
                        .run()
                        .orElseThrow();
                assertThat(drill.problems()).isEmpty();
                assertThat(drill.skipped()).isEmpty();
                assertThat(drill.keys()).isGreaterThan(10);
                // The restore is interrupted once, and its check must pass all the same.
                var failing = failingAt(AppendRunRequest.class);
                assertThatThrownBy(restoreCopy(failing)::run).hasMessage("interrupted");
                assertThat(restoreCopy(target).resume().rows()).isGreaterThan(10);
                dropTable("copy");
            }
        }
        assertThat(unused).isEmpty();
    }

    @Test
    void aWrongClockAtTheOrchestratorLosesNoKey() throws IOException {
        createTable("t", 1);
        List.of(
                        "SET gone v EX 3000",
                        "SET kept v EX 9000",
                        "HSET h a 1",
                        "HEXPIRE h 3000 FIELDS 1 a",
                        "XADD stream 1-1 f v",
                        "EXPIRE stream 3000")
                .forEach(EndToEndChecksTest::run);
        backUp(PartitionBackup.SEGMENT_BYTES);

        var result = restore(targetAhead(Duration.ofHours(1))).run();

        assertThat(result.rows()).isEqualTo(4);
    }

    @Test
    void anExistingTableGetsThePartitionsAndTheOrderedIndexOfTheBackup() throws IOException {
        createTable("t", 3);
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("single")
                        .setSinglePartition(true)
                        .setOptions(TableOptions.newBuilder().setOrderedIndex(true))
                        .build());
        backUp(PartitionBackup.SEGMENT_BYTES);
        for (String table : List.of("t", "single")) {
            dropTable(table);
            createTable(table, 2);
        }

        assertThat(restore(target).run().warnings())
                .containsExactly(
                        "table 'single' no longer splits by itself, as in the backup",
                        "table 'default' is kept as it is, because the restored state does not have it");

        assertThat(target.table("t").orElseThrow().getPartitions()).isEqualTo(3);
        assertThat(target.table("single").orElseThrow())
                .matches(table -> table.getPartitions() == 1
                        && !table.getSharded()
                        && table.getOptions().getOrderedIndex());
    }

    @Test
    void aRestoreSaysWhereItHasFailedAndIsResumedAfterTheTableIsDropped() throws IOException {
        createFilled("t", 1, 3);
        backUp(PartitionBackup.SEGMENT_BYTES);
        var backedUp = content("t");

        var verifying = restore(failingAt(DigestRowsRequest.class));
        assertThatThrownBy(verifying::run).hasMessage("interrupted");
        assertThat(verifying.warnings()).last().asString().contains("no table was changed", "--resume");
        put("t", "the old table", "still serves");
        var switching = restore(failingAt(FinishLoadRequest.class));
        assertThatThrownBy(switching::resume).hasMessage("interrupted");
        assertThat(switching.warnings()).last().asString().contains("these may remain: ", "--resume");
        assertThat(content("t")).hasSize(4);
        dropTable("t");

        assertThat(restore(target).resume().rows()).isEqualTo(3);
        assertThat(content("t")).isEqualTo(backedUp);
    }

    @Test
    void versionsAreAboveThoseOfATableThatIsGone() throws IOException {
        createFilled("t", 1, 1);
        backUp(PartitionBackup.SEGMENT_BYTES);
        restore(target).run();
        long version = aitta.client().table("t").set("k", "v").await();
        backUp(PartitionBackup.SEGMENT_BYTES);
        dropTable("t");

        restore(target).run();

        assertThat(aitta.client().table("t").get("k").await().orElseThrow().version())
                .isGreaterThan(version);
    }
}
