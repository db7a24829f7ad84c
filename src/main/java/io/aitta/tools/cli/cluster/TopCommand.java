package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopResponse;
import io.aitta.proto.v1.TopEntry;
import io.aitta.proto.v1.TopOrder;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Prints who causes the load. */
@Command(
        name = "top",
        description = {
            "Prints the keys, commands, scripts, clients and users with the most load.",
            "The figures are estimates from a sample of the requests of the last ten seconds, on all nodes. SHARE is "
                    + "that of the measure by which the lists are sorted. BYTES are those of requests and responses. "
                    + "EXECUTION is the time for which a replica has run commands and scripts of 0.1 ms or longer, "
                    + "without their waiting; 1000 ms a second is one busy thread.",
            "A request counts for its first key. If no key stands out, none is listed. A client is a host, with the name "
                    + "from CLIENT SETNAME if it has one.",
            "--table prints only requests to one table, --node only those that one node received."
        },
        footer = {
            "  aitta top",
            "  aitta top --by time",
            "  aitta top --key product:17",
            "  aitta -o json top --by bytes | jq -r '.keys[0].name'"
        })
@JsonResponse(GetTopResponse.class)
final class TopCommand extends AdminCliCommand {
    @Option(
            names = "--by",
            paramLabel = "requests|bytes|time",
            description = "The measure to sort by (default: requests).")
    private String by = "requests";

    @Option(names = "--node", paramLabel = "NODE", description = "Only requests that this node received.")
    private @Nullable String node;

    @Option(names = "--key", paramLabel = "KEY", description = "Only requests for this key, written as top prints it.")
    private String key = "";

    @Option(names = "--limit", paramLabel = "N", description = "The length of each list, 1 to 100 (default: 5).")
    private int limit = 5;

    @Override
    int execute() {
        Numbers.checkWithin("--limit", limit, 1, 100);
        var order = switch (by) {
            case "requests" -> TopOrder.TOP_ORDER_REQUESTS;
            case "bytes" -> TopOrder.TOP_ORDER_BYTES;
            case "time" -> TopOrder.TOP_ORDER_TIME;
            default -> throw CommandException.badInput("--by must be requests, bytes or time, not " + Text.quote(by));
        };
        var request = GetTopRequest.newBuilder()
                .setTable(tableOption().orElse(""))
                .setNode(node == null ? "" : node)
                .setKey(key)
                .setOrder(order)
                .setLimit(limit);
        var top = admin().getTop(request.build());
        print(top, _ -> text(top, order));
        if (!isJson() && top.getSilentNodesCount() > 0) {
            warn("the requests of " + String.join(", ", top.getSilentNodesList()) + " are missing: no response");
        }
        return ExitStatus.DONE;
    }

    private static String text(GetTopResponse top, TopOrder order) {
        var total = top.getTotal();
        if (total.getRequestsPerSecond() == 0) {
            return "no requests in the last ten seconds\n";
        }
        double whole = valueOf(total, order);
        ToDoubleFunction<TopEntry> share = entry -> valueOf(entry, order) / whole;
        return "about " + rate(total.getRequestsPerSecond()) + " requests, " + bytes(total) + " and "
                + rate(total.getExecutionMillisPerSecond()) + " ms of execution a second\n"
                + list("KEY", top.getKeysList(), share)
                + list("COMMAND", top.getCommandsList(), share)
                + list("SCRIPT", top.getScriptsList(), share)
                + list("CLIENT", top.getClientsList(), share)
                + list("USER", top.getUsersList(), share);
    }

    private static String list(String heading, List<TopEntry> entries, ToDoubleFunction<TopEntry> share) {
        if (entries.isEmpty()) {
            return "";
        }
        var table = new TextTable<TopEntry>().column(heading, TopEntry::getName);
        if (!entries.get(0).getTable().isEmpty()) {
            table = table.column("TABLE", TopEntry::getTable);
        }
        return "\n"
                + table.column("SHARE", entry -> rate(100 * share.applyAsDouble(entry)) + " %")
                        .column("REQUESTS/S", entry -> rate(entry.getRequestsPerSecond()))
                        .column("BYTES/S", TopCommand::bytes)
                        .column("EXECUTION MS/S", entry -> rate(entry.getExecutionMillisPerSecond()))
                        .of(entries);
    }

    private static String bytes(TopEntry entry) {
        return ByteSizes.approximate(Math.round(entry.getBytesPerSecond()));
    }

    private static String rate(double value) {
        return String.format(Locale.ROOT, value < 10 ? "%.1f" : "%.0f", value);
    }

    /** The entry's value in the measure by which the lists are sorted. */
    private static double valueOf(TopEntry entry, TopOrder order) {
        return switch (order) {
            case TOP_ORDER_BYTES -> entry.getBytesPerSecond();
            case TOP_ORDER_TIME -> entry.getExecutionMillisPerSecond();
            case TOP_ORDER_UNSPECIFIED, TOP_ORDER_REQUESTS, UNRECOGNIZED -> entry.getRequestsPerSecond();
        };
    }
}
