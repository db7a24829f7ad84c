package io.aitta.redis.search.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.redis.port.RedisNodeFixture;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** The commands that define and describe indexes, on a real node. */
class IndexCommandsTest extends RedisNodeFixture {

    private Object call(String line) {
        return client.call(line.split(" "));
    }

    /** Waits for the build, and returns one value of FT.INFO. */
    private Object info(String index, String name) {
        long deadline = System.nanoTime() + 30_000_000_000L;
        while (true) {
            var info = (List<?>) call("FT.INFO " + index);
            if (info.get(info.indexOf("indexing") + 1).equals(0L)) {
                return info.get(info.indexOf(name) + 1);
            }
            assertThat(deadline - System.nanoTime())
                    .as("time left for %s", info)
                    .isPositive();
        }
    }

    private void awaitExpiry(String existsCommand) {
        Await.until(existsCommand + " replies 0", () -> call(existsCommand).equals(0L));
    }

    @Test
    void anIndexCoversEarlierAndLaterKeysOfItsTypeAndPrefix() {
        call("HSET doc:1 title one");
        call("SET doc:string x");
        call("HSET other:1 title one");
        assertThat(call("FT.CREATE i PREFIX 1 doc: SCHEMA title TEXT")).isEqualTo("OK");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
        call("RENAME other:1 doc:2");
        assertThat(info("i", "num_docs")).isEqualTo(2L);
        call("SET doc:1 replaced");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
    }

    @Test
    void anExpiredKeyIsNotCountedAndAPersistedOneIs() {
        call("FT.CREATE i SCHEMA n NUMERIC");
        call("HSET a n 1");
        call("HSET b n 2");
        assertThat(info("i", "num_docs")).isEqualTo(2L);
        call("PEXPIRE a 1");
        call("EXPIRE b 1000");
        awaitExpiry("EXISTS a");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
        call("PERSIST b");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
    }

    @Test
    void aKeyThatCannotBeIndexedIsReportedUntilItIsCorrected() {
        call("FT.CREATE i SCHEMA n NUMERIC");
        call("HSET a n many");
        assertThat(info("i", "Index Errors").toString())
                .isEqualTo("[indexing failures, 1, last indexing error, Invalid numeric value: 'many' (field `n`),"
                        + " last indexing error key, a]");
        assertThat(info("i", "invalid_keys")).isEqualTo(List.of("a"));
        assertThat(info("i", "num_docs")).isEqualTo(0L);
        call("HSET a n 1");
        assertThat(info("i", "invalid_keys")).isEqualTo(List.of());
        assertThat(info("i", "num_docs")).isEqualTo(1L);
    }

    @Test
    void vectorsOf4096DimensionsAreIndexedWithAndWithoutAGraph() {
        String options = " 6 TYPE FLOAT32 DIM 4096 DISTANCE_METRIC COSINE";
        call("FT.CREATE i SCHEMA v AS flat VECTOR FLAT" + options + " v AS graph VECTOR HNSW" + options);
        call("HSET a v " + "A".repeat(4 * 4096));
        call("HSET b v short");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
        assertThat(info("i", "invalid_keys")).isEqualTo(List.of("b"));
    }

    @Test
    void anAlteredIndexAppliesItsNewFieldToExistingKeys() {
        call("FT.CREATE i SCHEMA t TAG SORTABLE");
        call("HSET a t x n bad");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
        assertThat(call("FT.ALTER i SCHEMA ADD t TEXT")).isEqualTo("-Duplicate field in schema - t");
        assertThat(call("FT.ALTER i SCHEMA ADD n NUMERIC")).isEqualTo("OK");
        assertThat(info("i", "num_docs")).isEqualTo(0L);
        assertThat(info("i", "attributes").toString())
                .isEqualTo("[[identifier, t, attribute, t, type, TAG, SEPARATOR, ,, SORTABLE],"
                        + " [identifier, n, attribute, n, type, NUMERIC]]");
    }

