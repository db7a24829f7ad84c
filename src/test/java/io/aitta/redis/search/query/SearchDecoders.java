package io.aitta.redis.search.query;

import io.aitta.decoders.Hostile;
import io.aitta.decoders.Meter;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.QueryBudget;
import java.util.ArrayList;
import java.util.List;

/** The decoders of search queries, their options and their expressions, for {@code DecodersTest}. */
public final class SearchDecoders {
    /** Single spaces separate the arguments, and _ is a space within one. */
    private static final String COMMANDS = """
            FT.SEARCH i (-(~red_|_%%gren%%)_"a_b"_w'r*d?'_*re*)=>{$weight:2} LIMIT 0 10 SLOP 1 RETURN 1 t DIALECT 2
            FT.SEARCH i @t|t:(red)_@g:{a|b*}_@n:[(1_5] SORTBY n INKEYS 1 k FILTER n 0 9 INFIELDS 1 t
            FT.SEARCH i *=>[KNN_2_@v_$q_EF\\RUNTIME_10] PARAMS 2 q AAAABBBB LIMIT 0 2 DIALECT 2
            FT.SEARCH i @v:[VECTOR\\RANGE_1_$q]_@p:[1_2_3_km] PARAMS 2 q AAAABBBB DIALECT 2
            FT.AGGREGATE i * LOAD 2 t n APPLY (1+2^@n)*abs(!@n) AS x FILTER @x>1&&1||0 SORTBY 2 @x ASC MAX 5
            FT.AGGREGATE i * LOAD 1 t APPLY format("%s%s",@t,substr(@t,0,5)) AS t APPLY split(@t,"e") AS s LIMIT 0 5
            FT.AGGREGATE i * LOAD 1 n APPLY timefmt(1,"%F") AS x GROUPBY 1 @g REDUCE RANDOM\\SAMPLE 2 @n 5 REDUCE TOLIST 1 @n
            """;

    private SearchDecoders() {}

    public static void queries(Hostile hostile, Meter meter) {
        var index = new SearchFixture(
                "SCHEMA t TEXT g TAG n NUMERIC p GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2");
        index.write("HSET", "k", "t", "red green", "g", "a", "n", 2, "p", "1,2", "v", "AAAABBBB");
        index.budgets = () -> new QueryBudget(() -> 0, Long.MAX_VALUE, bytes -> {}, Meter.BUDGET_BYTES, 144 << 20);
        for (String line : COMMANDS.lines().toList()) {
            var valid = List.of(line.split(" ")).stream()
                    .map(word -> word.replace('_', ' ').replace('\\', '_'))
                    .toList();
            index.run(new ArrayList<>(valid));
            for (int i = 0; i < 8; i++) {
                var words = new ArrayList<>(i < 5 ? hostile.command(valid) : valid);
                words.set(2, i < 5 ? words.get(2) : hostile.text(words.get(2)));
                var arguments =
                        new ArrayList<Object>(words.stream().map(Hostile::bytes).toList());
                long bytes =
                        words.stream().mapToLong(word -> word.length() + 208).sum();
                meter.check(Hostile.shown(words), bytes, RedisException.class, () -> index.run(arguments));
            }
        }
    }
}
