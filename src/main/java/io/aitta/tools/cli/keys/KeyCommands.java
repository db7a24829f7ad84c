package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.AppendResult;
import io.aitta.client.IncrementResult;
import io.aitta.client.SetOptions;
import io.aitta.client.SetResult;
import io.aitta.client.TimeToLive;
import io.aitta.client.VersionedValue;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists all key commands in help order, and implements the single-key ones. */
public final class KeyCommands {
    public static final List<Class<?>> BASIC = List.of(
            GetCommand.class,
            SetCommand.class,
            BatchCommands.DelCommand.class,
            BatchCommands.ExistsCommand.class,
            AppendCommand.class,
            IncrCommand.class,
            ExpireCommand.class,
            PersistCommand.class,
            TtlCommand.class,
            RedisCliCommand.class,
            LeaseCommand.class,
            LockCommand.class,
            LocksCommand.class);

    public static final List<Class<?>> BATCHES_AND_RANGES = List.of(
            BatchCommands.MgetCommand.class,
            BatchCommands.MsetCommand.class,
            BatchCommands.MdelCommand.class,
            TxnCommand.class,
            RangeCommands.ScanCommand.class,
            RangeCommands.CountCommand.class,
            RangeCommands.DelrangeCommand.class,
            RangeCommands.FlushCommand.class,
            SnapshotCommand.class,
            WatchCommand.class);

    public static final List<Class<?>> EXPORT_AND_IMPORT = List.of(ExportCommand.class, ImportCommand.class);

    private KeyCommands() {}

    @Command(
            name = "get",
            description = {
                "Prints the value of a key: a string or a JSON document.",
                "A newline follows the value. Without --consistency, the table's default consistency applies. "
                        + "With --snapshot, only strings can be read."
            },
            footerHeading = """
            JSON: {"key","found","value","encoding":"utf-8"|"hex"|"base64","version",
                   "remaining_millis","lease"}; the last two only if the key has them. A document has
                   "type":"ReJSON-RL" instead of the last three
            """,
            footer = {
                "  aitta get greeting",
                "  aitta get picture --file picture.png     the exact bytes, into a file",
                "  aitta get token --raw | sha256sum        the exact bytes, without the newline",
                "  aitta get news --consistency eventual --max-staleness 2s",
                "  aitta -t users -o json get user:42"
            })
    static final class GetCommand extends SingleKeyCommand {
        private static final String DOCUMENT = ValueTypes.name(ValueType.VALUE_TYPE_JSON);

        @Option(names = "--hex", description = "Print the value as hex digits.")
        private boolean hex;

        @Option(names = "--raw", description = "Print no newline after the value.")
        private boolean raw;

        @Option(
                names = "--file",
                paramLabel = "F",
                description = "Write the value to this file instead, without a newline.")
        private @Nullable Path file;

        @Mixin
        private SnapshotMixin reads;

        @Override
        public Integer call() {
            var table = reads.applyTo(table());
            var json = Json.object().put("key", key).put("found", true);
            Optional<ByteString> found;
            try {
                var string = table.get(key).await();
                string.filter(value -> isJson()).ifPresent(value -> Values.put(json, value, hex));
                found = string.map(VersionedValue::bytes);
            } catch (AittaException.Rejected rejected) {
                // Redis commands cannot read at a snapshot.
                if (rejected.reason() != ErrorReason.WRONG_TYPE
                        || !(table instanceof AittaTable newest)
                        || !holdsDocument(newest)) {
                    throw rejected;
                }
                found = Optional.of(newest.execute("JSON.GET", key).await().getText())
                        .filter(text -> !text.isEmpty());
                found.ifPresent(text -> Values.put(json.put("type", DOCUMENT), text, hex));
            }
            return print(found.orElseThrow(() -> notFound(key, json.put("found", false))), json);
        }

        private boolean holdsDocument(AittaTable table) {
            return table.execute("TYPE", key).await().getText().toStringUtf8().equals(DOCUMENT);
        }

        private int print(ByteString value, ObjectNode json) {
            if (file != null) {
                ValueFiles.write(file, Values.encode(value, hex));
            } else if (isJson()) {
                printJson(json);
            } else {
                printBytes(Values.encode(value, hex));
                printText(raw ? "" : "\n");
            }
            return ExitStatus.DONE;
        }
    }

