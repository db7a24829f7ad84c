package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.client.DeleteOptions;
import io.aitta.client.DeleteOutcome;
import io.aitta.client.DeleteResult;
import io.aitta.client.ReadOutcome;
import io.aitta.client.SetOptions;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The multi-key commands. */
final class BatchCommands {
    private BatchCommands() {}

    /** The base class for the commands that take only keys. */
    abstract static class MultiKeyCommand extends CliCommand {
        @Parameters(arity = "1..*", paramLabel = "KEY", description = "Keys, as UTF-8.")
        List<String> keys;
    }

    @Command(
            name = "del",
            description = {
                "Removes keys.",
                "Prints the number of keys that existed. Each key is removed by itself. If a key does not "
                        + "exist, the others are still removed, and the exit code is 1.",
                "Conditions and --previous work with one key only. If the condition does not hold, nothing "
                        + "is removed and the exit code is 1. --previous prints the old value in a second line: "
                        + "'previous: VALUE', escaped as by mget, or 'previous (none)'."
            },
            footerHeading = """
            JSON: {"deletes":[{"key","existed"} or {"key","error":{"kind","reason","message"}}]}
                  with a condition or --previous: {"key","applied","existed","version",
                   "previous":null or {"value","encoding","version","remaining_millis"}}
                  "version" is that of a value that stays; with --ack fast "sent" in place of "existed"
            """,
            footer = {
                "  aitta del greeting",
                "  aitta -t users del user:1 user:2",
                "  aitta del lock --if-value me",
                "  aitta del job --if-version 12 --previous"
            })
    static final class DelCommand extends MultiKeyCommand {
        @Mixin
        private ConditionMixin conditions;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            var condition = conditions.condition();
            boolean special = condition.isPresent() || conditions.wantsPrevious();
            if (special && keys.size() > 1) {
                throw CommandException.badInput("a condition or --previous takes one key, not " + keys.size());
            }
            conditions.checkWith(writes);
            AittaTable table = writes.applyTo(table());
            DeleteOptions options = condition.map(DeleteOptions.DEFAULT::onlyIf).orElse(DeleteOptions.DEFAULT);
            if (special && !writes.isFast()) {
                return one(table, conditions.wantsPrevious() ? options.returningPrevious() : options);
            }
            boolean fast = writes.isFast();
            var report = new KeyReport(this, "deletes");
            KeyReport.each(
                    keys,
                    key -> table.delete(key, options),
                    (key, result) -> report.removed(key, result.existed(), fast),
                    report::failed);
            return report.print((fast ? "SENT" : report.counted("removed")) + "\n");
        }

