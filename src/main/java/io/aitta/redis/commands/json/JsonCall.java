package io.aitta.redis.commands.json;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_JSON;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Definition;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.json.JsonBudget;
import io.aitta.redis.json.JsonDocument;
import io.aitta.redis.json.JsonException;
import io.aitta.redis.json.JsonInput;
import io.aitta.redis.json.JsonOutput.Layout;
import io.aitta.redis.json.JsonPath;
import io.aitta.redis.json.JsonPath.Match;
import io.aitta.redis.json.JsonValue;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * One run of a JSON command. A command edits a document in memory and saves it at its end, so a command that fails has
 * no effect, even if its path selects several values.
 */
final class JsonCall {
    /** Like {@link Definition}: it validates the arguments, except JSON texts, which may be large. */
    @FunctionalInterface
    interface Command {
        Body prepare(Invocation call);
    }

    @FunctionalInterface
    interface Body {
        RedisReply run(JsonCall json) throws Rejected;
    }

    /** What a command does to each selected value of the type that it needs. */
    record Edit(KeyspaceEvent event, Predicate<JsonValue> applies, String otherwise) {}

    private final Invocation call;
    private final KeySpace keys;
    private final JsonBudget budget;

    private JsonCall(Invocation call, KeySpace keys) {
        this.call = call;
        this.keys = keys;
        budget = JsonBudget.of(keys, call.maxBytes());
    }

    static Definition define(Command command) {
        return call -> {
            try {
                var body = command.prepare(call);
                return keys -> {
                    try {
                        return body.run(new JsonCall(call, keys));
                    } catch (JsonException e) {
                        throw error(e);
                    }
                };
            } catch (JsonException e) {
                throw error(e);
            }
        };
    }

    private static RedisException error(JsonException e) {
        return e instanceof JsonException.Limit
                ? RedisException.limit(e.getMessage())
                : new RedisException("ERR " + e.getMessage());
    }

    /** The path in the argument at a position; the legacy root if the arguments end before that position. */
    static JsonPath path(Invocation call, int position) {
        return position < call.size() ? JsonPath.parse(call.text(position)) : JsonPath.LEGACY_ROOT;
    }

    static void requireAtMost(Invocation call, int arguments) {
        if (call.size() > arguments) {
            throw call.wrongArity();
        }
    }

    static RedisException noKey() {
        return new RedisException("ERR could not perform this operation on a key that doesn't exist");
    }

    static RedisException noPath() {
        return new RedisException("ERR Path does not exist");
    }

    static RedisException noPathOr(String problem) {
        return new RedisException("ERR Path does not exist or " + problem);
    }

    static RedisException expected(String type) {
        return new RedisException("WRONGTYPE wrong type of path value - expected " + type);
    }

    KeySpace keys() {
        return keys;
    }

    JsonBudget budget() {
        return budget;
    }

    /** Opens the document whose key is the argument at a position. */
    JsonDocument open(int position) throws Rejected {
        return new JsonDocument(call.open(keys, position, VALUE_TYPE_JSON), budget);
    }

    /** Parses the argument at a position. */
    JsonValue value(int position) {
        return JsonInput.parse(call.bytes(position), call.table().getMaxValueBytes(), budget);
    }

    List<JsonValue> valuesFrom(int position) {
        return IntStream.range(position, call.size()).mapToObj(this::value).toList();
    }

    /** The text to store. A document has the size limit of a string, so one request can always restore it. */
    ByteString textOf(JsonValue root) {
        return root.text(Layout.COMPACT, call.table().getMaxValueBytes());
    }

    RedisReply bulk(JsonValue value, Layout layout) {
        return Replies.bulk(value.text(layout, call.maxBytes()));
    }

    /** An array with a reply for each item. */
    <T> RedisReply each(Iterable<T> items, Function<T, RedisReply> reply) {
        var array = Replies.array();
        items.forEach(item -> array.addElements(hold(reply.apply(item))));
        return array.build();
    }

    /** Accounts for an element of the reply. Any elements inside that element have been accounted for already. */
    RedisReply hold(RedisReply element) {
        keys.checkTime();
        call.holdReply(element.getElementsCount() == 0 ? element : Replies.NIL);
        return element;
    }

    /**
     * Edits the selected values of the first key's document. A legacy path gets the result for the last value that the
     * edit applies to. Any other path gets an array, with nil for the values that the edit does not apply to.
     */
    RedisReply edit(JsonPath path, Edit edit, Function<Match, RedisReply> change) throws Rejected {
        var results = editAll(path, edit, path.isLegacy(), change);
        return path.isLegacy() ? results.getElements(results.getElementsCount() - 1) : results;
    }

    /** Like {@link #edit}, but returns all results. If {@code isLegacy}, there is at least one, and no nil is added. */
    RedisReply editAll(JsonPath path, Edit edit, boolean isLegacy, Function<Match, RedisReply> change) throws Rejected {
        var document = open(1);
        if (!document.exists()) {
            throw noKey();
        }
        var root = document.root();
        var all = path.matches(root);
        var fitting =
                all.stream().filter(match -> edit.applies.test(match.value())).toList();
        if (isLegacy && fitting.isEmpty()) {
            throw noPathOr(edit.otherwise);
        }
        var results = each(
                isLegacy ? fitting : all,
                match -> edit.applies.test(match.value()) ? change.apply(match) : Replies.NIL);
        if (!fitting.isEmpty()) {
            document.save(textOf(root), edit.event);
        }
        return results;
    }
}
