package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.api.Eventually;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A table of eight partitions behaves as a single Redis. The keys a, b, c and d are in four different partitions. */
class SplitTableTest extends RedisNodeFixture {
    private static final String MOVE_UNDECLARED =
            "local n = redis.call('incr', KEYS[1]) redis.call('set', ARGV[1], n) return n";

    private RespClient connectToSplitTable() {
        table = SplitRedis.create(aitta);
        return connect();
    }

    @Test
    void commandsAndTransactionsUseKeysOfSeveralPartitions() {
        var redis = connectToSplitTable();
        send(redis, "MSET a 1 b 2 c 3", "MGET a b d c", "EXISTS a b d", "RENAME a d", "MSETNX a 0 b 0", "DEL a b c");
        expect(redis, "OK", "[1, 2, null, 3]", "2", "OK", "0", "2");
        send(redis, "MULTI", "INCR a", "INCR d", "MGET a d", "EXEC", "DBSIZE", "KEYS d*");
        expect(redis, "OK", "QUEUED", "QUEUED", "QUEUED", "[1, 2, [1, 2]]", "2", "[d]");
        send(redis, "RPUSH list a d", "SORT_RO list BY * DESC GET *", "MULTI", "FLUSHDB", "SET b 1", "EXEC", "KEYS *");
        expect(redis, "2", "[2, 1]", "OK", "QUEUED", "QUEUED", "[OK, OK]", "[b]");
    }

    @Test
    void theCoordinatorDoesNotLogTheRepliesOfReadOnlyScripts() throws IOException {
        var redis = connectToSplitTable();
        String script = "redis.call('MGET', 'a', 'b') return string.upper(ARGV[1])";
        assertThat(redis.call("EVAL_RO", script, "2", "a", "b", "read-declared"))
                .isEqualTo("READ-DECLARED");
        assertThat(redis.call("EVAL_RO", script, "1", "a", "read-undeclared")).isEqualTo("READ-UNDECLARED");
        var byGrpc = aitta.client()
                .table(table)
                .execute("EVAL_RO", script, "2", "a", "b", "read-by-grpc")
                .await();
        assertThat(byGrpc.getText().toStringUtf8()).isEqualTo("READ-BY-GRPC");

        // The node is shared, so other tests can make it replace a segment during the search.
        List<String> found = List.of();
        for (int attempt = 0; attempt < 5 && !found.contains("MAY-WRITE"); attempt++) {
            assertThat(found).isEmpty();
            assertThat(redis.call("EVAL", script, "2", "a", "b", "may-write")).isEqualTo("MAY-WRITE");
            found = findInJournal("READ-DECLARED", "READ-UNDECLARED", "READ-BY-GRPC", "MAY-WRITE");
        }
        assertThat(found).containsOnly("MAY-WRITE");
    }

    private static List<String> findInJournal(String... texts) throws IOException {
        var setting = URI.create(
                "http://127.0.0.1:" + aitta.httpAddress().getPort() + "/aitta/v1/config?prefix=aitta.node.data-dir");
        String dataDir;
        try (var json = setting.toURL().openStream()) {
            dataDir = new ObjectMapper().readTree(json).at("/settings/0/value").asText();
        }
        var found = new ArrayList<String>();
        try (var files = Files.list(Path.of(dataDir, "journal", "segments"))) {
            for (var file : files.toList()) {
                try {
                    Stream.of(texts)
                            .filter(Files.readString(file, StandardCharsets.ISO_8859_1)::contains)
                            .forEach(found::add);
                } catch (NoSuchFileException reclaimed) {
                    // The segment had only the entries of earlier tests.
                }
            }
        }
        return found;
    }

    /** The pattern that docs/reference/redis-commands.md gives instead of RENAME. */
    @Test
    void aPointerKeyReplacesACollectionAtomically() {
        var redis = connectToSplitTable();
        String top = "EVAL_RO \"return redis.call('ZRANGE', redis.call('GET', KEYS[1]), 0, 9, 'REV')\" 1 {board}";
        send(redis, "ZADD {board}:41 1 old", "SET {board} {board}:41 GET", "ZADD {board}:42 310 ann 270 bob", top);
        expect(redis, "1", "null", "2", "[old]");
        send(redis, "SET {board} {board}:42 GET", top, "DEL {board}:41", top);
        expect(redis, "{board}:41", "[ann, bob]", "1", "[ann, bob]");
    }

