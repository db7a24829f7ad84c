package io.aitta.redis;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.kv.CommandTemplate;
import io.aitta.kv.MemoryRedis;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.port.SplitRedis;
import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Sends the commands that are newer than Redis 7.4 to a partition, to a table of eight partitions and to Redis 8 or Valkey, and compares the replies. See
 * {@link CommandTemplate} for the templates.
 */
@Tag("slow")
class Redis8DifferentialTest {
    private static final int SEEDS = Tier.amount(6, 12);
    private static final int COMMANDS = 400;

    /** Times are absolute, so that both sides agree about them. */
    private static final String EXPIRY = "<||pxat 900000000000#|exat 900000000#|pxat 1|%s>";

    private static final String HASHES =
            """
            hsetex h<1|2> <||fnx|fxx> %s fields <1 f<1|2|3> #|2 f<1|2|3> # f<3|4> #>
            hgetex h<1|2> %s fields 2 f<1|2|3> f<3|4>
            <hgetdel h<1|2> fields 2 f<1|2|3> f<3|4>|hset h1 f1 #|hincrbyfloat h1 f<1|2> 0.5>
            <hpexpiretime|hpexpiretime|hgetex> h<1|2> fields 4 f1 f2 f3 f4
            <hlen|exists> h<1|2>
            msetex <1 k<1|2> #|2 k<1|2> # k<2|3> #> <||nx|xx> %s
            <mget k1 k2 k3|pexpiretime k<1|2|3>|del k<1|2|3>>
            """.formatted(EXPIRY.formatted("keepttl"), EXPIRY.formatted("persist"), EXPIRY.formatted("keepttl"));

    private static final int COMMANDS_OF_NODE = Integer.getInteger("aitta.redis.node-commands", 100);

    @RegisterExtension
    static final AittaExtension node = AittaExtension.inProcess().shared();

    @TempDir
    private Path directory;

    @Test
    void hashAndMultiKeyStringCommandsMatchRedis8() throws IOException {
        compare(Current.REDIS_8, "", HASHES + "hpexpireat h1 900000000000# fields 2 f1 f2 <nx|xx|gt|lt>");
    }

    @Test
    void valkeyExtensionsMatchValkey() throws IOException {
        compare(Current.VALKEY, "", HASHES + """
                hsetex h<1|2> <nx|xx> <|fnx|fxx> fields 1 f<1|2> #
                hpexpireat h1 900000000000# xx <gt|lt> fields 2 f1 f2
                """);
        compare(Current.VALKEY, "", """
                geoadd g <-|>#.## 4#.## m##
                geosearch g bypolygon <3|4 -#.1 4#.5> #.5 4#.1 -#.3 3#.7 #.2 5#.9 <|asc|desc|count 2|count 2 any> <|withdist>
                <geosearchstore out g bypolygon 3 #.5 4#.1 -#.3 3#.7 #.2 5#.9|zrange out 0 -1 withscores>
                """);
    }

    @Test
    void stringAndSortedSetCommandsMatchRedis8() throws IOException {
        compare(Current.REDIS_8, "", """
                set k<1|2> <1|2|5> <|ifeq 1|ifne 1|ifne 2|ifdeq dedb980100c87e72|ifdne DEDB980100C87E72> <|get>
                delex <k1|k2|z1> <|ifeq 1|ifne 1|ifdeq dedb980100c87e72|ifdne dedb980100c87e72|ifdne 0|if 1>
                set k<1|2> 5 <ifdeq|ifdne> 00
                increx <k1|n> <|byint <-|>#> <|lbound <-|>#> <|ubound #> <|saturate> <||persist|pxat 900000000000# <|enx>>
                increx f byfloat <-|>#.<5|25> <|lbound -#.5|lbound -inf> <|ubound #|ubound inf> <|saturate>
                <digest|get|pexpiretime> <k1|k2|n|f|out>
                set b<1|2|3> <#|x#|~#Z#>
                bitop <and|or|xor|diff|diff1|andor|one> out b<1|2|3|4> <|b<1|2|3|4>|b1 b<2|3|4>|b3 b2 b<1|2>>
                zadd z<1|2> # m#
                <zunion|zinter> 2 z1 z2 <|weights # -1#> aggregate count withscores
                """);
    }

