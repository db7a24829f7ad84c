package io.aitta.platform.metrics;

import io.aitta.platform.metrics.RequestMetrics.Totals;
import io.aitta.proto.record.v1.TableTraffic;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;

/** The traffic of tables in the last ten seconds, as the difference of running totals. Not thread-safe. */
public final class TrafficWindow {
    private static final Totals NOTHING = new Totals(new long[Latency.CLASSES], new long[Latency.CLASSES], 0, 0, 0);

    private final SlidingWindow<Map<String, Totals>> window = new SlidingWindow<>();

    /** Takes a sample. Call it about once a second. */
    public void sample(long nowNanos, RequestMetrics requests) {
        sample(nowNanos, requests.totals());
    }

    /** @param totals cumulative totals by table */
    void sample(long nowNanos, Map<String, Totals> totals) {
        window.sample(nowNanos, totals);
    }

    /** The traffic of all tables together. */
    public TableTraffic total() {
        var total = TableTraffic.newBuilder()
                .addAllReads(Collections.nCopies(Latency.CLASSES, 0L))
                .addAllWrites(Collections.nCopies(Latency.CLASSES, 0L));
        for (TableTraffic table : traffic().values()) {
            total.setWindowNanos(table.getWindowNanos())
                    .setFailures(total.getFailures() + table.getFailures())
                    .setBlockedReads(total.getBlockedReads() + table.getBlockedReads())
                    .setBlockedWrites(total.getBlockedWrites() + table.getBlockedWrites());
            for (int i = 0; i < Latency.CLASSES; i++) {
                total.setReads(i, total.getReads(i) + table.getReads(i))
                        .setWrites(i, total.getWrites(i) + table.getWrites(i));
            }
        }
        return total.build();
    }

    /** The traffic by table; empty before the second sample. */
    public Map<String, TableTraffic> traffic() {
        var traffic = new HashMap<String, TableTraffic>();
        if (!window.isKnown()) {
            return traffic;
        }
        var before = window.first();
        window.last().forEach((table, now) -> {
            var then = before.getOrDefault(table, NOTHING);
            // The differences are clamped to 0, because the totals restart if a table is dropped and created again.
            var counted = TableTraffic.newBuilder()
                    .setWindowNanos(window.nanos())
                    .setFailures(Math.max(0, now.failures() - then.failures()))
                    .setBlockedReads(Math.max(0, now.blockedReads() - then.blockedReads()))
                    .setBlockedWrites(Math.max(0, now.blockedWrites() - then.blockedWrites()));
            for (int i = 0; i < Latency.CLASSES; i++) {
                counted.addReads(Math.max(0, now.reads()[i] - then.reads()[i]))
                        .addWrites(Math.max(0, now.writes()[i] - then.writes()[i]));
            }
            traffic.put(table, counted.build());
        });
        return traffic;
    }
}
