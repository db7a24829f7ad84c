package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Patterns that are correct on Redis, and got wrong results without an error in 0.1.0: docs/reference/redis-differences.md. */
class SilentDifferencesTest extends RedisNodeFixture {
    /** The deleted keys still count in the store's estimate. */
    @Test
    void dbsizeIsExactInALargePartition() {
        for (int tag = 0; tag < 8; tag++) {
            fill("{" + tag + "}", 2_000);
        }
        eval("for i = 1, 1999 do redis.call('del', KEYS[1] .. i) end", "{0}");
        assertThat(client.call("DBSIZE")).isEqualTo(14_001L);

        // Concurrent callers share scans, but each counts its own write.
        var callers = Stream.generate(this::connect).limit(10).toList();
        for (int i = 0; i < callers.size(); i++) {
            expect(send(client, "SET more" + i + " v"), "OK");
            send(callers.get(i), "DBSIZE");
        }
        for (int i = 0; i < callers.size(); i++) {
            assertThat((Long) callers.get(i).reply()).isBetween(14_002L + i, 14_011L);
        }
    }

    /** The key moves between the first and the last page of the scan. */
    @Test
    void theKeysCommandShowsOneStateHoweverManyPagesItReads() {
        fill("{t}m", 9_000);
        client.call("SET", "{t}a", "moves");
        var mover = connect();
        var isDone = new CompletableFuture<Void>();
        var moving = CompletableFuture.runAsync(
                () -> {
                    while (!isDone.isDone()) {
                        assertThat(mover.call("RENAME", "{t}a", "{t}z")).isEqualTo("OK");
                        assertThat(mover.call("RENAME", "{t}z", "{t}a")).isEqualTo("OK");
                    }
                },
                task -> new Thread(task).start());
        try {
            for (int i = 0; i < 25; i++) {
                assertThat((List<?>) client.call("KEYS", "{t}[az]")).hasSize(1);
            }
        } finally {
            isDone.complete(null);
            moving.join();
        }
    }

    /** All keys are in one bucket. A sample of 60 misses one half of them with a probability of 2^-59. */
    @Test
    void randomkeyChoosesAmongAllKeys() {
        assertThat(client.call("RANDOMKEY")).isNull();
        fill("{t}a", 400);
        fill("{t}z", 400);
        var halves = new HashSet<String>();
        for (int i = 0; i < 60; i++) {
            halves.add(((String) client.call("RANDOMKEY")).substring(0, 4));
        }
        assertThat(halves).containsOnly("{t}a", "{t}z");
    }

    @Test
    void aScriptScansAllSlots() {
        expect(send(client, "SET {t}a 1", "SET other 1"), "OK", "OK");
        assertThat(eval("return redis.call('keys', '{t}*')", "{t}")).isEqualTo(List.of("{t}a"));
        assertThat(eval("return redis.call('scan', 0, 'match', '{t}*')[2]", "{t}"))
                .isEqualTo(List.of("{t}a"));
        for (String scan : List.of("redis.call('keys', '*')", "redis.call('scan', 0)[2]")) {
            assertThat(eval("local keys = " + scan + " table.sort(keys) return keys", "{t}"))
                    .isEqualTo(List.of("other", "{t}a"));
        }
        assertThat(eval("return redis.call('keys', '{u}*')", "{t}")).isEqualTo(List.of());
        assertThat(client.call("EVAL", "return redis.call('keys', 'oth*')", "0"))
                .isEqualTo(List.of("other"));
    }

    @Test
    void aSmallSetOfIntegersIsInNumericOrder() {
        send(client, "SADD {t}s 10 9 -1 -20", "SADD {t}u 100 9 10", "SMEMBERS {t}s", "SSCAN {t}s 0");
        expect(client, "4", "3", "[-20, -1, 9, 10]", "[0, [-20, -1, 9, 10]]");
        send(client, "SUNION {t}s {t}u", "SINTER {t}s {t}u", "SDIFF {t}s {t}u", "SADD {t}u 09", "SMEMBERS {t}u");
        expect(client, "[-20, -1, 9, 10, 100]", "[9, 10]", "[-20, -1]", "1", "[09, 10, 100, 9]");
    }

    @Test
    void aSmallCollectionIsScannedInOnePage() {
        eval("for i = 1, 512 do redis.call('hset', '{t}h', i, i) redis.call('sadd', '{t}s', i) end", "{t}");
        assertThat(pageSizes("HSCAN", "{t}h")).containsExactly(2 * 512);
        assertThat(pageSizes("SSCAN", "{t}s")).containsExactly(512);

        expect(send(client, "HSET {t}h more 1", "SADD {t}s more"), "1", "1");
        assertThat(pageSizes("HSCAN", "{t}h")).containsExactly(400, 400, 226);
        assertThat(pageSizes("SSCAN", "{t}s")).containsExactly(200, 200, 113);
    }

