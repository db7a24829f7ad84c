package io.aitta.redis.search.query;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.redis.search.fields.QueryBudget;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The steps, expressions and cursors of FT.AGGREGATE. */
class AggregateCommandTest {
    private static final SearchFixture SALES = sales();

    /** Twelve sales with the amounts 12 down to 1, of which the even ones are in Oslo. */
    private static SearchFixture sales() {
        var fixture = new SearchFixture("ON HASH SCHEMA city TAG SORTABLE amount NUMERIC items TAG");
        fixture.documentsPerSegment = 7;
        for (int i = 12; i > 0; i--) {
            fixture.write("HSET", "s" + i, "city", i % 2 == 0 ? "Oslo" : "Rome", "amount", i, "items", "a, b" + i % 3);
        }
        return fixture;
    }

    @ParameterizedTest
    @CsvSource(delimiterString = " -> ", quoteCharacter = '¦', textBlock = """
            1 + 2 * 3 ^ 2 ^ 0 - 7 % 4 -> 4
            @amount-1 < 0.5 && !(1 == "2" || NULL) -> 1
            5 / 0 -> inf
            0 / 0 -> nan
            1 / 3 -> 0.333333333333
            1e-7 * 1.5 -> 1.5e-07
            2 ^ 70 -> 1.18059162072e+21
            floor(log2(536870912)) -> 29
            upper(@city) -> ROME
            format("%s: %s%%", substr(@items, 3, -1), @amount) -> b: 1%
            split(@items) -> [a, b1]
            contains("banana", "ana") + startswith("it\\'s", 'it') + strlen("é") -> 5
            case(exists(@items), to_number("2.50"), 1 / "x") -> 2.5
            timefmt(1700000000) -> 2023-11-14T22:13:20Z
            timefmt(1700000000, "%a %e %b %y, %I %p, day %j") -> Tue 14 Nov 23, 10 PM, day 318
            parsetime("2023-11-14 22:13", "%F %R") -> 1699999980
            format("%s %s %s", month(1700000000), dayofweek(1700000000), monthofyear(1700000000)) -> 1698796800 2 10
            geodistance("13.361389,38.115556", 15.087269, 37.502669) -> 166274.26
            """)
    void anExpressionHasItsValue(String expression, String value) {
        var reply = (List<?>) SALES.aggregate("@amount:[1 1]", "APPLY", expression, "AS", "x");
        var row = (List<?>) reply.get(1);
        assertThat(row.get(row.indexOf("x") + 1)).hasToString(value);
    }

    @ParameterizedTest
    @CsvSource(delimiterString = " -> ", quoteCharacter = '¦', textBlock = """
            GROUPBY 1 @city REDUCE SUM 1 @amount -> [2, [city, oslo, __generated_aliassumamount, 42], [city, rome, __generated_aliassumamount, 36]]
            LOAD 1 @city GROUPBY 1 @city REDUCE AVG 1 amount AS a FILTER @a>6 -> [1, [city, Oslo, a, 7]]
            GROUPBY 0 REDUCE MIN 1 @amount AS a REDUCE MAX 1 @amount AS b REDUCE STDDEV 1 @amount AS c -> [1, [a, 1, b, 12, c, 3.60555127546]]
            GROUPBY 0 REDUCE QUANTILE 2 @amount 0.25 AS q REDUCE COUNT_DISTINCT 1 @items AS d REDUCE TOLIST 1 @city AS l -> [1, [q, 3, d, 3, l, [oslo, rome]]]
            GROUPBY 0 REDUCE FIRST_VALUE 4 @__key BY @amount ASC AS k -> [1, [k, s1]]
            FILTER @amount==3 GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @amount 5 AS s -> [1, [s, [3]]]
            APPLY split(@items) AS item GROUPBY 1 @item REDUCE COUNT 0 AS n SORTBY 2 @n DESC MAX 1 -> [4, [item, a, n, 12]]
            SORTBY 3 @city DESC @amount LIMIT 1 2 -> [12, [city, rome, amount, 3], [city, rome, amount, 5]]
            LOAD 3 @__key AS k LIMIT 1 2 -> [12, [k, s11], [k, s10]]
            LOAD * FILTER @amount<2 APPLY @amount*2 AS amount -> [1, [amount, 2, city, Rome, items, a, b1]]
            ADDSCORES LIMIT 0 1 -> [12, [__score, 1]]
            SCORER TFIDF GROUPBY 0 REDUCE COUNT 0 AS n -> [1, [n, 12]]
            LIMIT 0 0 -> [12]
            LOAD 1 @none APPLY @none AS x -> -Could not find the value for a parameter name, consider using EXISTS if applicable for none
            FILTER @none -> -Property `none` not loaded nor in pipeline
            GROUPBY 1 @city APPLY @amount AS x -> -Property `amount` not loaded nor in pipeline
            GROUPBY 1 @none -> -No such property `none`
            GROUPBY 0 REDUCE MEDIAN 1 @amount -> -No such reducer: MEDIAN
            APPLY @city+1 AS x -> -Error converting string 'rome' to number
            APPLY matched_terms() AS x -> -Unknown function name 'matched_terms'
            """)
    void stepsGiveTheirRows(String steps, String reply) {
        assertThat(SALES.aggregate("*", steps)).hasToString(reply);
    }

