package io.aitta.metrics;

import io.aitta.metrics.NodeStatistics.ResourceUsage;
import io.aitta.metrics.NodeStatistics.TableTraffic;
import io.aitta.metrics.RequestMetrics.Totals;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/** The traffic of tables in the last ten seconds, as the difference of running totals. Not thread-safe. */
public final class TrafficWindow {
    private static final Totals NOTHING = new Totals(new long[Latency.CLASSES], new long[Latency.CLASSES], 0);

    private final SlidingWindow<Map<String, Totals>> window = new SlidingWindow<>();

    /** Takes a sample. Call it about once a second. */
    public void sample(long nowNanos, RequestMetrics requests) {
        sample(nowNanos, requests.totals());
    }

    public NodeStatistics statistics(ResourceUsage now) {
        return new NodeStatistics(
                nanos(),
                traffic(),
                now.storeBytes(),
                now.diskBytes(),
                now.diskFreeBytes(),
                now.requestsInFlight(),
                now.crossSlotRequests());
    }

    /** @param totals cumulative totals by table */
    void sample(long nowNanos, Map<String, Totals> totals) {
        window.sample(nowNanos, totals);
    }

    /** The length of the window in nanoseconds; 0 if there is no data yet. */
    long nanos() {
        return window.isKnown() ? window.nanos() : 0;
    }

    List<TableTraffic> traffic() {
        var traffic = new ArrayList<TableTraffic>();
        if (!window.isKnown()) {
            return traffic;
        }
        var before = window.first();
        window.last().forEach((table, now) -> {
            var then = before.getOrDefault(table, NOTHING);
            traffic.add(new TableTraffic(
                    table,
                    difference(now.reads(), then.reads()),
                    difference(now.writes(), then.writes()),
                    Math.max(0, now.failures() - then.failures())));
        });
        return traffic;
    }

    /** Counts restart at 0 if a table is dropped and created again. */
    private static long[] difference(long[] now, long[] then) {
        var difference = new long[now.length];
        Arrays.setAll(difference, i -> Math.max(0, now[i] - then[i]));
        return difference;
    }
}
