package io.aitta.redis.commands.json;

import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.json.JsonCall.define;

import com.google.common.base.Utf8;
import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.json.JsonCall.Body;
import io.aitta.redis.commands.json.JsonReplies.Format;
import io.aitta.redis.json.JsonDocument;
import io.aitta.redis.json.JsonOutput.Layout;
import io.aitta.redis.json.JsonPath;
import io.aitta.redis.json.JsonValue;
import io.aitta.redis.json.JsonValue.Type;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * The JSON commands that read, except those for arrays. Whether a missing key or path is nil or an error differs from
 * command to command, and between the two forms of path, as it does in Redis.
 */
public final class JsonReads {
    private static final ByteString OPEN = ByteString.copyFromUtf8("[");
    private static final ByteString CLOSE = ByteString.copyFromUtf8("]");

    private JsonReads() {}

    public static void register(Registry registry) {
        registry.add("json.get", -2, READ, Keys.ONE, define(JsonReads::get));
        registry.add("json.mget", -3, READ, Keys.ALL_BUT_LAST, define(JsonReads::multiGet));
        registry.add("json.type", -2, READ, Keys.ONE, define(JsonReads::type));
        registry.add("json.resp", -2, READ, Keys.ONE, define(JsonReads::resp));
        registry.add("json.debug", -2, READ, Keys.AFTER_SUBCOMMAND, define(JsonReads::debug));
        registry.add("json.strlen", -2, READ, Keys.ONE, define(JsonReads::stringLength));
        registry.add("json.objlen", -2, READ, Keys.ONE, define(JsonReads::objectLength));
        registry.add("json.objkeys", -2, READ, Keys.ONE, define(JsonReads::objectKeys));
    }

    private static Body get(Invocation call) {
        if (call.from(2).stream().mapToLong(ByteString::size).sum() > JsonPath.MAX_LENGTH) {
            throw RedisException.tooLarge("the sum of the paths and options", JsonPath.MAX_LENGTH);
        }
        var paths = new ArrayList<JsonPath>();
        var layout = Layout.COMPACT;
        var format = Format.TEXT;
        for (int i = 2; i < call.size(); i++) {
            switch (call.word(i)) {
                case "INDENT" -> layout = new Layout(call.bytes(next(call, i++)), layout.newline(), layout.space());
                case "NEWLINE" -> layout = new Layout(layout.indent(), call.bytes(next(call, i++)), layout.space());
                case "SPACE" -> layout = new Layout(layout.indent(), layout.newline(), call.bytes(next(call, i++)));
                case "FORMAT" -> format = Format.at(call, next(call, i++), "STRING");
                // An option of RedisJSON 1, which escaped characters beyond ASCII without it.
                case "NOESCAPE" -> {}
                default -> paths.add(JsonCall.path(call, i));
            }
        }
        return get(paths.isEmpty() ? List.of(JsonPath.LEGACY_ROOT) : paths, layout, format);
    }

    private static int next(Invocation call, int option) {
        if (!call.hasAfter(option)) {
            throw call.wrongArity();
        }
        return option + 1;
    }

    private static Body get(List<JsonPath> paths, Layout layout, Format format) {
        boolean isLegacy = paths.stream().allMatch(JsonPath::isLegacy);
        return json -> {
            var document = json.open(1);
            if (!document.exists()) {
                return Replies.NIL;
            } else if (format == Format.TEXT && paths.size() == 1) {
                return text(json, document, paths.get(0), layout).orElseThrow(JsonCall::noPath);
            }
            var root = document.root();
            if (format != Format.TEXT) {
                return json.each(
                        paths,
                        path -> json.each(
                                path.select(root), value -> JsonReplies.formatted(json, value, format, layout)));
            }
            var results = new LinkedHashMap<String, JsonValue>();
            for (var path : paths) {
                results.put(path.toString(), result(json, root, path, isLegacy).orElseThrow(JsonCall::noPath));
            }
            return json.bulk(JsonValue.objectOf(results, json.budget()), layout);
        };
    }

    /** Empty if a legacy path selects nothing. */
    private static Optional<RedisReply> text(JsonCall json, JsonDocument document, JsonPath path, Layout layout) {
        if (path.isRoot() && layout == Layout.COMPACT) {
            return Optional.of(Replies.bulk(
                    path.isLegacy()
                            ? document.text()
                            : OPEN.concat(document.text()).concat(CLOSE)));
        }
        return result(json, document.root(), path, path.isLegacy()).map(value -> json.bulk(value, layout));
    }