    @Test
    void sortByKeepsTenRowsUnlessALimitIsGiven() {
        assertThat((List<?>) SALES.aggregate("*", "SORTBY 1 @amount")).hasSize(1 + 10);
        assertThat((List<?>) SALES.aggregate("*", "LOAD 1 @amount")).hasSize(1 + 12);
    }

    @Test
    void aCursorReturnsPagesOfTheRequestedSizes() {
        var fixture = sales();
        var first =
                (List<?>) fixture.aggregate("@amount:[1 5]", "LOAD 1 @amount SORTBY 2 @amount DESC WITHCURSOR COUNT 2");
        assertThat(first.get(0)).hasToString("[5, [amount, 5], [amount, 4]]");

        Object id = first.get(1);
        assertThat(fixture.cursor("READ", "index", id, "COUNT", 1)).hasToString("[[5, [amount, 3]], " + id + "]");
        assertThat(fixture.cursor("READ", "index", id, "COUNT", 9)).hasToString("[[5, [amount, 2], [amount, 1]], 0]");
        assertThat(fixture.cursor("READ", "index", id)).isEqualTo("-Cursor not found, id: " + id);
    }

    @Test
    void aCursorEndsWhenItIsIdleOrDeletedAndIsUnknownToOtherTables() {
        var fixture = sales();
        Object idle = ((List<?>) fixture.aggregate("*", "WITHCURSOR COUNT 1 MAXIDLE 1000")).get(1);
        Object kept = ((List<?>) fixture.aggregate("*", "WITHCURSOR COUNT 1")).get(1);
        fixture.nanos += TimeUnit.SECONDS.toNanos(2);
        assertThat(fixture.cursor("READ", "index", idle)).isEqualTo("-Cursor not found, id: " + idle);
        fixture.table = "other";
        assertThat(fixture.cursor("READ", "index", kept)).isEqualTo("-Cursor not found, id: " + kept);
        fixture.table = "default";
        assertThat(fixture.cursor("DEL", "index", kept)).isEqualTo("OK");
        assertThat(fixture.cursor("DEL", "index", kept)).isEqualTo("-Cursor does not exist");
        assertThat(fixture.retainedViews).isOne();
        fixture.searches.removeIdleCursors();
        assertThat(fixture.retainedViews).isZero();
    }

    @Test
    void aCursorThatFailsIsClosedSoThatNoRetrySkipsRows() {
        var fixture = sales();
        Object id = ((List<?>) fixture.aggregate("*", "WITHCURSOR COUNT 1")).get(1);
        fixture.budgets = () -> new QueryBudget(() -> 0, 0, bytes -> {}, 1 << 20, 1 << 20);
        assertThat(fixture.cursor("READ", "index", id)).isEqualTo("-Timeout limit was reached");
        assertThat(fixture.cursor("READ", "index", id)).isEqualTo("-Cursor not found, id: " + id);
        assertThat(fixture.retainedViews).isZero();
    }

    @Test
    void cursorsShareALimitOnTheirMemory() {
        var fixture = sales();
        fixture.searches = new Searches(Cursor.BASE_BYTES * 3 / 2, () -> fixture.nanos);
        assertThat(fixture.aggregate("*", "WITHCURSOR COUNT 1")).isInstanceOf(List.class);
        assertThat(fixture.aggregate("*", "WITHCURSOR COUNT 1")).asString().startsWith("-TRYAGAIN open cursors");
        assertThat(fixture.aggregate("*" + " ".repeat(10_000), "WITHCURSOR COUNT 1"))
                .asString()
                .contains("the cursor needs more than");
        assertThat(fixture.retainedViews).isOne();
        fixture.nanos += TimeUnit.MINUTES.toNanos(6);
        assertThat(fixture.aggregate("*", "WITHCURSOR COUNT 1")).isInstanceOf(List.class);
    }
}
