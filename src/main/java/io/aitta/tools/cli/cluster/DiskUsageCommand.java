package io.aitta.tools.cli.cluster;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.DiskSpace;
import io.aitta.proto.v1.GetDiskUsageRequest;
import io.aitta.proto.v1.GetDiskUsageResponse;
import io.aitta.proto.v1.LargeKey;
import io.aitta.proto.v1.NodeDiskUsage;
import io.aitta.proto.v1.PrefixUsage;
import io.aitta.proto.v1.TableDiskUsage;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.ShellWords;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.time.Instant;
import java.util.Comparator;
import java.util.TreeMap;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Prints what fills the disks. */
@Command(
        name = "du",
        description = {
            "Prints what fills the disks: nodes, tables, key prefixes and the largest keys.",
            "Nodes and tables show the space that all replicas take. Prefixes and keys show the size of one replica "
                    + "before compression. They are estimated from a sample of two seconds, unless the output says that "
                    + "all keys were read. NEVER EXPIRES is the share of the size in keys without an expiry time.",
            "A prefix ends after one of : / . - _ | or between a word and a number. Prefixes below 1 %% are left out.",
            "--table samples only one table. The keys of _meta are left out unless it is named. "
                    + "A --timeout below 5s gives a smaller sample."
        },
        footer = {"  aitta du", "  aitta -t shop du --prefix cart:", "  aitta -o json du | jq -r '.prefixes[0].prefix'"
        })
@JsonResponse(GetDiskUsageResponse.class)
final class DiskUsageCommand extends AdminCliCommand {
    @Option(
            names = "--prefix",
            paramLabel = "P",
            description = "Only keys that begin with this, in the table of --table or else the default table.")
    private String prefix = "";

    @Option(
            names = "--limit",
            paramLabel = "N",
            description = "How many tables, prefixes and keys are printed, 1 to 100 (default: 10).")
    private int limit = 10;

    @Override
    int execute() {
        Numbers.checkWithin("--limit", limit, 1, 100);
        var request = GetDiskUsageRequest.newBuilder()
                .setTable(
                        prefix.isEmpty() ? tableOption().orElse("") : settings().table())
                .setPrefix(prefix)
                .setLimit(limit);
        var usage = admin().getDiskUsage(request.build());
        print(usage, _ -> nodes(usage) + "\n" + tables(usage) + "\n" + keys(usage));
        if (!isJson()) {
            warnOfGaps(usage);
        }
        return ExitStatus.DONE;
    }

    private void warnOfGaps(GetDiskUsageResponse usage) {
        if (usage.getSilentNodesCount() > 0) {
            warn("the disks of " + String.join(", ", usage.getSilentNodesList()) + " are missing: no response");
        }
        new TreeMap<>(usage.getUnsampledPartitionsMap())
                .entrySet().stream()
                        .collect(Collectors.groupingBy(
                                entry -> entry.getValue(),
                                TreeMap::new,
                                Collectors.mapping(entry -> entry.getKey(), Collectors.joining(", "))))
                        .forEach((reason, partitions) -> warn("the keys of " + partitions + " are missing: " + reason));
        int more = usage.getUnsampledPartitionCount() - usage.getUnsampledPartitionsCount();
        if (more > 0) {
            warn("the keys of " + Text.count(more, "more partition") + " are missing too");
        }
    }

    private static String nodes(GetDiskUsageResponse usage) {
        return new TextTable<NodeDiskUsage>()
                .column("NODE", NodeDiskUsage::getNode)
                .column("STORE", node -> ByteSizes.approximate(node.getStoreBytes()))
                .column("BINLOGS", node -> ByteSizes.approximate(node.getBinlogBytes()))
                .column("INDEXES", node -> ByteSizes.approximate(node.getIndexBytes()))
                .column(
                        "FREE",
                        node -> Text.orDash(node.getDisksList().stream()
                                .map(DiskUsageCommand::free)
                                .collect(Collectors.joining(", "))))
                .of(usage.getNodesList());
    }

    private static String free(DiskSpace disk) {
        return ByteSizes.approximate(disk.getFreeBytes()) + " of " + ByteSizes.approximate(disk.getTotalBytes())
                + (disk.getFull() ? " (full)" : "");
    }