    @Test
    void keysMayBeLongUrls() {
        var redis = connectToSplitTable();
        String a = "{a}" + "x".repeat(8_189);
        String b = "{b}" + "x".repeat(8_189);
        send(
                redis,
                "GET " + a,
                "ZADD " + a + " 1 " + "m".repeat(2_000),
                "EXPIRE " + a + " 9999",
                "RENAME " + a + " " + b);
        expect(redis, "null", "1", "1", "OK");
        send(redis, "ZCARD " + b, "KEYS *x", "RANDOMKEY", "DEL " + a + " " + b, "GET x" + a);
        expect(
                redis,
                "1",
                "[" + b + "]",
                b,
                "1",
                "-ERR key exceeds maximum allowed size (8,192 bytes); the limit is aitta.limits.key-bytes");
    }

    /** The values are more than a transaction may read. */
    @Test
    @Tag("slow")
    void commandsOnAllKeysWorkInATableThatIsTooLargeToLock() {
        var redis = connectToSplitTable();
        int keys = Integer.getInteger("aitta.split.keys", 10_000);
        String fill = "for n = ARGV[1], ARGV[1] + 999 do redis.call('set', KEYS[1] .. n, string.rep('v', ARGV[2])) end";
        for (int first = 0; first < keys; first += 1_000) {
            assertThat(redis.call("EVAL", fill, "1", "{" + first + "}", "" + first, "" + (80 << 20) / keys))
                    .isNull();
        }
        assertThat(redis.call("DBSIZE")).isEqualTo((long) keys);
        assertThat((List<?>) redis.call("KEYS", "*")).hasSize(keys);
        assertThat(redis.call("INFO", "keyspace")).asString().containsPattern("keys=[1-9]");
        assertThat(redis.call("RANDOMKEY")).asString().startsWith("{");
        assertThat((List<?>) ((List<?>) redis.call("SCAN", "0", "COUNT", "100")).get(1))
                .hasSize(100);
        expect(send(redis, "FLUSHDB", "DBSIZE"), "OK", "0");
    }

    /** Every turn locks a key of each of these partitions, and a scan or a count cannot begin while one is locked. */
    @Test
    @Tag("slow")
    void commandsOnAllKeysAreServedBetweenTransactions() {
        var redis = connectToSplitTable();
        redis.call("MSET", "a", "1", "b", "1", "c", "1");
        var continues = new AtomicBoolean(true);
        var loads = Stream.generate(this::connect)
                .limit(4)
                .map(writer -> repeat(continues, round -> expect(send(writer, "MSET a 2 b 2 c 2"), "OK")))
                .toList();
        try {
            for (int round = 0; round < Integer.getInteger("aitta.split.rounds", 10); round++) {
                expect(send(redis, "DBSIZE", "KEYS a*", "SCAN 0 MATCH b*"), "3", "[a]", "[0, [b]]");
                assertThat(redis.call("RANDOMKEY")).isIn("a", "b", "c");
            }
        } finally {
            continues.set(false);
        }
        loads.forEach(CompletableFuture::join);
    }

    @Test
    void readsOfEveryKindKeepTheirPlacesInAPipeline() {
        var redis = connectToSplitTable();
        expect(send(redis, "MSET a 1 b 2", "SADD c x y", "SADD d y"), "OK", "2", "1");

        for (int round = 0; round < 5; round++) {
            send(redis, "GET a", "GET b", "SCARD c", "MGET b c a", "SINTER c d", "EXISTS a d e", "TTL b", "GET e");
            expect(redis, "1", "2", "2", "[2, null, 1]", "[y]", "2", "-1", "null");
        }
        expect(send(redis, "MULTI", "MGET a b", "SMEMBERS d", "EXEC"), "OK", "QUEUED", "QUEUED", "[[1, 2], [y]]");
        send(redis, "WATCH a", "INCR a", "MULTI", "MGET a b", "EXEC");
        expect(redis, "OK", "2", "OK", "QUEUED", "null");
    }

