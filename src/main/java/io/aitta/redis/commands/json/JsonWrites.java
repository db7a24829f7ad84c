package io.aitta.redis.commands.json;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;
import static io.aitta.redis.commands.json.JsonCall.define;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.json.JsonCall.Body;
import io.aitta.redis.json.JsonDocument;
import io.aitta.redis.json.JsonInput;
import io.aitta.redis.json.JsonPath;
import io.aitta.redis.json.JsonPath.Match;
import io.aitta.redis.json.JsonValue;
import io.aitta.redis.json.JsonValue.Type;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The JSON commands that set or remove values of any type. */
public final class JsonWrites {
    private static final String ONLY_AT_ROOT = "new objects must be created at the root";

    private enum Mode {
        SET,
        NX,
        XX,
        MERGE
    }

    /** A document that a command is editing. */
    private static final class Draft {
        private final JsonDocument document;

        /** Null until the document has been read or replaced. */
        private @Nullable JsonValue root;

        Draft(JsonDocument document) {
            this.document = document;
        }

        boolean exists() {
            return root != null || document.exists();
        }

        JsonValue root() {
            if (root == null) {
                root = document.root();
            }
            return root;
        }
    }

    private JsonWrites() {}

    public static void register(Registry registry) {
        registry.add(
                "json.set", -4, GROW, Keys.ONE, define(call -> set(call, modeOfSet(call), KeyspaceEvent.JSON_SET)));
        registry.add("json.merge", 4, GROW, Keys.ONE, define(call -> set(call, Mode.MERGE, KeyspaceEvent.JSON_MERGE)));
        registry.add("json.mset", -4, GROW, new Keys(1, -1, 3), define(JsonWrites::multiSet));
        registry.add("json.del", -2, SHRINK, Keys.ONE, define(JsonWrites::delete));
        registry.add("json.forget", -2, SHRINK, Keys.ONE, define(JsonWrites::delete));
        registry.add("json.clear", -2, SHRINK, Keys.ONE, define(JsonWrites::clear));
    }

    private static Mode modeOfSet(Invocation call) {
        var mode = Mode.SET;
        for (int i = 4; i < call.size(); i++) {
            String option = call.word(i);
            if (mode == Mode.SET && (option.equals("NX") || option.equals("XX"))) {
                mode = Mode.valueOf(option);
            } else if (call.option(i).equals("FPHA")) {
                throw RedisException.limit("FPHA is not supported; without it, numbers keep their precision");
            } else if (!call.option(i).equals("FORMAT")
                    || !Set.of("JSON", "STRING").contains(call.text(++i))) {
                throw RedisException.syntax();
            }
        }
        return mode;
    }

    private static Body set(Invocation call, Mode mode, KeyspaceEvent event) {
        var path = JsonCall.path(call, 2);
        return json -> {
            var draft = new Draft(json.open(1));
            if (!set(draft, path, json.value(3), mode)) {
                return Replies.NIL;
            }
            draft.document.save(json.textOf(draft.root()), event);
            return Replies.OK;
        };
    }

    /** Returns whether the draft has changed. */
    private static boolean set(Draft draft, JsonPath path, JsonValue value, Mode mode) {
        if (!draft.exists() && mode != Mode.XX) {
            RedisException.require(path.isRoot(), ONLY_AT_ROOT);
            draft.root = value;
            return true;
        } else if (!draft.exists() || path.isRoot() && mode == Mode.NX) {
            return false;
        } else if (path.isRoot() && mode != Mode.MERGE) {
            draft.root = value;
            return true;
        }
        List<Match> matches = mode == Mode.NX ? List.of() : path.matches(draft.root());
        if (matches.isEmpty()) {
            return mode != Mode.XX && add(draft.root(), path, value);
        }
        int depth = value.depth();
        for (var match : mode == Mode.MERGE ? matches : outermost(matches)) {
            JsonInput.checkDepth(match.depth() + depth);
            if (mode == Mode.MERGE) {
                match.value().merge(value);
            } else {
                match.value().replaceWith(value);
            }
        }
        return true;
    }

    /** Adds the last name of a path to its object. Returns false if that object is missing, or has the name already. */
    private static boolean add(JsonValue root, JsonPath path, JsonValue value) {
        RedisException.require(path.isStatic(), "wrong static path");
        var name = path.lastName();
        if (name.isEmpty()) {
            RedisException.require(path.first(root).isPresent(), "array index out of range");
            return false;
        }
        for (var parent : path.parents(root)) {
            if (parent.value().type() == Type.OBJECT) {
                JsonInput.checkDepth(parent.depth() + 1 + value.depth());
                return parent.value().members().putIfAbsent(name.get(), value) == null;
            }
        }
        return false;
    }

