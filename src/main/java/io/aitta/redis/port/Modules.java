package io.aitta.redis.port;

import io.aitta.redis.commands.RedisException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** MODULE LIST. JSON and search are built in, but libraries look for Redis's modules before they use the commands. */
public final class Modules {

    /** 2.10.0 and 2.8.0: the versions that Redis Stack 7.4 has. Libraries choose their syntax by these numbers. */
    private static final int SEARCH_VERSION = 21_000;

    private static final int JSON_VERSION = 20_800;

    private Modules() {}

    public static Plan module(Request request) {
        if (!request.word(1).equals("LIST")) {
            throw new RedisException("ERR Aitta cannot load modules; only MODULE LIST is supported");
        }
        request.requireSize(2);
        return Reply.of(list());
    }

    static List<Map<String, Object>> list() {
        return List.of(describe("search", SEARCH_VERSION), describe("ReJSON", JSON_VERSION));
    }

    /** The section of INFO. Every line has the name {@code module}. */
    public static List<Map.Entry<String, String>> info() {
        return list().stream()
                .map(module -> Map.entry(
                        "module",
                        "name=" + module.get("name") + ",ver=" + module.get("ver")
                                + ",api=1,filters=0,usedby=[],using=[],options=[]"))
                .toList();
    }

    private static Map<String, Object> describe(String name, int version) {
        var module = new LinkedHashMap<String, Object>();
        module.put("name", name);
        module.put("ver", version);
        module.put("path", "");
        module.put("args", List.of());
        return module;
    }
}