    @Test
    void aReadOfKeysThatAreWrittenConstantlyCompletesWithOneState() {
        var redis = connectToSplitTable();
        var writer = connect();
        var load = CompletableFuture.runAsync(
                () -> IntStream.range(0, 20).forEach(round -> writer.call("MSET", "a", "" + round, "b", "" + round)),
                task -> new Thread(task, "split-table-load").start());

        for (int round = 0; round < 200 && !load.isDone(); round++) {
            var values = (List<?>) redis.call("MGET", "a", "b");
            assertThat(values.get(0)).isEqualTo(values.get(1));
        }
        load.join();
    }

    @Test
    void aTransactionPublishesItsMessagesBeforeItsReply() {
        var redis = connectToSplitTable();
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", "split-news");
        send(redis, "MULTI", "MSET a 1 b 1", "PUBLISH split-news first", "EXEC", "PUBLISH split-news second");
        expect(subscriber, "[message, split-news, first]", "[message, split-news, second]");
    }

    @Test
    void aWatchedKeyOfAnotherPartitionAbortsATransaction() {
        var redis = connectToSplitTable();
        expect(send(redis, "WATCH a", "MULTI", "SET b 1", "EXEC", "WATCH a"), "OK", "OK", "QUEUED", "[OK]", "OK");
        expect(send(connect(), "SET a 1", "DEL a"), "OK", "1");
        expect(send(redis, "MULTI", "SET b 2", "EXEC", "GET b"), "OK", "QUEUED", "null", "1");
    }

    @Test
    void scriptsUseUndeclaredKeysAndKeepTheirPlaceInAPipeline() {
        var redis = connectToSplitTable();
        for (int round = 0; round < 2; round++) {
            // The first call leaves its partition. The node then remembers the script.
            redis.write("DEL a\r\n");
            expect(redis, "" + round);
            send(redis, "EVAL \"" + MOVE_UNDECLARED + "\" 1 a b", "INCRBY a 10", "GET b");
            expect(redis, "1", "11", "1");
        }
        assertThat(redis.call("EVAL", "return redis.call('del', unpack(redis.call('keys', '*')))", "0"))
                .hasToString("2");
    }

    @Test
    void inClusterModeACommandForSeveralPartitionsKeepsItsPlaceInAPipeline() {
        table = aitta.createTable(SplitRedis.PARTITIONS).name();
        var redis = connect();
        redis.call("CLUSTER", "SLOTS");
        send(redis, "SET a 1", "SET b 2", "MGET a b", "MSET a 3 b 4", "INCR b", "GET a", "DEL a b", "GET b");
        expect(redis, "OK", "OK", "[1, 2]", "OK", "5", "3", "2", "null");
    }

    @Test
    @Tag("slow")
    void aPlainClientSeesOneStateOfAShardedTable() {
        table = aitta.createTable(SplitRedis.PARTITIONS).name();
        var redis = connect();
        var writer = connect();
        redis.call("SET", "name1", "1");
        var continues = new AtomicBoolean(true);
        var renames =
                repeat(continues, round -> expect(send(writer, "RENAME name" + round + " name" + (round + 1)), "OK"));
        try {
            for (int round = 0; round < 50; round++) {
                assertThat(redis.call("DBSIZE")).isEqualTo(1L);
                assertThat(redis.call("KEYS", "*")).asList().hasSize(1);
            }
        } finally {
            continues.set(false);
        }
        renames.join();
    }

    @Test
    void aClientWithACacheGetsTheInvalidationOfItsOwnWriteBeforeTheReply() {
        var redis = connectToSplitTable();
        redis.call("HELLO", "3");
        assertThat(redis.call("CLIENT", "TRACKING", "ON")).isEqualTo("OK");
        for (int round = 0; round < 5; round++) {
            redis.call("GET", "b");
            assertThat(redis.call("MSET", "a", "1", "b", "" + round)).hasToString("[invalidate, [b]]");
            expect(redis, "OK");
        }
    }

