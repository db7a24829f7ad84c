package io.aitta.api.admin;

import static io.aitta.proto.v1.CheckKind.CHECK_KIND_CLOCK;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_CRITICAL;
import static io.aitta.proto.v1.CheckVerdict.CHECK_VERDICT_DEGRADED;

import io.aitta.proto.v1.NodeVitals;

/** The rules of {@code aitta check} for the nodes' clocks. */
record ClockChecks(ClusterState cluster, Findings findings) {
    /** The tolerated clock skew. It matters because expiry uses the primary's clock, and the primary can change. */
    static final long MAX_CLOCK_DIFFERENCE_MILLIS = 500;

    /** The clock skew beyond which a node rejects write sessions whose start time came from another node's clock. */
    static final long CRITICAL_CLOCK_DIFFERENCE_MILLIS = 60_000;

    void clocks() {
        for (NodeVitals vitals : cluster.vitals()) {
            long doubtMillis = vitals.getTimeDoubtMillis();
            if (doubtMillis > 0) {
                findings.about(
                        CHECK_VERDICT_DEGRADED,
                        CHECK_KIND_CLOCK,
                        vitals.getNode(),
                        "knows the time only to within " + doubtMillis / 1_000
                                + " s, so its keys expire up to that much too late. Set the wrong clock, and start the nodes"
                                + " that are down");
            }
        }
        if (cluster.vitals().stream()
                .anyMatch(vitals -> Math.abs(vitals.getClockErrorMillis()) > MAX_CLOCK_DIFFERENCE_MILLIS)) {
            cluster.vitals().forEach(vitals -> clock(vitals, vitals.getClockErrorMillis(), 0, "the cluster's time"));
            return;
        }
        // No node distrusts its own clock. Compare with the median, so that one wrong clock does not make the others
        // look wrong.
        var ahead = cluster.vitals().stream()
                .map(NodeVitals::getClockAheadMillis)
                .sorted()
                .toList();
        if (ahead.size() < 2) {
            return;
        }
        long median = ahead.get((ahead.size() - 1) / 2);
        for (NodeVitals vitals : cluster.vitals()) {
            clock(vitals, vitals.getClockAheadMillis() - median, vitals.getClockUncertaintyMillis(), "the others'");
        }
    }

    private void clock(NodeVitals vitals, long aheadMillis, long uncertaintyMillis, String reference) {
        long minSkewMillis = Math.abs(aheadMillis) - uncertaintyMillis;
        if (minSkewMillis > MAX_CLOCK_DIFFERENCE_MILLIS) {
            findings.about(
                    minSkewMillis > CRITICAL_CLOCK_DIFFERENCE_MILLIS ? CHECK_VERDICT_CRITICAL : CHECK_VERDICT_DEGRADED,
                    CHECK_KIND_CLOCK,
                    vitals.getNode(),
                    "has a clock that is " + Math.abs(aheadMillis) + " ms "
                            + (aheadMillis > 0 ? "ahead of " : "behind ") + reference);
        }
    }
}
