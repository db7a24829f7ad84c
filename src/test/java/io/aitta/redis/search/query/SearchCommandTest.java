package io.aitta.redis.search.query;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import io.aitta.kv.space.WorkMemory;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.text.Stemmer;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The syntax, the options and the replies of FT.SEARCH. {@link SearchModelTest} covers combinations of operators. */
class SearchCommandTest {
    private static final SearchFixture SHOP = new SearchFixture(
                    "ON HASH SCHEMA title TEXT SORTABLE body TEXT INDEXEMPTY tag TAG INDEXEMPTY price NUMERIC SORTABLE"
                            + " place GEO hidden TAG SORTABLE NOINDEX v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
            .write("HSET", "a", "title", "Red shoes", "body", "for running", "tag", "x@y.z", "price", 10)
            .write("HSET", "b", "title", "blue hat", "body", "red\\-hot information", "tag", "Big Deal", "price", 2.5)
            .write("HSET", "c", "title", "red hat", "body", "", "tag", "", "place", "13.4,52.5");

    @ParameterizedTest
    @CsvSource(delimiterString = " -> ", quoteCharacter = '`', textBlock = """
            -red hat -> a b -> b
            @title:red running -> `` -> a
            blue (hat) | shoes -> b -> a b
            blue hat | shoes -> a b -> a b
            @title:red | running -> a c -> a c
            hat -information -> c -> c
            the red -> a c -> a c
            the -> `` -> ``
            red\\-hot -> b -> b
            "shoes running" -> a -> a
            "red red" -> `` -> ``
            run -> a -> a
            "run" -> `` -> ``
            @tag:{x\\@y\\.z} -> a -> a
            @tag:{"x@y.z"} -> a -> a
            @tag:{big  deal} -> b -> b
            @tag:{*deal} -> b -> b
            @price:[-inf (10] -> b -> b
            @price:[2.5e0, 1E1] -> a b -> a b
            @price:[10 2] -> `` -> ``
            @place:[13.41 52.5 1 km] -> c -> c
            @place:[13.41 52.5 600 m] -> `` -> ``
            """)
    void aQueryMatchesByTheRulesOfItsDialect(String query, String inDialect1, String inDialect2) {
        assertThat(sortedKeys(SHOP.search(query, "NOCONTENT"))).isEqualTo(inDialect1);
        assertThat(sortedKeys(SHOP.search(query, "NOCONTENT DIALECT 2"))).isEqualTo(inDialect2);
    }

    @ParameterizedTest
    @CsvSource(delimiterString = " -> ", quoteCharacter = '`', textBlock = """
            @tag:{$t} -> PARAMS 2 t x@y.z -> a
            @price:[$low $high] -> PARAMS 4 low (2.5 high inf -> a
            @price:[-$n ($n] -> PARAMS 2 n 10 -> b
            @tag:{$t} -> PARAMS 2 t x\\@y\\.z -> a
            @body:($w) -> PARAMS 2 w red\\-hot -> b
            "$w" -> PARAMS 2 w red\\-hot -> b
            "$w" -> PARAMS 2 w shoes -> a
            $w* -> PARAMS 2 w SHO -> a
            "sho"* -> VERBATIM -> a
            *"d-hot" -> VERBATIM -> b
            @tag:{*'@y'*} -> VERBATIM -> a
            @price:[10] -> VERBATIM -> a
            @price>=10 -> WITHCOUNT -> a
            @tag:{""} -> TIMEOUT 0 -> c
            @body:"" -> NOSTOPWORDS -> c
            run -> VERBATIM -> ``
            run -> LANGUAGE german -> a
            red -> INFIELDS 1 body -> ``
            red -> INKEYS 2 b c -> c
            * -> FILTER price (2.5 +inf -> a
            * -> GEOFILTER place 13.4 52.5 1 mi -> c
            running red -> SLOP 1 -> a
            running red -> SLOP 0 -> ``
            running red -> INORDER -> ``
            """)
    void optionsAndParametersChangeTheMatches(String query, String options, String keys) {
        assertThat(sortedKeys(SHOP.search(query, options + " NOCONTENT DIALECT 2")))
                .isEqualTo(keys);
    }

    private static String sortedKeys(Object reply) {
        assertThat(reply).isInstanceOf(List.class);
        return String.join(
                " ",
                ((List<?>) reply)
                        .stream().skip(1).map(Object::toString).sorted().toList());
    }

    @ParameterizedTest
    @CsvSource(delimiterString = " -> ", quoteCharacter = '¦', textBlock = """
            @tag:{a-b} -> VERBATIM -> Syntax error at offset 7 near a
            (red -> VERBATIM -> Syntax error at offset 1 near red
            @colour:red -> VERBATIM -> Unknown field at offset 0 near colour
            @price:{1} -> VERBATIM -> Expected a TAG field at offset 0 near price
            @hidden:{1} -> VERBATIM -> The field has the option NOINDEX
            $missing -> VERBATIM -> No such parameter `missing`
            @title:"" -> VERBATIM -> Use `INDEXEMPTY` in field creation
            ismissing(@tag) -> VERBATIM -> 'ismissing' requires field 'tag' to be defined with 'INDEXMISSING'
            red=>{$boost: 2} -> VERBATIM -> Invalid attribute boost
            *=>[KNN 1 @v $v] -> PARAMS 2 v abc -> Error parsing vector similarity query: query vector blob size (3)
            *=>[KNN 1 @v $v AS price] -> PARAMS 2 v 00000000 -> Property `price` already exists in schema
            * -> SORTBY colour -> Property `colour` not loaded nor in schema
            * -> LIMIT 0 many -> Bad arguments for LIMIT
            * -> FAST -> Unknown argument `FAST` at position 1 for <main>
            * -> HIGHLIGHT -> ERR HIGHLIGHT is not supported by Aitta
            * -> SUMMARIZE -> ERR SUMMARIZE is not supported by Aitta
            * -> SCORER HAMMING -> ERR SCORER HAMMING is not supported by Aitta
            red=>{$phonetic: true} -> VERBATIM -> ERR $phonetic is not supported by Aitta
            """)
    void whatIsWrongOrNotBuiltIsAnError(String query, String options, String error) {
        assertThat(SHOP.search(query, options + " DIALECT 2")).asString().startsWith("-" + error);
    }

    @Test
    void theReplyInResp2ListsThePartsOfEachHit() {
        assertThat(SHOP.search("*", "SORTBY price DESC WITHSORTKEYS RETURN 4 title AS t price"))
                .hasToString("[3, a, #10, [t, Red shoes, price, 10], b, #2.5, [t, blue hat, price, 2.5],"
                        + " c, null, [t, red hat]]");
        assertThat(SHOP.search("shoes", "SORTBY title WITHSORTKEYS"))
                .hasToString("[1, a, $red shoes, [title, Red shoes, body, for running, price, 10, tag, x@y.z]]");
        assertThat(SHOP.search("shoes", "RETURN 0")).hasToString("[1, a]");
    }

    @Test
    void theReplyInResp3IsAMap() {
        var fixture = new SearchFixture("ON HASH SCHEMA n NUMERIC").write("HSET", "a", "n", 1);
        fixture.isResp3 = true;
        assertThat(fixture.search("*", "WITHSCORES"))
                .hasToString("[attributes, [], format, STRING, results, [[id, a, score, 1, extra_attributes, [n, 1],"
                        + " values, []]], total_results, 1, warning, []]");
    }

    @Test
    void aJsonPathReturnsItsFirstValueBeforeDialect3AndThenAll() {
        var fixture = new SearchFixture(
                        "ON JSON SCHEMA $.tags[*] AS tags TAG $.n AS n NUMERIC $.lines[*] AS lines TEXT")
                .write("JSON.SET", "a", "$", "{\"tags\":[\"x\",\"y\"],\"n\":[9,1],\"lines\":[\"one two\",\"three\"]}")
                .write("JSON.SET", "b", "$", "{\"n\":5.0,\"big\":9007199254740993}");
        assertThat(fixture.search("@tags:{y}", "RETURN 2 tags $.tags"))
                .hasToString("[1, a, [tags, x, $.tags, [\"x\",\"y\"]]]");
        assertThat(fixture.search("@tags:{y}", "RETURN 1 tags DIALECT 3")).hasToString("[1, a, [tags, [\"x\",\"y\"]]]");
        assertThat(fixture.search("@n:[5 5]", "RETURN 2 n $.big"))
                .hasToString("[1, b, [n, 5, $.big, 9007199254740993]]");
        assertThat(fixture.search("@n:[5 5]", "DIALECT 3"))
                .hasToString("[1, b, [$, [{\"n\":5.0,\"big\":9007199254740993}]]]");
        assertThat(fixture.aggregate("@tags:{y}", "GROUPBY 1 @tags APPLY upper(@tags) AS u DIALECT 3"))
                .hasToString("[1, [tags, [\"x\",\"y\"], u, X]]");
        assertThat(fixture.keys("*", "SORTBY", "n")).containsExactly("b", "a");
        assertThat(fixture.keys("\"two three\"")).isEmpty();
        assertThat(fixture.keys("two three", "SLOP", 99)).containsExactly("a");
    }

    @Test
    void theScoreIsBm25OverAllTextFieldsWithTheirWeights() {
        var fixture = new SearchFixture("ON HASH SCORE 0.5 SCHEMA title TEXT WEIGHT 3 body TEXT")
                .write("HSET", "a", "title", "fox", "body", "cat dog")
                .write("HSET", "b", "body", "hen")
                .write("HSET", "c", "body", "hen owl cow");
        double rarity = Math.log(1 + (3 - 1 + 0.5) / (1 + 0.5));
        double expected = 0.5 * rarity * 3 * 2.2 / (3 + 1.2 * (0.25 + 0.75 * 5 / 3));
        var reply = (List<?>) fixture.search("fox", "NOCONTENT WITHSCORES");
        assertThat(Double.parseDouble((String) reply.get(2))).isCloseTo(expected, within(1e-12));
        assertThat(fixture.keys("hen")).containsExactly("b", "c");
        assertThat(fixture.keys("hen ~owl")).containsExactly("c", "b");
        assertThat(fixture.keys("fox | hen=>{$weight: 9}")).containsExactly("b", "c", "a");
        assertThat(fixture.search("fox", "NOCONTENT WITHSCORES SCORER DOCSCORE"))
                .hasToString("[1, a, 0.5]");
    }

    @ParameterizedTest
    @CsvSource({"L2, 0, 20", "IP, -1, -5", "COSINE, 0, 0.399999976158"})
    void distancesAreThoseOfRedisWith4096Dimensions(String metric, String toShort, String toLong) {
        var fixture = new SearchFixture(
                        "ON HASH SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 4096 DISTANCE_METRIC " + metric)
                .write("HSET", "a", "v", Arrays.copyOf(new float[] {1, 0}, 4096))
                .write("HSET", "b", "v", Arrays.copyOf(new float[] {3, 4}, 4096));
        float[] target = Arrays.copyOf(new float[] {metric.equals("L2") ? 1 : 2, 0}, 4096);
        var reply = (List<?>) fixture.search(
                "@v:[VECTOR_RANGE 99 $v]=>{$YIELD_DISTANCE_AS: d}", "RETURN 1 d DIALECT 2 PARAMS 2 v", (Object) target);
        assertThat(List.of(reply.get(2), reply.get(4))).containsExactly(List.of("d", toShort), List.of("d", toLong));
    }

    @Test
    void tagValuesAreDistinctAndLeaveOutExpiredKeys() {
        var fixture = new SearchFixture("ON HASH SCHEMA t TAG u TAG CASESENSITIVE none TAG");
        for (int i = 0; i < 7; i++) {
            fixture.write("HSET", "k" + i, "t", "All,T" + i / 2, "u", "Up");
        }
        fixture.write("PEXPIRE", "k0", 5).write("PEXPIRE", "k6", 5).redis.nowMillis += 10;
        assertThat(fixture.tagValues("t")).isEqualTo(List.of("all", "t0", "t1", "t2"));
        assertThat(fixture.tagValues("u")).isEqualTo(List.of("Up"));
        assertThat(fixture.tagValues("none")).isEqualTo(List.of());
    }

    @Test
    void tagValuesAreCompleteOrAnError() {
        assertThat(SHOP.tagValues("colour")).isEqualTo("-No such field");
        assertThat(SHOP.tagValues("title")).isEqualTo("-Not a tag field");
        assertThat(SHOP.tagValues("hidden")).asString().contains("NOINDEX");
        var fixture = new SearchFixture("ON HASH SCHEMA t TAG").write("HSET", "a", "t", "x".repeat(40_000));
        assertThat(fixture.tagValues("t")).asString().contains("FT.TAGVALS cannot list a tag of");

        fixture.write("HSET", "a", "t", "x".repeat(2_000));
        var memory = new WorkMemory(Long.MAX_VALUE).claim();
        fixture.budgets = () -> new QueryBudget(() -> 0, 1, memory::add, 1 << 20, 1_000);
        assertThat(fixture.tagValues("t")).asString().contains("exceeds maximum allowed size");
        fixture.budgets = () -> new QueryBudget(() -> 0, 1, memory::add, 1_000, 1 << 20);
        assertThat(fixture.tagValues("t")).asString().contains("the query needs more than");
        fixture.budgets = () -> new QueryBudget(() -> 0, 0, memory::add, 1 << 20, 1 << 20);
        assertThat(fixture.tagValues("t")).isEqualTo("-Timeout limit was reached");
    }

    @ParameterizedTest
    @CsvSource({"FLAT", "HNSW"})
    void vectorsOfDoublesAreRankedByDigitsThatFloatsLack(String algorithm) {
        var fixture = new SearchFixture(
                "ON JSON SCHEMA $.v AS v VECTOR " + algorithm + " 6 TYPE FLOAT64 DIM 1 DISTANCE_METRIC L2");
        for (int i = 0; i < 12; i++) {
            fixture.write("JSON.SET", "k" + i, "$", "{\"v\":[" + (i < 3 ? 1 + (3 - i) * 1e-10 : i) + "]}");
        }
        String zero = "\0".repeat(8);
        assertThat(fixture.search("*=>[KNN 1 @v $q AS d]", "RETURN 1 d DIALECT 2 PARAMS 2 q", zero))
                .hasToString("[1, k2, [d, 1.0000000002]]");
        assertThat(fixture.keys("@v:[VECTOR_RANGE 1.0000000005 $q]", "PARAMS", 2, "q", zero))
                .containsExactly("k1", "k2");
    }

    /** The documents have the lengths and frequencies for which redis-py's tests expect the first four scores. */
    @ParameterizedTest
    @CsvSource({
        "TFIDF, fox, 1",
        "TFIDF.DOCNORM, fox, 0.14285714285714285",
        "BM25, fox, 0.22471909420069797",
        "DISMAX, fox, 2",
        "DISMAX, fox|owl, 2",
        "TFIDF, owl, 1",
        "TFIDF, fox hen, 0.75"
    })
    void theOtherScorersGiveTheScoresOfRedis(String scorer, String query, double best) {
        var fixture = new SearchFixture("ON HASH SCHEMA t TEXT u TEXT")
                .write("HSET", "a", "t", "fox b c d hen e f")
                .write("HSET", "b", "t", "fox owl b c d e f g h i j k l", "u", "fox");
        var reply = (List<?>) fixture.search(query, "NOCONTENT WITHSCORES SCORER " + scorer);
        assertThat(Double.parseDouble((String) reply.get(2))).isEqualTo(best);
    }

    @Test
    void aPathNeedsNoDotAfterItsDollarSign() {
        var fixture = new SearchFixture("ON JSON SCHEMA $a AS a NUMERIC").write("JSON.SET", "k", "$", "{\"a\":4}");
        assertThat(fixture.search("@a:[4 4]", "RETURN 1 a")).hasToString("[1, k, [a, 4]]");
    }

    @Test
    void everyLanguageHasAStemmer() {
        assertThat(Schema.LANGUAGES)
                .allSatisfy(language ->
                        assertThat(new Stemmer(language).stem("words")).isNotEmpty());
        assertThat(new Stemmer("german").stem("häuser")).isEqualTo("haus");
        assertThat(new Stemmer("english").stem("häuser")).isEqualTo("häuser");
    }

    @Test
    void aTextThatIsTooLongForAListOfWordsHasTheSameStemsAndPositions() {
        var fixture = new SearchFixture("ON HASH SCHEMA t TEXT u TEXT")
                .write("HSET", "a", "t", "filler ".repeat(5_000) + "Running the dogs", "u", "bark");
        assertThat(fixture.keys("run")).containsExactly("a");
        assertThat(fixture.keys("\"running dogs bark\"")).containsExactly("a");
        assertThat(fixture.keys("\"filler dogs\"")).isEmpty();
    }
}
