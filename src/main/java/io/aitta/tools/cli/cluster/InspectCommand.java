package io.aitta.tools.cli.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import io.aitta.tools.inspect.BinlogReport;
import io.aitta.tools.inspect.Defect;
import io.aitta.tools.inspect.EntryDump;
import io.aitta.tools.inspect.Inspection;
import io.aitta.tools.inspect.InspectionException;
import io.aitta.tools.inspect.StoppedNode;
import io.aitta.tools.inspect.StoreReport;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the commands that check the data of a stopped node. */
@Command(
        name = "inspect",
        description = "Checks the data of a stopped node for corruption.",
        subcommands = {InspectCommand.BinlogCommand.class, InspectCommand.StoreCommand.class})
final class InspectCommand extends CommandGroup {
    /** The base class for both commands. */
    abstract static class DataDirectoryCommand extends CliCommand {
        @Parameters(
                paramLabel = "DIR",
                description = "The data directory of a stopped node, or only its journal or store.")
        private Path directory;

        @Override
        public Integer call() {
            try (var node = StoppedNode.open(directory)) {
                return inspect(node) ? ExitStatus.DONE : ExitStatus.NOT_FOUND;
            } catch (InspectionException e) {
                throw new CommandException(
                        e.isInUse() ? ExitStatus.REJECTED_OR_UNAVAILABLE : ExitStatus.BAD_INPUT, e.getMessage());
            }
        }

        /** Checks the node's data and prints the result. Returns true if no corruption was found. */
        abstract boolean inspect(StoppedNode node);

        /**
         * Returns one line for each problem, or one line that says that the data is sound.
         *
         * @param leftOut the number of further problems, which are only counted
         * @param sound what was checked, such as "12 binlogs"
         */
        static String verdict(List<Defect> problems, long leftOut, String sound) {
            if (problems.isEmpty()) {
                return "sound: " + sound + "\n";
            }
            String lines = problems.stream()
                    .map(problem -> "corrupt: "
                            + (problem.partition().isEmpty() ? "" : problem.partition() + ", ")
                            + problem.where() + ": " + problem.what() + "\n")
                    .collect(Collectors.joining());
            return lines + (leftOut > 0 ? "and " + leftOut + " more\n" : "");
        }
    }

    @Command(
            name = "binlog",
            description = {
                "Checks the binlogs of a stopped node for corruption.",
                "It checks the checksums of the files and of every row, the order of rows, and that the log "
                        + "has all entries that the store needs. Nothing is written. The exit code is 0 if there is no "
                        + "corruption, 1 if there is, and 3 if a running node uses the directory.",
                "--partition and --from also print the entries, with the sizes of values only.",
                "A binlog in PostgreSQL is not checked: PostgreSQL has its own tools."
            },
            footerHeading = """
            JSON: {"sound","binlogs":[{"partition","rows","log_last",..}],"problems":[{"partition","where","what"}],
                  "entries":[{"partition","row","index","term","kind","what":[..]}]}
            """,
            footer = {
                "  aitta inspect binlog /var/lib/aitta",
                "  aitta inspect binlog /var/lib/aitta --partition users/3 --from 1000 --limit 50"
            })
    static final class BinlogCommand extends DataDirectoryCommand {
        private static final int MAX_ENTRIES = 100_000;

        @Option(
                names = "--partition",
                paramLabel = "TABLE/N",
                description = "Check only this partition, and print its entries.")
        private @Nullable String partition;

        @Option(names = "--from", paramLabel = "INDEX", description = "Print entries from this log index on.")
        private @Nullable Long from;

        @Option(
                names = "--limit",
                paramLabel = "N",
                description = "The maximum number of entries to print, 1 to 100000 (default: 100).")
        private int limit = 100;

