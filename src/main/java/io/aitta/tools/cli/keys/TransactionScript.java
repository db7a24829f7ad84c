package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.client.Condition;
import io.aitta.client.Operation;
import io.aitta.client.SetOptions;
import io.aitta.client.Transaction;
import io.aitta.common.ByteOrderMark;
import io.aitta.proto.v1.Compare;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ShellWords;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Text;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A transaction as users write it: one condition or operation per line, or one JSON object. It keeps the name and key
 * of each operation, which are printed with the result. Not thread-safe.
 */
final class TransactionScript {
    private static final String CONDITIONS =
            "absent KEY, present KEY, version KEY N, value KEY VALUE, empty RANGE, nonempty RANGE, unchanged TOKEN";
    private static final String OPERATIONS =
            "get KEY, set KEY VALUE [--ttl TIME] [--lease ID], del KEY, append KEY VALUE, incr KEY [AMOUNT], expire KEY TIME,"
                    + " persist KEY, scan RANGE, count RANGE, delrange RANGE";

    private static final Set<String> LISTS = Set.of("if", "then", "else");
    private static final Set<String> CONDITION_FIELDS = Set.of("key", "exists", "version", "value", "encoding");
    private static final Set<String> OPERATION_FIELDS =
            Set.of("op", "key", "value", "encoding", "ttl", "lease", "amount");

    private static final Set<String> RANGE_VERBS = Set.of("scan", "count", "delrange");
    private static final List<String> RANGE_FIELDS = List.of("prefix", "tag", "from", "to");
    private static final List<String> SCAN_FLAGS = List.of("reverse", "keys_only");

    /**
     * An operation, with what is needed to print its result.
     *
     * @param key null for an operation on a range
     */
    record Step(String verb, @Nullable String key, Operation operation, boolean keysOnly) {}

    private final Transaction.Builder transaction = Transaction.builder();
    private final List<Step> thenSteps = new ArrayList<>();
    private final List<Step> elseSteps = new ArrayList<>();
    private boolean conditional;

    static TransactionScript read(String saved) {
        String text = ByteOrderMark.strip(saved);
        var script = new TransactionScript();
        if (text.stripLeading().startsWith("{")) {
            script.json(text);
        } else {
            text.lines()
                    .map(String::strip)
                    .filter(line -> !line.isEmpty() && !line.startsWith("#"))
                    .forEach(script::line);
        }
        return script;
    }

    Transaction transaction() {
        if (!conditional && thenSteps.isEmpty() && elseSteps.isEmpty()) {
            throw CommandException.badInput("the transaction has no condition and no operation");
        }
        return transaction.build();
    }

    /**
     * Returns the operations that were executed: those after {@code then} if the conditions held, and otherwise those
     * after {@code else}.
     */
    List<Step> steps(boolean succeeded) {
        return succeeded ? thenSteps : elseSteps;
    }

    /** Adds the condition or operation that follows {@code if}, {@code then} or {@code else}. */
    void line(String line) {
        String[] parts = line.split("\\s+", 2);
        String rest = parts.length == 2 ? parts[1] : "";
        switch (parts[0]) {
            case "if" -> condition(rest, ShellWords.split(rest));
            case "then" -> addThen(step(rest, words(rest)));
            case "else" -> addElse(step(rest, words(rest)));
            default ->
                throw CommandException.badInput(
                        "the line " + Text.quote(line) + " does not begin with if, then or else");
        }
    }

    private static List<ByteString> words(String line) {
        return ShellWords.split(line).stream().map(Values::utf8).toList();
    }

    /** @param line the condition as an error message shows it */
    private void condition(String line, List<String> words) {
        String kind = words.isEmpty() ? "" : words.get(0);
        conditional = true;
        if (kind.equals("empty")) {
            transaction.whenEmpty(RangeWords.parse(words).range());
        } else if (kind.equals("nonempty")) {
            transaction.whenNotEmpty(RangeWords.parse(words).range());
        } else if (kind.equals("unchanged") && words.size() == 2) {
            transaction.when(unchanged(words.get(1)));
        } else {
            keyCondition(line, kind, words);
        }
    }

    private static Compare unchanged(String token) {
        String expected = "the condition of a page; 'aitta scan --page --with-condition' prints one";
        try {
            return Compare.parseFrom(Values.parseToken(token, expected));
        } catch (InvalidProtocolBufferException e) {
            throw CommandException.badInput(Text.quote(token) + " is not " + expected);
        }
    }

