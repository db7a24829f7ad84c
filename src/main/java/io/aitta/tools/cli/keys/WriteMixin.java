package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.client.Acknowledgement;
import io.aitta.client.AittaTable;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of all commands that write keys. */
public final class WriteMixin {
    /** The possible values of {@code --ack}. */
    static final class Modes extends ArrayList<String> {
        Modes() {
            super(List.of("quorum", "fast"));
        }
    }

    @Option(
            names = "--ack",
            paramLabel = "WHEN",
            completionCandidates = Modes.class,
            description = "When the write is acknowledged: quorum (a majority has it on disk; the default) or fast "
                    + "(only the primary has it: it MAY BE LOST if the primary fails, and its result is not "
                    + "printed).")
    private @Nullable String acknowledgement;

    public AittaTable applyTo(AittaTable table) {
        return table.withAcknowledgement(isFast() ? Acknowledgement.FAST : Acknowledgement.QUORUM);
    }

    /** Returns whether the write is acknowledged before its result is known. */
    public boolean isFast() {
        if (acknowledgement == null || acknowledgement.equals("quorum")) {
            return false;
        }
        if (acknowledgement.equals("fast")) {
            return true;
        }
        throw CommandException.badInput("--ack is quorum or fast, not " + Text.quote(acknowledgement));
    }

    /** Reports a write with {@code --ack fast}, whose result is unknown. */
    int sent(CliCommand command, ObjectNode json) {
        return command.printResult("SENT", () -> json.put("sent", true));
    }

    /** Reports a write that has no result. */
    int done(CliCommand command) {
        return isFast()
                ? sent(command, Json.object())
                : command.printResult("OK", () -> Json.object().put("done", true));
    }

    /** Reports a write that changes a key only if it exists. */
    int done(CliCommand command, String key, boolean existed) {
        var json = Json.object().put("key", key);
        if (isFast()) {
            return sent(command, json);
        }
        json.put("existed", existed);
        if (!existed) {
            throw command.notFound(key, json);
        }
        return command.printResult("OK", () -> json);
    }

    /** Reports a write with a numeric result. {@code name} is its JSON field. */
    int number(CliCommand command, String key, long version, String name, long number) {
        var json = Json.object().put("key", key);
        return isFast()
                ? sent(command, json)
                : command.printResult(
                        Long.toString(number),
                        () -> json.put("version", version).put(name, number));
    }
}