        @Override
        boolean inspect(StoppedNode node) {
            Numbers.checkWithin("--limit", limit, 1, MAX_ENTRIES);
            boolean dumps = partition != null || from != null;
            var entries = new ArrayList<EntryDump>();
            var found = Inspection.binlogs(node, Optional.ofNullable(partition), entry -> {
                if (dumps && entries.size() < limit && entry.index() >= (from == null ? 0 : from)) {
                    entries.add(entry);
                }
            });
            if (partition != null
                    && found.reports().isEmpty()
                    && found.problems().isEmpty()) {
                throw CommandException.notFound("there is no binlog of a partition " + Text.quote(partition));
            }
            var problems = new ArrayList<>(found.problems());
            found.reports().forEach(report -> problems.addAll(report.problems()));
            print(
                    () -> text(found.reports())
                            + (dumps ? dump(entries) : "")
                            + verdict(problems, 0, found.reports().size() + " binlogs"),
                    () -> json(found.reports(), problems, entries));
            return problems.isEmpty();
        }

        private static String text(List<BinlogReport> reports) {
            return new TextTable<BinlogReport>()
                    .column("PARTITION", BinlogReport::partition)
                    .column("ROWS", BinlogReport::rows)
                    .column("BYTES", BinlogReport::bytes)
                    .column("FROM ROW", BinlogReport::firstRow)
                    .column("TO ROW", BinlogReport::lastRow)
                    .column("LOG", report -> (report.logBase() + 1) + ".." + report.logLast())
                    .column("TERM", BinlogReport::term)
                    .column("APPLIED", report -> report.applied() < 0 ? "" : report.applied())
                    .of(reports);
        }

        private static String dump(List<EntryDump> entries) {
            return new TextTable<EntryDump>()
                    .column("ROW", EntryDump::row)
                    .column("INDEX", entry -> entry.index() == 0 ? "" : entry.index())
                    .column("TERM", EntryDump::term)
                    .column("KIND", EntryDump::kind)
                    .column("WHAT", entry -> String.join("; ", entry.what()))
                    .of(entries);
        }

        private static ObjectNode json(List<BinlogReport> reports, List<Defect> problems, List<EntryDump> entries) {
            ObjectNode json = Json.object().put("sound", problems.isEmpty());
            json.set("binlogs", Json.array(reports, report -> Json.of(report).without("problems")));
            json.set("problems", Json.array(problems, Json::of));
            json.set("entries", Json.array(entries, Json::of));
            return json;
        }
    }

    @Command(
            name = "store",
            description = {
                "Checks the store of a stopped node for corruption.",
                "It checks the checksums of all blocks, the form and version of every row, and the expiry "
                        + "index. Nothing is written. The exit code is 0 if there is no corruption, 1 if there is, and 3 "
                        + "if a running node uses the directory."
            },
            footerHeading = """
            JSON: {"sound","replicas":[{"partition","applied","values",..}],"problems":[{"partition","where","what"}],
                  "problems_left_out"}
            """,
            footer = "  aitta inspect store /var/lib/aitta")
    static final class StoreCommand extends DataDirectoryCommand {
        @Override
        boolean inspect(StoppedNode node) {
            StoreReport report = Inspection.store(node);
            String sound = report.replicas().size() + " replicas";
            print(
                    () -> text(report) + verdict(report.problems(), report.problemsLeftOut(), sound),
                    () -> Json.object()
                            .put("sound", report.problems().isEmpty())
                            .setAll(Json.of(report)));
            return report.problems().isEmpty();
        }

        private static String text(StoreReport report) {
            return new TextTable<StoreReport.Replica>()
                    .column("PARTITION", StoreReport.Replica::partition)
                    .column("APPLIED", replica -> replica.applied() < 0 ? "" : replica.applied())
                    .column("TERM", StoreReport.Replica::term)
                    .column("REVISION", StoreReport.Replica::revision)
                    .column("VALUES", StoreReport.Replica::values)
                    .column("FIELDS", StoreReport.Replica::fields)
                    .column("SESSIONS", StoreReport.Replica::sessions)
                    .column("EXPIRY", StoreReport.Replica::expiry)
                    .column("BYTES", StoreReport.Replica::bytes)
                    .of(report.replicas());
        }
    }
}