    private void keyCondition(String line, String kind, List<String> words) {
        Condition condition = switch (kind + words.size()) {
            case "absent2" -> Condition.absent();
            case "present2" -> Condition.present();
            case "version3" -> ConditionMixin.version(number("a version", words.get(2)));
            case "value3" -> Condition.hasValue(words.get(2));
            default ->
                throw CommandException.badInput(Text.quote(line) + " is no condition; conditions are " + CONDITIONS);
        };
        when(words.get(1), condition);
    }

    private void when(String key, Condition condition) {
        transaction.when(key, condition);
        conditional = true;
    }

    private void addThen(Step step) {
        transaction.then(step.operation);
        thenSteps.add(step);
    }

    private void addElse(Step step) {
        transaction.otherwise(step.operation);
        elseSteps.add(step);
    }

    /**
     * Creates an operation.
     *
     * @param text the operation as an error message shows it
     * @param words the operation, its key and its arguments
     */
    private static Step step(String text, List<ByteString> words) {
        String verb = words.isEmpty() ? "" : words.get(0).toStringUtf8();
        if (RANGE_VERBS.contains(verb)) {
            return rangeStep(words.stream().map(ByteString::toStringUtf8).toList());
        }
        ByteString key = words.size() < 2 ? ByteString.EMPTY : words.get(1);
        ByteString last = words.isEmpty() ? ByteString.EMPTY : words.get(words.size() - 1);
        Operation operation = switch (verb + words.size()) {
            case "get2" -> Operation.get(key);
            case "set3", "set5", "set7" -> Operation.set(key, words.get(2), setOptions(text, words));
            case "del2" -> Operation.delete(key);
            case "append3" -> Operation.append(key, last);
            case "incr2" -> Operation.increment(key, 1);
            case "incr3" -> Operation.increment(key, number("an amount", last.toStringUtf8()));
            case "expire3" -> Operation.expire(key, Durations.parsePositive(last.toStringUtf8()));
            case "persist2" -> Operation.persist(key);
            default -> throw noOperation(text);
        };
        return new Step(verb, key.toStringUtf8(), operation, false);
    }

    private static SetOptions setOptions(String text, List<ByteString> words) {
        SetOptions options = SetOptions.DEFAULT;
        if (words.size() == 7 && words.get(3).equals(words.get(5))) {
            throw noOperation(text);
        }
        for (int i = 3; i < words.size(); i += 2) {
            String value = words.get(i + 1).toStringUtf8();
            options = switch (words.get(i).toStringUtf8()) {
                case "--ttl" -> options.expiringAfter(Durations.parsePositive(value));
                case "--lease" -> LeaseCommand.attach(options, value);
                default -> throw noOperation(text);
            };
        }
        return options;
    }

    private static Step rangeStep(List<String> words) {
        var parsed = RangeWords.parse(words);
        Operation operation = switch (words.getFirst()) {
            case "scan" -> Operation.scan(parsed.range(), parsed.options());
            case "count" -> Operation.count(parsed.range());
            default -> Operation.deleteRange(parsed.range());
        };
        return new Step(words.getFirst(), null, operation, parsed.isKeysOnly());
    }

    private static CommandException noOperation(String text) {
        return CommandException.badInput(Text.quote(text) + " is no operation; operations are " + OPERATIONS);
    }

    private static long number(String what, String text) {
        try {
            return Long.parseLong(text);
        } catch (NumberFormatException e) {
            throw CommandException.badInput(what + " is a whole number within 64 bits, not " + Text.quote(text));
        }
    }

    // ---- JSON

    private void json(String text) {
        JsonNode root;
        try {
            root = new ObjectMapper()
                    .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
                    .readTree(text);
        } catch (JsonProcessingException e) {
            throw CommandException.badInput("the transaction is not JSON: " + e.getOriginalMessage() + " (line "
                    + e.getLocation().getLineNr() + ", column "
                    + e.getLocation().getColumnNr() + ")");
        }
        checkFields(root, LISTS);
        each(root, "if", this::condition);
        each(root, "then", node -> addThen(operation(node)));
        each(root, "else", node -> addElse(operation(node)));
    }

    private static void each(JsonNode root, String name, Consumer<JsonNode> action) {
        JsonNode list = root.path(name);
        if (!list.isMissingNode() && !list.isArray()) {
            throw CommandException.badInput("\"" + name + "\" must be a list");
        }
        list.forEach(action);
    }