    /** Leaves out the matches that are inside other matches, and repeated matches. */
    private static List<Match> outermost(List<Match> matches) {
        var selected = matches.stream().map(Match::value).collect(Collectors.toSet());
        var seen = new LinkedHashSet<JsonValue>();
        var outermost = new ArrayList<Match>();
        for (var match : matches) {
            var outer = match.parent();
            while (outer != null && !selected.contains(outer.value())) {
                outer = outer.parent();
            }
            if (outer == null && seen.add(match.value())) {
                outermost.add(match);
            }
        }
        return outermost;
    }

    /**
     * Nothing is saved until all triples have succeeded. Redis resolves all paths before it changes anything, so a path
     * that an earlier triple has redirected is an error.
     */
    private static Body multiSet(Invocation call) {
        if (call.size() % 3 != 1) {
            throw call.wrongArity();
        }
        return json -> {
            var drafts = new HashMap<ByteString, Draft>();
            var targetsAtFirst = new HashMap<Integer, List<JsonValue>>();
            for (int i = 1; i < call.size(); i += 3) {
                json.keys().checkTime();
                var draft = drafts.get(call.bytes(i));
                if (draft == null) {
                    drafts.put(call.bytes(i), new Draft(json.open(i)));
                } else {
                    targetsAtFirst.put(i, targets(draft, JsonCall.path(call, i + 1)));
                }
            }
            var changed = new LinkedHashSet<Draft>();
            boolean areAllSet = true;
            for (int i = 1; i < call.size(); i += 3) {
                json.keys().checkTime();
                var draft = requireNonNull(drafts.get(call.bytes(i)));
                var path = JsonCall.path(call, i + 1);
                var expected = targetsAtFirst.get(i);
                if (expected != null && !expected.equals(targets(draft, path))) {
                    throw RedisException.limit("the path of triple " + (i / 3 + 1) + " selects other values after the"
                            + " earlier triples; send them as separate JSON.SET commands in a transaction");
                }
                if (set(draft, path, json.value(i + 2), Mode.SET)) {
                    changed.add(draft);
                } else {
                    areAllSet = false;
                }
            }
            changed.forEach(draft -> draft.document.save(json.textOf(draft.root()), KeyspaceEvent.JSON_MSET));
            return areAllSet ? Replies.OK : Replies.NIL;
        };
    }

    /** The values that a path selects, or else the objects that could get its last name. None for the root. */
    private static List<JsonValue> targets(Draft draft, JsonPath path) {
        if (path.isRoot()) {
            return List.of();
        }
        RedisException.require(draft.exists(), ONLY_AT_ROOT);
        var selected = path.select(draft.root());
        return !selected.isEmpty()
                ? selected
                : path.parents(draft.root()).stream()
                        .map(Match::value)
                        .filter(parent -> parent.type() == Type.OBJECT)
                        .toList();
    }

    private static Body delete(Invocation call) {
        var path = JsonReads.lastPath(call);
        return json -> Replies.integer(delete(json, call.bytes(1), path));
    }

    /** As in Redis, a deletion that empties the root container deletes the key. */
    private static int delete(JsonCall json, ByteString key, JsonPath path) throws Rejected {
        var document = json.open(1);
        if (!document.exists()) {
            return 0;
        } else if (path.isRoot()) {
            json.keys().delete(key, KeyspaceEvent.JSON_DEL);
            return 1;
        }
        var root = document.root();
        var matches = outermost(path.matches(root));
        if (matches.isEmpty()) {
            return 0;
        }
        var doomed = matches.stream().map(Match::value).collect(Collectors.toSet());
        matches.stream()
                .map(match -> requireNonNull(match.parent()).value())
                .distinct()
                .forEach(parent -> parent.children().removeIf(doomed::contains));
        if (root.children().isEmpty()) {
            json.keys().delete(key, KeyspaceEvent.JSON_DEL);
        } else {
            document.save(json.textOf(root), KeyspaceEvent.JSON_DEL);
        }
        return matches.size();
    }

    private static Body clear(Invocation call) {
        var path = JsonReads.lastPath(call);
        return json -> {
            var document = json.open(1);
            if (!document.exists()) {
                throw JsonCall.noKey();
            }
            var root = document.root();
            int cleared = 0;
            for (var match : outermost(path.matches(root))) {
                cleared += match.value().clear() ? 1 : 0;
            }
            if (cleared > 0) {
                document.save(json.textOf(root), KeyspaceEvent.JSON_CLEAR);
            }
            return Replies.integer(cleared);
        };
    }
}