    @Command(
            name = "set",
            description = {
                "Stores a value under a key.",
                "Prints OK when a majority of the replicas has the value on disk. The value is an argument, "
                        + "a file (--file) or standard input (-), and is stored byte by byte. Without --ttl the key "
                        + "gets the table's default time to live, even if it had another one before.",
                "If a condition does not hold, nothing is written and the exit code is 1. --previous prints "
                        + "the old value in a second line: 'previous: VALUE', escaped as by mget, or 'previous (none)'."
            },
            footerHeading = """
            JSON: {"key","applied","version",
                   "previous":null or {"value","encoding","version","remaining_millis"}}
                  "version" is the key's now; with --ack fast only {"key","sent"}
            """,
            footer = {
                "  aitta set greeting hello",
                "  aitta set motto 'two words' --ttl 1h30m",
                "  aitta set lock me --if-absent --ttl 30s",
                "  aitta set counter 5 --if-version 17      if it has not changed since",
                "  aitta set picture --file picture.png",
                "  date | aitta set now -",
                "  aitta set bits --hex 00ff10",
                "  aitta set -- temperature -5              a value that begins with '-'"
            })
    static final class SetCommand extends CliCommand {
        @Mixin
        private KeyValueMixin entry;

        @Option(names = "--ttl", paramLabel = "TIME", description = "The time to live, such as 30s, 1h30m or 7d.")
        private @Nullable Duration timeToLive;

        @Option(names = "--never-expires", description = "The key never expires, whatever the table's default is.")
        private boolean neverExpires;

        @Option(
                names = "--lease",
                paramLabel = "ID",
                description = "Attach the key to this lease, from 'aitta lease grant'.")
        private @Nullable String lease;

        @Option(
                names = "--keep-lease",
                description = "The key keeps the lease that it has. Without this or --lease, a set detaches it.")
        private boolean keepLease;

        @Mixin
        private ConditionMixin conditions;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            SetOptions options = options();
            conditions.checkWith(writes);
            var table = writes.applyTo(table());
            SetResult result = table.set(Values.utf8(entry.key()), entry.value(this), options)
                    .await();
            var json = Json.object().put("key", entry.key());
            if (writes.isFast()) {
                return writes.sent(this, json);
            }
            json.put("applied", result.applied()).put("version", result.version());
            return conditions.report(this, "OK", json, result.previous());
        }