    @Test
    void arrayCommandsMatchRedis8() throws IOException {
        compare(Current.REDIS_8, "", """
                <arset a <|1|2># <v#|#|#.5 -#|Ab# #e2 ##>|armset a # v# 1# -#.25>
                <arinsert a <v#|# #>|arseek a <0|#|2#>|arring a <#|1#> <#|v# # v#>>
                <ardel a # 1#|ardelrange a <|1># <|1|2>#|ardelrange a # # 2# 3#>
                <arcount|arlen|arnext|type|exists> a
                <arget a #|armget a # 1#|argetrange a <|1># <|2>#|arlastitems a # <|rev>>
                arscan a <|3># <|3># <|limit #>
                arop a <|3># <|3># <sum|min|max|and|or|xor|used|match #>
                argrep a <-|+|#> <-|+|2#> <exact #|match <b|B|.|*>|glob <a|v>?*> <|match #> <|and|or> <|nocase> <|withvalues> <|limit 2>
                <copy a b replace|rename b a|arscan b 0 99|arnext b>
                """);
    }

    @Test
    void deletingAndReleasingStreamEntriesMatchesRedis8() throws IOException {
        compare(Current.REDIS_8, "xgroup create s g1 0 mkstream;xgroup create s g2 0", """
                xadd s <|||<keepref|delref|acked> maxlen #> <1|2|3|4>-* f v
                xadd s <1|2|3|4>-* f v
                xreadgroup group g<1|2> c<1|2> count <1|3> <|claim 9000000> streams s )
                xdelex s <|keepref|delref|acked> ids 2 <1|2|3|4>-# 4-1#
                xackdel s g<1|2|3> <|keepref|delref|acked> ids 2 <1|2|3|4>-# 4-1#
                xnack s g<1|2> <silent|fail|fatal> ids 2 <1|2|3|4>-# 4-1# <||retrycount #>
                xtrim s <maxlen #|minid 4-#> <keepref|delref|acked>
                <xack s g<1|2> 4-# 4-1# 4-2#|xautoclaim s g<1|2> c1 9000000 0 count 1|xgroup delconsumer s g1 c2>
                <xrange s - +|xpending s g<1|2>|xpending s g<1|2> <|idle 9000000> - + 100>
                """);
    }

    /** The first id is in the future, so the later ones do not depend on the clock. */
    @Test
    void idempotentStreamEntriesMatchRedis8() throws IOException {
        compare(Current.REDIS_8, "xadd s 99999999999999-0 f v;xcfgset s idmp-maxsize 3", """
                xadd s idmp p<1|2> i# <|maxlen 5> * f v
                xadd s idmpauto p<1|2> * <a 1 b <1|2>|b 1 a 1|a1 1|a 11>
                <xinfo stream s|xlen s|xlen s|xlen s|xcfgset s idmp-maxsize <3|3|4>>
                """);
    }

    @Test
    void errorsForInvalidArgumentsMatchRedis8() throws IOException {
        compare(Current.REDIS_8, "xgroup create s g 0 mkstream", """
                hsetex h <ex -1 fields 1 a 1|fields 0 a 1|fields 2 a 1|fields 1 a 1 b|fnx fxx fields 1 a 1|ex 1 keepttl fields 1 a 1>
                <hgetex h ex 1 persist fields 1 a|hgetex h keepttl fields 1 a|hgetdel h fields <0|2> a|hgetdel s fields 1 a>
                msetex <0 a 1|2 a 1|x a 1|1 a 1 nx xx|1 a 1 ex 0|1 a 1 get>
                increx n <enx|persist enx|ex 0|lbound 5 ubound 1|byfloat inf|byfloat x|byint x|ubound x|byint 1 byfloat 1|saturate saturate>
                <arget a -1|arget a 18446744073709551615|arset a 18446744073709551614 a b|armset a 1 a 2|ardelrange a 1 2 3|arget s 0>
                <argetrange a 0 1000000|arscan a 0 1 limit 0|arop a 0 1 <foo|match|sum 1>|arring a 0 v|arinfo a|argrep a - + and nocase>
                xnack s <g x ids 1 1|no fail ids 1 1|g fail ids <0|2> 1|g fail ids 1 1 2|g fail ids 1 1 retrycount -1>
                xdelex s <ids <0|2> 1|acked delref ids 1 1|ids 1 x>
                xcfgset <s|no idmp-duration 1|s idmp-duration 0|s idmp-maxsize 10001|s idmp-maxsize 2 idmp-maxsize 2|s foo 2>
                <xadd s idmp p i 1-1 f v|xadd s idmp p i idmpauto p * f v|xidmprecord <s|no> p i 1-1|xread claim 1 streams s 0>
                """);
    }

