package io.aitta.tools.cli.keys;

import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.Text;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of all commands that read keys. */
public final class ReadMixin {
    /** The possible values of {@code --consistency}. */
    static final class Levels extends ArrayList<String> {
        Levels() {
            super(List.of("strong", "lease", "session", "eventual", "default"));
        }
    }

    @Option(
            names = "--consistency",
            paramLabel = "LEVEL",
            completionCandidates = Levels.class,
            description = "Which writes the read sees: strong (all that were acknowledged before it began), lease "
                    + "(as strong and faster, unless the primary's machine was paused), session "
                    + "(all that this client has seen), eventual (those that the nearest replica has) or default "
                    + "(the table's default).")
    private @Nullable String consistency;

    @Option(
            names = "--max-staleness",
            paramLabel = "TIME",
            description = "With eventual: see at least all writes that were acknowledged this long ago.")
    private @Nullable Duration maxStaleness;

    public AittaTable applyTo(AittaTable table) {
        return table.withConsistency(consistency());
    }

    boolean isGiven() {
        return consistency != null || maxStaleness != null;
    }

    boolean isEventual() {
        return "eventual".equals(consistency);
    }

    private Consistency consistency() {
        String level = consistency == null ? "default" : consistency;
        if (maxStaleness != null && !level.equals("eventual")) {
            throw CommandException.badInput("--max-staleness goes with --consistency eventual, not " + level);
        }
        return switch (level) {
            case "default" -> Consistency.TABLE_DEFAULT;
            case "eventual" -> maxStaleness == null ? Consistency.eventual() : Consistency.eventual(maxStaleness);
            case "strong" -> Consistency.STRONG;
            case "lease" -> Consistency.LEASE;
            case "session" -> Consistency.SESSION;
            default ->
                throw CommandException.badInput(
                        "--consistency is one of strong, lease, session, eventual or default, not "
                                + Text.quote(level));
        };
    }
}
