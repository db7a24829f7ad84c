package io.aitta.tools.cli.keys;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import redis.clients.jedis.Jedis;

/** Writes and reads keys of every type over the Redis protocol, so that Aitta and Redis can be compared. */
public record EveryType(Jedis jedis) implements AutoCloseable {
    /** Each has its own encoding in RDB. */
    private static final String ITEMS = "7 -7 300 -5000 70000 -9000000 5000000000 007 \u00ff\u0000 a\"b,";

    public EveryType(InetSocketAddress server) {
        this(new Jedis(server.getHostString(), server.getPort(), 30_000));
    }

    /** Returns text, a number, a list or null. Each character is one byte. */
    public Object run(String command) {
        var words = Stream.of(command.split(" "))
                .map(word -> word.getBytes(ISO_8859_1))
                .toList();
        return text(jedis.sendCommand(() -> words.get(0), words.stream().skip(1).toArray(byte[][]::new)));
    }

    private static Object text(Object reply) {
        return reply instanceof List<?> list
                ? list.stream().map(EveryType::text).toList()
                : reply instanceof byte[] bytes ? new String(bytes, ISO_8859_1) : reply;
    }

    /** Writes small values, and large ones that need several pages and parts. */
    public void fill() {
        String pad = "x".repeat(150);
        Stream.of(
                        "SET string hello EX 3600",
                        "SET number -70000",
                        "SET large-string " + "abc".repeat(9_000),
                        "SETRANGE large-string 16380 across-chunks",
                        "SETBIT sparse-string 800000 1",
                        "EXPIRE sparse-string 3600",
                        "HSET hash " + ITEMS,
                        "RPUSH list " + ITEMS + " " + "y".repeat(20_000) + " 7",
                        "SADD set " + ITEMS,
                        "SADD numbers 1 -2 70000",
                        "ZADD zset -inf a 1.5 b 3 c inf d",
                        "EXPIRE zset 7200",
                        // The large collections are packed at first.
                        "HSET large-hash 0 " + pad,
                        "RPUSH large-list 0" + pad,
                        "SADD large-set 0" + pad,
                        "ZADD large-zset 0.25 0" + pad,
                        "HSET large-hash " + many(i -> i + " " + pad),
                        "RPUSH large-list " + many(i -> i + pad),
                        "EXPIRE large-list 3600",
                        "SADD large-set " + many(i -> i + pad),
                        "ZADD large-zset " + many(i -> i + ".25 " + i + pad))
                .forEach(this::run);
        IntStream.rangeClosed(1, 200)
                .forEach(i -> run("XADD stream " + i + "-" + i % 3 + " f" + i % 2 + " " + pad.repeat(3)));
        Stream.of(
                        "XGROUP CREATE stream workers 0",
                        "XGROUP CREATECONSUMER stream workers idle",
                        "XREADGROUP GROUP workers ann COUNT 150 STREAMS stream >",
                        "XACK stream workers 1-1",
                        "XCLAIM stream workers bob 0 2-2",
                        "XDEL stream 3-0 200-2",
                        "XGROUP CREATE empty-stream workers $ MKSTREAM")
                .forEach(this::run);
    }

    private static String many(IntFunction<String> item) {
        return IntStream.range(1, 1_700).mapToObj(item).collect(Collectors.joining(" "));
    }

    /** All keys with their types, hours to live and values. */
    public Map<String, Object> content() {
        var content = new TreeMap<String, Object>();
        for (String key : jedis.keys("*")) {
            String type = jedis.type(key);
            content.put(key, List.of(type, Math.round(jedis.ttl(key) / 3600.0), value(key, type)));
        }
        return content;
    }

    private Object value(String key, String type) {
        return switch (type) {
            case "hash" -> new TreeMap<>(jedis.hgetAll(key));
            case "set" -> new TreeSet<>(jedis.smembers(key));
            case "list" -> run("LRANGE " + key + " 0 -1");
            case "zset" ->
                List.of(
                        run("ZRANGE " + key + " 0 -1 WITHSCORES"),
                        run("ZRANGE " + key + " 700 701"),
                        run("ZCOUNT " + key + " 300 1200"));
            case "stream" -> stream(key);
            default -> run("GET " + key);
        };
    }

    private Object stream(String key) {
        var parts = new ArrayList<>(List.of(run("XRANGE " + key + " - +"), run("XPENDING " + key + " workers")));
        var info = (List<?>) run("XINFO STREAM " + key);
        Stream.of(
                        "length",
                        "last-generated-id",
                        "entries-added",
                        "max-deleted-entry-id",
                        "recorded-first-entry-id",
                        "groups")
                .forEach(field -> parts.add(info.get(info.indexOf(field) + 1)));
        parts.add(run("XINFO GROUPS " + key));
        for (Object entry : (List<?>) run("XPENDING " + key + " workers - + 1000")) {
            var pending = (List<?>) entry;
            parts.add(List.of(pending.get(0), pending.get(1), (long) pending.get(2) / 3_600_000, pending.get(3)));
        }
        return parts;
    }

    /** Copies all keys by DUMP and RESTORE. */
    void copyTo(EveryType other) {
        jedis.keys("*").forEach(key -> other.jedis.restore(key, Math.max(0, jedis.pttl(key)), jedis.dump(key)));
    }

    @Override
    public void close() {
        jedis.close();
    }
}
