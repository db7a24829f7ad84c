package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.TableCounts;
import io.aitta.tools.cli.text.Text;
import java.util.StringJoiner;

/** Formats the counts of a cluster, in the same words for all commands. */
final class CountsReport {
    private CountsReport() {}

    /** Returns a text such as {@code 3 nodes (1 down), 8 partitions + 2 internal, 30 replicas}. */
    static String summary(ClusterCounts counts) {
        var absent = new StringJoiner(", ", " (", ")").setEmptyValue("");
        if (counts.getNodesDown() > 0) {
            absent.add(counts.getNodesDown() + " down");
        }
        if (counts.getNodesInMaintenance() > 0) {
            absent.add(counts.getNodesInMaintenance() + " in maintenance");
        }
        return Text.count(counts.getNodes(), "node") + absent + ", "
                + partitions(counts.getTotal().getPartitions()) + ", "
                + Text.count(counts.getTotal().getReplicas(), "replica");
    }

    static String partitions(PartitionCount count) {
        return Text.count(count.getData(), "partition")
                + (count.getInternal() == 0 ? "" : " + " + count.getInternal() + " internal");
    }

    /** Returns {@code 8}, {@code 8 + 2 internal} or {@code 2 internal}. */
    static String number(PartitionCount count) {
        if (count.getInternal() == 0) {
            return String.valueOf(count.getData());
        }
        return (count.getData() == 0 ? "" : count.getData() + " + ") + count.getInternal() + " internal";
    }

    /** Returns the counts that should be 0 and are not; empty if there are none. */
    static String trouble(TableCounts counts) {
        var text = new StringJoiner(", ");
        add(text, "without quorum", counts.getWithoutQuorum());
        add(text, "without primary", counts.getWithoutPrimary());
        add(text, "under-replicated", counts.getUnderReplicated());
        if (counts.getReplicasDown() > 0) {
            text.add("replicas down: " + counts.getReplicasDown());
        }
        return text.toString();
    }

    private static void add(StringJoiner text, String what, PartitionCount count) {
        if (count.getData() + count.getInternal() > 0) {
            text.add(what + ": " + number(count));
        }
    }
}
