package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.Change;
import io.aitta.client.ChangeFeed;
import io.aitta.client.WatchTarget;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Prints changes as they happen. */
@Command(
        name = "watch",
        description = {
            "Prints the changes of a table as they happen, until Ctrl-C.",
            "Each change is printed at least once, and those of one key in their order, even if nodes "
                    + "fail. A line has the kind (set, delete, expired, expiry_changed, range_deleted, "
                    + "fields_changed, patched), the key, the version and, after a set, the value, with tabs between them. "
                    + "If a key has gone with its lease, its delete has lease_ended in place of the value. "
                    + "For a collection, the command and the changed elements take the place of the value. "
                    + "For a change to a part of a value of more than 16 KiB (patched), the command and the new length do.",
            "--list first prints the keys that exist, in their order and with the kind listed, and then the line "
                    + "end_of_listing. The changes that follow are exactly those after that state.",
            "At the end a token is printed on stderr. --from-token continues there, and may repeat a few "
                    + "changes. A token that is too old is rejected, and the error has the oldest one that works. "
                    + "Tokens of another cluster are rejected, even if this one was restored from its backup."
        },
        footerHeading = """
        JSON: a line for each change: {"kind","key","key_encoding","value","encoding","version","expires_at_millis",
          "to","first_slot","last_slot","timestamp_millis","partition","index","token"}, those that apply;
          a collection also has "type", "command" and "fields":[[name, value or null]];
          "patched" has "command", "length" and "patches":[{"offset","value","encoding"}], to write into the previous value;
          "previous":{"value","encoding","version"} if the table keeps previous values, or "previous_omitted" for a
          large one; "listed" has "type";
          "continues":true if the next change is of the same transaction;
          "lease_ended":true if the key has gone with its lease
        """,
        footer = {
            "  aitta watch                              all of the table",
            "  aitta watch greeting",
            "  aitta watch --prefix user: -o json",
            "  aitta watch --prefix services/ --list --previous",
            "  aitta watch greeting --limit 1           waits for the next change",
            "  aitta watch --from-token CAMaBggBEAUY"
        })
final class WatchCommand extends CliCommand {
    /** The interval at which Ctrl-C is checked. */
    private static final Duration STOP_CHECK_INTERVAL = Duration.ofMillis(100);

    @Parameters(arity = "0..1", paramLabel = "KEY", description = "The key (default: all keys).")
    private @Nullable String key;

    @Option(names = "--prefix", paramLabel = "P", description = "All keys that begin with this.")
    private @Nullable String prefix;

    @Option(
            names = "--from-token",
            paramLabel = "TOKEN",
            description = "Continue after a watch of the same keys that printed this token.")
    private @Nullable String token;

    @Option(
            names = "--list",
            description = "First print the keys that exist. With --from-token, only an unfinished listing continues.")
    private boolean list;

    @Option(
            names = "--previous",
            description = "After a change that has replaced or removed a string, print the line 'previous: VALUE'. The "
                    + "table needs the option --previous-values on.")
    private boolean previous;

    @Option(
            names = "--limit",
            paramLabel = "N",
            description = "Exit after this number of changes. The lines of --list count too.")
    private @Nullable Long limit;

    private final AtomicBoolean stopped = new AtomicBoolean();

    @Override
    @SuppressWarnings("try")
    public Integer call() {
        WatchTarget target = list ? target().withListing() : target();
        ByteString from = token();
        Numbers.checkLimit(limit);
        try (var interrupts = InterruptHandler.onCtrlC(() -> stopped.set(true));
                ChangeFeed feed = table().watch(target, from)) {
            boolean rejected = false;
            try {
                follow(feed);
            } catch (AittaException.Rejected e) {
                rejected = true;
                throw e;
            } finally {
                io().out().flush();
                if (!rejected && !feed.token().isEmpty()) {
                    warn("resume with --from-token " + Values.formatToken(feed.token()));
                }
            }
            return ExitStatus.DONE;
        } catch (AittaException.Rejected e) {
            ByteString oldest = e.oldestToken();
            throw oldest.isEmpty()
                    ? e
                    : new CommandException(
                            ExitStatus.of(e),
                            CommandException.describe(e) + "; the oldest is --from-token "
                                    + Values.formatToken(oldest));
        }
    }

    private void follow(ChangeFeed feed) {
        long left = limit == null ? Long.MAX_VALUE : limit;
        while (left > 0 && !stopped.get()) {
            Optional<Change> change = feed.poll(Duration.ZERO);
            if (change.isEmpty()) {
                // Flush only when no more changes are queued, so that output is prompt but bursts are still batched.
                io().out().flush();
                change = feed.poll(STOP_CHECK_INTERVAL);
            }
            if (change.isPresent()) {
                left--;
                print(change.get(), feed.token());
            }
        }
    }

