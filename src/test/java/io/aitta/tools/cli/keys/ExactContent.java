package io.aitta.tools.cli.keys;

import com.google.common.collect.Lists;
import io.aitta.redis.port.RespClient;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;

/** Reads a database for a comparison between servers, with the expiry times of keys and fields in milliseconds. */
public final class ExactContent {
    private ExactContent() {}

    /** Leaves out the keys in which an export stores its state. */
    public static Map<String, Object> of(RespClient side) {
        var content = new TreeMap<String, Object>();
        for (String key : strings(side.call("KEYS", "*"))) {
            String type = (String) side.call("TYPE", key);
            if (!key.startsWith("aitta:export") && !type.equals("none")) {
                content.put(key, List.of(type, side.call("PEXPIRETIME", key), value(side, key, type)));
            }
        }
        return content;
    }

    private static Object value(RespClient side, String key, String type) {
        return switch (type) {
            case "list" -> side.call("LRANGE", key, "0", "-1");
            case "set" -> new TreeSet<>(strings(side.call("SMEMBERS", key)));
            case "zset" ->
                Lists.partition(strings(side.call("ZRANGE", key, "0", "-1", "WITHSCORES")), 2).stream()
                        .map(member -> member.get(0) + " "
                                + Double.parseDouble(member.get(1).replace("inf", "Infinity")))
                        .toList();
            case "hash" -> hash(side, key);
            case "stream" -> stream(side, key);
            default -> String.valueOf(side.call("GET", key));
        };
    }

    private static Object hash(RespClient side, String key) {
        var fields = Lists.partition(strings(side.call("HGETALL", key)), 2);
        var command = new ArrayList<>(List.of("HPEXPIRETIME", key, "FIELDS", "" + fields.size()));
        fields.forEach(field -> command.add(field.get(0)));
        var times = fields.isEmpty() ? List.of() : (List<?>) side.call(command.toArray(String[]::new));
        var hash = new TreeMap<String, Object>();
        for (int i = 0; i < fields.size(); i++) {
            hash.put(fields.get(i).get(0), List.of(fields.get(i).get(1), times.get(i)));
        }
        return hash;
    }

    /** Without the idle times of consumers, and without the lag and entries-read, which each server estimates itself. */
    private static Object stream(RespClient side, String key) {
        var parts = new ArrayList<>(List.of(side.call("XRANGE", key, "-", "+")));
        var info = (List<?>) side.call("XINFO", "STREAM", key);
        for (String field : List.of("last-generated-id", "entries-added", "max-deleted-entry-id")) {
            parts.add(info.get(info.indexOf(field) + 1));
        }
        for (Object one : (List<?>) side.call("XINFO", "GROUPS", key)) {
            var group = (List<?>) one;
            parts.add(group.subList(0, group.indexOf("entries-read")));
            for (Object entry : (List<?>) side.call("XPENDING", key, (String) group.get(1), "-", "+", "100000")) {
                var pending = (List<?>) entry;
                parts.add(List.of(pending.get(0), pending.get(1), (long) pending.get(2) / 3_600_000, pending.get(3)));
            }
        }
        return parts;
    }

    private static List<String> strings(Object reply) {
        return ((List<?>) reply).stream().map(String.class::cast).toList();
    }
}
