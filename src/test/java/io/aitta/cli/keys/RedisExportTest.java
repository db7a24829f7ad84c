package io.aitta.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.api.redis.RealRedis;
import io.aitta.api.redis.RespClient;
import io.aitta.cli.Shell;
import io.aitta.client.KeyRange;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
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
        // The permissions that docs/MOVING-DATA.md lists.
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
    void stopsWhereRedisWouldDifferSilently() {
        valkey.call("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru");
        assertThat(shell.runLine(export("--follow")).err()).contains("may evict keys", "noeviction");
        valkey.call("CONFIG", "SET", "maxmemory-policy", "noeviction");
        assertThat(shell.runLine(export("--follow --prefix a")).err()).contains("--prefix is for files");

        followUntilCopied();
        write("SET aitta:export v");
        assertThat(shell.runLine(export("--finish")).err()).contains("the table has the key 'aitta:export'");

        restartVersions();
        assertThat(shell.runLine(export("--finish")).err()).contains("from an earlier table", "flush the database");
    }

    static boolean hasCopiedAll(RespClient redis) {
        return String.valueOf(redis.call("GET", "aitta:export")).contains("\"nextSlot\":16384");
    }

    private String export(String options) {
        return "export redis://exporter:secret@127.0.0.1:" + server.address().getPort() + " " + options;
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

    private void assertEqual() {
        assertThat(ExactContent.of(valkey)).isNotEmpty().containsExactlyInAnyOrderEntriesOf(ExactContent.of(table));
    }

    private static String numbers(int count) {
        return IntStream.range(0, count).mapToObj(String::valueOf).collect(Collectors.joining(" "));
    }
}