    private void print(Change change, ByteString after) {
        if (isJson()) {
            printJson(json(change, after));
            return;
        }
        if (change.kind() == Change.Kind.END_OF_LISTING) {
            printLine(word(change));
            return;
        }
        if (change.kind() == Change.Kind.FIELDS_CHANGED) {
            printLine(
                    word(change) + "\t",
                    change.key(),
                    "\t" + change.version() + "\t" + change.command(),
                    elements(change));
            return;
        }
        if (change.kind() == Change.Kind.PATCHED) {
            printLine(
                    word(change) + "\t",
                    change.key(),
                    "\t" + change.version() + "\t" + change.command() + " " + change.length(),
                    ByteString.EMPTY);
            return;
        }
        boolean hasValue = hasValue(change);
        printLine(
                word(change) + "\t",
                change.key(),
                "\t" + change.version() + (hasValue ? "\t" : change.leaseEnded() ? "\tlease_ended" : ""),
                hasValue ? change.value() : ByteString.EMPTY);
        if (previous && change.isPreviousOmitted()) {
            printLine("previous is too large to show", ByteString.EMPTY);
        } else if (previous) {
            change.previous().ifPresent(value -> printLine("previous: ", value.bytes()));
        }
    }

    private static boolean hasValue(Change change) {
        return change.kind() == Change.Kind.SET
                || change.kind() == Change.Kind.LISTED && change.type() == ValueType.VALUE_TYPE_STRING;
    }

    private static ByteString elements(Change change) {
        return change.fields().stream()
                .flatMap(field -> Stream.of(field.getName(), field.getValue()))
                .filter(item -> !item.isEmpty())
                .map(Values.utf8(" ")::concat)
                .reduce(ByteString.EMPTY, ByteString::concat);
    }

    private static ObjectNode json(Change change, ByteString after) {
        ObjectNode json = Json.object().put("kind", word(change));
        if (change.kind() == Change.Kind.END_OF_LISTING) {
            return json.put("token", Values.formatToken(after));
        }
        Values.putKey(json, "key", change.key());
        if (hasValue(change)) {
            Values.put(json, change.value(), false);
        }
        if (change.kind() == Change.Kind.FIELDS_CHANGED) {
            var fields = json.put("type", ValueTypes.name(change.type()))
                    .put("command", change.command())
                    .putArray("fields");
            change.fields()
                    .forEach(field -> fields.addArray()
                            .add(Values.json(field.getName()))
                            .add(field.hasValue() ? Values.json(field.getValue()) : null));
        }
        if (change.kind() == Change.Kind.PATCHED) {
            var patches = json.put("command", change.command())
                    .put("length", change.length())
                    .putArray("patches");
            change.patches()
                    .forEach(patch ->
                            Values.put(patches.addObject().put("offset", patch.getOffset()), patch.getData(), false));
        }
        json.put("version", change.version());
        change.expiresAt().ifPresent(at -> json.put("expires_at_millis", at.toEpochMilli()));
        if (change.kind() == Change.Kind.LISTED) {
            return json.put("type", ValueTypes.name(change.type())).put("token", Values.formatToken(after));
        }
        change.previous().ifPresent(value -> Values.put(json.putObject("previous"), value, false));
        if (change.isPreviousOmitted()) {
            json.put("previous_omitted", true);
        }
        if (change.leaseEnded()) {
            json.put("lease_ended", true);
        }
        if (change.continues()) {
            json.put("continues", true);
        }
        if (change.kind() == Change.Kind.RANGE_DELETED) {
            Values.putKey(json, "to", change.to());
            json.put("first_slot", change.slots().first())
                    .put("last_slot", change.slots().last());
        }
        return json.put("timestamp_millis", change.timestamp().toEpochMilli())
                .put("partition", change.partition())
                .put("index", change.index())
                .put("token", Values.formatToken(after));
    }

    private static String word(Change change) {
        return change.kind().name().toLowerCase(Locale.ROOT);
    }

    private ByteString token() {
        if (token == null) {
            return ByteString.EMPTY;
        }
        try {
            return Values.parseToken(token);
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput(
                    "--from-token takes what a watch printed at its end, not " + Text.quote(token));
        }
    }

    private WatchTarget target() {
        if (key != null && prefix != null) {
            throw CommandException.badInput("give either a KEY or --prefix, not both");
        }
        if (key != null) {
            return WatchTarget.key(key);
        }
        return prefix == null ? WatchTarget.table() : WatchTarget.prefix(prefix);
    }
}