    @Test
    void anAliasFollowsUpdatesAndEndsWithItsIndex() {
        call("FT.CREATE one SCHEMA t TAG");
        call("FT.CREATE two SCHEMA t TAG");
        assertThat(call("FT.ALIASADD now one")).isEqualTo("OK");
        assertThat(call("FT.ALIASADD now two")).isEqualTo("-Alias already exists");
        assertThat(info("now", "index_name")).isEqualTo("one");
        call("FT.ALIASUPDATE now two");
        assertThat(info("now", "index_name")).isEqualTo("two");
        assertThat(call("FT._DEFINITIONS").toString())
                .isEqualTo(
                        "[[FT.CREATE, one, SCHEMA, t, TAG], [FT.CREATE, two, SCHEMA, t, TAG], [FT.ALIASADD, now, two]]");
        call("FT.DROPINDEX now");
        assertThat(call("FT._LIST")).isEqualTo(List.of("one"));
        assertThat(call("FT.ALIASDEL now")).isEqualTo("-Alias does not exist");
    }

    @Test
    void theDefinitionsOfATableCannotFillTheHeap() {
        String definition = " STOPWORDS 1 " + "x".repeat(250_000) + " SCHEMA t TAG";
        for (int i = 0; i < 16; i++) {
            assertThat(call("FT.CREATE i" + i + definition)).isEqualTo("OK");
        }
        assertThat(call("FT.CREATE more" + definition)).asString().contains("would exceed 4 MiB");
        assertThat(call("FT.ALTER i0 SCHEMA ADD n NUMERIC")).isEqualTo("OK");
        call("FT.ALIASADD first i0");
        call("FT.DROPINDEX i0");
        assertThat(call("FT.CREATE more" + definition)).isEqualTo("OK");
        assertThat(call("FT.CREATE last" + definition)).asString().contains("would exceed 4 MiB");
        call("FLUSHDB");
        assertThat(call("FT.CREATE last" + definition)).isEqualTo("OK");
    }

    @Test
    void errorsHaveTheTextsThatLibrariesMatch() {
        for (int indexes = 0; indexes < 2; indexes++) {
            assertThat(call("FT.INFO none")).isEqualTo("-Unknown index name");
            assertThat(call("FT.SEARCH none *")).isEqualTo("-none: no such index");
            assertThat(call("FT.DROPINDEX none")).isEqualTo("-Unknown Index name");
            assertThat(call("FT.CREATE i SCHEMA t TAG")).isEqualTo(indexes == 0 ? "OK" : "-Index already exists");
        }
    }

    @Test
    void droppingWithDocumentsDeletesOnlyTheKeysThatWereIndexed() {
        call("FT.CREATE i PREFIX 2 d do SCHEMA n NUMERIC");
        call("HSET doc n 1");
        call("HSET doubt n invalid");
        call("SET dog 1");
        call("HSET cat n 1");
        assertThat(call("FT.DROPINDEX i DD")).isEqualTo("OK");
        assertThat(call("EXISTS doc")).isEqualTo(0L);
        assertThat(call("DBSIZE")).isEqualTo(3L);
    }

    @Test
    void droppingWithDocumentsTakesAsManyWritesAsItNeeds() {
        call("FT.CREATE i SCHEMA n NUMERIC");
        client.call("EVAL", "for i = 1, 900 do redis.call('HSET', ARGV[1] .. i, 'n', i) end", "0", "k".repeat(900));
        assertThat(call("FT._DROPSTEP i")).as("an interrupted drop").isInstanceOf(List.class);
        expect(send(client, "FT.DROPINDEX i DD", "HSET later n 1", "DBSIZE", "FT._LIST"), "OK", "1", "1", "[]");
    }

    @Test
    void aCursorShowsTheDocumentsOfItsFirstInstant() {
        call("FT.CREATE i SCHEMA n NUMERIC");
        var keys = List.of("a", "b", "c");
        keys.forEach(key -> call("HSET " + key + " n 1 state old"));
        var first = (List<?>) call("FT.AGGREGATE i * LOAD 1 @state withcursor COUNT 1");
        keys.forEach(key -> call("DEL " + key));
        call("HSET c n 1 state new");
        call("FT.ALTER i SCHEMA ADD state TAG");
        assertThat(info("i", "num_docs")).isEqualTo(1L);
        assertThat(call("FT.CURSOR READ i " + first.get(1) + " COUNT 9"))
                .hasToString("[[3, [state, old], [state, old]], 0]");
    }

