package io.aitta.tools.cli.keys;

import io.aitta.kv.CommandTemplate;
import java.util.List;
import java.util.Random;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Random commands for all types, with edge values. Their replies depend neither on the clock nor on the server's random numbers.
 *
 * <p>The templates are those of {@link CommandTemplate}, and further: {@code @} is the end of a key, {@code ?} a name or a value,
 * {@code %3 a%} is "a a a", {@code ''} is empty, {@code ~ff} is a byte, and {@code x*9} is nine letters.
 */
final class GeneratedWrites {
    private static final String KEY_END = "<||~00|~00~00~01|~ff{t}>";
    private static final String VALUE = "<#|#|m#|m##|''|~00|~00~ff#|-0|007|-9223372036854775808|x*7#>";
    private static final String SCORE = "<#|-#.#|0.1#|inf|-inf|-0|5e-324|1.7976931348623157e308|9007199254740993>";
    private static final String ANY_KEY = "<s|p|h|l|t|z|a|x|moved>@";

    /** Edge cases that every seed has. No random command deletes their keys. */
    private static final String EDGES = """
            mset ~00 '' ~ff~ff x*70000 x*8000 1
            set last-moment 1 pxat 9223372036854775807
            setbit sparse 2000000 1
            hset hash tag red '' '' %300 f### ?%
            hpexpireat hash 70368744177663 fields 2 tag ''
            rpush list %300 ?% pivot %300 ?%
            linsert list before pivot ''
            sadd set '' x*5000
            zadd zset inf '' -inf ~00 %900 ## m####%
            arset array 18446744073709551614 ''
            xgroup create empty '' $ mkstream
            xadd last-id 18446744073709551615-18446744073709551615 '' ''
            xadd overflow 1-0 f v
            xsetid overflow 1-0 entriesadded 9223372036854775807
            xadd overflow 2-0 f v
            xadd ids 99999999999999-0 f v
            xcfgset ids idmp-duration 86400 idmp-maxsize 3
            """;

    private static final String COMMANDS = """
            <set s@ <?|x*####|x*3####> <|keepttl|pxat 900000000000#>|append s@ <?|x*####>|incr s@>
            <setrange s@ <#|#####> ?|setbit <s@|sparse> <##|######> <0|1>|bitop <or|xor> s@ s@ s@|bitcount <s@|sparse>>
            <pfadd p@ <?|%200 #####%>|pfmerge p@ p@|pfcount p@>
            hset h@ <? ?|? ? ? ?|tag <red|blue>|%150 m### ?%|? x*####>
            <hdel h@ ? ?|hincrby h@ ? #|hlen h@|hpersist h@ fields 2 ? ?|hsetex h@ pxat 900000000000# fields 1 ? ?>
            hpexpireat h@ <1|900000000000#|900000000000#|70368744177663> fields 3 # m# tag
            <lpush|rpush> l@ <?|? ? ?|%200 ?%|x*####>
            <linsert <l@|list> <before|after> <?|pivot> ?|lrem <l@|list> <1|-2|0> ?|lset <l@|list> <#|2##> ?>
            <lpop l@ #|rpop l@ ##|ltrim l@ # -1#|lmove l@ l@ left right|lindex <l@|list> ###>
            <sadd t@ <?|# ## -###|%200 ###%>|srem t@ ? ?|s<union|inter|diff>store t@ t@ t@|scard t@>
            zadd <z@|zset> <SCORE ?|SCORE ? SCORE ?|%200 SCORE m###%>
            <zincrby z@ SCORE ?|zpopmin z@ #|zremrangebyrank z@ # ##|zunionstore z@ 2 z@ z@|geoadd z@ #.## 4#.# ?>
            <zrank <z@|zset> ?|zcount <z@|zset> SCORE inf|zrange zset 40# 41#>
            <arset a@ <#|1###|5000000000> <?|1.5 -0.0 1e3|%150 ?%>|arinsert a@ ?|arring a@ 1# ? ?>
            <ardel a@ # 1#|ardelrange a@ # 1##|arseek a@ <0|2#>|arcount a@>
            xadd x@ <||||maxlen #> 1-* <f ?|? ? ? ?|f x*####>
            xadd x@ 1-* f #
            xgroup <create x@ g<1|~00> <0|$> mkstream|create x@ g1 0 mkstream|setid x@ g1 1-# <|entriesread #>>
            xreadgroup group g<1|1|~00> <c1|c2|''> count <1|3> <|||noack> streams x@ )
            <xack x@ g1 1-#|xdel x@ 1-#|xclaim x@ g1 c3 0 1-# 1-# <|retrycount 1##|force> justid|xnack x@ g1 <silent|fail|fatal> ids 2 1-# 1-#>
            <xgroup <createconsumer|delconsumer> x@ g1 c<1|4>|xgroup destroy x@ g~00|xautoclaim x@ g1 c2 0 0 count 2|xpending x@ g1>
            <xadd ids idmp p<1|~00> i# * f v|xadd ids idmpauto p1 * f #|xadd overflow 2-* f v>
            <pexpireat KEY <900000000000#|9223372036854775807|281474976710656>|persist KEY>
            <del KEY|pexpireat KEY 1|rename KEY moved@|copy KEY moved@ replace>
            """;

    private static final String JSON_EDGES = """
            json.set json $ {"tag":"red","":[null,-0.0,1e308,18446744073709551615,"\\u0000",{}]}
            """;

    private static final String JSON_COMMANDS = """
            json.set j@ $ <{"tag":"<red|blue>","n":#,"a":[]}|{"n":0.#,"a":["x*3####"]}|null|"">
            <json.numincrby j@ $.n 1.#|json.arrappend j@ $.a <#|{}|"x*####">|json.del j@ $.<tag|a[0]>|pexpireat j@ 900000000000#>
            """;

    private static final Pattern REPEATED = Pattern.compile("%(\\d+)( [^%]*)%");
    private static final Pattern ESCAPE = Pattern.compile("''|~(\\p{XDigit}{2})|x\\*(\\d+)");

    private final Random random;
    private final boolean hasJson;

    GeneratedWrites(long seed, boolean hasJson) {
        this.random = new Random(seed);
        this.hasJson = hasJson;
    }

    /** The edge cases, followed by random commands. */
    List<String[]> first(int count) {
        var edges = (EDGES + (hasJson ? JSON_EDGES : "")).lines().map(this::expand);
        return Stream.concat(edges, next(count).stream()).toList();
    }

    List<String[]> next(int count) {
        var templates = (COMMANDS + (hasJson ? JSON_COMMANDS : "")).lines().toList();
        return Stream.generate(() -> expand(templates.get(random.nextInt(templates.size()))))
                .limit(count)
                .toList();
    }

    private String[] expand(String template) {
        String plain = REPEATED.matcher(template)
                .replaceAll(found -> found.group(2).repeat(Integer.parseInt(found.group(1))))
                .replace("SCORE", SCORE)
                .replace("KEY", ANY_KEY)
                .replace("@", KEY_END)
                .replace("?", VALUE);
        return Stream.of(CommandTemplate.expand(plain, random).split(" "))
                .map(word -> ESCAPE.matcher(word).replaceAll(GeneratedWrites::unescape))
                .toArray(String[]::new);
    }

    private static String unescape(MatchResult escape) {
        if (escape.group(1) != null) {
            return Character.toString(Integer.parseInt(escape.group(1), 16));
        }
        return escape.group(2) == null ? "" : "x".repeat(Integer.parseInt(escape.group(2)));
    }
}
