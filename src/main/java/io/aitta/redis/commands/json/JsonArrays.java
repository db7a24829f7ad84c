package io.aitta.redis.commands.json;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;
import static io.aitta.redis.commands.json.JsonCall.define;
import static io.aitta.redis.commands.json.JsonReads.failing;
import static io.aitta.redis.commands.json.JsonReads.nilUnless;

import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.json.JsonCall.Body;
import io.aitta.redis.commands.json.JsonCall.Edit;
import io.aitta.redis.commands.json.JsonReplies.Format;
import io.aitta.redis.json.JsonInput;
import io.aitta.redis.json.JsonOutput.Layout;
import io.aitta.redis.json.JsonValue;
import java.util.List;
import java.util.OptionalLong;

/** The commands for arrays in JSON documents. A negative index counts from the end. */
public final class JsonArrays {
    private JsonArrays() {}

    public static void register(Registry registry) {
        registry.add("json.arrlen", -2, READ, Keys.ONE, define(JsonArrays::length));
        registry.add("json.arrindex", -4, READ, Keys.ONE, define(JsonArrays::index));
        registry.add("json.arrappend", -4, GROW, Keys.ONE, define(call -> insert(call, OptionalLong.empty())));
        registry.add(
                "json.arrinsert", -5, GROW, Keys.ONE, define(call -> insert(call, OptionalLong.of(call.integer(3)))));
        registry.add("json.arrpop", -2, SHRINK, Keys.ONE, define(JsonArrays::pop));
        registry.add("json.arrtrim", 5, SHRINK, Keys.ONE, define(JsonArrays::trim));
    }

    private static boolean isArray(JsonValue value) {
        return value.type() == JsonValue.Type.ARRAY;
    }

    private static Edit ofArrays(KeyspaceEvent event) {
        return new Edit(event, JsonArrays::isArray, "not an array");
    }

    /** The position of the element that is nearest to an index; 0 in an empty array. */
    private static int nearest(long index, int size) {
        return (int) Math.max(0, index < 0 ? index + size : Math.min(index, size - 1));
    }

    private static Body length(Invocation call) {
        var path = JsonReads.lastPath(call);
        return JsonReads.describe(
                1,
                path,
                () -> nilUnless(!path.isLegacy(), JsonCall::noKey),
                failing(JsonCall::noPath),
                (json, value) -> isArray(value)
                        ? Replies.integer(value.elements().size())
                        : nilUnless(path.isLegacy(), () -> JsonCall.noPathOr("not an array")));
    }

    private static Body index(Invocation call) {
        JsonCall.requireAtMost(call, 6);
        var path = JsonCall.path(call, 2);
        long start = call.hasAfter(3) ? call.integer(4) : 0;
        long end = call.hasAfter(4) ? call.integer(5) : 0;
        return json -> {
            var wanted = json.value(3);
            return JsonReads.describe(
                            1,
                            path,
                            failing(JsonCall::noPath),
                            failing(JsonCall::noPath),
                            (same, value) -> isArray(value)
                                    ? Replies.integer(indexOf(wanted, value.elements(), start, end))
                                    : nilUnless(path.isLegacy(), () -> JsonCall.expected("array")))
                    .run(json);
        };
    }

    /** @param end exclusive; 0 for the end of the array */
    private static int indexOf(JsonValue wanted, List<JsonValue> elements, long start, long end) {
        long limit = end <= 0 ? end + elements.size() : Math.min(end, elements.size());
        for (int i = nearest(start, elements.size()); i < limit; i++) {
            if (elements.get(i).isSameAs(wanted)) {
                return i;
            }
        }
        return -1;
    }

    /** @param index empty to append */
    private static Body insert(Invocation call, OptionalLong index) {
        var path = JsonCall.path(call, 2);
        var edit = ofArrays(index.isEmpty() ? KeyspaceEvent.JSON_ARRAPPEND : KeyspaceEvent.JSON_ARRINSERT);
        return json -> {
            var values = json.valuesFrom(index.isEmpty() ? 3 : 4);
            int depth = values.stream().mapToInt(JsonValue::depth).max().orElseThrow();
            return json.edit(path, edit, match -> {
                var elements = match.value().elements();
                long given = index.orElse(elements.size());
                long position = given < 0 ? given + elements.size() : given;
                RedisException.require(position >= 0 && position <= elements.size(), "index out of bounds");
                JsonInput.checkDepth(match.depth() + 1 + depth);
                elements.addAll(
                        (int) position, values.stream().map(JsonValue::copy).toList());
                return Replies.integer(elements.size());
            });
        };
    }

    /** {@code JSON.ARRPOP key [FORMAT format] [path [index]]}. */
    private static Body pop(Invocation call) {
        boolean hasFormat = call.size() > 3 && call.word(2).equals("FORMAT");
        var format = hasFormat ? Format.at(call, 3, "STRINGS") : Format.TEXT;
        int pathPosition = hasFormat ? 4 : 2;
        JsonCall.requireAtMost(call, pathPosition + 2);
        var path = JsonCall.path(call, pathPosition);
        RedisException.require(
                format == Format.TEXT || !path.isLegacy(), "Legacy paths are supported only with FORMAT STRINGS");
        long index = call.hasAfter(pathPosition) ? call.integer(pathPosition + 1) : -1;
        return json -> json.edit(path, ofArrays(KeyspaceEvent.JSON_ARRPOP), match -> {
            var elements = match.value().elements();
            return elements.isEmpty()
                    ? Replies.NIL
                    : JsonReplies.formatted(
                            json, elements.remove(nearest(index, elements.size())), format, Layout.COMPACT);
        });
    }

    private static Body trim(Invocation call) {
        var path = JsonCall.path(call, 2);
        long start = call.integer(3);
        long stop = call.integer(4);
        return json -> json.edit(path, ofArrays(KeyspaceEvent.JSON_ARRTRIM), match -> {
            var elements = match.value().elements();
            int first = nearest(start, elements.size());
            int last = nearest(stop, elements.size());
            if (elements.isEmpty() || start >= elements.size() || first > last) {
                elements.clear();
            } else {
                elements.subList(last + 1, elements.size()).clear();
                elements.subList(0, first).clear();
            }
            return Replies.integer(elements.size());
        });
    }
}
