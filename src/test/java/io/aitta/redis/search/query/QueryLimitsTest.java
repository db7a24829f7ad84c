package io.aitta.redis.search.query;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.redis.search.MemoryIndex;
import io.aitta.redis.search.fields.QueryBudget;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A query at a limit is an error, and never has a part of its result. */
class QueryLimitsTest {
    private static final int DOCUMENTS = 400;
    private static final SearchFixture INDEX = new SearchFixture(
            "ON HASH SCHEMA text TEXT tag TAG n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");

    static {
        INDEX.documentsPerSegment = 150;
        INDEX.searches = new Searches(Cursor.BASE_BYTES + (24 << 10), () -> 0);
        for (int i = 0; i < DOCUMENTS; i++) {
            INDEX.write("HSET", "k" + i, "text", "common word" + i, "tag", "t" + i, "n", i, "v", new float[] {i});
        }
    }

    @AfterEach
    void restoreTheBudget() {
        INDEX.budgets = MemoryIndex::ampleBudget;
    }

    private static void limit(Supplier<LongSupplier> clocks, long deadline, long heapBytes, int replyBytes) {
        INDEX.budgets = () -> new QueryBudget(clocks.get(), deadline, bytes -> {}, heapBytes, replyBytes);
    }

    private static String joined(int count, String separator, IntFunction<String> part) {
        return IntStream.range(0, count).mapToObj(part).collect(Collectors.joining(separator));
    }

    /** The clock advances whenever it is read, so the deadline passes at each point of the query in turn. */
    @Test
    void whereverTheDeadlinePassesTheReplyIsCompleteOrAnError() {
        List<Supplier<Object>> queries = List.of(
                () -> INDEX.search("common @n:[9 390]", "LIMIT 0 0"),
                () -> INDEX.search("\"common word399\" | word39*", "SORTBY n DESC"),
                () -> INDEX.search("@n:[9 390]=>[KNN 5 @v $v]", "DIALECT 2 PARAMS 2 v", (Object) new float[] {399}),
                () -> INDEX.aggregate("*", "GROUPBY 0 REDUCE SUM 1 @n"));
        for (var query : queries) {
            restoreTheBudget();
            var complete = query.get();
            assertThat(complete).isInstanceOf(List.class);
            long deadline = 0;
            for (Object reply = null; !complete.equals(reply); deadline++) {
                limit(QueryLimitsTest::tickingClock, deadline, 1 << 30, 1 << 20);
                reply = query.get();
                assertThat(reply).isIn(complete, "-Timeout limit was reached");
            }
            assertThat(deadline).isGreaterThan(2);
        }
    }

    private static LongSupplier tickingClock() {
        long[] now = {0};
        return () -> now[0]++;
    }

    @Test
    void aQueryPaysOnlyForTheRowsThatItKeeps() {
        limit(() -> () -> 0, 1, 64 << 10, 1 << 20);
        assertThat(INDEX.search("*", "SORTBY tag DESC NOCONTENT LIMIT 0 1")).hasToString("[400, k99]");
        assertThat(INDEX.aggregate("*", "APPLY upper(@text) AS u GROUPBY 0 REDUCE COUNT 0 AS n"))
                .hasToString("[1, [n, 400]]");
        assertThat(List.of(
                        INDEX.search("*", "LIMIT 0 400"),
                        INDEX.aggregate("*", "GROUPBY 0 REDUCE TOLIST 1 @tag REDUCE TOLIST 1 @text LIMIT 0 0"),
                        INDEX.aggregate("*", "APPLY @text AS x" + " APPLY format('%s%s',@x,@x) AS x".repeat(60))))
                .allSatisfy(reply -> assertThat(reply).asString().startsWith("-ERR the query needs more than"));
    }

