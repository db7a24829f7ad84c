package io.aitta.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Iterables;
import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.common.SizeLimits;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.rows.Chunks;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.port.SplitRedis;
import io.aitta.redis.types.RankTreeTest;
import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * Sends the same random commands to a partition and to a real Redis, 7.0 or newer, and compares the replies. Then it does
 * the same with a node whose table has eight partitions, and the keys in different ones: in pipelines, transactions and scripts. In the templates, {@code <a|b>} is one of the choices, and {@link #word} explains those like {@code $k}.
 */
@Tag("slow")
class RedisDifferentialTest {
    private static final int SEEDS = Tier.amount(6, 12);
    private static final int COMMANDS = 600;
    private static final Pattern CHOICE = Pattern.compile("<([^<>]*)>");
    private static final Pattern VARIABLE = Pattern.compile("\\$([a-zA-Z])");
    private static final Set<String> UNORDERED = Set.of("smembers", "sinter", "sunion", "sdiff");

    private static final int SEEDS_OF_NODE = Tier.amount(1, 3);
    private static final int COMMANDS_OF_NODE = Integer.getInteger("aitta.redis.node-commands", 100);

    @RegisterExtension
    static final AittaExtension node = AittaExtension.inProcess().shared();

    private static RealRedis server;
    private static RespClient redis;

    private Random random;

    /** The typical number of elements. Large collections take other paths than small ones. */
    private int scale;

    private String memberPrefix;

    @BeforeAll
    static void startRedis(@TempDir Path directory) throws IOException {
        server = new RealRedis(directory);
        redis = server.client();
    }

    @AfterAll
    static void stopRedis() {
        if (server != null) {
            server.close();
        }
    }

    @Test
    void listCommandsMatchRedis() {
        compare("""
                <lpush|rpush|lpushx|rpushx> $k <$m|$M>
                <lpop|rpop> $k <||$c|$i>
                <llen $k|lindex $k $i|lset $k $i $m>
                lrange $k <$i $i|0 -1>
                ltrim $k <$i $i|$c -2|0 -3|1 -1>
                lrem $k <0|1|-1|2|-2> $m
                linsert $k <before|after> $m $m
                linsert $k <before|after> 1 $m
                lpos $k $m <|rank 2|rank -1|rank -2> <|count $c> <|maxlen $i>
                <lmove $k $k left right|lmove $k $k left left|rpoplpush $k $k>
                lmpop 2 $k $k <left|right> <|count $c>
                sort $k <|alpha|by nosort> <|desc> <|limit $c $i> <|||store $k>
                """);
    }

    @Test
    void setCommandsMatchRedis() {
        compare("""
                <sadd|sadd|srem> $k <$m|$M>
                <scard $k|smembers $k|sismember $k $m|smismember $k $m $m>
                smove $k $k $m
                <sinter|sunion|sdiff> $k $k <|$k>
                <sinterstore|sunionstore|sdiffstore> $k $k $k
                sintercard 2 $k $k <|limit $i>
                """);
    }

    @Test
    void sortedSetCommandsMatchRedis() {
        compare("""
                zadd $k $Z
                zadd $k <|nx|xx> <|gt|lt> <|ch> <|incr> $s $m <|$s $m>
                <zincrby $k $s $m|zrem $k $m $m>
                <zcard $k|zscore $k $m|zmscore $k $m $m|zrank $k $m|zrevrank $k $m>
                <zrange|zrevrange> $k <$i $i|0 -1> <|withscores>
                <zrangebyscore|zrevrangebyscore> $k <|(>$s <|(>$s <|withscores> <|limit $c $i>
                zrangestore $k $k <$i $i|$s $s byscore> <|rev>
                <zcount|zremrangebyscore> $k <|(>$s <|(>$s
                zremrangebyrank $k <$i $i|0 $c|0 -1>
                <zpopmin|zpopmax> $k <|$c>
                zmpop 2 $k $k <min|max> <|count $c>
                <zunion|zinter> 2 $k $k <|weights 2 1> <|aggregate min|aggregate max> withscores
                <zunionstore $k|zinterstore $k|zdiffstore $k|zdiff|zintercard> 2 $k $k
                """);
    }

    /** The sets are large enough for a {@code RankTree} of two levels. */
    @Test
    void ranksInLargeSortedSetsMatchRedis() {
        compare("""
                <zadd $k $Z|zadd $k $s $m $s $m|zincrby $k $s $m|zrem $k $m $m|zpopmin $k $c$c|zpopmax $k $c$c>
                <zrank|zrevrank> $k $m
                <zcount $k $s $s|zcount $k ($s +inf|zcard $k>
                <zrange|zrevrange> $k $n withscores
                <zrangebyscore|zrevrangebyscore> $k <|(>$s <|(>$s limit <$i|$c$c$c> $c
                <zremrangebyrank $k $n|zrangestore $k $k $i -1|zunionstore $k 2 $k $k|copy $k $k replace|zadd $k $Z>
                """, List.of(300, 5_000));
    }

    @Test
    void lexicographicalRanksInLargeSortedSetsMatchRedis() {
        compare("""
                <zadd $k $E|zadd $k 0 $m|zrem $k $m $m|zremrangebyrank $k $n>
                <zrank|zrevrank> $k $m
                zlexcount $k <-|[$m|($m> <+|[$m|($m>
                <zrangebylex|zrevrangebylex> $k <-|+|[$m|($m> <-|+|[$m|($m> limit <$i|$c$c$c> $c
                """, List.of(300, 5_000));
    }

    @Test
    void lexicographicalRangesMatchRedis() {
        compare("""
                zadd $k 0 $m 0 $m 0 $m 0 $m 0 $m 0 $m
                <zrangebylex|zrevrangebylex> $k <-|+|[$m|($m> <-|+|[$m|($m> <|limit $c $i>
                <zlexcount|zlexcount|zremrangebylex> $k <-|+|[$m|($m|$m> <-|+|[$m|($m>
                <zpopmin|zpopmax> $k
                """);
    }

    @Test
    void streamCommandsMatchRedis() {
        compare("""
                xadd $k <|||maxlen 9|minid 1-$c> <1-*|1-*|1-$c> f $m
                xadd $k 1-* f $m
                <xlen $k|xdel $k 1-$c 1-1$c|xtrim $k maxlen $c|xtrim $k minid 1-$c$c>
                <xrange|xrevrange> $k <-|+|(1-$c$c> <-|+|1-$c$c> <|count $c>
                xgroup <create $k g 0 mkstream|create $k g 0|setid $k g 1-$c|delconsumer $k g c$c|destroy $k g>
                xreadgroup group g c$c <|count $c> <|||noack> streams $k >
                <xack $k g 1-$c 1-1$c 1-2$c|xpending $k g>
                <xclaim $k g c$c 0 1-$c 1-1$c|xautoclaim $k g c$c 0 1-$c count 2> <|justid>
                """);
    }

    @Test
    void bitCommandsMatchRedis() {
        compare("""
                <setbit $k $i 1|setbit $k $i 0|getbit $k $i|get $k|set $k $m$m$m>
                bitcount $k <|$i $i|$i $i bit|$c -1>
                bitpos $k <0|1> <|$i|$i $i|$i $i bit>
                bitop <and|or|xor|not> $k $k <|$k>
                bitfield $k overflow <wrap|sat|fail> <set|incrby> <i1|u2|i5|u8|u63|i64> <$i|#$c> $i get <i7|u9> $c
                lcs $k $k <|len|idx|idx minmatchlen 2 withmatchlen>
                """);
    }

    /** Redis cannot be the reference here; see {@link #withOverflowAsOnX86}. */
    @Test
    void aScriptsNumberBeyondTheRangeOfIntegersKeepsItsSign() {
        try (var aitta = SplitRedis.connect(node, SplitRedis.create(node))) {
            assertThat(aitta.call("eval", "return {2^63, 1/0, -1e30, 0/0}", "0"))
                    .isEqualTo(List.of(Long.MAX_VALUE, Long.MAX_VALUE, Long.MIN_VALUE, 0L));
        }
    }

    /** Strings grow and shrink across the size above which they are chunked, and have gaps. */
    @Test
    void commandsOnLargeStringsMatchRedis() {
        compare("""
                <set $k $V|set $k $V keepttl|set $k $m|getset $k $V|append $k $V|del $k>
                <append $k $m|append $k $v|setrange $k $o $m|setrange $k $o $v|setrange $k $o $V>
                <get $k|strlen $k|getrange $k $o $o|getrange $k -1$o -1|getrange $k -9000 -1|mget $k $k|getex $k persist>
                <setbit $k $b 1|setbit $k $b 0|getbit $k $b>
                bitfield $k overflow <wrap|sat|fail> <set|incrby> <i5|u8|u63|i64> $b $i get <i64|u9> $b <|set u16 $b $c>
                <bitcount $k|bitcount $k $o $o|bitcount $k $b $b bit|bitpos $k $t|bitpos $k $t $o|bitpos $k $t $b $b bit>
                <rename $k $k|copy $k $k replace|bitop xor $k $k $k|bitop not $k $k|getdel $k|incr $k|hset $k f v|type $k>
                <pexpireat $k 9000000000000|pexpiretime $k|persist $k|exists $k|get $k>
                """);
    }

    @Test
    void hyperLogLogCommandsMatchRedis() {
        compare("""
                pfadd $k <|$v|$M|$M>
                pfadd $k $v $v $v $v $v $v $v $v
                pfcount $k <||$k|$k $k>
                pfmerge $k <|$k|$k $k>
                <getrange $k 0 7|type $k|pexpiretime $k|pexpireat $k 9000000000000>
                <del $k|del $k|set $k HYLL$v|lpush $k a|exists $k|exists $k|exists $k>
                """);
    }

    @Test
    void hyperLogLogsMoveInBothDirectionsAtAnySize() {
        random = new Random(1);
        redis.call("flushall");
        var aitta = new MemoryRedis();
        for (int added = 1; added < 20_000; added += 1 + added / 2) {
            String line = expand("pfadd own" + " $v".repeat(added));
            assertThat(aitta.call(line)).isEqualTo(redis.call(line.split(" ")));
            assertThat(aitta.call("getrange own 4 4")).isEqualTo(redis.call("getrange", "own", "4", "4"));
            aitta.call("set", "other", (String) redis.call("get", "own"));
            redis.call("set", "other", (String) aitta.call("get own"));
            assertThat(List.of(aitta.call("pfcount own"), aitta.call("pfcount other"), redis.call("pfcount", "other")))
                    .containsOnly(redis.call("pfcount", "own"));
        }
        assertThat(aitta.call("getrange own 16 -1")).isEqualTo(redis.call("getrange", "own", "16", "-1"));
    }

    @Test
    void geoCommandsMatchRedis() {
        compare("""
                geoadd $k <|||nx|xx> <|ch> $g $m $g $m $g $m $g $m $g $m $g $m
                <geopos $k $m $m|geohash $k $m $m|geodist $k $m $m|geodist $k $m $m mi|zrange $k 0 -1 withscores>
                geosearch $k <frommember $m|fromlonlat $g> <byradius $r|bybox $r $r> <km|mi|ft> <|asc|desc> <|count 1|count 3|count 2 any> <|withdist> <|withhash withcoord>
                <georadius $k $g|georadius_ro $k $g|georadiusbymember $k $m|georadiusbymember_ro $k $m> $r km <|withdist|desc count 3>
                <geosearchstore out $k fromlonlat $g byradius $r km|zrange out 0 -1 withscores|geoadd $k 181 0 a|georadius $k $g 1 m any|georadius $k $g $r km store out>
                """);
    }

    @Test
    void commandsOnKeysOfMixedTypesMatchRedis() {
        compare("""
                <rpush $k $M|sadd $k $M|zadd $k $Z|hset $k $m $m|set $k $m>
                <lrange $k 0 -1|smembers $k|zrange $k 0 -1|hlen $k|get $k|type $k>
                <rename $k $k|renamenx $k $k|copy $k $k|copy $k $k replace|del $k>
                <pexpireat $k 9000000000000|pexpiretime $k|pexpiretime $k|persist $k>
                <rpoplpush $k $k|smove $k $k $m|sunionstore $k $k|zunionstore $k 2 $k $k>
                """);
    }

    private void compare(String grammar) {
        compare(grammar, List.of(4, 30, 500), SEEDS);
        compareWithEightPartitions(grammar.lines().toList());
    }

    private void compareWithEightPartitions(List<String> templates) {
        try (var aitta = SplitRedis.connect(node, SplitRedis.create(node))) {
            Seeds.each(SEEDS_OF_NODE, seed -> {
                random = new Random(seed);
                scale = List.of(4, 30, 500).get((int) (seed % 3));
                assertThat(aitta.call("flushdb")).isEqualTo(redis.call("flushdb"));
                for (int sent = 0; sent < COMMANDS_OF_NODE; ) {
                    var lines = Stream.generate(() -> expand(templates.get(random.nextInt(templates.size()))))
                            .limit(random.nextInt(1, 8))
                            .toList();
                    var form = Form.values()[random.nextInt(Form.values().length)];
                    assertThat(pipeline(aitta, form, lines))
                            .as("eight partitions, seed %d, after %d commands: %s as %s", seed, sent, lines, form)
                            .isEqualTo(pipeline(redis, form, lines));
                    sent += lines.size();
                }
                assertThat(aitta.call("dbsize")).isEqualTo(redis.call("dbsize"));
            });
        }
    }

    private enum Form {
        COMMANDS,
        TRANSACTION,
        /** Each command is called by a script that declares no key. */
        SCRIPTS
    }

    /** Sends all commands before it reads a reply, and returns their normalized replies. */
    private static List<Object> pipeline(RespClient to, Form form, List<String> lines) {
        List<?> replies;
        if (form == Form.TRANSACTION) {
            to.send("multi");
            lines.forEach(line -> to.send(line.split(" ")));
            to.send("exec");
            var all = Stream.generate(to::reply).limit(lines.size() + 2).toList();
            assertThat(Iterables.getLast(all)).as("%s", all).isInstanceOf(List.class);
            replies = (List<?>) Iterables.getLast(all);
        } else {
            String prefix = form == Form.SCRIPTS ? "eval return(redis.pcall(unpack(ARGV))) 0 " : "";
            lines.forEach(line -> to.send((prefix + line).split(" ")));
            replies = Stream.generate(to::reply).limit(lines.size()).toList();
        }
        return IntStream.range(0, lines.size())
                .mapToObj(i -> normalized(lines.get(i), replies.get(i)))
                .map(reply -> form == Form.SCRIPTS ? withOverflowAsOnX86(reply) : reply)
                .toList();
    }

    /**
     * Lua rounds the largest integers up to 2^63, and C leaves the conversion of that number to a reply undefined. Redis
     * gets the lowest integer on x86, and the highest on ARM.
     */
    private static Object withOverflowAsOnX86(Object reply) {
        if (reply instanceof List<?> elements) {
            return elements.stream()
                    .map(RedisDifferentialTest::withOverflowAsOnX86)
                    .toList();
        }
        return Long.valueOf(Long.MAX_VALUE).equals(reply) ? Long.valueOf(Long.MIN_VALUE) : reply;
    }

    /** For large collections, which get fewer seeds. */
    private void compare(String grammar, List<Integer> scales) {
        compare(grammar, scales, Math.max(scales.size(), SEEDS / 6));
    }

    private void compare(String grammar, List<Integer> scales, int seeds) {
        var templates = grammar.lines().toList();
        Seeds.each(seeds, seed -> {
            random = new Random(seed);
            scale = scales.get((int) (seed % scales.size()));
            memberPrefix = seed % 4 == 3 ? "long".repeat(10) : "";
            redis.call("flushall");
            var aitta = new MemoryRedis();
            aitta.maxWriteBytes = SizeLimits.DEFAULT_REQUEST;
            for (int i = 0; i < COMMANDS; i++) {
                // Every fifth seed begins with collections that are not packed, as in data from before cluster version
                // 2.
                aitta.unpacks = seed % 5 == 1 && i < COMMANDS / 2;
                String line = expand(templates.get(random.nextInt(templates.size())));
                assertThat(normalized(line, aitta.call(line)))
                        .as("seed %d, command %d: %s", seed, i, line)
                        .isEqualTo(normalized(line, redis.call(line.split(" "))));
            }
            assertThat(aitta.state.values().keySet())
                    .containsAll(aitta.state.fields().keySet());
            RankTreeTest.checkAll(aitta.state);
        });
    }

    private static Object normalized(String line, Object reply) {
        return UNORDERED.contains(line.split(" ", 2)[0]) && reply instanceof List<?> members
                ? members.stream().sorted().toList()
                : reply;
    }

    private String expand(String template) {
        String chosen = CHOICE.matcher(template).replaceAll(choice -> {
            String[] choices = choice.group(1).split("\\|", -1);
            return choices[random.nextInt(choices.length)].replace("$", "\\$");
        });
        return VARIABLE.matcher(chosen.replaceAll(" +", " ").trim()).replaceAll(variable -> word(variable.group(1)));
    }

    /**
     * A key, member, index, small count, score or short range of indexes; or many members, without scores, with random
     * or with equal ones; or for strings a bit,
     * an offset in bytes or bits near the border of a chunk, and a value that is short or ends near a border.
     */
    private String word(String variable) {
        return switch (variable) {
            case "k" -> "key" + random.nextInt(3);
            case "m" -> memberPrefix + random.nextInt(scale);
            case "i" -> "" + random.nextInt(-scale, scale);
            case "c" -> "" + random.nextInt(4);
            case "s" -> random.nextInt(8) == 0 ? expand("<-|+>inf") : "" + random.nextInt(-scale, scale) / 2.0;
            case "M" -> expand("$m ".repeat(random.nextInt(1, scale)));
            case "Z" -> expand("$s $m ".repeat(random.nextInt(1, scale)));
            case "E" -> expand("0 $m ".repeat(random.nextInt(1, scale)));
            case "n" -> {
                int first = random.nextInt(-scale, scale);
                yield first + " " + (first + random.nextInt(random.nextInt(8) == 0 ? 400 : 4));
            }
            case "g" -> random.nextDouble(-180, 180) * 4 / scale + " " + random.nextDouble(-85, 85) * 4 / scale;
            case "r" -> "" + random.nextInt(60_000 / scale);
            case "t" -> "" + random.nextInt(2);
            case "o" -> "" + nearBorder(random.nextInt(4) == 0 ? 20 : 4);
            case "b" -> "" + (8 * nearBorder(random.nextInt(4) == 0 ? 20 : 4) + random.nextInt(8));
            case "v" -> letters(random.nextInt(1, 20));
            case "V" -> letters(1 + nearBorder(4));
            default -> throw new IllegalArgumentException(variable);
        };
    }

    private int nearBorder(int chunks) {
        int distance = random.nextBoolean() ? 2 : 10;
        return Math.abs(random.nextInt(chunks) * Chunks.BYTES + random.nextInt(-distance, distance));
    }

    private String letters(int count) {
        var letters = new StringBuilder();
        random.ints(count, 'a', 'z' + 1).forEach(letters::appendCodePoint);
        return letters.toString();
    }
}
