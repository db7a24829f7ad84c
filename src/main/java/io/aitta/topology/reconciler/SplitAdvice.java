package io.aitta.topology.reconciler;

import io.aitta.proto.v1.CrossPartitionTraffic;
import io.aitta.proto.v1.SplitEstimate;
import io.aitta.proto.v1.SplitVerdict;
import java.util.List;
import java.util.Locale;

/**
 * Judges whether a split would help a table, by the share of its requests that would then cross partitions. One
 * coordinator runs all of those, and each is assumed to cost about four times as much as within a partition. So with a
 * share of 25 %, the coordinator is about as busy as the whole table was in one partition.
 */
public final class SplitAdvice {
    /** Up to this share, the table can reach more than twice its rate before the coordinator is the limit. */
    static final double MAX_HARMLESS_SHARE = 0.10;

    private static final double BREAK_EVEN_SHARE = 0.25;

    /** Fewer requests than this say little about an application. */
    private static final int MIN_REQUESTS = 100;

    private SplitAdvice() {}

    /**
     * @param traffic the table's recent requests, with those that would cross partitions after the split
     * @param partitions the measurements of the table's partitions
     * @param unreported the nodes whose requests are missing from {@code traffic}
     */
    public static SplitEstimate of(
            String table, CrossPartitionTraffic traffic, List<PartitionUsage> partitions, List<String> unreported) {
        var estimate = SplitEstimate.newBuilder().setTraffic(traffic);
        double share = (double) traffic.getCrossing() / Math.max(1, traffic.getRequests());
        // A node that is down must not silence the warning that the other nodes' requests justify.
        if (!unreported.isEmpty() && share <= BREAK_EVEN_SHARE) {
            return unknown(
                    estimate,
                    "The requests through " + String.join(", ", unreported)
                            + " are not known. Repeat the dry run when all nodes are up and upgraded.");
        }
        if (traffic.getRequests() < MIN_REQUESTS) {
            return unknown(
                    estimate,
                    "The table has had too few requests in the last minutes to tell whether a split would help."
                            + " Repeat the dry run under the application's usual load.");
        }
        judge(estimate, share, partitions);
        if (share > MAX_HARMLESS_SHARE) {
            addRemedies(estimate, table, traffic);
        }
        return estimate.build();
    }

    private static void addRemedies(SplitEstimate.Builder estimate, String table, CrossPartitionTraffic traffic) {
        long byKeys = traffic.getCrossing() - traffic.getPipelined();
        if (traffic.getPipelined() > 0) {
            estimate.addExplanation(
                    "Pipelined writes go to the coordinator to keep their order. If clients await a reply before they"
                            + " send a command that depends on it, run 'aitta table alter " + table
                            + " --pipeline-order partition'. Then "
                            + percent((double) byKeys / traffic.getRequests())
                            + " of the requests would cross partitions.");
        }
        if (byKeys > 0) {
            String tag = traffic.getCausesList().stream()
                    .filter(cause -> !cause.getHashTag().isEmpty())
                    .findFirst()
                    .map(cause -> "hash tag, such as {" + cause.getHashTag() + "} in place of the prefix "
                            + cause.getHashTag())
                    .orElse("{tag}");
            estimate.addExplanation("Give the keys that are used together a common " + tag
                    + ", or move them to a table that stays in one"
                    + " partition. All keys with one tag share a partition."
                    + (traffic.getScripts() > 0 ? " A script must declare at least one of its keys." : ""));
        }
    }

    private static void judge(SplitEstimate.Builder estimate, double share, List<PartitionUsage> partitions) {
        var hot = partitions.stream().flatMap(usage -> usage.hot().stream()).findFirst();
        if (share > BREAK_EVEN_SHARE) {
            estimate.setVerdict(SplitVerdict.SPLIT_VERDICT_HURTS)
                    .addExplanation("The split would probably lower the throughput, because one coordinator runs all"
                            + " requests that cross partitions. As it is, split only if the data needs more disks.");
        } else if (share > MAX_HARMLESS_SHARE) {
            estimate.setVerdict(SplitVerdict.SPLIT_VERDICT_HELPS_LITTLE)
                    .addExplanation("The split would spread the data, but add little throughput, because one"
                            + " coordinator runs all requests that cross partitions.");
        } else if (hot.isPresent()) {
            estimate.setVerdict(SplitVerdict.SPLIT_VERDICT_HELPS_LITTLE)
                    .addExplanation("The split would spread the data, but add little throughput, because a partition "
                            + hot.get().warning() + ".");
        } else if (partitions.stream()
                .anyMatch(usage -> usage.busy() >= PartitionUsage.MIN_HOT_BUSY
                        && usage.load().isEmpty())) {
            estimate.setVerdict(SplitVerdict.SPLIT_VERDICT_UNKNOWN)
                    .addExplanation(
                            "A busy partition has a new primary, so it is not known yet whether a few keys cause"
                                    + " its load. Repeat the dry run in a few minutes.");
        } else {
            estimate.setVerdict(SplitVerdict.SPLIT_VERDICT_HELPS)
                    .addExplanation("The split would spread the data and the load over the nodes.");
            partitions.stream()
                    .mapToDouble(PartitionUsage::busy)
                    .max()
                    .ifPresent(busy -> estimate.addExplanation("The busiest partition is " + percent(busy)
                            + " busy now. A table that is neither busy nor large is faster without a split."));
        }
    }

    private static SplitEstimate unknown(SplitEstimate.Builder estimate, String explanation) {
        return estimate.setVerdict(SplitVerdict.SPLIT_VERDICT_UNKNOWN)
                .addExplanation(explanation)
                .build();
    }

    private static String percent(double share) {
        return String.format(Locale.ROOT, "%.1f %%", 100 * share);
    }
}