    /** The hashes have other code for each range of lengths. */
    @Test
    void digestsAndAutomaticIdsMatchRedis8AtAnyValueLength() throws IOException {
        var random = new Random(1);
        var aitta = new MemoryRedis();
        try (var server = Current.REDIS_8.start(directory)) {
            var redis = server.client();
            IntStream.concat(IntStream.range(0, 300), IntStream.of(1015, 1016, 1023, 1024, 1025, 2048, 5000, 40_000))
                    .forEach(length -> {
                        var value = new StringBuilder();
                        random.ints(length, 0, 256).forEach(value::appendCodePoint);
                        redis.call("set", "k", value.toString());
                        aitta.call("set", "k", value.toString());
                        assertThat(aitta.call("digest k"))
                                .as("%d bytes", length)
                                .isEqualTo(redis.call("digest", "k"));

                        String[] add = {"xadd", "s", "idmpauto", "p", "*", "", value.toString(), "f", "v"};
                        redis.call("del", "s");
                        var id = redis.call(add);
                        aitta.call("restore", "s", "0", (String) redis.call("dump", "s"), "replace");
                        assertThat(aitta.call(add)).as("%d bytes", length).isEqualTo(id);
                    });
        }
    }

    private void compare(Current kind, String setUp, String grammar) throws IOException {
        var templates = grammar.lines().toList();
        try (var server = kind.start(directory)) {
            Seeds.each(SEEDS, seed -> {
                var aitta = new MemoryRedis();
                aitta.nowMillis = System.currentTimeMillis();
                server.client().call("flushall");
                compare(lines(setUp, templates, seed, COMMANDS), aitta::call, server.client());
                assertThat(aitta.state.values().keySet())
                        .containsAll(aitta.state.fields().keySet());
            });
            try (var split = SplitRedis.connect(node, SplitRedis.create(node))) {
                Seeds.each(1, seed -> {
                    server.client().call("flushall");
                    compare(
                            lines(setUp, templates, seed, COMMANDS_OF_NODE),
                            line -> split.call(line.split(" ")),
                            server.client());
                });
            }
        }
    }

    private static List<String> lines(String setUp, List<String> templates, long seed, int count) {
        var random = new Random(seed);
        var lines = new ArrayList<>(setUp.isEmpty() ? List.of() : List.of(setUp.split(";")));
        random.ints(count, 0, templates.size())
                .boxed()
                .toList()
                .forEach(at -> lines.add(CommandTemplate.expand(templates.get(at), random)));
        return lines;
    }

    private static void compare(List<String> lines, Function<String, Object> aitta, RespClient redis) {
        for (int i = 0; i < lines.size(); i++) {
            String line = lines.get(i);
            assertThat(normalized(line, aitta.apply(line)))
                    .as("the last of %s", lines.subList(Math.max(0, i - 12), i + 1))
                    .isEqualTo(normalized(line, redis.call(line.split(" "))));
        }
    }

    /** Leaves out idle times, and what Redis says about its radix tree. */
    private static String normalized(String line, Object reply) {
        String text = String.valueOf(reply);
        return switch (line.split(" ")[0]) {
            case "xpending" -> text.replaceAll("(-\\d+, c\\d), \\d+,", "$1, idle,");
            case "xreadgroup" -> text.replaceAll("], \\d{13},", "], idle,");
            case "xinfo" -> text.replaceAll("radix-tree-\\w+, \\d+", "");
            default -> text;
        };
    }
}