    private void condition(JsonNode node) {
        if (node.has("unchanged")) {
            checkFields(node, Set.of("unchanged"));
            condition(node.toString(), List.of("unchanged", text(node, "unchanged")));
            return;
        }
        if (node.has("empty")) {
            checkFields(node, Set.of("range", "empty"));
            condition(node.toString(), rangeWords(flag(node, "empty") ? "empty" : "nonempty", node));
            return;
        }
        checkFields(node, CONDITION_FIELDS);
        List<String> kinds =
                List.of("exists", "version", "value").stream().filter(node::has).toList();
        if (kinds.size() != 1) {
            throw CommandException.badInput(
                    "a condition has one of \"exists\", \"version\" and \"value\", not " + node);
        }
        Condition condition = switch (kinds.get(0)) {
            case "exists" -> flag(node, "exists") ? Condition.present() : Condition.absent();
            case "version" ->
                ConditionMixin.version(
                        node.get("version").isTextual()
                                ? number("\"version\"", node.get("version").textValue())
                                : number(node, "version"));
            default -> Condition.hasValue(value(node));
        };
        when(text(node, "key"), condition);
    }

    private static Step operation(JsonNode node) {
        if (RANGE_VERBS.contains(node.path("op").asText())) {
            checkFields(node, Set.of("op", "range", "limit", "reverse", "keys_only"));
            return rangeStep(rangeWords(text(node, "op"), node));
        }
        checkFields(node, OPERATION_FIELDS);
        String verb = text(node, "op");
        var words = new ArrayList<>(List.of(Values.utf8(verb), Values.utf8(text(node, "key"))));
        boolean expires = verb.equals("set") && node.has("ttl");
        if (verb.equals("set") || verb.equals("append")) {
            words.add(value(node));
        }
        if (expires) {
            words.add(Values.utf8("--ttl"));
        }
        if (expires || verb.equals("expire")) {
            words.add(Values.utf8(text(node, "ttl")));
        }
        if (node.has("lease")) {
            words.addAll(List.of(Values.utf8("--lease"), Values.utf8(text(node, "lease"))));
        }
        if (verb.equals("incr") && node.has("amount")) {
            words.add(Values.utf8(Long.toString(number(node, "amount"))));
        }
        return step(verb, words);
    }

    /** Converts a condition or an operation on a range to the words that mean the same. */
    private static List<String> rangeWords(String name, JsonNode node) {
        JsonNode range = field(node, "range", JsonNode::isObject, "an object");
        checkFields(range, Set.copyOf(RANGE_FIELDS));
        var words = new ArrayList<>(List.of(name));
        RANGE_FIELDS.stream().filter(range::has).forEach(bound -> words.add("--" + bound + "=" + text(range, bound)));
        if (node.has("limit")) {
            words.add("--limit=" + number(node, "limit"));
        }
        SCAN_FLAGS.stream()
                .filter(flag -> node.has(flag) && flag(node, flag))
                .forEach(flag -> words.add("--" + flag.replace('_', '-')));
        return words;
    }

    private static boolean flag(JsonNode node, String name) {
        return field(node, name, JsonNode::isBoolean, "true or false").booleanValue();
    }

    private static ByteString value(JsonNode node) {
        String value = text(node, "value");
        String encoding = node.has("encoding") ? text(node, "encoding") : "utf-8";
        return switch (encoding) {
            case "utf-8" -> Values.utf8(value);
            case "hex" -> Values.parseHex(value);
            case "base64" -> base64(value);
            default ->
                throw CommandException.badInput("\"encoding\" is utf-8, hex or base64, not " + Text.quote(encoding));
        };
    }

    private static ByteString base64(String value) {
        try {
            return ByteString.copyFrom(Base64.getDecoder().decode(value));
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput(Text.quote(value) + " is not base64: " + e.getMessage());
        }
    }

    private static void checkFields(JsonNode node, Set<String> allowed) {
        if (!node.isObject()) {
            throw CommandException.badInput("expected a JSON object, not " + node);
        }
        for (Iterator<String> names = node.fieldNames(); names.hasNext(); ) {
            String name = names.next();
            if (!allowed.contains(name)) {
                throw CommandException.badInput(
                        "there is no field " + Text.quote(name) + " in " + node + "; see 'aitta txn --help'");
            }
        }
    }

    private static String text(JsonNode node, String name) {
        return field(node, name, JsonNode::isTextual, "a text").textValue();
    }

    private static long number(JsonNode node, String name) {
        Predicate<JsonNode> isLong = one -> one.isIntegralNumber() && one.canConvertToLong();
        return field(node, name, isLong, "a whole number within 64 bits").longValue();
    }

    private static JsonNode field(JsonNode node, String name, Predicate<JsonNode> isRight, String what) {
        if (!isRight.test(node.path(name))) {
            throw CommandException.badInput("\"" + name + "\" must be " + what + " in " + node);
        }
        return node.get(name);
    }
}
