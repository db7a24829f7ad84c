package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.CrossPartitionCause;
import io.aitta.proto.v1.CrossPartitionTraffic;
import io.aitta.proto.v1.SplitEstimate;
import io.aitta.proto.v1.TableStatus;
import io.aitta.tools.cli.text.TextTable;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Formats the requests that cross partitions, for {@code info}, {@code slow-log} and {@code table split}. */
final class CrossPartitionReport {
    private CrossPartitionReport() {}

    /** A row for each table that has a coordinator; an empty string if none has. */
    static String tables(List<TableStatus> all) {
        var tables = all.stream().filter(TableStatus::hasCrossPartition).toList();
        if (tables.isEmpty()) {
            return "";
        }
        return "\n"
                + new TextTable<TableStatus>()
                        .column("TABLE", TableStatus::getTable)
                        .column("CROSS PARTITIONS", table -> crossing(table.getCrossPartition()))
                        .column("TURNS", table -> table.getCrossPartition().getTurns())
                        .column("MEAN TURN MS", table -> meanTurn(table.getCrossPartition()))
                        .column("LOCK WAITS", table -> table.getCrossPartition().getLockWaits())
                        .column(
                                "MOST FREQUENT",
                                table -> table.getCrossPartition().getCausesList().stream()
                                        .map(CrossPartitionCause::getName)
                                        .findFirst()
                                        .orElse(""))
                        .of(tables);
    }

    static String causes(Map<String, CrossPartitionTraffic> byTable) {
        return new TreeMap<>(byTable)
                .entrySet().stream()
                        .map(table -> "\n" + crossing(table.getValue()) + " of the recent requests to " + table.getKey()
                                + " crossed partitions\n" + causes(table.getValue()))
                        .collect(Collectors.joining());
    }

    static String estimate(SplitEstimate estimate) {
        var traffic = estimate.getTraffic();
        var text = new StringBuilder("\n");
        if (traffic.getRequests() > 0) {
            text.append(crossing(traffic) + " of the last " + traffic.getRequests()
                            + " requests would cross partitions\n")
                    .append(
                            traffic.getCausesCount() == 0
                                    ? ""
                                    : causeTable(traffic)
                                                    .column(
                                                            "SUGGESTED HASH TAG",
                                                            cause -> cause.getHashTag()
                                                                            .isEmpty()
                                                                    ? ""
                                                                    : "{" + cause.getHashTag() + "}")
                                                    .of(traffic.getCausesList())
                                            + "\n");
        }
        estimate.getExplanationList().forEach(sentence -> text.append(sentence).append('\n'));
        return text.append('\n').toString();
    }

    private static String causes(CrossPartitionTraffic traffic) {
        return causeTable(traffic).of(traffic.getCausesList());
    }

    private static TextTable<CrossPartitionCause> causeTable(CrossPartitionTraffic traffic) {
        return new TextTable<CrossPartitionCause>()
                .column("COMMAND AND SCRIPT", CrossPartitionCause::getName)
                .column("REQUESTS", CrossPartitionCause::getRequests)
                .column("SHARE", cause -> percent(cause.getRequests(), traffic.getRequests()));
    }

    private static String crossing(CrossPartitionTraffic traffic) {
        return percent(traffic.getCrossing(), traffic.getRequests());
    }

    private static String meanTurn(CrossPartitionTraffic traffic) {
        return traffic.getTurns() == 0
                ? ""
                : String.format(Locale.ROOT, "%.1f", traffic.getTurnMicros() / 1e3 / traffic.getTurns());
    }

    private static String percent(long part, long whole) {
        return whole == 0 ? "" : String.format(Locale.ROOT, "%.1f %%", 100.0 * part / whole);
    }
}