        private SetOptions options() {
            if (timeToLive != null && neverExpires) {
                throw CommandException.badInput("give either --ttl or --never-expires, not both");
            }
            if (lease != null && keepLease) {
                throw CommandException.badInput("give either --lease or --keep-lease, not both");
            }
            SetOptions options = neverExpires ? SetOptions.DEFAULT.neverExpiring() : SetOptions.DEFAULT;
            options = timeToLive == null ? options : options.expiringAfter(timeToLive);
            options = keepLease ? options.keepingLease() : LeaseCommand.attach(options, lease);
            options = conditions.wantsPrevious() ? options.returningPrevious() : options;
            return conditions.condition().map(options::onlyIf).orElse(options);
        }
    }

    @Command(
            name = "append",
            description = {
                "Adds bytes to the end of a value.",
                "Prints the new length of the value, in bytes. A missing key counts as empty. The key keeps "
                        + "its time to live; a new key gets the table's default. The bytes are an argument, a file or "
                        + "standard input, as with set."
            },
            footerHeading = "JSON: {\"key\",\"version\",\"length\"}; with --ack fast only {\"key\",\"sent\"}",
            footer = {"  aitta append log 'one more line'", "  date | aitta append log -"})
    static final class AppendCommand extends CliCommand {
        @Mixin
        private KeyValueMixin entry;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            var table = writes.applyTo(table());
            AppendResult result =
                    table.append(Values.utf8(entry.key()), entry.value(this)).await();
            return writes.number(this, entry.key(), result.version(), "length", result.length());
        }
    }

    @Command(
            name = "incr",
            description = {
                "Adds to the number in a key.",
                "Prints the new number. A missing key counts as 0. Numbers are signed 64-bit integers. The "
                        + "command is rejected if the value is not a number or the sum is too large. The key keeps its "
                        + "time to live; a new key gets the table's default."
            },
            footerHeading = "JSON: {\"key\",\"version\",\"value\"}; with --ack fast only {\"key\",\"sent\"}",
            footer = {
                "  aitta incr visits",
                "  aitta incr visits 10",
                "  aitta incr stock -3",
                "  aitta incr stock --by -3"
            })
    static final class IncrCommand extends SingleKeyCommand {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "AMOUNT",
                description = "The number to add; can be negative (default: 1).")
        private @Nullable Long amount;

        @Option(names = "--by", paramLabel = "AMOUNT", description = "The number to add, instead of AMOUNT.")
        private @Nullable Long by;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            if (amount != null && by != null) {
                throw CommandException.badInput("give either an AMOUNT or --by, not both");
            }
            long toAdd = amount != null ? amount : by != null ? by : 1;
            IncrementResult result =
                    writes.applyTo(table()).increment(key, toAdd).await();
            return writes.number(this, key, result.version(), "value", result.value());
        }
    }

    @Command(
            name = "expire",
            description = {
                "Sets the time to live of a key.",
                "Prints OK. After that time the key does not exist any more. If it does not exist now, the "
                        + "exit code is 1."
            },
            footerHeading = "JSON: {\"key\",\"existed\"}; with --ack fast only {\"key\",\"sent\"}",
            footer = {"  aitta expire greeting 30s", "  aitta expire session:42 1h30m"})
    static final class ExpireCommand extends SingleKeyCommand {
        @Parameters(
                index = "1",
                paramLabel = "TIME",
                description = "The time from now, such as 500ms, 30s, 1h30m or 7d.")
        private Duration time;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            return writes.done(
                    this, key, writes.applyTo(table()).expire(key, time).await());
        }
    }

    @Command(
            name = "persist",
            description = {
                "Removes the time to live of a key, so that it never expires, unless it has a lease.",
                "Prints OK, even if the key had no time to live. If the key does not exist, the exit code is 1."
            },
            footerHeading = "JSON: {\"key\",\"existed\"}; with --ack fast only {\"key\",\"sent\"}",
            footer = "  aitta persist session:42")
    static final class PersistCommand extends SingleKeyCommand {
        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            return writes.done(this, key, writes.applyTo(table()).persist(key).await());
        }
    }

    @Command(
            name = "ttl",
            description = {
                "Prints the remaining time to live of a key.",
                "The form is 1d2h3m4.567s or 567ms, which set and expire accept too; 'never' if the key does "
                        + "not expire. If the key does not exist, the exit code is 1.",
                "If the key has a lease, a line on stderr names it and says when it ends. For a key without a time to "
                        + "live, that time is printed in place of 'never'."
            },
            footerHeading = """
            JSON: {"key","found","version","remaining_millis","lease","lease_remaining_millis"};
                  the last three only if the key has a time to live, or a lease
            """,
            footer = {"  aitta ttl session:42", "  aitta -o json ttl session:42 | jq .remaining_millis"})
    static final class TtlCommand extends SingleKeyCommand {
        @Mixin
        private SnapshotMixin reads;

        @Override
        public Integer call() {
            Optional<TimeToLive> found = reads.applyTo(table()).timeToLive(key).await();
            var json = Json.object().put("key", key).put("found", found.isPresent());
            if (found.isEmpty()) {
                throw notFound(key, json);
            }
            json.put("version", found.get().version());
            var remaining = found.get().remaining();
            remaining.ifPresent(rest -> json.put("remaining_millis", rest.toMillis()));
            var ofLease = found.get().lease().map(lease -> reportLease(lease, json));
            return printResult(
                    remaining.or(() -> ofLease).map(Durations::format).orElse("never"), () -> json);
        }

        /** Returns the time that the lease has left. It may have ended since the read, or since the snapshot. */
        private Duration reportLease(String lease, ObjectNode json) {
            long millis = LeaseCommand.describe(this, lease, 1, ByteString.EMPTY)
                    .map(described -> described.getLease().getRemainingMillis())
                    .orElse(0L);
            json.put("lease", lease).put("lease_remaining_millis", millis);
            if (!isJson()) {
                warn("the key vanishes with the lease " + lease + ", which ends " + Holders.end(millis));
            }
            return Duration.ofMillis(millis);
        }
    }

    /** The base class for the commands for one key. */
    abstract static class SingleKeyCommand extends CliCommand {
        @Parameters(index = "0", paramLabel = "KEY", description = "The key, as UTF-8.")
        String key;
    }

    /** A key and its value, which comes from an argument, a file or standard input. */
    static final class KeyValueMixin {
        @Parameters(index = "0", paramLabel = "KEY", description = "The key, as UTF-8.")
        private String key;

        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "VALUE",
                description = "The value; - reads it from stdin.")
        private @Nullable String value;

        @Option(names = "--hex", description = "Read the value as hex digits.")
        private boolean hex;

        @Option(names = "--file", paramLabel = "F", description = "Read the value from this file.")
        private @Nullable Path file;

        String key() {
            return key;
        }

        ByteString value(CliCommand command) {
            if ((value == null) == (file == null)) {
                throw CommandException.badInput(
                        value == null
                                ? "a VALUE is missing; give one, or --file F, or - for stdin"
                                : "give either a VALUE or --file, not both");
            }
            if (value != null && !value.equals("-")) {
                return Values.parse(value, hex);
            }
            ByteString bytes =
                    file != null ? ValueFiles.read(file) : ValueFiles.read(command.stdin(), "standard input");
            return hex ? Values.parseHex(bytes.toStringUtf8()) : bytes;
        }
    }
}