    private static Optional<JsonValue> result(JsonCall json, JsonValue root, JsonPath path, boolean isLegacy) {
        return isLegacy ? path.first(root) : Optional.of(JsonValue.arrayOf(path.select(root), json.budget()));
    }

    private static Body multiGet(Invocation call) {
        var path = JsonCall.path(call, call.size() - 1);
        return json -> json.each(
                call.from(1).subList(0, call.size() - 2),
                key -> JsonDocument.at(json.keys(), key, json.budget())
                        .flatMap(document -> text(json, document, path, Layout.COMPACT))
                        .orElse(Replies.NIL));
    }

    /**
     * A command that has a result for each selected value. A legacy path gets the result for the first value.
     *
     * @param noKey gives the reply or throws, if the key is missing
     * @param noPath the same, if a legacy path selects nothing
     */
    static Body describe(
            int keyPosition,
            JsonPath path,
            Supplier<RedisReply> noKey,
            Supplier<RedisReply> noPath,
            BiFunction<JsonCall, JsonValue, RedisReply> result) {
        return json -> {
            var document = json.open(keyPosition);
            if (!document.exists()) {
                return noKey.get();
            }
            return path.isLegacy()
                    ? path.first(document.root())
                            .map(value -> result.apply(json, value))
                            .orElseGet(noPath)
                    : json.each(path.select(document.root()), value -> result.apply(json, value));
        };
    }

    static Supplier<RedisReply> failing(Supplier<RedisException> error) {
        return () -> {
            throw error.get();
        };
    }

    /** Nil for one form of path, and an error for the other. */
    static RedisReply nilUnless(boolean isError, Supplier<RedisException> error) {
        if (isError) {
            throw error.get();
        }
        return Replies.NIL;
    }

    /** The optional path after the key, which must be the last argument. */
    static JsonPath lastPath(Invocation call) {
        JsonCall.requireAtMost(call, 3);
        return JsonCall.path(call, 2);
    }

    private static Body type(Invocation call) {
        var types = describe(
                1,
                lastPath(call),
                () -> Replies.NIL,
                () -> Replies.NIL,
                (json, value) -> Replies.bulk(value.type().name().toLowerCase(Locale.ROOT)));
        return call.isResp3() ? json -> Replies.array(types.run(json)) : types;
    }

    private static Body resp(Invocation call) {
        return describe(1, lastPath(call), () -> Replies.NIL, failing(JsonCall::noPath), JsonReplies::resp);
    }

    private static Body debug(Invocation call) {
        RedisException.require(
                call.word(1).equals("MEMORY"), "unknown subcommand - try `JSON.DEBUG MEMORY key [path]`");
        JsonCall.requireAtMost(call, 4);
        var path = JsonCall.path(call, next(call, 1) + 1);
        return describe(
                2,
                path,
                () -> path.isLegacy() ? Replies.integer(0) : Replies.array().build(),
                failing(JsonCall::noPath),
                (json, value) -> Replies.integer(value.text().size()));
    }

    /** As in Redis, the length is in bytes. */
    static RedisReply lengthOf(JsonValue string) {
        return Replies.integer(Utf8.encodedLength(string.asString()));
    }

    private static Body stringLength(Invocation call) {
        var path = lastPath(call);
        return describe(
                1,
                path,
                () -> nilUnless(!path.isLegacy(), JsonCall::noKey),
                failing(JsonCall::noPath),
                (json, value) -> value.type() == Type.STRING
                        ? lengthOf(value)
                        : nilUnless(path.isLegacy(), () -> JsonCall.expected("string")));
    }

    private static Body objectLength(Invocation call) {
        var path = lastPath(call);
        return describe(
                1,
                path,
                () -> nilUnless(!path.isLegacy(), () -> JsonCall.noPathOr("not an object")),
                () -> Replies.NIL,
                (json, value) -> value.type() == Type.OBJECT
                        ? Replies.integer(value.members().size())
                        : nilUnless(path.isLegacy(), () -> JsonCall.expected("object")));
    }

    private static Body objectKeys(Invocation call) {
        var path = lastPath(call);
        return describe(
                1,
                path,
                () -> nilUnless(!path.isLegacy(), JsonCall::noKey),
                () -> Replies.NIL,
                (json, value) -> value.type() == Type.OBJECT
                        ? json.each(value.members().keySet(), Replies::bulk)
                        : nilUnless(path.isLegacy(), () -> JsonCall.noPathOr("not an object")));
    }
}
