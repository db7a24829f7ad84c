package io.aitta.kv;

import com.google.common.io.Resources;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** A valid call of nearly every data command. {@code DiskWaitsTest} checks that no new command is missing. */
public final class EveryCommand {
    /** Commands on collections with a row for each element. The file every-write.txt has the writes on small ones. */
    private static final String ON_LARGE_VALUES = """
            get s; mget s n; strlen s; getrange s 20000 20001; substr s 0 1; getbit s 7; bitcount s; bitpos s 1; digest s
            bitfield_ro s get u8 0; lcs n n; exists s; type s; ttl s; pttl s; expiretime s; pexpiretime s; touch s; dump h
            setrange s 17000 x; append s x; setbit s 200000 1; copy s s2; set s2 small
            memory usage h; object encoding h; watch s h; dumppart h hash  10; restorepart s2 0 set 0 REPLACE 1 a
            hget h e1; hmget h e2 e3; hexists h e4; hstrlen h e5; hlen h; hkeys h; hvals h; hgetall h; hscan h 0; hrandfield h 3
            hexpire h 900 fields 1 e6; httl h fields 1 e6; hpttl h fields 1 e6; hexpiretime h fields 1 e6
            hpexpiretime h fields 1 e6; hset h e7 v new v; hincrby h e8 1; hdel h e6 e9; rename h h2; del h2
            llen l; lindex l 50; lrange l 10 20; lpos l e70; sort_ro l alpha; lset l 5 x; linsert l before e99 x; lrem l 1 e80
            lmove l l left right; lpop l 3; ltrim l 140 -1; del l
            scard t; sismember t e1; smismember t e2 e3; smembers t; sscan t 0; srandmember t 3; sinter t t; sunion t t
            sdiff t none; sintercard 2 t t; sadd t e1 new; smove t t2 e5; srem t e6; sunionstore t2 t t2; unlink t2
            zcard z; zscore z e1; zmscore z e2 e3; zrank z e150; zrevrank z e150; zcount z 5 250; zlexcount z - +; zscan z 0
            zrange z 100 110; zrevrange z 0 5; zrangebyscore z 5 9; zrevrangebyscore z 9 5; zrangebylex z - + limit 0 3
            zrevrangebylex z + - limit 0 3; zrandmember z 3; zunion 1 z; zinter 2 z z; zdiff 2 z none; zintercard 2 z z
            zadd z 1000 e7; zincrby z 500 e8; zrem z e9; zpopmin z 2; zpopmax z; zremrangebyrank z 10 200; del z
            geopos g1 paris; geohash g1 paris; geodist g1 paris berlin; geosearch g1 frommember paris byradius 900 km
            georadius_ro g1 14 50 500 km; georadiusbymember_ro g1 paris 900 km
            xlen x3; xrange x3 - +; xrevrange x3 + -; xread streams x3 0; xpending x3 g; xinfo stream x3
            arget a4 101; armget a4 102 300; argetrange a4 110 120; arlen a4; arcount a4; arnext a4; arscan a4 0 200
            arlastitems a2 2; arop a4 100 200 used; argrep a4 - + exact x; arinfo a4
            json.get j; json.mget j j $.n; json.type j; json.resp j $.n; json.debug memory j; json.strlen j s; json.objlen j
            json.objkeys j; json.arrlen j a; json.arrindex j a 7; json.set j $.t true; json.merge j $ {"m":1}; json.mset j $.m 2
            json.numincrby j n 1; json.nummultby j n 2; json.numpowby j n 2; json.toggle j t; json.strappend j s "x"
            json.arrappend j a 1; json.arrinsert j a 0 1; json.arrpop j a; json.arrtrim j a 9 5000; json.clear j a; json.del j m
            json.forget j
            keys *; dbsize; publish c m; spublish c m; flushdb; flushall
            """;

    private EveryCommand() {}

    /** The commands succeed in this order on an empty table, unless Aitta lacks them. Single spaces separate their words. */
    public static List<String> lines() throws IOException {
        var lines = new ArrayList<String>();
        for (String line : Resources.readLines(Resources.getResource("every-write.txt"), StandardCharsets.UTF_8)) {
            if (!line.startsWith("#") && !line.contains("$PAYLOAD")) {
                lines.add(line.replaceFirst("^(VALKEY|REDIS_8) ", "")
                        .replace("@", "")
                        .replace("$LONG", "x".repeat(100))
                        .replace("$MANY", repeated(300, i -> "value")));
            }
        }
        lines.add("set s " + "v".repeat(40_000) + "; set n 1; hset h " + repeated(300, i -> "e" + i + " 1"));
        lines.add("rpush l " + repeated(300, i -> "e" + i) + "; sadd t " + repeated(300, i -> "e" + i));
        lines.add("zadd z " + repeated(300, i -> i + " e" + i));
        lines.add("json.set j $ {\"n\":1,\"s\":\"\",\"a\":["
                + repeated(9_000, i -> i + ",").replace(" ", "") + "0]}");
        lines.addAll(ON_LARGE_VALUES.lines().toList());
        lines.add("ft.create i prefix 1 h schema e1 tag; ft.alter i schema add e2 tag; ft.aliasadd a i; ft._list");
        lines.add("ft.aliasupdate a i; ft._definitions; ft.aliasdel a; ft.dropindex i; ft.create i schema e1 tag");
        lines.add("ft._seal; ft.drop i keepdocs; ft.create i prefix 1 none schema e1 tag; ft._dropstep i");
        return List.of(String.join("; ", lines).split("; "));
    }

    public static String repeated(int times, IntFunction<String> word) {
        return IntStream.range(0, times).mapToObj(word).collect(Collectors.joining(" "));
    }
}