    private String tables(GetDiskUsageResponse usage) {
        int more = usage.getTablesCount() - limit;
        return new TextTable<TableDiskUsage>()
                        .column("TABLE", TableDiskUsage::getTable)
                        .column("STORE", table -> ByteSizes.approximate(table.getStoreBytes()))
                        .column("BINLOGS", table -> ByteSizes.approximate(table.getBinlogBytes()))
                        .column("INDEXES", table -> ByteSizes.approximate(table.getIndexBytes()))
                        .of(usage.getTablesList().stream().limit(limit).toList())
                + (more > 0 ? "and " + Text.count(more, "smaller table") + "\n" : "");
    }

    private String keys(GetDiskUsageResponse usage) {
        var total = usage.getTotal();
        boolean isExact = usage.getExact();
        if (usage.getRowsRead() == 0) {
            return isExact ? "no keys\n" : "no keys in the sample\n";
        }
        String summary = (isExact ? "" : "about ") + Text.count(total.getKeys(), "key") + " with "
                + ByteSizes.approximate(total.getBytes()) + " before compression, "
                + (isExact ? "all read" : "estimated from a sample of " + Text.count(usage.getRowsRead(), "row"));
        var prefixes = new TextTable<PrefixUsage>()
                .column("PREFIX", one -> one.getPrefix().isEmpty() ? "(all keys)" : ShellWords.quote(one.getPrefix()))
                .column("TABLE", PrefixUsage::getTable)
                .column("SIZE", one -> ByteSizes.approximate(one.getBytes()))
                .column("SHARE", one -> percent(one.getBytes(), total.getBytes()))
                .column("KEYS", PrefixUsage::getKeys)
                .column("NEVER EXPIRES", one -> percent(one.getNeverExpiringBytes(), one.getBytes()));
        var keys = new TextTable<LargeKey>()
                .column(isExact ? "LARGEST KEY" : "LARGEST KEY IN THE SAMPLE", LargeKey::getKey)
                .column("TABLE", LargeKey::getTable)
                .column("TYPE", key -> Text.label(key.getType()))
                .column("SIZE", key -> ByteSizes.approximate(key.getBytes()))
                .column(
                        "EXPIRES",
                        key -> key.getExpiresAtMillis() == 0
                                ? "never"
                                : Instant.ofEpochSecond(key.getExpiresAtMillis() / 1000));
        return summary + "\n\n" + prefixes.of(usage.getPrefixesList()) + unlisted(usage) + "\n"
                + keys.of(usage.getLargestKeysList()) + advice(usage);
    }

    /** Says how much data the list of prefixes does not explain, if that is a tenth or more. */
    private String unlisted(GetDiskUsageResponse usage) {
        var listed = usage.getPrefixesList().stream()
                .filter(one -> !one.getPrefix().equals(prefix))
                .toList();
        long bytes = usage.getTotal().getBytes()
                - listed.stream()
                        .filter(one -> listed.stream().noneMatch(outer -> isInside(one, outer)))
                        .mapToLong(PrefixUsage::getBytes)
                        .sum();
        return listed.isEmpty() || bytes < usage.getTotal().getBytes() / 10
                ? ""
                : percent(bytes, usage.getTotal().getBytes())
                        + " of the data is under none of these prefixes. Its keys are binary, or have small prefixes or none.\n";
    }

    private static boolean isInside(PrefixUsage inner, PrefixUsage outer) {
        return !inner.equals(outer)
                && inner.getTable().equals(outer.getTable())
                && inner.getPrefix().startsWith(outer.getPrefix());
    }

    /** Names the largest prefix that hardly expires. The command lacks --yes, so that pasting it removes nothing. */
    private static String advice(GetDiskUsageResponse usage) {
        return usage.getPrefixesList().stream()
                .filter(one -> !one.getPrefix().isEmpty() && !one.getTable().equals(PartitionId.META.table()))
                .filter(one -> one.getNeverExpiringBytes() >= 0.9 * one.getBytes())
                .max(Comparator.comparingLong(PrefixUsage::getNeverExpiringBytes))
                .map(one -> "\n" + ByteSizes.approximate(one.getNeverExpiringBytes()) + " under "
                        + ShellWords.quote(one.getPrefix())
                        + " never expire. If no key with this prefix is needed, add --yes to:\n"
                        + "  aitta -t " + one.getTable() + " delrange --prefix=" + ShellWords.quote(one.getPrefix())
                        + "\n")
                .orElse("");
    }

    private static String percent(long part, long whole) {
        return Math.round(100.0 * part / whole) + " %";
    }
}