        private int one(AittaTable table, DeleteOptions options) {
            String key = keys.get(0);
            DeleteResult result = table.delete(key, options).await();
            var json = Json.object()
                    .put("key", key)
                    .put("applied", result.applied())
                    .put("existed", result.existed())
                    .put("version", result.version());
            int status =
                    conditions.report(this, "removed " + (result.existed() ? 1 : 0) + " of 1", json, result.previous());
            if (result.applied() && !result.existed()) {
                throw CommandException.notFound("key " + Text.quote(key) + " not found");
            }
            return status;
        }
    }

    @Command(
            name = "exists",
            description = {
                "Prints whether keys exist.",
                "Prints a line for each key, in the given order: KEY, a tab, yes or no. The exit code is 1 "
                        + "if a key does not exist. Values are not sent over the network."
            },
            footerHeading =
                    "JSON: {\"exists\":[{\"key\",\"exists\"} or {\"key\",\"error\":{\"kind\",\"reason\",\"message\"}}]}",
            footer = {"  aitta exists greeting", "  aitta exists lock --consistency strong && echo taken"})
    static final class ExistsCommand extends MultiKeyCommand {
        @Mixin
        private SnapshotMixin reads;

        @Override
        public Integer call() {
            var report = new KeyReport(this, "exists");
            KeyReport.each(
                    keys,
                    reads.applyTo(table())::exists,
                    (key, exists) -> {
                        report.add(key, exists).put("exists", exists);
                        report.line(key, exists ? "\tyes" : "\tno", ByteString.EMPTY);
                    },
                    report::failedLine);
            return report.print("");
        }
    }

    @Command(
            name = "mget",
            description = {
                "Prints the values of many keys, one a line.",
                "Each line has KEY, a tab and the value, in the given order. The line of a missing key is "
                        + "'KEY (not found)', without a tab. A backslash, tab, newline or carriage return is escaped "
                        + "as \\\\, \\t, \\n or \\r. For the exact bytes use --hex or -o json."
            },
            footerHeading = """
            JSON: {"reads":[{"key","found","value","encoding","version","remaining_millis","lease"}
                            or {"key","error":{"kind","reason","message"}}]}
            """,
            footer = {
                "  aitta mget a b c",
                "  aitta mget a b c --consistency eventual",
                "  aitta mget a b c | cut -f 2              values alone"
            })
    static final class MgetCommand extends MultiKeyCommand {
        @Option(names = "--hex", description = "Print the values as hex digits.")
        private boolean hex;

        @Mixin
        private SnapshotMixin reads;

        @Override
        public Integer call() {
            List<ReadOutcome> outcomes =
                    reads.applyTo(table()).multiGet(keys.toArray(String[]::new)).await();
            var report = new KeyReport(this, "reads");
            for (int i = 0; i < outcomes.size(); i++) {
                String key = keys.get(i);
                switch (outcomes.get(i)) {
                    case ReadOutcome.Found found -> {
                        var one = report.add(key, true).put("found", true);
                        if (isJson()) { // values can be large
                            Values.put(one, found.value(), hex);
                        }
                        report.line(key, "\t", Values.encode(found.value().bytes(), hex));
                    }
                    case ReadOutcome.Failed failed -> report.failedLine(key, failed.error());
                    case ReadOutcome.Missing _ -> {
                        report.add(key, false).put("found", false);
                        report.line(key, " (not found)", ByteString.EMPTY);
                    }
                }
            }
            return report.print("");
        }
    }

    @Command(
            name = "mset",
            description = {
                "Stores many values.",
                "Prints OK when a majority of the replicas has each value on disk. Some entries may fail while others "
                        + "succeed: stderr names those that failed, and the exit code is that of the worst "
                        + "failure."
            },
            footerHeading = """
            JSON: {"writes":[{"key","version"} or {"key","error":{"kind","reason","message"}}]}
                  with --ack fast "sent" in place of "version"
            """,
            footer = {"  aitta mset a 1 b 2 c 3", "  aitta mset a 1 b 2 --ttl 1h", "  aitta mset --hex a 00 b ff"})
    static final class MsetCommand extends CliCommand {
        @Parameters(arity = "2..*", paramLabel = "KEY VALUE", description = "Pairs of a key and a value, as UTF-8.")
        private List<String> words;

        @Option(names = "--hex", description = "Read the values as hex digits.")
        private boolean hex;

        @Option(
                names = "--ttl",
                paramLabel = "TIME",
                description = "The time to live of all keys, such as 30s, 1h30m or 7d (default: the table's).")
        private @Nullable Duration timeToLive;

        @Option(
                names = "--lease",
                paramLabel = "ID",
                description = "Attach the keys to this lease, from 'aitta lease grant'.")
        private @Nullable String lease;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            if (words.size() % 2 != 0) {
                throw CommandException.badInput("keys and values come in pairs, but the last key, "
                        + Text.quote(words.get(words.size() - 1)) + ", has no value");
            }
            var entries = new ArrayList<Map.Entry<ByteString, ByteString>>();
            for (int i = 0; i < words.size(); i += 2) {
                entries.add(Map.entry(Values.utf8(words.get(i)), Values.parse(words.get(i + 1), hex)));
            }
            SetOptions options = timeToLive == null ? SetOptions.DEFAULT : SetOptions.DEFAULT.expiringAfter(timeToLive);
            List<WriteOutcome> outcomes = writes.applyTo(table())
                    .multiSet(entries, LeaseCommand.attach(options, lease))
                    .await();
            var report = new KeyReport(this, "writes");
            for (int i = 0; i < outcomes.size(); i++) {
                String key = words.get(2 * i);
                if (outcomes.get(i) instanceof WriteOutcome.Failed failed) {
                    report.failed(key, failed.error());
                } else if (writes.isFast()) {
                    report.add(key, true).put("sent", true);
                } else {
                    long version = ((WriteOutcome.Written) outcomes.get(i)).version();
                    report.add(key, true).put("version", version);
                }
            }
            String all = writes.isFast() ? "SENT" : "OK";
            return report.print((report.isAllDone() ? all : report.counted("written")) + "\n");
        }
    }

    @Command(
            name = "mdel",
            description = {
                "Removes many keys in one request.",
                "Prints the number of keys that existed. Some removals may fail while others succeed: "
                        + "stderr names those that failed. If a key does not exist, the exit code is 1."
            },
            footerHeading = """
            JSON: {"deletes":[{"key","existed"} or {"key","error":{"kind","reason","message"}}]}
                  with --ack fast "sent" in place of "existed"
            """,
            footer = {"  aitta mdel a b c", "  aitta scan --prefix tmp: --keys-only | xargs aitta mdel"})
    static final class MdelCommand extends MultiKeyCommand {
        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            boolean fast = writes.isFast();
            List<DeleteOutcome> outcomes = writes.applyTo(table())
                    .multiDelete(keys.toArray(String[]::new))
                    .await();
            var report = new KeyReport(this, "deletes");
            for (int i = 0; i < outcomes.size(); i++) {
                if (outcomes.get(i) instanceof DeleteOutcome.Failed failed) {
                    report.failed(keys.get(i), failed.error());
                } else {
                    report.removed(keys.get(i), ((DeleteOutcome.Deleted) outcomes.get(i)).existed(), fast);
                }
            }
            return report.print((fast ? "SENT" : report.counted("removed")) + "\n");
        }
    }
}