    @Test
    void aScanOfAHashContinuesInScriptsInTransactionsAndOutsideThem() {
        eval("for i = 1, 600 do redis.call('hset', KEYS[1], i, i) end", "h");
        var names = new ArrayList<Object>();
        String cursor = "0";
        int pages = 0;
        do {
            Object reply;
            if (pages % 3 == 0) {
                send(client, "MULTI", "HSCAN h " + cursor + " COUNT 100 NOVALUES");
                expect(client, "OK", "QUEUED");
                reply = ((List<?>) client.call("EXEC")).get(0);
            } else if (pages % 3 == 1) {
                reply = eval("return redis.call('hscan', KEYS[1], " + cursor + ", 'count', 100, 'novalues')", "h");
            } else {
                reply = client.call("HSCAN", "h", cursor, "COUNT", "100", "NOVALUES");
            }
            cursor = (String) ((List<?>) reply).get(0);
            names.addAll((List<?>) ((List<?>) reply).get(1));
            pages++;
        } while (!cursor.equals("0"));

        assertThat(pages).isEqualTo(6);
        assertThat(names).hasSize(600).doesNotHaveDuplicates();
    }

    @Test
    void aTemporaryKeyHasAllItsNotifications() {
        eval("for i = 1, 200 do redis.call('zadd', KEYS[1], i, i) end", "{k}z");
        var events = subscribeToKey();
        eval("redis.call('zunionstore', 'k', 1, '{k}z') redis.call('expire', 'k', 9) redis.call('del', 'k')", "k");
        expectEvents(events, "zunionstore", "expire", "del");
    }

    @Test
    void anExpiryTimeInThePastDeletesAndKeepttlChangesNoExpiry() {
        var events = subscribeToKey();
        send(client, "SET k 1 EX 100", "SET k 2 KEEPTTL", "EXPIRE k 0", "SET k 3", "GETEX k PXAT 5", "INCR k");
        expect(client, "OK", "OK", "1", "OK", "3", "1");
        expectEvents(events, "set", "expire", "set", "del", "set", "del", "incrby");
    }

    /** The sweeper runs every 200 ms, so it cannot be first in all rounds. */
    @Test
    void aKeyThatIsOverwrittenRightAfterItHasExpiredGetsItsEvent() {
        var events = subscribeToKey();
        for (String write : List.of("SET k v", "MSET k v", "SET k v NX", "SET k v EX 100", "SETNX k v")) {
            expect(send(client, "SET k v PX 1"), "OK");
            Await.until("the key is missing", () -> client.call("EXISTS", "k").equals(0L));
            assertThat(send(client, write).reply()).isIn("OK", 1L);
            expect(send(client, "DEL k"), "1");
            expectEvents(events, "set", "expire", "expired", "set");
            expectEvents(events, write.contains("EX") ? new String[] {"expire", "del"} : new String[] {"del"});
        }
    }

    @Test
    void configSetAdvisesOnlySettingsThatExist() {
        assertThat(client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"))
                .asString()
                .contains("never evicts", "time to live");
        assertThat(client.call("CONFIG", "SET", "appendfsync", "no")).asString().endsWith("is always 'always'");
        assertThat(client.call("CONFIG", "SET", "hz", "1")).asString().endsWith("has no such setting");
        for (String name : List.of("maxclients", "proto-max-bulk-len")) {
            String setting = client.call("CONFIG", "SET", name, "1").toString().replaceAll(".* (aitta\\S+) .*", "$1");
            assertThat(ConfigFactory.parseResources("reference.conf").hasPath(setting))
                    .as(setting)
                    .isTrue();
        }
    }

    @Test
    void redisInsightFindsNoSentinelOnTheRedisPort() {
        assertThat(client.call("SENTINEL", "MASTERS")).isInstanceOf(List.class);
        client.call("CLIENT", "SETNAME", "redisinsight-common-658a47c1");
        assertThat(client.call("SENTINEL", "MASTERS")).asString().startsWith("-ERR unknown command");
    }

    @Test
    void optionsThatWouldBeIgnoredAreRejected() {
        for (String flags : List.of("En", "KEAm")) {
            assertThat(client.call("CONFIG", "SET", "notify-keyspace-events", flags))
                    .asString()
                    .startsWith("-ERR CONFIG SET failed")
                    .contains("not supported");
        }
        send(client, "COMMAND LIST FILTERBY PATTERN get*", "CLIENT KILL TYPE nobody");
        expect(
                client,
                "-ERR COMMAND LIST has no filters here; call it without arguments",
                "-ERR Unknown client type 'nobody'");
        expect(send(client, "CLIENT KILL ID 999999 SKIPME maybe"), "-ERR syntax error");
        assertThat(client.call("COMMAND", "INFO")).isEqualTo(client.call("COMMAND"));
    }

    private void fill(String prefix, int keys) {
        assertThat(eval("for i = 1, " + keys + " do redis.call('set', KEYS[1] .. i, 'v') end return 1", prefix))
                .isEqualTo(1L);
    }

    private Object eval(String script, String key) {
        return client.call("EVAL", script, "1", key);
    }

    /** The number of items in each page of a whole scan. */
    private List<Integer> pageSizes(String command, String key) {
        var sizes = new ArrayList<Integer>();
        String cursor = "0";
        do {
            var page = (List<?>) client.call(command, key, cursor, "COUNT", "200");
            cursor = (String) page.get(0);
            sizes.add(((List<?>) page.get(1)).size());
        } while (!cursor.equals("0"));
        return sizes;
    }

    private RespClient subscribeToKey() {
        assertThat(client.call("CONFIG", "SET", "notify-keyspace-events", "KA")).isEqualTo("OK");
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", "__keyspace@" + table + "__:k");
        return subscriber;
    }

    private static void expectEvents(RespClient subscriber, String... events) {
        for (String event : events) {
            assertThat(((List<?>) subscriber.reply()).get(2)).isEqualTo(event);
        }
    }
}
