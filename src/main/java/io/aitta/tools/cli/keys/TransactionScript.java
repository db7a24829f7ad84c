package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.ByteString;
import io.aitta.client.Condition;
import io.aitta.client.Operation;
import io.aitta.client.Transaction;
import io.aitta.common.ByteOrderMark;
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

/**
 * A transaction as users write it: one condition or operation per line, or one JSON object. It keeps the name and key
 * of each operation, which are printed with the result. Not thread-safe.
 */
final class TransactionScript {
    private static final String CONDITIONS = "absent KEY, present KEY, version KEY N, value KEY VALUE";
    private static final String OPERATIONS =
            "get KEY, set KEY VALUE [--ttl TIME], del KEY, append KEY VALUE, incr KEY [AMOUNT], expire KEY TIME, persist KEY";

    private static final Set<String> LISTS = Set.of("if", "then", "else");
    private static final Set<String> CONDITION_FIELDS = Set.of("key", "exists", "version", "value", "encoding");
    private static final Set<String> OPERATION_FIELDS = Set.of("op", "key", "value", "encoding", "ttl", "amount");

    /** An operation, with the name and key that are printed with its result. */
    record Step(String verb, String key, Operation operation) {}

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
            case "if" -> condition(rest);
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

    private void condition(String line) {
        List<String> words = ShellWords.split(line);
        String kind = words.isEmpty() ? "" : words.get(0);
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
        ByteString key = words.size() < 2 ? ByteString.EMPTY : words.get(1);
        ByteString last = words.isEmpty() ? ByteString.EMPTY : words.get(words.size() - 1);
        boolean expires = words.size() == 5 && words.get(3).toStringUtf8().equals("--ttl");
        Operation operation = switch (verb + (expires ? " --ttl" : words.size())) {
            case "get2" -> Operation.get(key);
            case "set3" -> Operation.set(key, last);
            case "set --ttl" -> Operation.set(key, words.get(2), Durations.parsePositive(last.toStringUtf8()));
            case "del2" -> Operation.delete(key);
            case "append3" -> Operation.append(key, last);
            case "incr2" -> Operation.increment(key, 1);
            case "incr3" -> Operation.increment(key, number("an amount", last.toStringUtf8()));
            case "expire3" -> Operation.expire(key, Durations.parsePositive(last.toStringUtf8()));
            case "persist2" -> Operation.persist(key);
            default ->
                throw CommandException.badInput(Text.quote(text) + " is no operation; operations are " + OPERATIONS);
        };
        return new Step(verb, key.toStringUtf8(), operation);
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
        checkFields(node, CONDITION_FIELDS);
        List<String> kinds =
                List.of("exists", "version", "value").stream().filter(node::has).toList();
        if (kinds.size() != 1) {
            throw CommandException.badInput(
                    "a condition has one of \"exists\", \"version\" and \"value\", not " + node);
        }
        Condition condition = switch (kinds.get(0)) {
            case "exists" ->
                field(node, "exists", JsonNode::isBoolean, "true or false").booleanValue()
                        ? Condition.present()
                        : Condition.absent();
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
        if (verb.equals("incr") && node.has("amount")) {
            words.add(Values.utf8(Long.toString(number(node, "amount"))));
        }
        return step(verb, words);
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
