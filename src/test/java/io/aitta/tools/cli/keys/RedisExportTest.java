package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.KeyRange;
import io.aitta.client.SetOptions;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Exports a table into a real Valkey or Redis. */
@Tag("slow")
@Timeout(120)
class RedisExportTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());
    private final RespClient table = new RespClient(aitta.redisAddress());

    @TempDir
    private Path directory;

    private RealRedis server;
    private RespClient valkey;

    @BeforeEach
    void start() throws IOException {
        server = RealRedis.Current.VALKEY.start(directory, "--enable-debug-command", "yes");
        valkey = server.client();
        // The permissions that docs/operating/migration.md lists.
        valkey.call("ACL SETUSER exporter on >secret ~* +@read +@write +eval +info +time +select".split(" "));
    }

    @AfterEach
    void stop() {
        table.close();
        if (server != null) {
            server.close();
        }
    }

    @Test
    void copiesEveryTypeIntoRedis7AndNamesAKeyThatItCannotStore() throws IOException {
        try (var old = new RealRedis(directory);
                var redis = new EveryType(old.address());
                var source = new EveryType(aitta.redisAddress())) {
            String command = "export redis://127.0.0.1:" + old.address().getPort();
            source.fill();
            source.run("ARSET array 0 v");

            assertThat(shell.runLine(command).err()).contains("cannot store the key 'array' (ARMSET", "--resume");
            assertThat(shell.runLine(command).err()).contains("not finished; continue it with --resume");
            source.run("DEL array");
            assertThat(shell.runLine(command + " --resume").out()).startsWith("exported ");

            assertThat(redis.content()).isEqualTo(source.content());
            assertThat(shell.runLine(command).err()).contains("is not empty");
            assertThat(shell.runLine(command + " --finish").err()).contains("has no export to finish");
        }
    }

    @Test
    void aBrokenInvariantEndsTheExportBeforeRedisGetsWrongData() {
        write("RPUSH list " + numbers(1_000));
        followUntilCopied();
        write("RPUSH list a", "RPUSH list b");

        try (var faulty = new GrpcProxy(aitta.endpoint())) {
            faulty.edit(
                    BackupRecord.class,
                    record -> record.hasEvents()
                            ? record.toBuilder().mergeFrom(record).build()
                            : record);
            assertThat(new Shell(faulty.endpoints()).runLine(export("--finish")).err())
                    .contains("internal error", "invariant broken")
                    .doesNotContain("trying again");
        }

        assertThat(valkey.call("LLEN", "list")).isEqualTo(1_000L);
        finish();
        assertEqual();
    }

    @Test
    void aConnectionThatRedisClosesWhileTheTableIsReadIsReplacedWithoutStartingOver() {
        write("SET key v");
        try (var slow = new GrpcProxy(aitta.endpoint())) {
            var isFirst = new AtomicBoolean(true);
            slow.edit(BackupRecord.class, record -> {
                if (isFirst.getAndSet(false)) {
                    closeIdleConnections();
                }
                return record;
            });
            var result = new Shell(slow.endpoints()).runLine(export("") + "/3");

            assertThat(result.status()).as(result.err()).isZero();
            assertThat(result.err()).doesNotContain("trying again");
        }
        valkey.call("SELECT", "3");
        assertEqual();
    }

    @Test
    void aComparisonSurvivesTheIdleTimeoutOfRedis() {
        write("SET key v");
        damage("SELECT 3", "SET key v");
        try (var slow = new GrpcProxy(aitta.endpoint())) {
            var isFirst = new AtomicBoolean(true);
            slow.hangOn(request -> {
                // Retries and other requests wait too, so that the connection is really idle when it is closed.
                synchronized (isFirst) {
                    if (((String) valkey.call("CLIENT", "LIST")).contains("cmd=scan") && isFirst.getAndSet(false)) {
                        closeIdleConnections();
                        Await.pass(Duration.ofSeconds(1));
                    }
                }
                return false;
            });
            var result = new Shell(slow.endpoints()).runLine(export("") + "/3 --verify --timeout 60s");

            assertThat(result.status()).as(result.err()).isZero();
            assertThat(isFirst).isFalse();
        }
    }

    /** Does what {@code timeout 1} does, but spares the test's own connection. */
    private void closeIdleConnections() {
        Await.pass(Duration.ofSeconds(1));
        valkey.call("CLIENT", "KILL", "USER", "exporter");
    }

    @Test
    void commonWritesOfLargeCollectionsCopyNoKeyAgain() {
        write("RPUSH list " + numbers(1_000), "HSET hash " + numbers(1_000), "HEXPIRE hash 3600 FIELDS 2 2 4");
        write("ZADD zset " + numbers(2_000), "SADD set " + numbers(500), "RPUSH packed a b");
        IntStream.rangeClosed(1, 300).forEach(id -> write("XADD stream " + id + " f v"));
        write("XGROUP CREATE stream g 0", "XREADGROUP GROUP g ann COUNT 290 STREAMS stream >");
        followUntilCopied();
        valkey.call("CONFIG", "RESETSTAT");

        write("LPUSH list a b", "LPOP list 200", "RPOP list 200", "LTRIM list 150 -160", "LSET list 7 x");
        write("LMOVE list list RIGHT LEFT", "LTRIM list 2 -3", "RPUSH packed " + "x".repeat(2_000));
        write("HINCRBY hash 2 1", "HPERSIST hash FIELDS 1 4", "HSET hash 6 x", "HDEL hash 8", "EXPIRE hash 7200");
        write("ZREMRANGEBYRANK zset 10 500", "ZINCRBY zset 0.5 1", "SPOP set 3", "SETBIT bits 900000 1");
        write("XCLAIM stream g bob 0 250", "XACK stream g 251", "XDEL stream 260", "XTRIM stream MAXLEN 60");
        write("XCLAIM stream g bob 0 250", "XGROUP DELCONSUMER stream g ann", "RENAME stream renamed");
        finish();

        assertEqual();
        assertThat((String) valkey.call("INFO", "commandstats")).doesNotContain("cmdstat_sadd", "cmdstat_restore");
    }

    @Test
    void editsInTheMiddleOfALongListCopyNoKeyAgain() {
        write("RPUSH list " + numbers(3_000), "LREM list 1 1500", "LINSERT list AFTER 1400 early");
        try (var running = new RunningCommand(shell, export("--follow"))) {
            running.await("the copy is complete", () -> hasCopiedAll(valkey));
            valkey.call("CONFIG", "RESETSTAT");
            var random = new Random(54);
            for (int i = 0; i < 100; i++) {
                write("LREM list 1 " + random.nextInt(3_000), "LSET list " + random.nextInt(2_000) + " set" + i);
                write("LINSERT list BEFORE " + (1_490 + random.nextInt(20)) + " new" + i % 7, "LPUSH list first");
                write(i % 10 == 0 ? "LREM list 0 new3" : "RPOP list 2", i % 9 == 0 ? "LTRIM list 3 -4" : "LPOP list");
            }
            awaitEqual(running);
            // A short list gets consecutive positions again.
            write("LTRIM list 1200 -1200", "LTRIM list 0 99", "LSET list 50 pivot", "LINSERT list AFTER pivot x");
            awaitEqual(running);
            write("DEL list", "RPUSH list a b c d", "LREM list 1 c", "LINSERT list BEFORE b x");
            awaitEqual(running);
        }
        assertThat((String) valkey.call("INFO", "commandstats")).doesNotContain("cmdstat_sadd");
    }

    @Test
    void aLargeBitmapIsCopiedFollowedAndComparedInParts() {
        write("SETBIT bits 7 1", "SETBIT bits 600000000 1", "EXPIRE bits 3600", "SETBIT medium 140000000 1");
        followUntilCopied();
        write("SETBIT bits 300000000 1", "RENAME bits renamed");

        finish();

        assertThat(valkey.call("BITCOUNT", "renamed")).isEqualTo(3L);
        assertThat(valkey.call("STRLEN", "renamed")).isEqualTo(75_000_001L);
        shell.runLine(export("--verify")).prints("0 of 2 keys differ between the table and Redis\n");
        damage("SETBIT renamed 500000000 1");
        assertThat(shell.runLine(export("--verify")).err()).contains("'renamed' has ");
    }

    @Test
    void aTrimThatLeavesConsecutiveItemsOfAnEditedListIsFollowed() {
        write("RPUSH list " + numbers(3_000), "RPUSH edited " + numbers(3_000));
        IntStream.range(10, 60).forEach(i -> write("LREM edited 1 " + 40 * i));
        followUntilCopied();
        write("LREM list 1 500", "LTRIM list 1000 -1", "LPOP list 300", "LPUSH edited a", "RENAME edited renamed");
        finish();

        assertEqual();
    }

    @Test
    void aLargeKeyOfAnyTypeIsBuiltUnderAnotherNameAndKeepsItsExpiryTimes() {
        String value = "x".repeat(100_000);
        for (int i = 1; i <= 14; i++) {
            write("HSET hash f" + i + " " + value, "XADD stream " + i + " f " + value, "SADD set " + i + value);
        }
        write("HEXPIRE hash 3600 FIELDS 2 f1 f9", "EXPIRE set 3600", "XGROUP CREATE stream g 0");
        write("XREADGROUP GROUP g ann COUNT 2 STREAMS stream >");

        assertThat(shell.runLine(export("")).out()).isEqualTo("exported 3 keys\n");

        assertEqual();
        assertThat((String) valkey.call("INFO", "commandstats")).contains("cmdstat_rename:calls=3,");
        assertThat(valkey.call("KEYS", "aitta:*").toString()).isEqualTo("[]");
    }

    @Test
    void finishNamesEachKindOfDifferenceAndRepairsIt() {
        write("MSET lost v changed v expiring v", "SET retyped v", "RPUSH list a b", "HSET hash a 1", "ZADD zset 1 a");
        write("XADD stream 1 f v", "XGROUP CREATE stream g 0", "SADD set a b", "PFADD counted a b c");
        followUntilCopied();
        shell.runLine(export("--verify")).prints("0 of 10 keys differ between the table and Redis\n");
        damage("DEL lost retyped", "SET changed w", "EXPIRE expiring 3600", "SADD retyped v", "SET foreign v");
        damage("LMOVE list list LEFT RIGHT", "HEXPIRE hash 3600 FIELDS 1 a", "ZADD zset 1.5 a", "SREM set b");
        damage("XREADGROUP GROUP g ann STREAMS stream >", "PFDEBUG TODENSE counted");
        valkey.call("SET", "", "the empty key");

        var failed = shell.runLine(export("--finish"));

        assertThat(failed.status()).isEqualTo(3);
        assertThat(failed.err())
                .contains(
                        "'lost' is only in the table",
                        "'foreign' is only in Redis",
                        "'changed' has different values",
                        "'expiring' has different expiry times",
                        "'retyped' has the type string in the table, and set in Redis",
                        "'set' has 2 elements in the table, and 1 in Redis",
                        "11 of 12 keys differ",
                        "'--finish --repair'");
        assertThat(shell.runLine(export("--finish --repair")).status()).isZero();
        // The HyperLogLog has only another encoding, which is no difference.
        write("DEL counted");
        damage("DEL counted");
        assertEqual();
    }

    /** ComparisonTest has the same in virtual time. */
    @Test
    @Tag("nightly")
    void verifyLooksAgainAtKeysThatChangeAndItsAdviceRepairsADifference() {
        write("SET damaged v", "SET late v");
        followUntilCopied();
        damage("SET damaged w");
        write("SET late w");
        valkey.call("CONFIG", "RESETSTAT");
        try (var verifying = new RunningCommand(shell, export("--verify"))) {
            verifying.await(
                    "both keys look different",
                    () -> String.valueOf(valkey.call("INFO", "commandstats")).contains("cmdstat_getrange"));
            damage("SET late w");
            var result = verifying.exit();
            assertThat(result.status()).isEqualTo(1);
            assertThat(result.err()).contains("'damaged' has different values", "'--follow --resume --repair'");
        }
        try (var running = new RunningCommand(shell, export("--follow --resume --repair"))) {
            running.await("the key is repaired", () -> "v".equals(valkey.call("GET", "damaged")));
        }
        assertThat(shell.runLine(export("--finish --skip-verify")).status()).isZero();
        assertEqual();
        assertThat(shell.runLine(export("--finish")).err()).contains("--verify shows whether Redis equals the table");
        shell.runLine(export("--verify")).prints("0 of 2 keys differ between the table and Redis\n");
    }

    @Test
    void anEvictionFailsEvenAFinishThatSkipsTheComparison() {
        write("SET evicted v EX 3600", "SET kept v");
        try (var running = new RunningCommand(shell, export("--follow"))) {
            running.await("the copy is complete", () -> hasCopiedAll(valkey));
            damage("CONFIG SET maxmemory-policy volatile-lru maxmemory 1gb");
            assertThat(running.exit().err()).contains("may evict keys", "noeviction");
        }
        damage("CONFIG SET maxmemory 1");
        Await.until("the key is evicted", () -> valkey.call("EXISTS", "evicted").equals(0L));
        damage("CONFIG SET maxmemory-policy noeviction maxmemory 1gb");

        assertThat(shell.runLine(export("--finish --skip-verify")).err()).contains("'evicted' is only in the table");
        assertThat(shell.runLine(export("--finish --repair")).status()).isZero();
        assertEqual();
    }

    @Test
    void keysAndFieldsThatRedisHasExpiredReturnIfTheirTimeToLiveWasExtended() {
        write("SET string v", "RPUSH list " + numbers(500), "HSET hash a 1 b 2 c 3");
        followUntilCopied();
        write("MULTI", "PEXPIRE string 50", "PEXPIRE list 50", "HPEXPIRE hash 50 FIELDS 2 a b", "RPUSH list x");
        write("HINCRBY hash b 1", "PERSIST string", "EXPIRE list 3600", "HPERSIST hash FIELDS 1 a", "EXEC");
        Await.pass(Duration.ofMillis(100));
        finish();

        assertThat(ExactContent.of(valkey)).containsOnlyKeys("string", "list", "hash");
        assertEqual();
    }

    @Test
    void appliesEachChangeOnceAfterRedisWentBackToAnOlderFile() {
        write("RPUSH list a");
        followUntilCopied();
        valkey.call("SAVE");
        try (var running = new RunningCommand(shell, export("--follow --resume"))) {
            write("RPUSH list b");
            running.await("the item arrives", () -> valkey.call("LLEN", "list").equals(2L));
            valkey.send("MULTI");
            valkey.send("CLIENT", "KILL", "TYPE", "NORMAL");
            valkey.send("DEBUG", "RELOAD", "NOSAVE");
            valkey.send("EXEC");
            IntStream.range(0, 3).forEach(queued -> valkey.reply());
            assertThat(valkey.reply().toString()).endsWith(", OK]");
            write("RPUSH list c");
            running.await("all items arrive", () -> valkey.call("LLEN", "list").equals(3L));
            assertEqual();

            valkey.call("FLUSHALL");
            assertThat(running.exit().err()).contains("trying again", "the database was flushed");
        }
    }

    @Test
    void followsAShardedTableUnderLoadThroughInterruptionsSplitsAndDeletedRanges() {
        var sharded = createTable("7", 2);
        write("SELECT 7");
        String options = "-t 7 --follow --resume";
        try (var load = new MixedLoad(table::call)) {
            for (int round = 0; round < 6; round++) {
                boolean isEarly = round < 2;
                try (var running = new RunningCommand(shell, export(options))) {
                    load.awaitMore(20 * round * round);
                    switch (round) {
                        case 3 -> splitTable("7", 4);
                        case 4 -> sharded.flush().await();
                        case 5 -> sharded.deleteRange(KeyRange.ofPrefix("{1")).await();
                        default -> sharded.set("round", "" + round).await();
                    }
                    load.awaitMore(200);
                    running.await("the copy is complete", () -> isEarly || hasCopiedAll(valkey));
                }
            }
        }
        assertThat(shell.runLine(export("--finish")).err()).contains("has an export of table '7'");
        assertThat(shell.runLine(export("-t 7 --resume")).err()).contains("'--follow --resume' or --finish");
        assertThat(shell.runLine(export("-t 7 --finish")).out()).endsWith(" keys and changes\n");

        assertEqual();
        assertThat(valkey.call("KEYS", "aitta:*").toString()).isEqualTo("[]");
    }

    @Test
    void theKeysOfALeaseArriveAndVanishButTheLeaseItselfNeverArrives() {
        var leased = createTable("7", 2);
        write("SELECT 7");
        try (var copied = leased.lease(Duration.ofHours(1))) {
            // So many that the lease's list has rows of its own.
            IntStream.range(0, 200)
                    .mapToObj(i -> leased.set("copied" + i, "v", SetOptions.DEFAULT.attachedTo(copied)))
                    .toList()
                    .forEach(set -> set.await());
            try (var running = new RunningCommand(shell, export("-t 7 --follow"))) {
                running.await("the copy is complete", () -> hasCopiedAll(valkey));
                try (var followed = leased.lease(Duration.ofHours(1))) {
                    leased.set("followed", "v", SetOptions.DEFAULT.attachedTo(followed))
                            .await();
                    running.await("the key arrives", () -> valkey.call("GET", "followed") != null);
                    assertThat(valkey.call("KEYS", "*aitta-leases*")).hasToString("[]");
                }
                running.await("the key vanishes", () -> valkey.call("GET", "followed") == null);
            }
            var finished = shell.runLine(export("-t 7 --finish"));
            assertThat(finished.status()).as(finished.err()).isZero();
            assertThat(valkey.call("DBSIZE")).isEqualTo(200L);
        }
    }

    @Test
    void aMergeEndsTheExportWithAdviceThatWorks() {
        var merged = createTable("merged", 2);
        merged.set("a", "1").await();
        String follow = export("--follow --table merged");
        try (var running = new RunningCommand(shell, follow)) {
            running.await("the key arrives", () -> valkey.call("GET", "a") != null);
            assertThat(shell.runLine("--timeout 60s table merge merged --yes").status())
                    .isZero();
            assertThat(running.exit().status()).isNotZero();
            assertThat(running.exit().err()).contains("was merged", "flush the database");
        }
        valkey.call("FLUSHDB");
        try (var running = new RunningCommand(shell, follow)) {
            running.await("the key arrives again", () -> valkey.call("GET", "a") != null);
        }
    }

    @Test
    void stopsWhereRedisWouldDifferSilently() {
        valkey.call("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru");
        assertThat(shell.runLine(export("--follow")).err()).contains("may evict keys", "noeviction");
        valkey.call("CONFIG", "SET", "maxmemory-policy", "noeviction");
        assertThat(shell.runLine(export("--follow --prefix a")).err()).contains("--prefix is for files");

        followUntilCopied();
        write("SET aitta:export v");
        assertThat(shell.runLine(export("--finish")).err()).contains("the table has the key 'aitta:export'", "rename");
        write("RENAME aitta:export renamed");
        try (var running = new RunningCommand(shell, export("--follow --resume"))) {
            running.await("the key arrives", () -> valkey.call("GET", "renamed") != null);
        }

        restartVersions();
        assertThat(shell.runLine(export("--finish")).err()).contains("from an earlier table", "flush the database");
        write("SET new v");
        valkey.call("FLUSHDB");
        followUntilCopied();
        valkey.call("ACL", "SETUSER", "exporter", "-scan");
        assertThat(shell.runLine(export("--finish")).err()).contains("give the user '~* +@read +info +select'");
        damage("ACL SETUSER exporter ~* +@read +info +select");
        finish();
        assertEqual();
    }

    @Test
    void anExportWhosePositionIsOfAnotherHistoryStartsAgain() {
        write("SET key v");
        followUntilCopied();
        // After a disk was put back, the log is shorter than the position, or has another change at its index.
        String state = (String) valkey.call("GET", "aitta:export");
        for (String other : List.of(
                state.replace("\"index\":", "\"index\":99999"),
                state.replaceAll("\"fingerprint\":-?\\d\\d+", "\"fingerprint\":54"))) {
            valkey.call("SET", "aitta:export", other);
            assertThat(shell.runLine(export("--finish --skip-verify")).err())
                    .contains("has lost writes", "their only copy", "flush the database in Redis and start again");
        }
        valkey.call("SET", "aitta:export", "interrupted");
        assertThat(shell.runLine(export("--follow --resume")).err()).contains("holds no state", "flush the database");

        valkey.call("FLUSHDB");
        followUntilCopied();
        finish();
        assertEqual();
    }

    @Test
    void anExportOfRelease020IsFinishedWithAComparison() {
        write("SET key v");
        followUntilCopied();
        String state = (String) valkey.call("GET", "aitta:export");
        valkey.call("SET", "aitta:export", state.replaceAll(",\"(fingerprint|intactOn)\":[^,}]*", ""));
        write("SET later v");

        var finished = shell.runLine(export("--finish --skip-verify"));

        assertThat(finished.status()).as(finished.err()).isZero();
        assertThat(finished.err()).contains("compares all keys even with --skip-verify");
        assertEqual();
    }

    static boolean hasCopiedAll(RespClient redis) {
        return String.valueOf(redis.call("GET", "aitta:export")).contains("\"nextSlot\":16384");
    }

    private String export(String options) {
        return "export redis://exporter:secret@127.0.0.1:" + server.address().getPort()
                + (" " + options).stripTrailing();
    }

    private void followUntilCopied() {
        try (var running = new RunningCommand(shell, export("--follow"))) {
            running.await("the copy is complete", () -> hasCopiedAll(valkey));
            assertThat(running.interrupt().err()).contains("--resume continues from here, and --finish ends");
        }
    }

    private void finish() {
        var result = shell.runLine(export("--finish"));
        assertThat(result.status()).as(result.err()).isZero();
    }

    private void write(String... commands) {
        for (String command : commands) {
            assertThat(String.valueOf(table.call(command.split(" "))))
                    .as(command)
                    .doesNotContainPattern("^-[A-Z]");
        }
    }

    private void awaitEqual(RunningCommand follower) {
        Object mark = table.call("INCR", "mark").toString();
        follower.await("all writes have arrived", () -> mark.equals(valkey.call("GET", "mark")));
        assertEqual();
    }

    private void damage(String... commands) {
        for (String command : commands) {
            assertThat(String.valueOf(valkey.call(command.split(" "))))
                    .as(command)
                    .doesNotContainPattern("^-[A-Z]");
        }
    }

    private void assertEqual() {
        assertThat(ExactContent.of(valkey)).isNotEmpty().containsExactlyInAnyOrderEntriesOf(ExactContent.of(table));
    }

    private static String numbers(int count) {
        return IntStream.range(0, count).mapToObj(String::valueOf).collect(Collectors.joining(" "));
    }
}
