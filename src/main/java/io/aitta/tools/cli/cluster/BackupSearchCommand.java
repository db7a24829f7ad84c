package io.aitta.tools.cli.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.LogSearch;
import io.aitta.tools.backup.LogSearch.Finding;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.io.IOException;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Finds the time of an accident in the log of a continuous backup. */
@Command(
        name = "search",
        description = {
            "Finds the time of an accident, such as a flush, in a continuous backup.",
            "It lists flushes, deleted ranges, dropped or replaced tables, and seconds in which about "
                    + LogSearch.MANY_DELETES
                    + " keys or more were deleted. With --key, it lists each change of that key instead. The last "
                    + "column is the time for 'restore --until' that gives the state just before. With --table, only "
                    + "that table is searched. This needs no cluster, and reads all changes of the period.",
            BackupCommand.S3_HELP
        },
        footerHeading = """
        JSON: {"from_millis","to_millis","findings":[{"millis","table","kind","restore_until","keys","from","to"}]}
        """,
        footer = {
            "  aitta backup search s3://backups/shop",
            "  aitta backup search /backups/shop --from 2026-11-20T00:00:00Z --to 2026-11-21T00:00:00Z",
            "  aitta backup search /backups/shop --table users --key user:42"
        })
final class BackupSearchCommand extends BackupCommand.BackupFilesCommand {
    @Option(
            names = "--from",
            paramLabel = "TIME",
            description = "The start of the period, such as 2026-11-20T10:15:00Z (default: an hour before its end).")
    private @Nullable String from;

    @Option(names = "--to", paramLabel = "TIME", description = "The end of the period (default: the newest change).")
    private @Nullable String to;

    @Option(names = "--key", paramLabel = "KEY", description = "List the changes of this key.")
    private @Nullable String key;

    @Option(names = "--hex", description = "The key is hexadecimal.")
    private boolean hex;

    @Override
    int run(BackupRepository backups) throws IOException {
        var query = new LogSearch.Query(
                new Manifest.Scope(tableOption(), true),
                Optional.ofNullable(key).map(text -> Values.parse(text, hex)),
                millis("--from", from),
                millis("--to", to));
        if (query.fromMillis().orElse(Long.MIN_VALUE) > query.toMillis().orElse(Long.MAX_VALUE)) {
            throw CommandException.badInput("--from must not be after --to");
        }
        var result = new LogSearch(backups, query, this::warn)
                .run()
                .orElseThrow(() -> BackupCommand.noContinuousBackup(backups, tableOption()));
        return print(
                () -> text(result),
                () -> Json.object()
                        .put("from_millis", result.fromMillis())
                        .put("to_millis", result.toMillis())
                        .set("findings", Json.array(result.findings(), BackupSearchCommand::json)));
    }

    private static OptionalLong millis(String option, @Nullable String time) {
        if (time == null) {
            return OptionalLong.empty();
        }
        try {
            return OptionalLong.of(Instant.parse(time).toEpochMilli());
        } catch (DateTimeParseException | ArithmeticException e) {
            throw CommandException.badInput(
                    option + " is a time in UTC, such as 2026-11-20T10:15:00Z, not " + Text.quote(time));
        }
    }

    private static String text(LogSearch.Result result) {
        String period = Instant.ofEpochMilli(result.fromMillis()) + " to " + Instant.ofEpochMilli(result.toMillis());
        if (result.findings().isEmpty()) {
            return "nothing found from " + period + "; --from searches further back\n";
        }
        return new TextTable<Finding>()
                        .column("TIME", finding -> Instant.ofEpochMilli(finding.millis()))
                        .column("TABLE", Finding::table)
                        .column("CHANGE", BackupSearchCommand::describe)
                        .column("RESTORE UNTIL", finding -> Instant.ofEpochMilli(finding.beforeMillis()))
                        .of(result.findings())
                + "searched from " + period + "\n";
    }

    private static String describe(Finding finding) {
        return switch (finding.kind()) {
            case MANY_DELETES -> "delete " + finding.keys() + " keys";
            case DELETE_RANGE ->
                "delete range from " + Text.quote(finding.from().toStringUtf8()) + " to "
                        + (finding.to().isEmpty()
                                ? "the end"
                                : Text.quote(finding.to().toStringUtf8()));
            default -> kind(finding).replace('_', ' ');
        };
    }

    private static String kind(Finding finding) {
        return finding.kind().name().toLowerCase(Locale.ROOT);
    }

    private static ObjectNode json(Finding finding) {
        var json = Json.object()
                .put("millis", finding.millis())
                .put("table", finding.table())
                .put("kind", kind(finding))
                .put(
                        "restore_until",
                        Instant.ofEpochMilli(finding.beforeMillis()).toString());
        if (finding.kind() == LogSearch.Kind.MANY_DELETES) {
            json.put("keys", finding.keys());
        } else if (finding.kind() == LogSearch.Kind.DELETE_RANGE) {
            Values.putKey(json, "from", finding.from());
            Values.putKey(json, "to", finding.to());
        }
        return json;
    }
}