    @Test
    void definitionsAreNotKeysButFlushingDeletesThem() {
        for (int round = 0; round < 20; round++) {
            assertThat(call("FT.CREATE i SCHEMA t TAG")).isEqualTo("OK");
            assertThat(call("KEYS *")).isEqualTo(List.of());
            call("HSET k" + round + " t x");
            assertThat(info("i", "num_docs")).isEqualTo(1L);
            call("FLUSHDB");
            assertThat(call("FT._LIST")).isEqualTo(List.of());
        }
    }

    @Test
    void aTransactionOrScriptWithAnFtCommandHasNoEffect() {
        expect(
                send(client, "MULTI", "SET k v", "FT._LIST", "EXEC"),
                "OK",
                "QUEUED",
                "-ERR Command not allowed inside a transaction",
                "-EXECABORT Transaction discarded because of previous errors.");
        String script = "redis.call('SET', 'k', 'v') redis.pcall('FT.CREATE', 'i', 'SCHEMA', 't', 'TAG')";
        assertThat(client.call("EVAL", script, "0").toString()).contains("can be part of no transaction or script");
        assertThat(call("EXISTS k")).isEqualTo(0L);
    }

    @Test
    void aTransactionOfSearchesReadsOneSnapshot() {
        call("FT.CREATE i SCHEMA n NUMERIC");
        call("HSET a n 1");
        expect(
                send(client, "MULTI", "FT.SEARCH i *", "FT.TAGVALS i x", "ft.aggregate i * LIMIT 0 0", "EXEC"),
                "OK",
                "QUEUED",
                "QUEUED",
                "QUEUED",
                "[[1, a, [n, 1]], -No such field, [1]]");
        call("MULTI");
        for (int i = 0; i < 50; i++) {
            call("FT.SEARCH i *");
        }
        var writes = CompletableFuture.runAsync(() -> {
            for (int i = 0; i < 20; i++) {
                aitta.client().table(table).execute("HINCRBY", "a", "n", "1").await();
            }
        });
        var replies = (List<?>) call("EXEC");
        writes.join();
        assertThat(replies).hasSize(50).allMatch(replies.get(0)::equals);
    }

    @Test
    void aTransactionWithASearchAndAnythingElseHasNoEffect() {
        for (String other : List.of("SET k v", "PING", "FT.SEARCH other *")) {
            expect(send(client, "MULTI", other, "FT.SEARCH i *"), "OK", "QUEUED", "QUEUED");
            assertThat(call("EXEC")).asString().contains("only searches of one index");
        }
        expect(send(client, "WATCH k", "MULTI", "FT.SEARCH i *"), "OK", "OK", "QUEUED");
        assertThat(call("EXEC")).asString().contains("no WATCH");
        assertThat(call("EXISTS k")).isEqualTo(0L);
    }

    @Test
    void theSealRejectsIndexesEvenAfterAFlush() {
        call("FT.CREATE i SCHEMA t TAG");
        assertThat(call("FT._SEAL")).isEqualTo(1L);
        assertThat(call("FT.CREATE j SCHEMA t TAG")).isEqualTo("OK");
        call("FLUSHDB");
        assertThat(call("FT._SEAL")).isEqualTo(0L);
        call("FLUSHDB");
        assertThat(call("FT.CREATE i SCHEMA t TAG").toString()).contains("need a table with one partition");
    }

    @Test
    void theSealOfASplitThatHasNotBegunInItsEpochEnds() {
        assertThat(call("FT._SEAL 1")).isEqualTo(0L);
        assertThat(call("FT.CREATE i SCHEMA t TAG")).isEqualTo("OK");
        call("FT.DROPINDEX i");

        call("FT._SEAL 1000000");
        call("FT._SEAL 1");
        assertThat(call("FT.CREATE i SCHEMA t TAG").toString()).contains("need a table with one partition");
    }

    @Test
    void moduleListNamesSearchAndJson() {
        assertThat(call("MODULE LIST").toString()).contains("name, search, ver, 21000", "name, ReJSON");
        assertThat(call("INFO modules").toString()).contains("module:name=search,ver=21000,", "module:name=ReJSON,");
    }