    @Test
    void blockingCommandsWaitForKeysOfSeveralPartitions() {
        var redis = connectToSplitTable();
        var first = block(redis, 1, "BLPOP a b 0");
        var second = block(redis, 2, "BLMOVE b c LEFT LEFT 0");
        var sorted = block(redis, 3, "BZPOPMIN c1 d 0");
        expect(send(redis, "RPUSH b x y z", "ZADD d 1 m"), "3", "1");
        expect(sorted, "[d, m, 1]");
        assertThat(List.of(first.reply().toString(), second.reply().toString()))
                .isIn(List.of("[b, x]", "y"), List.of("[b, y]", "x"));
        expect(send(redis, "BLMPOP 0 2 a b LEFT", "BRPOP a b 0.01", "LLEN c"), "[b, [z]]", "null", "1");

        expect(send(redis, "XGROUP CREATE a g $ MKSTREAM", "XGROUP CREATE b g $ MKSTREAM"), "OK", "OK");
        var reader = block(redis, 1, "XREAD BLOCK 0 STREAMS a b $ $");
        var consumer = block(redis, 2, "XREADGROUP GROUP g c BLOCK 0 STREAMS a b > >");
        expect(send(redis, "XADD b 1-1 f v"), "1-1");
        expect(reader, "[[b, [[1-1, [f, v]]]]]");
        expect(consumer, "[[b, [[1-1, [f, v]]]]]");
    }

    /** Sends a blocking command on a new connection, and waits until the node has so many blocked clients. */
    private RespClient block(RespClient observer, int blocked, String command) {
        var connection = send(connect(), command);
        Eventually.holds(() ->
                assertThat(observer.call("INFO", "clients")).asString().contains("blocked_clients:" + blocked + "\r"));
        return connection;
    }

    /** A writer counts in a, b, c and d, in that order. So a reader must never see a key ahead of an earlier one. */
    @Test
    @Tag("slow")
    void pipelinesKeepTheirOrderWhileTheTableIsSplit() {
        table = "split-under-load";
        var admin = aitta.client().admin();
        admin.createTable(CreateTableRequest.newBuilder()
                .setName(table)
                .setSinglePartition(true)
                .build());
        var continues = new AtomicBoolean(true);
        try {
            var writer = connect();
            var reader = connect();
            writer.call("MSET", "a", "0", "b", "0", "c", "0", "d", "0");
            var popper = block(writer, 1, "BLPOP {a}1 {b}1 {c}1 0");
            var mover = block(writer, 2, "BLMOVE {b}2 {a}1 LEFT LEFT 0");
            var loads = List.of(
                    repeat(continues, round -> count(writer, round)), repeat(continues, round -> check(reader, round)));
            SplitRedis.split(aitta.client(), table);
            continues.set(false);
            loads.forEach(CompletableFuture::join);

            // The split has divided the keys of the blocked commands.
            writer.call("RPUSH", "{b}2", "job");
            expect(mover, "job");
            expect(popper, "[{a}1, job]");
            assertThat(writer.call("INFO")).asString().contains("cluster_enabled:0", "redis_mode:standalone");
            assertThat((List<?>) ((List<?>) writer.call("SCAN", "0", "COUNT", "100")).get(1))
                    .hasSize(4);
        } finally {
            continues.set(false);
            admin.dropTable(DropTableRequest.newBuilder().setName(table).build());
        }
    }

    /** Runs rounds until told to stop, and then a hundred more. */
    private static CompletableFuture<Void> repeat(AtomicBoolean continues, IntConsumer action) {
        return CompletableFuture.runAsync(
                () -> {
                    for (int round = 1, left = 100; left > 0; round++, left -= continues.get() ? 0 : 1) {
                        action.accept(round);
                    }
                },
                task -> new Thread(task, "split-table-load").start());
    }

    /** Long runs of writes go to the coordinator, and short ones to one partition after the other. */
    private static void count(RespClient writer, int round) {
        if (round % 2 == 0) {
            send(writer, "INCR a", "INCR b", "INCR c", "INCR d");
        } else {
            send(writer, "INCR a", "INCR b", "GET a", "EVAL \"" + MOVE_UNDECLARED + "\" 1 c d");
        }
        IntStream.range(0, 4).forEach(reply -> expect(writer, "" + round));
    }

    private static void check(RespClient reader, int round) {
        var seen = new ArrayList<Long>();
        if (round % 2 == 0) {
            ((List<?>) reader.call("MGET", "d", "c", "b", "a"))
                    .forEach(value -> seen.add(Long.valueOf((String) value)));
            assertThat(seen.get(3) - seen.get(0)).as("one state: %s", seen).isLessThanOrEqualTo(1);
        } else {
            send(reader, "GET d", "GET c", "GET b", "GET a");
            IntStream.range(0, 4).forEach(reply -> seen.add(Long.valueOf((String) reader.reply())));
        }
        assertThat(seen).isSorted();
    }
}
