package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.Condition;
import io.aitta.client.VersionedValue;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.util.LinkedHashMap;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for conditional writes. */
final class ConditionMixin {
    @Option(names = "--if-absent", description = "Only if the key has no value.")
    private boolean absent;

    @Option(names = "--if-present", description = "Only if the key has a value.")
    private boolean present;

    @Option(
            names = "--if-version",
            paramLabel = "N",
            description = "Only if the key has this version, as 'get -o json' shows it; 0: no value.")
    private @Nullable Long version;

    @Option(names = "--if-value", paramLabel = "V", description = "Only if the key has this value, as UTF-8.")
    private @Nullable String value;

    @Option(names = "--previous", description = "Also print the previous value.")
    private boolean previous;

    /** Returns the condition; empty if none was given. */
    Optional<Condition> condition() {
        var given = new LinkedHashMap<String, Condition>();
        if (absent) {
            given.put("--if-absent", Condition.absent());
        }
        if (present) {
            given.put("--if-present", Condition.present());
        }
        if (version != null) {
            given.put("--if-version", version(version));
        }
        if (value != null) {
            given.put("--if-value", Condition.hasValue(value));
        }
        if (given.size() > 1) {
            throw CommandException.badInput("give one condition, not both "
                    + given.keySet().stream().limit(2).collect(Collectors.joining(" and "))
                    + "; 'aitta txn' takes several");
        }
        return given.values().stream().findFirst();
    }

    /** Creates the condition for a version, and rejects negative versions. */
    static Condition version(long version) {
        if (version < 0) {
            throw CommandException.badInput("a version is 0 (no value) or more, not " + version);
        }
        return Condition.hasVersion(version);
    }

    boolean wantsPrevious() {
        return previous;
    }

    /** Rejects --previous together with --ack fast, which does not wait for the result. */
    void checkWith(WriteMixin writes) {
        if (writes.isFast() && previous) {
            throw CommandException.badInput(
                    "--previous does not go with --ack fast, which does not wait for the result of the write");
        }
    }

    /**
     * Prints the result of a conditional write, and returns the exit status. Throws if the condition did not hold.
     *
     * @param done the line to print if the write was applied
     * @param json the JSON output so far, with the fields {@code key}, {@code applied} and {@code version}
     * @param before the key's previous value; empty if it had none, or if {@code --previous} was not given
     */
    int report(CliCommand command, String done, ObjectNode json, Optional<VersionedValue> before) {
        boolean applied = json.get("applied").booleanValue();
        if (previous) {
            json.set(
                    "previous",
                    before.map(value -> Values.put(Json.object(), value, false)).orElse(null));
        }
        command.print(() -> applied ? done + "\n" : "", () -> json);
        if (previous && !command.isJson()) {
            command.printLine(
                    before.isPresent() ? "previous: " : "previous (none)",
                    before.map(VersionedValue::bytes).orElse(ByteString.EMPTY));
        }
        if (applied) {
            return ExitStatus.DONE;
        }
        long version = json.get("version").longValue();
        String state = version == 0 ? "has no value" : "has version " + version;
        throw CommandException.notFound("the condition does not hold, nothing happened: key "
                + Text.quote(json.get("key").textValue()) + " " + state);
    }
}