    @Test
    void aSearchSeesEveryEarlierWriteOfItsPipeline() {
        call("FT.CREATE i SCHEMA n NUMERIC");
        for (int i = 1; i <= 20; i++) {
            client.send("HSET", "k" + i, "n", "" + i);
            client.send("FT.SEARCH", "i", "@n:[0 +inf]", "LIMIT", "0", "0");
        }
        for (int i = 1; i <= 20; i++) {
            expect(client, "1", "[" + i + "]");
        }
    }

    @Test
    void anExpiredHashFieldNoLongerMatches() {
        call("FT.CREATE i SCHEMA t TAG u TAG");
        call("HSET k t x u y");
        assertThat(call("FT.SEARCH i @t:{x} NOCONTENT").toString()).isEqualTo("[1, k]");
        call("HPEXPIRE k 30 FIELDS 1 t");
        call("FT.SEARCH i *");
        awaitExpiry("HEXISTS k t");
        assertThat(call("FT.SEARCH i @t:{x}").toString()).isEqualTo("[0]");
        assertThat(call("FT.SEARCH i @u:{y}").toString()).isEqualTo("[1, k, [u, y]]");
    }

    @Test
    void aJsonIndexTakesArraysAndSkipsNulls() {
        call("FT.CREATE i ON JSON SCHEMA $.tags AS tags TAG $..n AS n NUMERIC $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2"
                + " DISTANCE_METRIC L2");
        call("JSON.SET a $ {\"tags\":[\"x\",true,null],\"n\":1,\"o\":{\"n\":[7,8]},\"v\":[1,2]}");
        call("JSON.SET b $ {\"tags\":null}");
        call("JSON.SET c $ {\"n\":\"1\"}");
        assertThat(client.call("FT.SEARCH", "i", "@tags:{true} @n:[8 8]", "NOCONTENT")
                        .toString())
                .isEqualTo("[1, a]");
        assertThat(info("i", "num_docs")).isEqualTo(2L);
        assertThat(info("i", "invalid_keys")).isEqualTo(List.of("c"));
        assertThat(client.call(
                                "FT.SEARCH",
                                "i",
                                "*=>[KNN 1 @v $q]",
                                "PARAMS",
                                "2",
                                "q",
                                "\0".repeat(8),
                                "NOCONTENT",
                                "DIALECT",
                                "2")
                        .toString())
                .isEqualTo("[1, a]");
    }

    @Test
    void tagValuesAreThoseOfTheCurrentDocuments() {
        call("FT.CREATE i SCHEMA t TAG");
        call("HSET a t Red,blue");
        call("HSET b t red,deleted");
        call("HSET c t replaced");
        assertThat(call("FT.TAGVALS i t")).isEqualTo(List.of("blue", "deleted", "red", "replaced"));
        call("DEL b");
        call("HSET c t green");
        assertThat(call("FT.TAGVALS i t")).isEqualTo(List.of("blue", "green", "red"));
        assertThat(call("FT.TAGVALS none t")).isEqualTo("-none: no such index");
    }

    @Test
    void aTableWithAnIndexIsNotSplitAndASplitTableTakesNoIndex() {
        var split =
                SplitTableRequest.newBuilder().setName(table).setPartitions(2).build();
        call("FT.CREATE i SCHEMA t TAG");
        assertThatThrownBy(() -> aitta.client().admin().splitTable(split)).hasMessageContaining("has search indexes");
        call("FT.DROPINDEX i");
        aitta.client().admin().splitTable(split);
        Await.until(
                "the table is split",
                () -> aitta.client().admin().listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                        .anyMatch(found -> found.getName().equals(table) && found.getPartitions() == 2));
        assertThat(call("FT.CREATE i SCHEMA t TAG").toString()).contains("need a table with one partition");
        assertThatThrownBy(() -> aitta.client()
                        .table(table)
                        .execute("FT.CREATE", "i", "SCHEMA", "t", "TAG")
                        .await())
                .hasMessageContaining("need a table with one partition");
        assertThat(call("FT._LIST")).isEqualTo(List.of());
    }
}