    @Test
    void aReplyThatIsTooLargeIsAnErrorButACursorReturnsItsRows() {
        limit(() -> () -> 0, 1, 1 << 30, 2000);
        assertThat(INDEX.aggregate("*", "LOAD 1 @tag")).asString().startsWith("-ERR the reply exceeds");
        int rows = 0;
        var page = (List<?>) INDEX.aggregate("*", "LOAD 1 @tag WITHCURSOR");
        for (; !page.get(1).equals(0L); page = (List<?>) INDEX.cursor("READ", "index", page.get(1))) {
            rows += ((List<?>) page.get(0)).size() - 1;
        }
        assertThat(rows + ((List<?>) page.get(0)).size() - 1).isEqualTo(DOCUMENTS);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "LOAD *",
                "LOAD 1 @__key APPLY @n%3 AS m FILTER @m",
                "LOAD 1 @__key LIMIT 7 380",
                "ADDSCORES APPLY @n%7 AS m SORTBY 2 @m DESC MAX 1000",
                "SORTBY 1 @tag LIMIT 5 390 FILTER @n%5 APPLY @n%2 AS m SORTBY 1 @m MAX 1000",
                "GROUPBY 1 @tag REDUCE SUM 1 @n AS s FILTER @s>9 SORTBY 2 @s DESC MAX 1000",
                "APPLY @n%90 AS m GROUPBY 1 @m REDUCE TOLIST 1 @tag REDUCE FIRST_VALUE 4 @tag BY @n DESC"
            })
    void aCursorReturnsFarMoreRowsThanFitIntoMemory(String steps) {
        var reply = (List<?>) INDEX.aggregate("common", steps);
        var expected = reply.subList(1, reply.size());
        limit(() -> () -> 0, 1, 96 << 10, 1 << 20);
        var rows = new ArrayList<Object>();
        var page = (List<?>) INDEX.aggregate("common", steps + " WITHCURSOR COUNT 13");
        while (true) {
            ((List<?>) page.get(0)).stream().skip(1).forEach(rows::add);
            if (page.get(1).equals(0L)) {
                break;
            }
            page = (List<?>) INDEX.cursor("READ", "index", page.get(1));
        }
        assertThat(rows).containsExactlyInAnyOrderElementsOf(expected);
        if (steps.contains("BY")) {
            assertThat(rows).isEqualTo(expected);
        }
        assertThat(INDEX.retainedViews).isZero();
    }

    @Test
    void deepPagesAndTheTopOfManyGroupsNeedLittleMemory() {
        Supplier<List<Object>> replies = () -> List.of(
                INDEX.search("*", "SORTBY n DESC LIMIT 385 10"),
                INDEX.search("common", "WITHSCORES LIMIT 395 10"),
                INDEX.search("*", "LIMIT 500 10"),
                INDEX.aggregate("*", "GROUPBY 1 @n REDUCE COUNT 0 AS c SORTBY 2 @c DESC"));
        var expected = replies.get();
        limit(() -> () -> 0, 1, 64 << 10, 1 << 20);
        assertThat(replies.get()).isEqualTo(expected).hasOnlyElementsOfType(List.class);
    }

    @Test
    void aFilterPaysForItsIdsAndNotForTheirCharacters() {
        limit(() -> () -> 0, 1, 1 << 20, 1 << 20);
        assertThat(INDEX.keys("@tag:{t7|" + joined(1000, "|", i -> "u".repeat(32) + i) + "}"))
                .containsExactly("k7");
    }

    @Test
    void thePathsOfAQueryCountTowardItsMemory() {
        var json = new SearchFixture("ON JSON SCHEMA $.n AS n NUMERIC").write("JSON.SET", "k", "$", "{\"n\":1}");
        json.budgets = () -> new QueryBudget(() -> 0, 1, bytes -> {}, 1 << 20, 1 << 20);
        assertThat(json.search("*", "RETURN 100 " + joined(100, " ", i -> "$.n" + i + ".a".repeat(1000))))
                .asString()
                .startsWith("-ERR the query needs more than");
    }

    /** With String's own case conversion, each of these steps takes minutes. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void lettersWithSpecialCaseRulesTakeLinearTime() {
        var index = new SearchFixture("ON HASH SCHEMA text TEXT tag TAG SORTABLE");
        String word = "İΣß".repeat(80_000);
        index.write("HSET", "long", "text", word, "tag", word).write("HSET", "road", "text", "ΟΔΟΣΤΡΩΜΑ");
        assertThat(index.keys("ΟΔΟΣ*")).containsExactly("road");
        assertThat(index.keys("@tag:{$t}", "PARAMS", 2, "t", word)).containsExactly("long");
        assertThat(index.aggregate("-ΟΔΟΣ*", "APPLY strlen(upper(@tag)) AS n GROUPBY 1 @n"))
                .hasToString("[1, [n, 560000]]");
        // Options are read as Latin-1, in which the first byte of this character is a sharp s.
        assertThat(index.search("*", "", "\u07df".repeat(1_000_000))).asString().startsWith("-Unknown argument");
    }

    @Test
    void aPrefixOrAListOfTagsIsNeverCutShort() {
        assertThat(INDEX.search("word*", "NOCONTENT LIMIT 0 1")).hasToString("[400, k0]");
        assertThat(INDEX.search("common word*", "SLOP 0 NOCONTENT LIMIT 0 1")).hasToString("[400, k0]");
        assertThat(INDEX.search("@tag:{" + joined(20_000, "|", i -> "t" + i) + "}", "NOCONTENT LIMIT 0 1"))
                .hasToString("[400, k0]");
    }

    @Test
    void deepOrLongQueriesAreRejectedBeforeTheyExhaustTheStack() {
        assertThat(INDEX.search("-(common ".repeat(60) + ")".repeat(60), "SLOP 1 LIMIT 0 1 DIALECT 2"))
                .isInstanceOf(List.class);
        assertThat(INDEX.aggregate("@n:[0 0]", "APPLY 1" + "+1".repeat(1000) + " AS x"))
                .hasToString("[1, [x, 1001]]");
        assertThat(INDEX.search("(".repeat(100_000), "")).asString().contains("nested more than");
        assertThat(INDEX.search("a ".repeat(300_000), "")).asString().contains("words and operators");
        assertThat(INDEX.search(joined(17_000, " ", i -> "@tag:{t" + i + "}"), ""))
                .asString()
                .contains("clauses");
        assertThat(INDEX.aggregate("*", "FILTER", "!".repeat(100_000)))
                .asString()
                .contains("levels");
        assertThat(INDEX.aggregate("*", "FILTER", "1" + "^1".repeat(100_000)))
                .asString()
                .contains("operands");
        assertThat(INDEX.aggregate("*", "FILTER 1 ".repeat(300).strip()))
                .asString()
                .contains("steps");
    }
}
