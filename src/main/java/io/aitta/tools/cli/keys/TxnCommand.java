package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.ScanEntry;
import io.aitta.client.Transaction;
import io.aitta.client.TransactionResult;
import io.aitta.client.VersionedValue;
import io.aitta.common.Invariant;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Runs a transaction. */
@Command(
        name = "txn",
        description = {
            "Runs a transaction: checks conditions, then does one of two lists of operations atomically.",
            "If all conditions hold, the operations of --then are done, otherwise those of --else. "
                    + "Without conditions it is an atomic batch. The keys may be in any partitions. It is fastest if "
                    + "they have the same hash tag, as in {acct}a and {acct}b.",
            "Each condition or operation is one argument, with the quoting of a shell ('a b', \"a b\", \\):%n"
                    + "  conditions   absent KEY | present KEY | version KEY N | value KEY VALUE%n"
                    + "               empty RANGE | nonempty RANGE | unchanged TOKEN%n"
                    + "  operations   get KEY | set KEY VALUE [--ttl TIME] [--lease ID] | del KEY%n"
                    + "               append KEY VALUE | incr KEY [AMOUNT] | expire KEY TIME%n"
                    + "               persist KEY | count RANGE | delrange RANGE%n"
                    + "               scan RANGE [--limit N] [--reverse] [--keys-only]",
            "A RANGE is any of --prefix P, --tag TAG, --from KEY and --to KEY. The ranges that are checked, scanned or "
                    + "counted may have 100,000 keys in total. A TOKEN is from 'aitta scan --page --with-condition'.",
            "A file (--file) or stdin (-) has one of them in each line, after 'if', 'then' or 'else'. "
                    + "Blank lines and lines that begin with # are ignored. It can also be one JSON object:%n"
                    + "  {\"if\":[{\"key\",\"exists\":true|false or \"version\":N or \"value\":V}],%n"
                    + "   \"then\":[{\"op\":\"set\",\"key\",\"value\",\"ttl\"}, {\"op\":\"incr\",\"key\",\"amount\"}, ..], \"else\":[..]}%n"
                    + "A value can have \"encoding\":\"hex\" or \"base64\" beside it, and a set a \"lease\". With ranges:%n"
                    + "  {\"range\":{\"prefix\",\"tag\",\"from\",\"to\"},\"empty\":true|false} or {\"unchanged\"}%n"
                    + "  {\"op\":\"scan\",\"range\",\"limit\",\"reverse\",\"keys_only\"}",
            "Prints OK, or ELSE if a condition did not hold, and then a line for each operation: its "
                    + "name and key, a tab, and the value (get), length (append), number (incr) or OK; or '(not "
                    + "found)' without a tab. The line of a range has no key, and the number of keys (count, scan) or OK. That of a "
                    + "scan ends with 'more' if the limit left keys out, and its keys follow as 'aitta scan' prints them. The exit code is 1 if a condition did not hold."
        },
        footerHeading = """
        JSON: {"succeeded","version","results":[{"op","key",..}]}, where .. is of
              get: "found","value","encoding","version","remaining_millis","lease"; incr: "value","version";
              append: "length","version"; del: "existed"; others: "existed","version";
              without "key": count: "keys"; scan: "entries","has_more"; delrange: nothing
              with --ack fast only {"sent"}
        """,
        footer = {
            "  aitta txn --then 'incr {acct}a -5' --then 'incr {acct}b 5'",
            "  aitta txn --if 'version {acct}a 3' --if 'absent {acct}b' \\",
            "      --then 'set {acct}a 5' --then 'incr {acct}b -2' --else 'get {acct}a'",
            "  aitta txn --if 'empty --prefix {fs}/tmp/' --then 'del {fs}/tmp'",
            "  printf 'if absent {42}:sold\\nthen set {42}:sold \"to me\"\\n' | aitta txn -"
        })
final class TxnCommand extends CliCommand {
    @Option(names = "--if", paramLabel = "CONDITION", description = "A condition. Can be repeated.")
    private List<String> conditions = List.of();

    @Option(
            names = "--then",
            paramLabel = "OPERATION",
            description = "An operation for the case that all conditions hold. Can be repeated.")
    private List<String> thenOperations = List.of();

    @Option(
            names = "--else",
            paramLabel = "OPERATION",
            description = "An operation for the case that a condition does not hold. Can be repeated.")
    private List<String> elseOperations = List.of();

    @Option(names = "--file", paramLabel = "F", description = "Read the transaction from this file.")
    private @Nullable Path file;

    @Parameters(arity = "0..1", paramLabel = "SOURCE", description = "- reads the transaction from stdin.")
    private @Nullable String dash;

    @Mixin
    private WriteMixin writes;

    @Override
    public Integer call() {
        TransactionScript script = script();
        boolean fast = writes.isFast();
        Transaction transaction = script.transaction();
        TransactionResult result =
                writes.applyTo(table()).transaction(transaction).await();
        return fast ? writes.sent(this, Json.object()) : report(script.steps(result.succeeded()), result);
    }

    private TransactionScript script() {
        if (dash != null && !dash.equals("-")) {
            throw CommandException.badInput("unexpected argument " + Text.quote(dash)
                    + "; conditions and operations come after --if, --then and --else");
        }
        boolean words = !conditions.isEmpty() || !thenOperations.isEmpty() || !elseOperations.isEmpty();
        int sources = (words ? 1 : 0) + (file == null ? 0 : 1) + (dash == null ? 0 : 1);
        if (sources != 1) {
            throw CommandException.badInput(
                    sources == 0
                            ? "a transaction is missing; give it with --if, --then and --else, or --file F, or - for stdin"
                            : "give a transaction in one way: with --if, --then and --else, or --file, or -");
        }
        if (words) {
            var script = new TransactionScript();
            conditions.forEach(condition -> script.line("if " + condition));
            thenOperations.forEach(operation -> script.line("then " + operation));
            elseOperations.forEach(operation -> script.line("else " + operation));
            return script;
        }
        ByteString text = file != null ? ValueFiles.read(file) : ValueFiles.read(stdin(), "standard input");
        return TransactionScript.read(text.toStringUtf8());
    }

    /** @param steps the operations that were executed */
    private int report(List<TransactionScript.Step> steps, TransactionResult result) {
        var json = Json.object().put("succeeded", result.succeeded()).put("version", result.version());
        var results = json.putArray("results");
        if (!isJson()) {
            printLine(result.succeeded() ? "OK" : "ELSE");
        }
        for (int i = 0; i < steps.size(); i++) {
            TransactionScript.Step step = steps.get(i);
            var one = results.addObject().put("op", step.verb());
            String key = step.key();
            if (key == null) {
                reportRange(step, result.steps().get(i), one);
                continue;
            }
            Optional<ByteString> shown = put(one.put("key", key), result.steps().get(i));
            if (!isJson()) {
                String rest = shown.isPresent() ? "\t" : " (not found)";
                printLine(step.verb() + " ", Values.utf8(key), rest, shown.orElse(ByteString.EMPTY));
            }
        }
        if (isJson()) {
            printJson(json);
        }
        if (!result.succeeded()) {
            warn("a condition does not hold"
                    + (steps.isEmpty() ? ", nothing happened" : "; the operations of --else were done"));
        }
        return result.succeeded() ? ExitStatus.DONE : ExitStatus.NOT_FOUND;
    }

    /** Adds the result of an operation on a range to {@code json}, or prints it as text. */
    private void reportRange(TransactionScript.Step step, TransactionResult.Step result, ObjectNode json) {
        var format = new EntryFormat(step.keysOnly(), false);
        List<ScanEntry> entries = List.of();
        String summary = "OK";
        if (result instanceof TransactionResult.Step.Scanned scanned) {
            entries = scanned.entries();
            summary = entries.size() + (scanned.hasMore() ? "\tmore" : "");
            var list = json.put("has_more", scanned.hasMore()).putArray("entries");
            if (isJson()) { // values can be large
                entries.forEach(entry -> list.add(format.json(entry)));
            }
        } else if (result instanceof TransactionResult.Step.Counted counted) {
            summary = Long.toString(counted.keys());
            json.put("keys", counted.keys());
        } else {
            Invariant.checkKind(result, result instanceof TransactionResult.Step.RangeDeleted);
        }
        if (!isJson()) {
            printLine(step.verb() + "\t" + summary);
            entries.forEach(entry -> format.print(this, entry));
        }
    }

    /**
     * Adds the result of an operation to {@code json}. Returns the text to print for the operation; empty if its key
     * did not exist.
     */
    private Optional<ByteString> put(ObjectNode json, TransactionResult.Step step) {
        if (step instanceof TransactionResult.Step.Got got) {
            json.put("found", got.value().isPresent());
            if (isJson()) { // values can be large
                got.value().ifPresent(value -> Values.put(json, value, false));
            }
            return got.value().map(VersionedValue::bytes);
        }
        if (step instanceof TransactionResult.Step.Appended appended) {
            json.put("length", appended.length()).put("version", appended.version());
            return Optional.of(Values.utf8(Long.toString(appended.length())));
        }
        if (step instanceof TransactionResult.Step.Incremented incremented) {
            json.put("value", incremented.value()).put("version", incremented.version());
            return Optional.of(Values.utf8(Long.toString(incremented.value())));
        }
        Invariant.checkKind(
                step,
                step instanceof TransactionResult.Step.Set
                        || step instanceof TransactionResult.Step.Deleted
                        || step instanceof TransactionResult.Step.Expired
                        || step instanceof TransactionResult.Step.Persisted);
        // All other results report whether the key existed. Only a set succeeds on a missing key.
        json.setAll(Json.of((Record) step));
        boolean done = step instanceof TransactionResult.Step.Set
                || json.get("existed").booleanValue();
        return done ? Optional.of(Values.utf8("OK")) : Optional.empty();
    }
}
